"""What the cache may decide, and what it cannot do however wrong it is: each watch here may fall silent."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT,
    SERVICE,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION
from bluegreen.testing import virtual_time
from tests.controller.reconcilers.rollout.test_release_calls import READS, Listening, declared
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Change
from tests.support.waiting import until

NAME = "shop"


class Silent(Listening):
    """A server whose watches of the `silent` kinds hold back what happens."""

    def __init__(self) -> None:
        super().__init__()
        self.silent = set[Kind]()

    async def watch(self, kind: Kind, version: str, *, labels: str = "") -> AsyncGenerator[tuple[str, Object]]:
        """As any server's, but late."""
        async for change in super().watch(kind, version, labels=labels):
            while kind in self.silent:
                await asyncio.sleep(0.1)
            yield change

    def replicas(self, revision: str) -> int:
        """How many are asked for."""
        return self.get(REPLICA_SET, NAME, f"{NAME}-{revision}")["spec"]["replicas"]

    def reads(self) -> list[Kind]:
        """What was read live."""
        return [one.kind for one in self.asked if one.verb in READS]


def play(scene: Callable[[Silent, Team], Awaitable[None]], **strategy: object) -> None:
    """On a rollout at rest, which its controller has deployed."""

    async def run() -> None:
        server = Silent()
        team, process = declared(server, **strategy), Process.start(server)
        await asyncio.sleep(100)
        server.asked.clear()
        try:
            await scene(server, team)
        finally:
            await process.kill()

    virtual_time.run(run())


def declare(team: Team, image: str) -> None:
    team.change(NAME, {"spec": {"template": {"spec": {"containers": [{"name": "shop", "image": image}]}}}})


def test_a_promotion_that_only_the_cache_would_allow_moves_no_traffic() -> None:
    async def scene(server: Silent, team: Team) -> None:
        old = team.shows(NAME)
        declare(team, "v2")
        await asyncio.sleep(10)
        new = team.rollout(NAME)["status"]["currentPodHash"]
        server.silent = {REPLICA_SET, POD}
        for pod in list(server.select(POD, NAME, f"{HASH_LABEL}={new}")):
            server.patch(POD, NAME, pod["metadata"]["name"], {"status": {"conditions": []}}, part="status")
        await asyncio.sleep(1)
        team.promote(NAME)
        await asyncio.sleep(30)
        assert (team.shows(NAME), team.dark) == (old, [])
        assert team.rollout(NAME)["status"]["phase"] == "Degraded"

    play(scene, autoPromotionEnabled=False)


def test_a_revision_that_an_outsider_has_given_traffic_unseen_is_not_scaled_down() -> None:
    async def scene(server: Silent, team: Team) -> None:
        old = team.shows(NAME)
        declare(team, "v2")
        await asyncio.sleep(10)
        server.silent = {SERVICE, ENDPOINT_SLICE}
        server.patch(SERVICE, NAME, NAME, {"spec": {"selector": {HASH_LABEL: old}}})
        while team.shows(NAME) == old:
            assert server.replicas(old) == 2
            await asyncio.sleep(0.001 if server.reads().count(SERVICE) > 1 else 0.1)
        assert (server.replicas(old), team.dark) == (2, [])

    play(scene, scaleDownDelaySeconds=30)


def test_a_way_back_is_not_in_force_since_the_cache_has_never_seen_traffic_leave() -> None:
    """The addresses follow the switch only when it has been taken back."""

    async def scene(server: Silent, team: Team) -> None:
        old = team.shows(NAME)
        declare(team, "v2")
        await asyncio.sleep(10)
        new = team.rollout(NAME)["status"]["currentPodHash"]
        late = [{"targetRef": one["metadata"]} for one in server.select(POD, NAME, f"{HASH_LABEL}={new}")]

        def follow_late(change: Change) -> None:
            if change.kind is SERVICE and team.shows(NAME) == old:
                server.patch(ENDPOINT_SLICE, NAME, NAME, {"endpoints": late})

        server.silent, server.heard[:] = {ENDPOINT_SLICE}, [follow_late]
        team.promote(NAME)
        await asyncio.sleep(1)
        assert team.shows(NAME) == new
        team.abort(NAME)
        await asyncio.sleep(100)
        assert (team.shows(NAME), server.replicas(new)) == (old, 2)

    play(scene, autoPromotionEnabled=False, abortScaleDownDelaySeconds=1)


