"""A Rollout is deleted, renamed, or names another Service, and no request fails meanwhile."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    DEPLOYMENT,
    HASH_LABEL,
    INSTANCE,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
)
from bluegreen.backends.kubernetes.routers.marks import marked_name
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import load
from tests.controller.watching import There, watch_until
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


def template(revision: str = "", pre_stop_s: int = 3) -> dict[str, Any]:
    """Of pods that go on for as long as the data plane may take to hear that they go. They answer with their revision,
    or with this one."""
    made = shop.template("finish")
    container = made["spec"]["containers"][0]
    container["lifecycle"] = {"preStop": {"exec": {"command": ["sleep", str(pre_stop_s)]}}}
    made["spec"]["terminationGracePeriodSeconds"] = pre_stop_s + 2
    if revision:
        container["env"] = [{"name": "REVISION", "value": revision}]
    return made


async def declared(world: World, name: str = "shop", *, pre_stop_s: int = 3, **strategy: Any) -> str:
    """A Rollout of this name that names the Service `shop`; its revision, once that is healthy."""
    blue_green = {"activeService": "shop", "scaleDownDelaySeconds": 1, **strategy}
    policy = {"settleSeconds": 1, "drain": {"minSeconds": 0}, "rolloutRef": {"name": name}}
    await world.make(ROLLOUT_POLICY, name, spec=policy)
    selector = {"selector": {"matchLabels": shop.LABELS}, "strategy": {"blueGreen": blue_green}}
    spec = {**selector, "template": template(pre_stop_s=pre_stop_s)}
    await world.make(ROLLOUT, name, labels={INSTANCE: world.instance}, spec=spec)
    return await healthy(world, name)


async def healthy(world: World, name: str, before: str = "") -> str:
    """The stable revision of a Rollout, once it is healthy with another one than before."""

    def there(found: There) -> bool:
        status = found[name].get("status", {})
        return status.get("phase") == "Healthy" and status.get("stableRS") != before

    return str((await world.until(ROLLOUT, there, f"{name} is healthy"))[name]["status"]["stableRS"])


async def deployed(world: World) -> None:
    """A Deployment whose pods have the labels of the Rollout's, once they are ready."""
    labels, made = {**shop.LABELS, "by": "deployment"}, template("plain")
    made["metadata"]["labels"] = labels
    await world.make(DEPLOYMENT, "plain", spec={"selector": {"matchLabels": labels}, "template": made})
    await world.until(DEPLOYMENT, lambda found: found["plain"].get("status", {}).get("readyReplicas"), "it is deployed")


async def released(api: Api, namespace: str) -> None:
    """Waits until the Service has nothing of ours."""

    def there(found: There) -> bool:
        one = found["shop"]
        return HASH_LABEL not in one["spec"]["selector"] and not marked_name(one)

    await watch_until(api, SERVICE, namespace, there, "the Service is released")


# A cascading delete terminates the pods before the controller can change the selector. Only since Kubernetes 1.26 does
# kube-proxy send requests to terminating pods when a Service has no others.
CASCADING = [pytest.param(cascade, marks=pytest.mark.recent) for cascade in ("Background", "Foreground")]


@pytest.mark.sampled("Background")
@pytest.mark.parametrize("cascade", [*CASCADING, "Orphan"])
async def test_a_deployment_takes_over_from_a_rollout_that_is_deleted(world: World, cascade: str) -> None:
    url = await shop.expose(world.api, world.namespace, "shop")
    # The terminating pods must serve until the selector has changed, however busy the machine is.
    revision = await declared(world, pre_stop_s=int(shop.WITHIN_S))
    await deployed(world)
    async with load(url, per_s=50) as traffic:
        await until(partial(traffic.reaches, revision))
        await world.api.delete(ROLLOUT, world.namespace, "shop", propagation=cascade)
        await released(world.api, world.namespace)
        if cascade == "Orphan":
            await world.api.delete(REPLICA_SET, world.namespace, f"shop-{revision}")
        await until(partial(traffic.reaches, "plain"))
    assert traffic.failed == []


@pytest.mark.nightly
async def test_who_still_uses_the_service_that_a_rollout_had_is_answered_after_the_next_release(world: World) -> None:
    url = await shop.expose(world.api, world.namespace, "shop")
    await shop.expose(world.api, world.namespace, "other")
    before = await declared(world)
    async with load(url, per_s=50) as traffic:
        change: dict[str, Any] = {"spec": {"strategy": {"blueGreen": {"activeService": "other"}}}}
        await world.api.patch(ROLLOUT, world.namespace, "shop", change)
        await released(world.api, world.namespace)
        change = {"spec": {"template": {"metadata": {"annotations": {"release": "2"}}}}}
        await world.api.patch(ROLLOUT, world.namespace, "shop", change)
        revision = await healthy(world, "shop", before)
        await until(partial(traffic.reaches, revision))
    assert traffic.failed == []


@pytest.mark.nightly
async def test_a_rollout_under_another_name_takes_over_the_service_and_the_traffic(world: World) -> None:
    url = await shop.expose(world.api, world.namespace, "shop")
    before = await declared(world)
    async with load(url, per_s=50) as traffic:
        await world.api.delete(ROLLOUT, world.namespace, "shop", propagation="Orphan")
        await declared(world, "renamed")
        await world.api.delete(REPLICA_SET, world.namespace, f"shop-{before}")
        await shop.whole(world.api, world.namespace, before, 1)
    assert traffic.failed == []


@pytest.mark.nightly
async def test_a_controller_that_was_not_there_releases_the_service_when_it_is(
    api: Api, namespace: str, access: Path
) -> None:
    world = World(api, namespace, namespace)
    options = ManagerOptions(str(access), namespace=namespace, instance=namespace, metrics_port=0, leader_elect=False)
    url = await shop.expose(api, namespace, "shop")
    with beside(run_manager(options)):
        revision = await declared(world)
    await deployed(world)
    async with load(url, per_s=50) as traffic:
        await api.delete(ROLLOUT, namespace, "shop", propagation="Orphan")
        with beside(run_manager(options)):
            await released(api, namespace)
        await api.delete(REPLICA_SET, namespace, f"shop-{revision}")
        await until(partial(traffic.reaches, "plain"))
    assert traffic.failed == []
