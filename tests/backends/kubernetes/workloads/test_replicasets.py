"""ReplicaSets keep every rule of the port, on a real control plane; and what people see and do there."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import POD, REPLICA_SET
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.core.spec import RevisionId
from bluegreen.testing.conformance import workloads
from bluegreen.testing.conformance.workloads.lifecycle import observe_reports_availability
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.backends.kubernetes.replicasets import pods, replica_sets, rollout_of
from tests.backends.kubernetes.shop import WITHIN_S
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster]


def case(cluster: Cluster, api: Api, namespace: str, ready_after: str) -> workloads.WorkloadsCase:
    """Pods that are ready after so long, and a connection of its own that can be cut."""
    slowly = {"test.bluegreen.dev/ready-after": ready_after}  # else nobody sees that a pod was replaced
    rollouts = tuple(rollout_of(namespace, version, annotations=slowly) for version in ("v1", "v2", "v3"))

    @asynccontextmanager
    async def make() -> AsyncGenerator[workloads.WorkloadsStage]:
        opening = connect(kubeconfig=str(cluster.kubeconfig), qps=1000)  # nothing here has to be spared
        async with opening as own, Informers(own) as caches, Informers(api) as others:

            async def name_of(revision: RevisionId) -> str:
                found = await replica_sets(api, namespace)
                return next(name for name in found if name.endswith(revision))

            async def fail(revision: RevisionId) -> None:
                alive = [one for one in await pods(api, namespace) if revision in one["metadata"]["name"]]
                await api.delete(POD, namespace, alive[0]["metadata"]["name"])

            async def scale(revision: RevisionId, replicas: int) -> None:
                by = {"annotations": {"kubernetes.io/change-cause": uuid4().hex}}  # else the same again is no edit
                body = {"metadata": by, "spec": {"replicas": replicas}}
                await api.patch(REPLICA_SET, namespace, await name_of(revision), body)

            @asynccontextmanager
            async def cut() -> AsyncGenerator[None]:
                with changed_access(own, server="https://127.0.0.1:1"):
                    yield

            first, second = ReplicaSets(own, caches, rollouts[0]), ReplicaSets(api, others, rollouts[0])
            yield workloads.WorkloadsStage(first, second, fail, scale, cut)

    a, b, c = rollouts
    return workloads.WorkloadsCase(make, (a, b, c), limit_s=WITHIN_S, unknown_version="f00/1/f00")


@pytest.mark.parametrize("rule", workloads.RULES)
async def test_replica_sets_keep_the_rule(rule: str, cluster: Cluster, api: Api, namespace: str) -> None:
    # This rule has to catch a replica missing before the next one is ready, and a busy machine looks seldom.
    ready_after = "5s" if workloads.RULES[rule] is observe_reports_availability else "500ms"
    await workloads.check(rule, case(cluster, api, namespace, ready_after))
