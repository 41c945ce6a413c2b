"""`status.duration`: the times of an attempt, in Argo's words."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, Kind
from bluegreen.core import commands
from bluegreen.core.record import Record
from tests.controller.objects import declared, stored
from tests.controller.simulated.play import NAME
from tests.controller.simulated.play import Play as Simulated
from tests.controller.simulated.play import play as simulate
from tests.controller.simulated.server import Server
from tests.support.worlds import Play, healthy


class Timed:
    """A rollout whose status is written each second, as the controller does."""

    def __init__(self, play: Play) -> None:
        self.play, self.body = play, declared(play.rollout)
        self.write()

    def write(self, **more: Any) -> dict[str, Any]:
        """The field after another write."""
        play = self.play
        body = {**declared(play.rollout), "status": self.body["status"]}
        self.body = stored(body, play.rollout, play.memory, play.look(), play.now, **more)
        return dict(self.body["status"].get("duration", {}))

    def after(self, seconds: int) -> dict[str, Any]:
        """The field after so many seconds."""
        for _ in range(seconds):
            self.play.go(1)
            self.write()
        return self.write()


def waiting() -> Timed:
    """Its second revision was declared at 12:01:00, and waits for a person from 12:01:01 on."""
    timed = Timed(healthy(auto_promotion_enabled=False))
    timed.play.apply("v2")
    found = timed.after(10)
    paused_at = found.pop("manualPauseStartedAt")
    assert "2026-01-01T12:01:00Z" <= paused_at <= "2026-01-01T12:01:02Z"
    assert found == {"rolloutStartedAt": "2026-01-01T12:01:00Z"}
    return timed


def test_the_first_deployment_is_timed_too_and_then_at_rest_nothing_changes() -> None:
    timed = Timed(healthy())
    found = timed.write()
    assert (found["completionStatus"], found["rolloutStartedAt"]) == ("Promoted", "2026-01-01T12:00:00Z")
    assert timed.after(100) == found


def test_pauses_for_people_add_up_and_those_that_a_clock_ends_do_not_count() -> None:
    timed = waiting()
    timed.play.command(commands.promote)
    found = timed.after(20)
    assert found["completionStatus"] == "Promoted"
    assert 8 <= found["totalManualPauseDurationSeconds"] <= 11
    assert type(found["totalManualPauseDurationSeconds"]) is int
    assert "manualPauseStartedAt" not in found
    clocked = Timed(healthy(auto_promotion_seconds=30))
    clocked.play.apply("v2")
    assert clocked.after(10) == {"rolloutStartedAt": "2026-01-01T12:01:00Z"}
    clocked.play.apply("v2", paused=True)
    assert "manualPauseStartedAt" in clocked.after(1)


@pytest.mark.parametrize(("command", "result"), [(commands.abort, "Aborted"), (commands.promote_full, "FastPromoted")])
def test_what_a_person_decides_ends_it(command: Callable[..., Record], result: str) -> None:
    timed = waiting()
    timed.play.command(command)
    found = timed.after(20)
    assert found["completionStatus"] == result
    assert "2026-01-01T12:01:10Z" <= found["finishedAt"] <= "2026-01-01T12:01:20Z"
    assert found["totalManualPauseDurationSeconds"] >= 8


def test_a_retry_and_a_newer_template_start_anew() -> None:
    timed = waiting()
    timed.play.command(commands.abort)
    assert "finishedAt" in timed.after(5)
    timed.play.command(commands.retry)
    again = timed.after(5)
    assert again["rolloutStartedAt"] >= "2026-01-01T12:01:15Z"
    assert "finishedAt" not in again
    timed.play.apply("v3")
    newest = timed.after(5)
    assert newest["rolloutStartedAt"] >= "2026-01-01T12:01:20Z"
    assert "totalManualPauseDurationSeconds" not in newest


def test_the_way_back_belongs_to_the_attempt_and_is_known_before_it_is_done() -> None:
    timed = waiting()
    timed.play.apply("v1")
    timed.play.step()
    found = timed.write()
    assert (found["rolloutStartedAt"], found["completionStatus"]) == ("2026-01-01T12:01:00Z", "FastRolledBack")
    done = timed.after(10)
    assert (done["rolloutStartedAt"], done["completionStatus"]) == ("2026-01-01T12:01:00Z", "FastRolledBack")
    assert "finishedAt" in done


def test_a_spec_that_cannot_be_used_leaves_it_alone() -> None:
    timed = waiting()
    before = timed.write()
    timed.play.command(commands.abort)
    timed.play.go(5)
    assert timed.write(wrong="spec.replicas: -1") == before


@pytest.mark.parametrize("known", [True, False])
def test_a_kind_that_does_not_have_it_is_offered_it_once(known: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """The API server drops what is not in the schema: whoever compared would write the status again for ever."""
    offered, patch = list[Any](), Server.patch

    def pruning(server: Server, kind: Kind, namespace: str, name: str, change: Any, part: str = "") -> Any:
        if kind is ROLLOUT and part == "status" and "duration" in change["status"]:
            offered.append(change["status"]["duration"])
            if not known:
                change = {**change, "status": {**change["status"], "duration": None}}
        return patch(server, kind, namespace, name, change, part)

    monkeypatch.setattr(Server, "patch", pruning)

    async def scene(play: Simulated) -> None:
        play.strategy(autoPromotionEnabled=True)
        play.team.release(NAME)
        await asyncio.sleep(100)
        assert (play.status("duration") or {}).get("completionStatus") == ("Promoted" if known else None)
        calls = play.process.api.calls
        await asyncio.sleep(30)
        assert play.process.api.calls == calls

    simulate(scene)
    assert len(offered) > 1 if known else len(offered) == 1
