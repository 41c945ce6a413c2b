"""A Deployment that `workloadRef` names keeps serving until it is replaced, and can be returned to."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen import deploy_async
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    DEPLOYMENT,
    HASH_LABEL,
    OWN_ROLLOUT,
    REPLICA_SET,
    ROLLOUT,
    SERVICE,
    WRITE,
    Kind,
)
from bluegreen.backends.kubernetes.workloads.workload_ref import LET_GO, PAUSED_BY, PAUSED_UID
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.cluster.cluster import Cluster
from tests.controller.shop import ACTIVE, PREVIEW, Shop, template
from tests.controller.world import World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
SELECTOR = {"matchLabels": {"app": "shop"}}
MANUAL = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 0}


def reference(scale_down: str = "onsuccess") -> dict[str, str]:
    """Return a `workloadRef` to the Deployment `web`."""
    return {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "scaleDown": scale_down}


async def running_deployment(world: World, replicas: int) -> None:
    """Create the Deployment `web`, and wait for its pods."""
    await world.make(DEPLOYMENT, "web", spec={"replicas": replicas, "selector": SELECTOR, "template": template("v1")})
    await available(world, replicas)


async def available(world: World, replicas: int) -> None:
    """Wait until the Deployment has this many available pods."""
    what = f"the Deployment has {replicas} available pods"
    await world.until(DEPLOYMENT, lambda found: found["web"]["status"].get("availableReplicas", 0) == replicas, what)


async def deployment_spec(world: World) -> Any:
    """Return the Deployment's spec."""
    return (await world.api.get(DEPLOYMENT, world.namespace, "web"))["spec"]


async def change_deployment(world: World, **change: Any) -> None:
    """Apply a merge patch to the Deployment."""
    await world.api.patch(DEPLOYMENT, world.namespace, "web", change)


async def paused_migration(world: World, replicas: int = 1, **spec: Any) -> Shop:
    """Start a migration whose first release waits for a promotion."""
    await running_deployment(world, replicas)
    shop = await world.declare(None, strategy=MANUAL, workloadRef=reference(), **spec)
    await shop.becomes("Paused")
    return shop


async def resumed(world: World) -> None:
    """Wait until the Deployment is resumed, and check that the Service can reach its future pods."""
    await world.until(DEPLOYMENT, lambda found: not found["web"]["spec"].get("paused"), "the Deployment is resumed")
    assert (await world.api.get(SERVICE, world.namespace, ACTIVE))["spec"]["selector"] == {"app": "shop"}


async def test_without_replicas_the_rollout_starts_with_the_count_of_the_deployment(world: World) -> None:
    shop = await paused_migration(world, 6)
    assert (await shop.get())["spec"]["replicas"] == (await deployment_spec(world))["replicas"] == 6
    await shop.has_pods("v1", 12)
    await shop.promote()
    await available(world, 0)
    assert (await shop.becomes("Healthy"))["status"]["availableReplicas"] == 6
    await world.api.patch(shop.kind, world.namespace, "shop", {"spec": {"replicas": None}})
    found = await shop.until(shop.kind, lambda found: "replicas" in found["shop"]["spec"], "the count is stored again")
    assert found["shop"]["spec"]["replicas"] == 6


@pytest.mark.parametrize("replicas", [0, 1])
async def test_a_smaller_rollout_takes_no_pods_from_the_deployment_before_success(world: World, replicas: int) -> None:
    await running_deployment(world, 3)
    shop = await world.declare(None, strategy=MANUAL, workloadRef=reference(), replicas=replicas)
    await shop.until(SERVICE, lambda found: HASH_LABEL in found[ACTIVE]["spec"]["selector"], "the pods are adopted")
    await shop.becomes("Paused|Healthy")
    await shop.stays(2)
    assert (await deployment_spec(world))["replicas"] == 3


async def test_an_aborted_first_release_leaves_a_deployment_that_has_its_own_service(world: World) -> None:
    own = {"metadata": {"labels": {"app": "shop"}}, "spec": template("v1")["spec"]}
    await world.make(DEPLOYMENT, "web", spec={"replicas": 2, "selector": SELECTOR, "template": own})
    await available(world, 2)
    await change_deployment(world, spec={"paused": True, "template": template("v2", fate="never-ready")})
    await world.make(SERVICE, "new", spec={"ports": [{"port": 80}]})
    strategy = {"activeService": "new", "abortScaleDownDelaySeconds": 1, "scaleDownDelaySeconds": 0}
    shop = await world.declare(None, strategy=strategy, workloadRef=reference(), replicas=2)
    await shop.asks(v2=2)
    await shop.abort()
    await shop.has_pods("v2", 0)
    await shop.stays(1)
    assert (await deployment_spec(world))["replicas"] == 2


@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT], ids=["argoproj.io", "bluegreen.dev"])
async def test_an_autoscaler_can_scale_a_rollout_that_declares_no_replicas(world: World, kind: Kind) -> None:
    shop = await world.deploy(kind=kind)
    assert (await world.api.get(kind, world.namespace, "shop", part="scale"))["spec"] == {"replicas": 1}
    await shop.scale(2)
    await shop.runs(v1=2)


