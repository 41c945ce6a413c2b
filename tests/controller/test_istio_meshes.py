"""The controller in meshes that differ from the default: an older API, restricted rules, and ambient mode."""

import json
from unittest.mock import patch

import pytest

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    NAMESPACE,
    ROLLOUT,
    SERVICE,
    VIRTUAL_SERVICE,
)
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.manifests import load_path
from tests.backends.kubernetes.test_rbac import allowed
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop, to
from tests.controller.reconcilers.test_service_cleanup_cluster import healthy
from tests.controller.shop import template
from tests.controller.test_calendars import MANIFEST, bluegreen, let_all_read_calendars
from tests.controller.world import World, account, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent]
POLICY = {"routers": [{"istio": {"virtualService": {"name": "shop"}, **SUBSETS}}]}
AMBIENT = {"metadata": {"labels": {"istio.io/dataplane-mode": "ambient"}}}
ROUTE = {"route": to("shop-all")}


async def serve_only(cluster, version):
    for kind in (VIRTUAL_SERVICE, DESTINATION_RULE):
        path = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{kind.plural}.{kind.group}"
        versions = [{**it, "served": it["name"] == version} for it in cluster.ask("GET", path)["spec"]["versions"]]
        cluster.ask("PATCH", path, json.dumps({"spec": {"versions": versions}}), content="application/merge-patch+json")

    def is_served(other):
        resources = cluster.ask("GET", f"/apis/{VIRTUAL_SERVICE.group}/{other}")["resources"]
        return any(resource["name"] in (VIRTUAL_SERVICE.plural, DESTINATION_RULE.plural) for resource in resources)

    await until(lambda: [other for other in ("v1", "v1beta1") if is_served(other)] == [version])


@pytest.mark.nightly
@pytest.mark.parametrize("later", ["v1beta1", "v1"])
async def test_routes_are_switched_and_reset_if_istio_serves_only_v1beta1(own_cluster, tmp_path, later):
    own_cluster.define(bluegreen_crds())
    let_all_read_calendars(own_cluster)
    access = tmp_path / "kubeconfig"
    access.write_text(account(own_cluster, "controller"))
    async with connect(kubeconfig=str(own_cluster.kubeconfig)) as api:
        world = World(api, "default", "test")
        front = Shop(own_cluster, api, "default", has_record=True)
        await front.open(ROUTE)
        await serve_only(own_cluster, "v1beta1")
        shop = await world.declare(template("v1"), policy=POLICY)
        with beside(run_manager(ManagerOptions(str(access), instance="test", metrics_port=0, leader_elect=False))):
            await shop.becomes("Healthy")
            revision = (await api.get(ROLLOUT, "default", "shop"))["status"]["stableRS"]
            assert (await front.read())["spec"]["http"] == [{"route": to("shop-all", revision)}]
            await serve_only(own_cluster, later)
            await api.delete(ROLLOUT, "default", "shop")
            await world.until(VIRTUAL_SERVICE, lambda found: found["shop"]["spec"]["http"] == [ROUTE], "it is reset")


async def test_a_release_waits_until_the_rule_is_exported_to_the_gateway(cluster, world):
    async def export_to(namespace):
        await world.api.patch(DESTINATION_RULE, world.namespace, "shop", {"spec": {"exportTo": [namespace]}})

    await Shop(cluster, world.api, world.namespace, has_record=True).open(ROUTE, gateways=["edge/public"])
    shop = await world.deploy(policy=POLICY)
    first = await healthy(world, "shop")
    await export_to(".")
    await shop.release("v2")
    await world.until(ROLLOUT, lambda found: "edge/public" in found["shop"]["status"].get("message", ""), "it says why")
    await export_to("edge")
    await healthy(world, "shop", before=first)


async def test_the_status_warns_while_an_ambient_service_has_no_waypoint(cluster, world):
    def is_warned(found):
        return "istio.io/use-waypoint" in str(found["shop"]["status"]["conditions"])

    await world.api.patch(NAMESPACE, "", world.namespace, AMBIENT)
    await Shop(cluster, world.api, world.namespace, has_record=True).open(ROUTE, hosts=["shop-all"])
    await world.deploy(policy=POLICY)
    await world.until(ROLLOUT, is_warned, "it warns")
    labels = {"istio.io/use-waypoint": "waypoint"}
    await world.api.patch(SERVICE, world.namespace, "shop-all", {"metadata": {"labels": labels}})
    await world.until(ROLLOUT, lambda found: not is_warned(found), "the warning is gone")
    await world.api.patch(SERVICE, world.namespace, "shop-all", {"metadata": {"labels": dict.fromkeys(labels)}})
    await world.until(ROLLOUT, is_warned, "it warns again")


async def test_run_warns_of_a_missing_waypoint_with_only_its_own_role(cluster, api, namespace, tmp_path):
    await api.patch(NAMESPACE, "", namespace, AMBIENT)
    await Shop(cluster, api, namespace, has_record=True).open(ROUTE, hosts=["shop-all"])
    file = write_manifest(tmp_path, "v1")
    kubeconfig = allowed(cluster, namespace, [load_path(file)], tmp_path)
    assert bluegreen(kubeconfig, "run", "-f", file, "-n", namespace).count("istio.io/use-waypoint") == 1


async def test_commands_do_not_wait_for_the_scale_down_of_a_refused_revision(cluster, api, namespace, tmp_path):
    def run(*words, code=0):
        return bluegreen(cluster.kubeconfig, *words, "-n", namespace, "--until", "healthy", code=code)

    await Shop(cluster, api, namespace, has_record=True).open(ROUTE, gateways=["edge/public"])
    run("run", "-f", write_manifest(tmp_path, "v1"))
    await api.patch(DESTINATION_RULE, namespace, "shop", {"spec": {"exportTo": ["."]}})
    refused = run("run", "-f", write_manifest(tmp_path, "v2"), code=3)
    assert "edge/public" in refused
    assert "bluegreen serve" in refused
    assert "edge/public" in run("undo", "shop").split("Healthy; ")[1]


def write_manifest(folder, version):
    text = (MANIFEST % version).replace("till", "shop")
    text = text.replace("policy: {", f"policy: {{routers: {json.dumps(POLICY['routers'])}, ")
    text = text.replace("blueGreen: {", "blueGreen: {abortScaleDownDelaySeconds: 600, ")
    (folder / "shop.yaml").write_text(text)
    return str(folder / "shop.yaml")


@pytest.mark.nightly
async def test_the_controller_of_one_namespace_notices_a_new_waypoint(cluster, api, namespace, access):
    options = ManagerOptions(str(access), namespace=namespace, instance=namespace, metrics_port=0, leader_elect=False)
    with patch("bluegreen.controller.declaration.polled_warning.RECHECK_S", 5), beside(run_manager(options)):
        await test_the_status_warns_while_an_ambient_service_has_no_waypoint(cluster, World(api, namespace, namespace))
