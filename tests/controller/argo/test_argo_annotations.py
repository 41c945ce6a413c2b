"""The annotations that Argo's clients read: `Rev:2` in Argo CD, the plugin's `delay:`, and which template it is."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from random import Random
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, REPLICA_SET, ROLLOUT
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.controller.argo.scale_down_deadline import with_edited_deadlines
from bluegreen.core.record import Rejection, Retained
from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Refusal, Server
from tests.support.worlds import V1, released

NAME = "shop-0"


def play(scene: Callable[[Server, Team, Process], Awaitable[None]]) -> None:
    """Plays a scene with a rollout that is about to start."""

    async def main() -> None:
        server = Server()
        team = Team(server, Random(1), 1)
        blue_green = {"autoPromotionEnabled": True, "scaleDownDelaySeconds": 300, "previewReplicaCount": None}
        team.change(NAME, {"spec": {"strategy": {"blueGreen": blue_green}}})
        process = Process.start(server)
        await scene(server, team, process)
        await process.kill()

    virtual_time.run(main())


def notes(server: Server, kind: Any, name: str) -> dict[str, str]:
    """The annotations of an object."""
    found: dict[str, str] = server.get(kind, NAME, name)["metadata"].get("annotations") or {}
    return found


def test_the_rollout_says_its_revision_and_the_old_replicaset_until_when_it_stays() -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        assert notes(server, ROLLOUT, NAME)["rollout.argoproj.io/revision"] == "1"
        old = f"{NAME}-{team.shows(NAME)}"
        team.release(NAME)
        released = server.now()
        await asyncio.sleep(60)
        assert notes(server, ROLLOUT, NAME)["rollout.argoproj.io/revision"] == "2"
        until = datetime.fromisoformat(notes(server, REPLICA_SET, old)["scale-down-deadline"])
        assert timedelta(seconds=300) <= until - released < timedelta(seconds=330)
        calls = process.api.calls
        await asyncio.sleep(120)
        assert process.api.calls == calls, "nothing is written twice"
        await asyncio.sleep(300)
        assert server.get(REPLICA_SET, NAME, old)["spec"]["replicas"] == 0
        assert "scale-down-deadline" not in notes(server, REPLICA_SET, old)

    play(scene)


@pytest.mark.parametrize(
    ("edit_s", "stays_s"), [(900, 900), (-200, 0), ("tomorrow", 0)], ids=["later", "earlier", "invalid"]
)
def test_a_deadline_that_is_edited_counts_only_if_it_is_later(edit_s: int | str, stays_s: int) -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        old = f"{NAME}-{team.shows(NAME)}"
        team.release(NAME)
        await asyncio.sleep(60)
        deadline = datetime.fromisoformat(notes(server, REPLICA_SET, old)["scale-down-deadline"])
        edited = edit_s if isinstance(edit_s, str) else (deadline + timedelta(seconds=edit_s)).isoformat()
        server.patch(REPLICA_SET, NAME, old, {"metadata": {"annotations": {"scale-down-deadline": edited}}})
        await asyncio.sleep((deadline - server.now()).total_seconds() + stays_s - 2)
        assert server.get(REPLICA_SET, NAME, old)["spec"]["replicas"] > 0
        shown = datetime.fromisoformat(notes(server, REPLICA_SET, old)["scale-down-deadline"])
        assert shown == deadline + timedelta(seconds=stays_s)
        await asyncio.sleep(5)
        assert server.get(REPLICA_SET, NAME, old)["spec"]["replicas"] == 0

    play(scene)


def test_an_edited_deadline_is_not_added_to_the_end_of_a_hold() -> None:
    held = released(scale_down_delay_seconds=30)
    record = evolve(held.memory, retained=(Retained(V1, 3600),))
    body = {"metadata": {"annotations": {"scale-down-deadline": (held.now + timedelta(minutes=10)).isoformat()}}}
    edited = with_edited_deadlines(record, held.rollout, [ReplicaSetRevision(V1, 1, "", body)])
    assert edited.retained == (Retained(V1, 30),)


@pytest.mark.parametrize(
    ("rejections", "edit_s", "delay_s"),
    [((), 120, 120), ((Rejection(V1, "ann"),), 120, 120), ((Rejection(V1, crashed=True),), 10, 60)],
    ids=["reverted", "undone", "crashed"],
)
def test_the_edited_deadline_of_a_rolled_back_revision_ignores_the_scale_down_delay(rejections, edit_s, delay_s):
    left = released(scale_down_delay_seconds=600)
    record = evolve(left.memory, retained=(Retained(V1, 0, left.now, drains=False),), rejections=rejections)
    body = {"metadata": {"annotations": {"scale-down-deadline": (left.now + timedelta(seconds=edit_s)).isoformat()}}}
    edited = with_edited_deadlines(record, left.rollout, [ReplicaSetRevision(V1, 1, "", body)])
    assert edited.retained == (Retained(V1, delay_s, left.now, drains=False),)


def test_the_stable_mark_follows_a_promotion_and_an_abort() -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        marked = []
        for change in (lambda name: None, team.release, team.abort):
            change(NAME)
            await asyncio.sleep(30)
            names = [body["metadata"]["name"] for body in server.select(REPLICA_SET, NAME)]
            marked += [name for name in names if "bluegreen.dev/stable" in notes(server, REPLICA_SET, name)]
            assert marked[-1] == f"{NAME}-{team.shows(NAME)}"
        assert (len(marked), marked[0] == marked[2] != marked[1]) == (3, True)

    play(scene)


def test_the_status_says_which_generation_of_the_deployment_it_is_about() -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        template = team.rollout(NAME)["spec"]["template"]
        deployment = {"replicas": 0, "selector": {"matchLabels": {"app": NAME}}, "template": template}
        server.create(DEPLOYMENT, NAME, {"metadata": {"name": "web"}, "spec": deployment})
        ref = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        team.change(NAME, {"spec": {"template": None, "workloadRef": ref}})
        for image in "shop:v0", "shop:v8":
            pods = {"containers": [{"name": "shop", "image": image}]}
            server.patch(DEPLOYMENT, NAME, "web", {"spec": {"template": {"spec": pods}}})
            await asyncio.sleep(60)
            generation = str(server.get(DEPLOYMENT, NAME, "web")["metadata"]["generation"])
            assert team.rollout(NAME)["status"]["phase"] == "Healthy"
            assert team.rollout(NAME)["status"]["workloadObservedGeneration"] == generation
            assert notes(server, ROLLOUT, NAME)["rollout.argoproj.io/workload-generation"] == generation
        assert generation > "1"

    play(scene)


def test_an_account_that_may_not_write_them_releases_as_well(monkeypatch: pytest.MonkeyPatch) -> None:
    patch = Server.patch

    def refuse(server: Server, kind: Any, namespace: str, name: str, change: Any, part: str = "") -> Any:
        if kind is ROLLOUT and not part and "annotations" in change.get("metadata", {}):
            raise Refusal(403, 'User "controller" cannot patch resource "rollouts"')
        return patch(server, kind, namespace, name, change, part)

    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        monkeypatch.setattr(Server, "patch", refuse)
        team.release(NAME)
        await asyncio.sleep(60)
        status = team.rollout(NAME)["status"]
        assert (status["phase"], status["stableRS"]) == ("Healthy", team.shows(NAME))
        calls = process.api.calls
        await asyncio.sleep(120)
        assert process.api.calls == calls

    play(scene)


def test_a_deadline_that_is_over_is_not_written() -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        old = f"{NAME}-{team.shows(NAME)}"
        team.release(NAME)
        await asyncio.sleep(60)
        await process.kill()
        server.patch(REPLICA_SET, NAME, old, {"metadata": {"annotations": {"scale-down-deadline": None}}})
        await asyncio.sleep(600)
        successor = Process.start(server)
        await asyncio.sleep(20)
        assert server.get(REPLICA_SET, NAME, old)["spec"]["replicas"], "a new process lives through a delay first"
        assert "scale-down-deadline" not in notes(server, REPLICA_SET, old)
        await successor.kill()

    play(scene)
