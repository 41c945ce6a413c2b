"""A restart that becomes due in the reconcile that promotes the preview."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET
from bluegreen.controller.reconcilers.rollout.pod_restarts import PodRestarts
from bluegreen.testing.virtual_time import run
from tests.backends.kubernetes.replicasets import rollout_of

DUE = datetime(2026, 1, 2, tzinfo=UTC)
EARLIER = "2026-01-01T00:00:00Z"


class OnePod:
    """An API server with one ReplicaSet, which has one ready pod."""

    def __init__(self) -> None:
        self.evicted = list[str]()

    async def list(self, kind, namespace, labels):
        metadata = {"name": "shop-v2", "namespace": namespace, "uid": "1", "creationTimestamp": EARLIER}
        spec = {"replicas": 1, "template": {"metadata": {"labels": {HASH_LABEL: "v2"}}}}
        pod = {
            "metadata": {**metadata, "ownerReferences": [{"uid": "1", "controller": True}]},
            "status": {"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": EARLIER}]},
        }
        return [{REPLICA_SET: {"metadata": metadata, "spec": spec}, POD: pod}[kind]], ""

    async def evict(self, namespace, name, uid):
        self.evicted.append(name)


@pytest.mark.parametrize(("is_stale", "evicted"), [(False, ["shop-v2"]), (True, [])])
def test_the_only_pod_of_a_preview_is_evicted_only_if_the_status_is_current(is_stale, evicted) -> None:
    rollout = rollout_of("default")
    rollout = evolve(rollout, replicas=1, restart_at=DUE, strategy=evolve(rollout.strategy, preview_replica_count=1))
    status = {"stableRS": "v1", "currentPodHash": "v2", "blueGreen": {"activeSelector": "v1"}}
    declared = {"metadata": {"name": "shop", "namespace": "default"}, "spec": {}, "status": status}
    api = OnePod()
    store = SimpleNamespace(is_ahead_of=lambda _: is_stale, restart_obstacle="")
    clock = SimpleNamespace(now=lambda: DUE + timedelta(minutes=1))
    assert run(PodRestarts(api, store, clock).reconcile(declared, rollout)) is not None
    assert api.evicted == evicted
