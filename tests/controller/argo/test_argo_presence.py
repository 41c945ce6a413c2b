"""Whose turn it is in a namespace where Argo's controller may be at work, by what was written there, and when."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime
from typing import Any, cast

import pytest

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.managed_fields import ARGO
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, MANAGER, ROLLOUT, Kind, Object
from bluegreen.controller.argo.presence import ArgoPresence
from bluegreen.controller.status.conditions import RECORD, STANDBY
from bluegreen.engine.clock import Clock
from bluegreen.errors import Conflict
from tests.controller.objects import merged
from tests.support.engines import virtual

LONG_AGO = datetime(2020, 1, 1, tzinfo=UTC)


class Shops:
    """The Rollouts of a namespace, and Argo's controller, which corrects their messages while it `runs`."""

    def __init__(self, *names: str, runs: bool = False) -> None:
        self.clock, self.runs, self.asked, self.stale = Clock(), runs, list[str](), False
        self.there: dict[str, Any] = {}
        for name in names:
            self.arrive(name, LONG_AGO)
        self.restart()

    def restart(self) -> None:
        """Start a controller that remembers nothing."""
        self.presence = ArgoPresence(cast(Api, self), lambda _: map(self.cached, self.there), self.clock)

    def arrive(self, name: str, at: datetime | None = None) -> None:
        """Add a Rollout that Argo's controller wrote last, at this time or just now."""
        self.there[name] = {"metadata": {"namespace": "shops", "name": name, "resourceVersion": "1"}}
        self.write(name, ARGO, {"phase": "Healthy"}, at)

    def cached(self, name: str) -> Object:
        """A Rollout as the informer has it."""
        body = merged({}, self.there[name])
        return CachedObject.of(ROLLOUT, body, None).body

    def write(self, name: str, by: str, values: Object, at: datetime | None = None, *, part: str = "status") -> None:
        """Patch the status or another part, and record the write in `managedFields` as the API server does."""
        writer = {"manager": by, **({"subresource": part} if part == "status" else {})}
        entry = {**writer, "time": f"{at or self.clock.now():%Y-%m-%dT%H:%M:%SZ}", "fieldsV1": {f"f:{part}": {}}}
        one = self.there[name] = merged(self.there[name], {part: values})
        one["metadata"]["resourceVersion"] = str(int(one["metadata"]["resourceVersion"]) + 1)
        if all(value is None for value in values.values()):  # a write that only removes fields is not recorded
            return
        entries = one["metadata"].get("managedFields", ())
        others = [old for old in entries if (old["manager"], old.get("subresource")) != (by, writer.get("subresource"))]
        one["metadata"]["managedFields"] = [*others, entry]

    async def patch(self, _: Kind, __: str, name: str, body: Any, *, part: str) -> None:
        """What ours writes; Argo's answers within a second."""
        assert part == "status"
        if self.stale:
            raise Conflict(name)
        self.asked.append(name)
        self.write(name, MANAGER, body["status"])
        if self.runs:
            self.write(name, ARGO, {"message": None})

    async def wait_s(self, name: str) -> float | None:
        """How long this one is to be left alone."""
        return await self.presence.stand_by(self.cached(name))

    async def taken_over_s(self, name: str) -> float:
        """After how many seconds it is."""
        began_s = self.clock.uptime_s()
        while (wait_s := await self.wait_s(name)) is not None:
            await asyncio.sleep(wait_s)
        return self.clock.uptime_s() - began_s


@virtual
async def test_what_argos_controller_has_left_is_taken_over_when_it_does_not_answer() -> None:
    shops = Shops("shop", "cart")
    assert await asyncio.gather(shops.taken_over_s("shop"), shops.taken_over_s("cart")) == pytest.approx([12, 12])
    assert len(shops.asked) == 1, "one question is enough for a namespace"
    assert list(shops.presence.at_work()) == []


@virtual
async def test_what_ours_has_written_last_is_its_own_at_once() -> None:
    shops = Shops("shop")
    shops.write("shop", MANAGER, {"phase": "Paused"})
    assert await shops.wait_s("shop") is None
    assert shops.asked == []


@virtual
async def test_who_was_seen_to_give_up_its_lease_is_not_asked() -> None:
    shops = Shops("shop")
    shops.presence.renews_lease = lambda: False
    assert await shops.wait_s("shop") is None
    assert shops.asked == []


@virtual
async def test_while_it_answers_all_its_rollouts_are_left_to_it_and_say_so() -> None:
    shops = Shops("shop", "cart", runs=True)
    for _ in range(100):
        for name in shops.there:
            assert await shops.wait_s(name)
        await asyncio.sleep(5)
    assert list(shops.presence.at_work()) == ["shops"]
    for one in shops.there.values():
        assert [each["type"] for each in one["status"]["conditions"]] == [STANDBY]
        assert "message" not in one["status"]
    assert len(shops.asked) < 15, "about once a minute, beside the first time for each"

    shops.write("cart", ARGO, {"phase": "Progressing"})
    shops.runs = False
    assert await shops.taken_over_s("cart") == pytest.approx(60, abs=1), "a minute after its last write"
    assert await shops.wait_s("shop") is None


@virtual
async def test_an_answer_from_before_a_restart_still_counts() -> None:
    shops = Shops("shop", runs=True)
    for _ in range(3):
        shops.restart()
        for _ in range(10):
            assert await shops.wait_s("shop")
            await asyncio.sleep(2)
        assert list(shops.presence.at_work()) == ["shops"]


