"""What a release asks of the API server: few calls, and a live look before each that moves traffic or retires."""

from __future__ import annotations

import asyncio
from collections import Counter
from random import Random

import pytest

from bluegreen.backends.kubernetes.client.kinds import RELEASE_CALENDAR, REPLICA_SET, ROLLOUT, SERVICE
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.reconcilers.rollout.reconciler import Reconciler
from bluegreen.controller.reconcilers.service_cleanup import ServiceCleanup
from bluegreen.controller.runtime.workqueue import WorkQueue
from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Server

LOOK = {("list", REPLICA_SET), ("get", SERVICE)}
READS = ("get", "list")


class Listening(Server):
    """A server that remembers what it was asked, in order."""

    def __init__(self) -> None:
        super().__init__()
        self.asked = list[ApiRequest]()

    def answer(self, ask: ApiRequest) -> object:
        """The answer, as it always is."""
        self.asked.append(ask)
        return super().answer(ask)


def declared(server: Server, **strategy: object) -> Team:
    """One rollout, `shop`, with its Service."""
    team = Team(server, Random(1), 0)
    team.names = ["shop"]
    server.create(SERVICE, "shop", {"metadata": {"name": "shop"}, "spec": {"selector": {"app": "shop"}}})
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "shop"}},
        "strategy": {"blueGreen": {"activeService": "shop", "scaleDownDelaySeconds": 1, **strategy}},
        "template": {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "shop", "image": "v"}]}},
    }
    team.create("shop", spec)
    return team


async def released(*, preview: bool = False) -> list[ApiRequest]:
    """All that an update of a rollout at rest asks for, until the old revision is gone."""
    server = Listening()
    server.create(SERVICE, "shop", {"metadata": {"name": "preview"}, "spec": {"selector": {"app": "shop"}}})
    team = declared(server, previewService="preview") if preview else declared(server)
    process = Process.start(server)
    await asyncio.sleep(100)
    server.asked.clear()
    team.release("shop")
    await asyncio.sleep(100)
    assert team.rollout("shop")["status"]["phase"] == "Healthy"
    assert [one["spec"]["replicas"] for one in server.select(REPLICA_SET, "shop")] == [0, 2]
    await process.kill()
    return server.asked


@pytest.fixture(scope="module")
def asked() -> list[ApiRequest]:
    """Of one release."""
    return virtual_time.run(released())


def test_a_release_with_a_preview_service_takes_exactly_these_requests() -> None:
    requests = virtual_time.run(released(preview=True))
    assert Counter((request.verb, request.kind) for request in requests) == {
        ("list", REPLICA_SET): 2,  # before the switch, and before the scale-down
        ("get", SERVICE): 4,
        ("list", RELEASE_CALENDAR): 1,
        ("update", ROLLOUT): 5,  # the start, the switch, Healthy, the scale-down, and the final replica counts
        ("patch", ROLLOUT): 1,  # the revision number
        ("create", REPLICA_SET): 1,
        ("patch", REPLICA_SET): 3,  # the annotations of both revisions, and the scale-down
        ("patch", SERVICE): 2,
    }


def test_traffic_moves_and_revisions_retire_on_a_live_look_and_after_a_save(asked: list[ApiRequest]) -> None:
    last, moved = 0, list[str]()
    for number, one in enumerate(asked):
        if one.verb == "patch" and (one.kind is SERVICE or (one.kind is REPLICA_SET and "spec" in one.body)):
            reads = LOOK | {("list", RELEASE_CALENDAR)} if one.kind is SERVICE else LOOK
            *look, save = sorted(asked[last:number][-len(reads) - 1 :], key=lambda before: before.verb not in READS)
            assert {(before.verb, before.kind) for before in look} == reads
            assert (save.verb, save.kind, save.part) == ("update", ROLLOUT, "status")
            assert all(write.body["metadata"]["resourceVersion"] for write in (save, one))
            moved.append(one.kind.name)
            last = number + 1
    assert moved == ["Service", "ReplicaSet"]


@pytest.mark.parametrize(
    ("reconciler", "is_busy", "expected"), [(Reconciler, False, 11), (Reconciler, True, 12), (ServiceCleanup, False, 4)]
)
def test_its_own_writes_and_pods_that_end_take_few_reconciles(monkeypatch, reconciler, is_busy, expected) -> None:
    times, reconcile = list[float](), reconciler.reconcile

    async def counted(self) -> float | None:
        times.append(asyncio.get_running_loop().time())
        return await reconcile(self)

    monkeypatch.setattr(reconciler, "reconcile", counted)
    monkeypatch.setattr(WorkQueue, "is_behind", lambda _: is_busy)  # writes yield, but deferred keys do not
    virtual_time.run(released(preview=True))
    assert sum(one >= 100 for one in times) == expected