@pytest.mark.parametrize("restarted", [False, True])
def test_an_attempt_begins_on_the_cache_only_for_who_has_looked_live(restarted: bool) -> None:
    async def run() -> None:
        server = Silent()
        team, process = declared(server), Process.start(server)
        await asyncio.sleep(100)
        if restarted:
            await process.kill()
            process = Process.start(server)
            await asyncio.sleep(100)
        server.asked.clear()
        declare(team, "v2")
        await asyncio.sleep(0.5)
        assert len(list(server.select(REPLICA_SET, NAME))) == 2
        assert (REPLICA_SET in server.reads()) is restarted
        await process.kill()

    virtual_time.run(run())


def test_what_only_a_live_look_brings_up_to_date_has_one() -> None:
    async def scene(server: Silent, team: Team) -> None:
        first = team.shows(NAME)
        declare(team, "v2")
        await asyncio.sleep(100)
        declare(team, "v")
        await asyncio.sleep(0.5)
        assert server.get(REPLICA_SET, NAME, f"{NAME}-{first}")["metadata"]["annotations"][ARGO_REVISION] == "3"
        await asyncio.sleep(100)
        team.change(NAME, {"spec": {"minReadySeconds": 7}})
        await asyncio.sleep(0.5)
        team.change(NAME, {"spec": {"minReadySeconds": 9, "template": {"metadata": {"labels": {"new": "yes"}}}}})
        await asyncio.sleep(0.5)
        assert server.get(REPLICA_SET, NAME, f"{NAME}-{first}")["spec"]["minReadySeconds"] == 7

    play(scene)


@pytest.mark.parametrize("what", ["scaled", "deleted", "aborted"])
def test_only_what_is_no_news_is_put_off(what: str) -> None:
    """Each comes right after a step, while the controller expects to hear of its own writes."""

    async def scene(server: Silent, team: Team) -> None:
        old = team.shows(NAME)
        declare(team, "v2")
        await until(lambda: team.rollout(NAME)["status"]["stableRS"] != old, every_s=0.1)
        new = team.shows(NAME)
        await asyncio.sleep(0.2)
        if what == "aborted":
            team.abort(NAME)
        elif what == "scaled":
            server.patch(REPLICA_SET, NAME, f"{NAME}-{new}", {"spec": {"replicas": 1}})
        else:
            server.delete(REPLICA_SET, NAME, f"{NAME}-{new}")
        await asyncio.sleep(0.2)
        assert team.shows(NAME) == old if what == "aborted" else server.replicas(new) == 2

    play(scene, scaleDownDelaySeconds=30)


@pytest.mark.parametrize("event", ["changed", "deleting", "replaced"])
def test_after_a_save_conflict_the_rollout_is_read_from_the_api_server(event: str) -> None:
    """The Rollout changes while its watch is silent, so the save of the automatic promotion conflicts."""

    async def scene(server: Silent, team: Team) -> None:
        old = team.shows(NAME)
        declare(team, "v2")
        await asyncio.sleep(10)
        server.silent = {ROLLOUT}
        changes = {
            "changed": {"labels": {"changed": "yes"}},
            "deleting": {"deletionTimestamp": "2026-01-01T00:00:00Z"},
            "replaced": {"uid": "another"},
        }
        team.change(NAME, {"metadata": changes[event]})
        server.asked.clear()
        await asyncio.sleep(60)
        assert server.reads().count(ROLLOUT) == 1
        assert (team.shows(NAME) == old) is (event != "changed")

    play(scene, autoPromotionSeconds=30)