@virtual
async def test_after_a_restart_a_rollout_that_argo_cannot_reconcile_does_not_decide_for_the_others() -> None:
    shops = Shops("broken", "cart")
    conditions = [{"type": RECORD, "status": "True", "message": "{}"}, {"type": STANDBY, "status": "True"}]
    shops.write("broken", MANAGER, {"conditions": conditions})
    for _ in range(10):
        for name in ("broken", "cart"):
            shops.runs = name == "cart"
            assert await shops.wait_s(name)
        await asyncio.sleep(2)
    assert list(shops.presence.at_work()) == ["shops"]


@virtual
async def test_a_cache_that_lacks_the_probe_shows_no_answer() -> None:
    shops = Shops("shop", runs=True)
    for _ in range(3):
        await asyncio.sleep(await shops.wait_s("shop") or 0)
    shops.runs = False
    stale = shops.cached("shop")
    assert await shops.presence.stand_by(stale) == pytest.approx(10), "this sends the next probe"
    assert await shops.presence.stand_by(stale) == pytest.approx(10)


@virtual
async def test_the_controllers_own_status_is_no_answer() -> None:
    shops = Shops("shop")
    await shops.taken_over_s("shop")
    shops.write("shop", MANAGER, {"message": None, "conditions": [{"type": RECORD, "status": "True"}]})
    assert await shops.wait_s("shop") is None


@virtual
async def test_one_that_starts_later_is_seen_by_its_first_write() -> None:
    shops = Shops("shop", "cart")
    await shops.taken_over_s("shop")
    shops.write("shop", ARGO, {"phase": "Progressing"})
    assert await shops.wait_s("shop")
    assert await shops.wait_s("cart")
    assert shops.presence.wait_s("shops")
    shops.there.clear()
    await asyncio.sleep(60)
    assert shops.presence.wait_s("shops") is None, "with its Rollouts gone nobody can be asked"
    assert list(shops.presence.at_work()) == []


@virtual
async def test_nobody_else_is_taken_for_it() -> None:
    shops = Shops("shop")
    await shops.taken_over_s("shop")
    for who in ("kubectl-argo-rollouts", "argocd-server", "kubectl-edit"):
        shops.write("shop", who, {"abort": True, "phase": "Degraded"})
        assert await shops.wait_s("shop") is None, who


@virtual
async def test_a_question_that_came_too_late_is_asked_again() -> None:
    shops = Shops("shop")
    await shops.wait_s("shop")
    await asyncio.sleep(5)
    shops.stale = True
    wait_s = await shops.wait_s("shop")
    assert wait_s is not None
    assert wait_s < 1
    shops.stale = False
    assert await shops.taken_over_s("shop") == pytest.approx(10), "it has its whole time to answer"


@virtual
async def test_a_rollout_that_is_moved_later_waits_alone() -> None:
    shops = Shops("shop")
    await shops.taken_over_s("shop")
    shops.arrive("cart")
    assert await shops.wait_s("cart")
    await asyncio.sleep(1)
    shops.write("cart", ARGO, {"phase": "Paused"})  # Argo's controller had begun this before the label changed
    assert await shops.wait_s("cart")
    assert await shops.wait_s("shop") is None
    assert await shops.taken_over_s("cart") == pytest.approx(11)
    assert list(shops.presence.at_work()) == []


@virtual
async def test_a_late_write_does_not_delay_the_first_rollout_that_is_moved() -> None:
    shops = Shops("shop")
    await shops.wait_s("shop")
    await asyncio.sleep(1)
    shops.write("shop", ARGO, {"phase": "Paused"})
    assert await shops.taken_over_s("shop") == pytest.approx(11)


@virtual
async def test_a_rollout_that_the_bluegreen_cli_moves_is_probed_too() -> None:
    shops = Shops()
    for name in ("first", "later"):
        shops.arrive(name, LONG_AGO)
        shops.write(name, MANAGER, {"labels": {INSTANCE: "bluegreen"}}, part="metadata")
        assert await shops.wait_s(name)
        await asyncio.sleep(1)
        shops.write(name, ARGO, {"phase": "Paused"})  # Argo's controller had begun this before the label changed
        assert await shops.taken_over_s(name) == pytest.approx(11)


@virtual
async def test_an_answer_for_a_moved_rollout_stops_the_whole_namespace() -> None:
    shops = Shops("shop")
    await shops.taken_over_s("shop")
    shops.runs = True
    shops.arrive("cart")
    for _ in range(3):
        assert await shops.wait_s("cart")
        await asyncio.sleep(2)
    assert await shops.wait_s("shop")
    assert list(shops.presence.at_work()) == ["shops"]


@virtual
async def test_after_a_restart_only_the_rollouts_that_argo_wrote_last_wait() -> None:
    shops = Shops("shop", "cart")
    shops.write("shop", MANAGER, {"conditions": [{"type": RECORD, "status": "True", "message": "{}"}]})
    assert await shops.wait_s("shop") is None
    assert await shops.taken_over_s("cart") == pytest.approx(12)


@virtual
async def test_a_rollout_that_returns_from_argo_is_probed_again_and_waits_alone() -> None:
    shops = Shops("shop", "cart")
    await shops.taken_over_s("shop")
    shops.presence.forget("shops", "cart")
    shops.write("cart", ARGO, {"phase": "Paused"})
    assert await shops.wait_s("cart")
    assert await shops.wait_s("shop") is None
    assert await shops.taken_over_s("cart") == pytest.approx(12)
