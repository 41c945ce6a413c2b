"""The upgrade from the last release with record schema 1, and the way back that `docs/how-to/upgrade.md` describes."""

import json
import sys

import pytest
import yaml

from tests.compat.releases import REFUSAL, SCHEMA_1_RELEASE, command_of
from tests.compat.scenario import cluster_record
from tests.pods.manifests import held_job, manifest, service, strategy, workload
from tests.pods.shop import ARGO, OWN
from tests.pods.test_releases import assert_only_v1_has_answered, assert_release_completes, job_phases

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]


def pod_ids(shop):
    return {pod["metadata"]["uid"] for pod in shop.pods("app=shop")}


@pytest.mark.timeout(900)  # the longest scenario, so it starts first
@pytest.mark.parametrize("own_controller", [SCHEMA_1_RELEASE], indirect=True)
def test_a_release_continues_through_an_upgrade_of_the_controller(shop, load, own_controller):
    shop.group = OWN
    shop.start()
    hooks = {"beforePromotion": [{"name": "check", "job": held_job("check", "true")}]}
    shop.declare(workload("v2"), policy={"hooks": hooks})
    shop.wait_for_job("check")
    before = shop.record()
    pods = pod_ids(shop)
    assert before.get("schema", 1) == 1

    own_controller.change_version()
    assert_only_v1_has_answered(shop, load)
    assert pod_ids(shop) == pods
    shop.continue_job("check")

    assert_release_completes(shop, load)
    after = shop.record()
    assert (after["schema"], after["attempt"]) == (2, before["attempt"])
    assert job_phases(shop, "check") == ["Succeeded"], "the new version must not run the hook again"


@pytest.mark.nightly
@pytest.mark.parametrize("group", [ARGO, OWN])
def test_the_old_controller_adopts_the_live_revision_once_the_record_is_removed(shop, load, own_controller, group):
    shop.group = group
    shop.start()
    shop.declare(workload("v2"))
    assert_release_completes(shop, load)
    pods = pod_ids(shop)

    own_controller.change_version(SCHEMA_1_RELEASE)
    shop.wait(lambda: REFUSAL in own_controller.describe(), "the old controller to refuse the record")
    patch = json.dumps({"status": {"conditions": None}})
    shop.kubectl("patch", f"rollouts.{group}", "shop", "--subresource=status", "--type=merge", "--patch", patch)
    shop.kubectl("wait", f"rollouts.{group}/shop", "--for=condition=bluegreen.dev/Record", "--timeout=100s")
    shop.wait_for_phase("Healthy")
    assert shop.record().get("schema", 1) == 1
    assert pod_ids(shop) == pods

    shop.declare(workload("v3"))
    shop.wait_for_phase("Healthy")
    load.wait_for("v3")
    assert load.revisions("new") == load.revisions("kept") == {("v1", "v2", "v3")}
    assert not load.failures()


@pytest.mark.nightly
def test_the_old_command_adopts_the_live_revision_once_the_configmap_has_no_record(node, shop, load, tmp_path):
    def run(command, revision):
        spec = {**workload(revision), "strategy": strategy()}
        objects = [manifest(f"{ARGO}/v1alpha1", "Rollout", "shop", spec), service("shop"), service("shop-preview")]
        (tmp_path / "shop.yaml").write_text(yaml.safe_dump_all(objects))
        options = ["--backend", "kubernetes", "--namespace", shop.namespace, "--timeout", "100"]
        node.run(*command, "run", "-f", tmp_path / "shop.yaml", *options)

    def schema():
        configmap = json.loads(shop.kubectl("get", "configmap", "bluegreen-shop", "--output=json"))
        return cluster_record(configmap).get("schema", 1)

    old = command_of(SCHEMA_1_RELEASE)
    run([sys.executable, "-m", "bluegreen"], "v1")
    shop.start_load("v1")
    pods = pod_ids(shop)
    assert schema() == 2
    with pytest.raises(RuntimeError, match=REFUSAL):
        run(old, "v2")

    shop.kubectl("patch", "configmap", "bluegreen-shop", "--patch", json.dumps({"data": {"record": "null"}}))
    run(old, "v1")
    assert (schema(), pod_ids(shop)) == (1, pods)
    assert_only_v1_has_answered(shop, load)

    run(old, "v2")
    load.wait_for("v2", "new")
    assert load.revisions("new") == {("v1", "v2")}
    assert not load.failures()
