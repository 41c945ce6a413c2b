"""An abort works, is announced and is reported while the spec misnames a Service or a workload."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, OWN_ROLLOUT, ROLLOUT, SERVICE
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.controller.failures.test_workload_migration import reference, running_deployment
from tests.controller.shop import ACTIVE, Shop, template
from tests.controller.world import World, beside
from tests.notifications.receiver import receiving
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
KEPT = {"scaleDownDelaySeconds": 600}


@pytest.fixture
def receiver(cluster: Cluster) -> Iterator[Any]:
    with receiving() as server:
        yield server


def controller(access: Path, namespace: str) -> Any:
    """Run a controller for the block. A second block has none of the first one's memory."""
    options = ManagerOptions(str(access), namespace=namespace, instance=namespace, metrics_port=0, leader_elect=False)
    return beside(run_manager(options))


async def active(shop: Shop) -> str | None:
    return (await shop.api.get(SERVICE, shop.namespace, ACTIVE))["spec"]["selector"].get(HASH_LABEL)


async def abort_and_check(shop: Shop, cluster: Cluster, receiver: Any, old: str, *, with_cli: bool) -> None:
    async def cli(*words: str) -> str:
        return await asyncio.to_thread(bluegreen, cluster.kubeconfig, shop.namespace, *words)

    new = (await shop.becomes("Degraded", "InvalidSpec"))["status"]["currentPodHash"]
    shown = json.loads(await cli("get", "shop", "-o", "json"))
    assert (shown["reason"], shown["layers"][0]["active"], await active(shop)) == ("InvalidSpec", new, new)
    if with_cli:
        await cli("abort", "shop")
        assert await active(shop) == old, "the command returns only when the traffic is back"
    else:
        await shop.abort()
        await shop.until(SERVICE, lambda found: found[ACTIVE]["spec"]["selector"][HASH_LABEL] == old, "it is back")
    await until(lambda: "rolledBack" in receiver.events())
    assert receiver.events().count("rolledBack") == 1
    shown = json.loads(await cli("get", "shop", "-o", "json"))
    assert (shown["phase"], shown["reason"], shown["not_responding"]) == ("Degraded", "InvalidSpec", "")
    assert (shown["stable"], shown["layers"][0]["active"]) == (old, old)


def notify(receiver: Any) -> dict[str, Any]:
    return {"notify": [{"webhook": {"url": f"{receiver.url}/events", "format": "event"}}]}


@pytest.mark.sampled("value")
@pytest.mark.parametrize(
    ("kind", "mistake", "with_cli"),
    [
        pytest.param(ROLLOUT, {"strategy": {"blueGreen": {"activeService": "shpo"}}}, True, id="value"),
        pytest.param(
            OWN_ROLLOUT, {"strategy": {"blueGreen": {"activeService": None, "active": "shop"}}}, False, id="key"
        ),
        pytest.param(OWN_ROLLOUT, {"policy": {"setleSeconds": 1}}, True, id="policy"),
    ],
)
async def test_a_new_controller_aborts_to_the_stored_service(
    api: Api, namespace: str, cluster: Cluster, access: Path, receiver: Any, kind: Any, mistake: Any, with_cli: bool
) -> None:
    with controller(access, namespace):
        shop = await World(api, namespace, namespace).deploy(kind=kind, strategy=KEPT, policy=notify(receiver))
        old = await active(shop)
        await shop.upgrade("v2")
    await api.patch(kind, namespace, "shop", {"spec": mistake})
    with controller(access, namespace):
        await abort_and_check(shop, cluster, receiver, old, with_cli=with_cli)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("mistake", "with_cli"),
    [
        pytest.param({"workloadRef": {"name": "wbe"}}, False, id="value"),
        pytest.param({"workloadRef": {"kind": "Deploymnet"}}, True, id="kind"),
        pytest.param({"workloadRef": "web"}, True, id="text"),
        pytest.param({"workloadRef": None, "workloadRfe": reference()}, True, id="key"),
    ],
)
async def test_a_new_controller_aborts_a_migration_to_the_pods_of_the_stored_workload(
    api: Api, namespace: str, cluster: Cluster, access: Path, receiver: Any, mistake: Any, with_cli: bool
) -> None:
    world = World(api, namespace, namespace)
    await running_deployment(world, 1)
    with controller(access, namespace):
        strategy = {**KEPT, "autoPromotionEnabled": False}
        kind = OWN_ROLLOUT if mistake["workloadRef"] == "web" else ROLLOUT  # Argo's CRD rejects text there
        shop = await world.declare(None, kind=kind, strategy=strategy, workloadRef=reference(), policy=notify(receiver))
        await shop.becomes("Paused")
        old = await active(shop)
        await shop.promote()
        await shop.becomes("Healthy")
    await api.patch(shop.kind, namespace, "shop", {"spec": mistake})
    with controller(access, namespace):
        await abort_and_check(shop, cluster, receiver, old, with_cli=with_cli)
        assert (await api.get(DEPLOYMENT, namespace, "web"))["spec"]["paused"], "it would replace its pods"


@pytest.mark.nightly
@pytest.mark.parametrize("mistake", ["misspelled", "deleted"])
async def test_an_abort_needs_no_workload_once_its_pods_are_gone(
    api: Api, namespace: str, cluster: Cluster, access: Path, receiver: Any, mistake: str
) -> None:
    world = World(api, namespace, namespace)
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "shop"}}, "template": template("v1")}
    await world.make(DEPLOYMENT, "web", spec=spec)
    with controller(access, namespace):
        shop = await world.deploy(None, strategy=KEPT, workloadRef=reference(), policy=notify(receiver))
        old = await active(shop)
        await api.patch(DEPLOYMENT, namespace, "web", {"spec": {"template": template("v2")}})
        await shop.until(shop.kind, lambda found: found["shop"]["status"]["stableRS"] != old, "v2 is stable")
    if mistake == "deleted":
        await api.delete(DEPLOYMENT, namespace, "web")
    else:
        await api.patch(shop.kind, namespace, "shop", {"spec": {"workloadRef": {"name": "wbe"}}})
    with controller(access, namespace):
        await abort_and_check(shop, cluster, receiver, old, with_cli=True)
