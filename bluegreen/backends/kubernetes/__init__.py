"""The Kubernetes backend: a ReplicaSet for each revision, and Services (or what the policy names) that switch traffic.

    async with kubernetes.connect(rollout) as backend, Engine(rollout, backend) as engine:

It needs no CRD and no controller: the record is a ConfigMap beside the pods. To drive many rollouts, open one
`connection`, and make a backend for each with `backend_for`.

What always holds
    - A revision is the ReplicaSet `ROLLOUT-REVISION`. Its pods have the label `rollouts-pod-template-hash: REVISION`.
    - The Service's selector is the switch: traffic moves by one write of that label into it.
    - A write that moves traffic or scales down names the version that it was decided on. If the object has changed
      since, that is a `Conflict`, and the engine looks again. It also sets `bluegreen.dev/write` anew, so that the
      version changes even where nothing else does.
    - Such a write needs a decision on live reads (`shared_lists` makes one list of many). The informer cache tells when
      to look again, and spares the controller the other reads.
    - What the API server refuses is an error of `api_errors`, which names the object, the verb and the remedy.

How a release travels through
    1. `ReplicaSets.observe` reads the ReplicaSets and the declared template. The engine that drives the rollout
       also brings them up to date (`replicaset_metadata`): pods of a Deployment are adopted, labels and annotations
       follow.
    2. `ReplicaSets.ensure` makes the ReplicaSet of a new revision.
    3. `ServiceRouter.point` leads the preview Service to it; hooks and measurements may be Jobs (`jobs`).
    4. Once every gate said yes, `point` leads the active Service to it. Its EndpointSlices tell when that is in force.
       With Istio, `IstioRouter.prepare` makes the revision a subset first, and `point` switches the routes.
    5. `ReplicaSets.retire` scales the old revision down after its time, and `forget` deletes it when it is too old.
    `ConfigMapRecords` has saved the record before each of these writes.

Where to read on: `kinds`, `api` (and `request_info`, `responses`, `credentials`, `transport` below it), `revisions` and
`pod_template`, `replicasets`, `service_router`, `informer` and `reflector`; then `adoption`, `workload_ref`, `istio`
and `jobs`.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING

from attrs import frozen

from bluegreen import deprecated_names
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import QPS, Api, RequestInterceptor
from bluegreen.backends.kubernetes.client.api import connect as connect_api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, JOB, REPLICA_SET, ROLLOUT_LABEL, SERVICE, Object
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords, all_records, record_name
from bluegreen.backends.kubernetes.jobs import JobMetric, Jobs
from bluegreen.backends.kubernetes.lease import DriverLease
from bluegreen.backends.kubernetes.preflight import check, check_around, in_series
from bluegreen.backends.kubernetes.routers.factory import routers_of
from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.core.gates import Gate
from bluegreen.core.spec import Rollout
from bluegreen.ports import Backend, Hooks, MetricProvider, Records, Secrets

__all__ = [
    "ConfigMapRecords",
    "Connection",
    "DriverLease",
    "JobMetric",
    "Jobs",
    "addresses",
    "all_records",
    "backend_for",
    "check",
    "check_around",
    "connect",
    "connection",
    "delete",
    "in_series",
]


@frozen
class Connection:
    """One connection to a cluster, for one rollout or for hundreds: the client, and the informers that watch by it."""

    api: Api
    caches: Informers


@deprecated_names.parameters(minded="interceptor")
@asynccontextmanager
async def connection(
    *,
    context: str | None = None,
    kubeconfig: str | None = None,
    qps: float = QPS,
    burst: int | None = None,
    interceptor: RequestInterceptor | None = None,
) -> AsyncGenerator[Connection]:
    """A connection to the cluster of a kubeconfig's context, or to the one that this runs in.

    With `qps` it asks the API server so many times a second at most, and `burst` times at once (None: twice as often);
    `interceptor` hears of each request, and may refuse it.
    """
    opening = connect_api(context=context, kubeconfig=kubeconfig, qps=qps, burst=burst or 0, interceptor=interceptor)
    async with opening as api, Informers(api) as caches:
        yield Connection(api, caches)


@asynccontextmanager
async def connect(
    rollout: Rollout,
    *,
    context: str | None = None,
    kubeconfig: str | None = None,
    metrics: Mapping[str, MetricProvider] | None = None,
    hooks: Hooks | None = None,
    secrets: Secrets | None = None,
    gates: Sequence[Gate] = (),
) -> AsyncGenerator[Backend]:
    """A backend over a cluster, with a connection of its own; the rest is as in `backend_for`."""
    async with (
        connection(context=context, kubeconfig=kubeconfig) as opened,
        backend_for(rollout, opened, metrics=metrics, hooks=hooks, secrets=secrets, gates=gates) as backend,
    ):
        yield backend


@asynccontextmanager
async def backend_for(
    rollout: Rollout,
    opened: Connection,
    *,
    metrics: Mapping[str, MetricProvider] | None = None,
    hooks: Hooks | None = None,
    secrets: Secrets | None = None,
    gates: Sequence[Gate] = (),
    records: Records | None = None,
    owner: Object | None = None,
    drive: bool = True,
) -> AsyncGenerator[Backend]:
    """The backend of one rollout, over a connection that may serve others too.

    With `drive`, each look also brings the workloads up to date (see `replicaset_metadata`). Without, a look changes
    nothing, and reports the addresses of all replicas.

    `hooks` None runs Jobs alone, `secrets` None takes the cluster's own, `records` None a ConfigMap; `gates` are those
    written in code, and `owner` is the object that the ReplicaSets go with. Raises `SpecError` with all that is wrong
    with the policy's routers.
    """
    api = opened.api
    caches = opened.caches
    secrets = secrets or KubernetesSecrets(api, rollout.namespace)
    routers = routers_of(rollout, api, caches, secrets)
    records = records or ConfigMapRecords(api, caches, rollout.name, rollout.namespace, gates)
    hooks = hooks or Jobs(api, caches, rollout)
    workloads = ReplicaSets(api, caches, rollout, owner=owner, drives=drive, addressed=not drive)
    try:
        yield Backend(workloads, routers, records, {} if metrics is None else metrics, hooks, secrets)
    finally:
        for router in routers:
            if close := getattr(router, "close", None):
                with suppress(Exception):
                    await close()


async def addresses(opened: Connection, rollout: Rollout) -> dict[str, str]:
    """The base URL of each Service of the rollout, for metrics that ask one: where `policy.local.listen` says, or else
    its cluster IP, which is reached from within the cluster alone."""
    found = dict[str, str]()
    for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
        with suppress(NotFound):
            spec = (await opened.api.get(SERVICE, rollout.namespace, name))["spec"]
            host = spec.get("clusterIP", "None")
            if host != "None" and spec.get("ports"):
                found[name] = f"http://{f'[{host}]' if ':' in host else host}:{spec['ports'][0]['port']}"
    return found | {name: f"http://{address}" for name, address in rollout.policy.local.listen.items()}


async def delete(opened: Connection, rollout: str, namespace: str) -> None:
    """Stops all pods of a rollout, live traffic included, and forgets it. The Services it pointed stay, with nothing
    behind.

    The record goes last, so that it can be called again after an interruption.
    """
    for kind in (REPLICA_SET, SERVICE, JOB, CONFIG_MAP):
        with suppress(Forbidden):  # who may not see them has not made any
            found, _ = await opened.api.list(kind, namespace, labels=f"{ROLLOUT_LABEL}={rollout}")
            for one in found:
                with suppress(NotFound):
                    await opened.api.delete(kind, namespace, one["metadata"]["name"])
    with suppress(NotFound):
        await opened.api.delete(CONFIG_MAP, namespace, record_name(rollout))


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
