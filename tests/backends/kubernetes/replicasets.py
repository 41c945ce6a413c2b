"""Rollouts for the tests of ReplicaSets, and what is done to them there again and again."""

from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import POD, REPLICA_SET, Object
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.core.snapshot import RevisionState
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout, RolloutPolicy
from tests.support.waiting import until


def rollout_of(
    namespace: str,
    version: str = "v1",
    *,
    annotations: dict[str, str] | None = None,
    strategy: dict[str, Any] | None = None,
    policy: RolloutPolicy | None = None,
    pod: dict[str, Any] | None = None,
    **more: Any,
) -> Rollout:
    """A rollout of the shop in this version. The annotations are the pods', and tell the node what becomes of them."""
    container = {"name": "shop", "image": f"shop:{version}", "ports": [{"containerPort": 8080}]}
    return Rollout(
        name="shop",
        namespace=namespace,
        strategy=BlueGreen("shop", "shop-preview", **(strategy or {})),
        template={
            "metadata": {"labels": {"app": "shop"}, "annotations": annotations or {}},
            "spec": {"containers": [container], "terminationGracePeriodSeconds": 0, **(pod or {})},
        },
        policy=policy or RolloutPolicy(),
        **more,
    )


async def made(
    workloads: ReplicaSets, rollout: Rollout, replicas: int, *, available: int | None = None
) -> RevisionState:
    """The rollout's revision, ensured, as soon as so many of its replicas (all of them) are available."""
    name = (await workloads.observe(rollout)).template
    await workloads.ensure(rollout, name, replicas)
    wanted = replicas if available is None else available

    async def there() -> bool:
        return (await seen(workloads, rollout, name)).available == wanted

    await until(there, f"{wanted} replicas are available")
    return await seen(workloads, rollout, name)


async def seen(workloads: ReplicaSets, rollout: Rollout, revision: RevisionId) -> RevisionState:
    """This revision, which has to be there."""
    return next(one for one in (await workloads.observe(rollout)).revisions if one.id == revision)


async def replica_sets(api: Api, namespace: str) -> dict[str, Object]:
    """All ReplicaSets of the namespace, by name."""
    return {one["metadata"]["name"]: one for one in (await api.list(REPLICA_SET, namespace))[0]}


async def pods(api: Api, namespace: str) -> list[Object]:
    """The pods of the namespace that are not leaving."""
    return [one for one in (await api.list(POD, namespace))[0] if "deletionTimestamp" not in one["metadata"]]