@pytest.mark.parametrize("propagation", ["Background", "Orphan"])
async def test_deleting_the_rollout_before_its_first_promotion_resumes_the_deployment(
    world: World, propagation: str
) -> None:
    shop = await paused_migration(world)
    assert (await deployment_spec(world))["paused"]
    await world.api.delete(shop.kind, world.namespace, "shop", propagation=propagation)
    await resumed(world)
    await shop.has_pods("v1", 1)  # the preview's pod is gone
    await change_deployment(world, spec={"template": template("v2")})
    await shop.has_pods("v2", 1)


async def test_a_deployment_is_resumed_if_its_rollout_was_deleted_while_no_controller_ran(
    api: Api, namespace: str, access: Path
) -> None:
    world = World(api, namespace, namespace)
    options = ManagerOptions(str(access), namespace=namespace, instance=namespace, metrics_port=0, leader_elect=False)
    with beside(run_manager(options)):
        shop = await paused_migration(world)
    await api.delete(shop.kind, namespace, "shop", propagation="Background")
    with beside(run_manager(options)):
        await resumed(world)


async def test_a_restored_deployment_stays_paused_until_its_rollout_is_restored(world: World) -> None:
    metadata = {"name": "web", "annotations": {PAUSED_BY: "shop", PAUSED_UID: "the UID of the original"}}
    spec = {"replicas": 0, "paused": True, "selector": SELECTOR, "template": template("v1")}
    await world.api.create(DEPLOYMENT, world.namespace, {"metadata": metadata, "spec": spec})
    await asyncio.sleep(2)
    assert (await deployment_spec(world))["paused"]


@pytest.mark.parametrize(
    ("annotations", "stays_paused"), [({}, True), ({WRITE: "1"}, False)], ids=["by a user", "by version 0.2"]
)
async def test_only_a_pause_by_bluegreen_is_undone(
    world: World, annotations: dict[str, str], stays_paused: bool
) -> None:
    await running_deployment(world, 1)
    await change_deployment(world, metadata={"annotations": annotations}, spec={"paused": True})
    await world.deploy(None, strategy={"scaleDownDelaySeconds": 0}, workloadRef=reference(), replicas=1)
    await available(world, 0)
    assert (await deployment_spec(world)).get("paused", False) is stays_paused


@pytest.mark.parametrize("scale_down", ["onsuccess", "never"])
async def test_scaling_the_rollout_to_zero_to_go_back_keeps_the_service_up_and_says_what_to_do(
    world: World, scale_down: str
) -> None:
    await running_deployment(world, 1)
    shop = await world.deploy(None, strategy={"scaleDownDelaySeconds": 0}, workloadRef=reference(scale_down))
    await world.until(DEPLOYMENT, lambda found: LET_GO in found["web"]["metadata"]["annotations"], "it is replaced")
    await change_deployment(world, spec={"replicas": 2})
    await available(world, 2)
    await shop.scale(0)
    await shop.becomes("Degraded", "delete the Rollout")
    await shop.has_pods("v1", 3)
    assert not (await deployment_spec(world)).get("paused")
    await world.api.delete(shop.kind, world.namespace, "shop", propagation="Background")
    await world.until(SERVICE, lambda found: found[ACTIVE]["spec"]["selector"] == {"app": "shop"}, "it is released")
    await shop.has_pods("v1", 2)


async def test_a_second_migration_of_a_deployment_passes_its_gates_again(world: World) -> None:
    await running_deployment(world, 1)
    await change_deployment(world, metadata={"annotations": {LET_GO: "shop", PAUSED_BY: ""}})
    shop = await world.declare(None, strategy=MANUAL, workloadRef=reference(), replicas=1)
    await shop.becomes("Paused")
    await shop.promote()
    await available(world, 0)


async def test_without_a_controller_the_count_is_kept_and_deletion_resumes_the_deployment(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    world = World(api, namespace, "")
    await running_deployment(world, 3)
    for name in (ACTIVE, PREVIEW):
        await world.make(SERVICE, name, spec={"selector": {"app": "shop"}, "ports": [{"port": 80}]})
    strategy = {"blueGreen": {"activeService": ACTIVE, "previewService": PREVIEW, **MANUAL}}
    spec = {"workloadRef": reference(), "strategy": strategy}
    metadata = {"name": "shop", "namespace": namespace}
    manifest = tmp_path / "shop.yaml"
    manifest.write_text(
        yaml.safe_dump({"apiVersion": ROLLOUT.version, "kind": "Rollout", "metadata": metadata, "spec": spec})
    )
    for replicas in (3, 4):
        await change_deployment(world, spec={"replicas": replicas})
        await deploy_async(manifest, backend="kubernetes", timeout_s=100)
        own, _ = await api.list(REPLICA_SET, namespace, labels=HASH_LABEL)
        assert [replica_set["spec"]["replicas"] for replica_set in own] == [3]
        assert (await deployment_spec(world))["replicas"] == replicas
    await asyncio.wait_for(kubernetes.delete(kubernetes.Connection(api, caches), "shop", namespace), 100)
    await resumed(world)
