"""Releases on real pods, under load through the active Service. `load.py` explains what the checks rely on."""

import pytest

from tests.pods.load import Answer
from tests.pods.manifests import (
    LABELS,
    analysis_template,
    default_strategy,
    held_job,
    manifest,
    strategy,
    with_pre_stop,
    workload,
)
from tests.pods.shop import OWN

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]


def assert_only_v1_has_answered(shop, load):
    """Let the load run in the current state, and check that live traffic has never left v1."""
    load.wait_for("v1")
    assert shop.selected() == {"v1"}
    assert load.revisions("new") == load.revisions("kept") == {("v1",)}
    assert not load.failures()


def assert_release_completes(shop, load):
    """Wait until v2 has replaced v1, and check that each client has moved once, without a failed request."""
    shop.wait_for_phase("Healthy")
    assert shop.selected() == {"v2"}
    shop.wait_until_gone("version=v1")
    load.wait_for("v2")
    assert load.revisions("new") == load.revisions("kept") == {("v1", "v2")}
    assert not load.failures()


def job_phases(shop, name):
    return [pod["status"]["phase"] for pod in shop.pods(f"job={name}")]


def test_a_release_waits_for_its_job_hook_and_its_job_metric(shop, load):
    # The condition reads the last line of the Job's log, and the preview has written that line.
    smoke = held_job("smoke", """echo '{"revision": "'$(wget -qO- http://$SHOP_PREVIEW_SERVICE_HOST)'"}'""")
    shop.apply(analysis_template("smoke", smoke, successCondition='result.revision == "v2"'))
    shop.group = OWN
    shop.start()
    shop.declare(
        workload("v2"),
        strategy=strategy(prePromotionAnalysis={"templates": [{"templateName": "smoke"}]}),
        policy={"hooks": {"beforePreview": [{"name": "migrate", "job": held_job("migrate", "echo migrated")}]}},
    )

    shop.wait_for_job("migrate")
    assert_only_v1_has_answered(shop, load)
    assert shop.pods("version=v2") == []
    shop.continue_job("migrate")

    shop.wait_for_job("smoke")
    shop.wait_for_answer("shop-preview", "v2")
    assert_only_v1_has_answered(shop, load)
    shop.continue_job("smoke")

    assert_release_completes(shop, load)
    assert job_phases(shop, "migrate") == job_phases(shop, "smoke") == ["Succeeded"]


def test_an_abort_removes_the_preview(shop, load):
    shop.start()
    shop.declare(workload("v2"), strategy=strategy(autoPromotionEnabled=False))
    shop.wait_for_phase("Paused")
    shop.wait_for_answer("shop-preview", "v2")
    assert_only_v1_has_answered(shop, load)

    shop.bluegreen("abort")
    assert shop.wait_for_phase("Degraded")["abort"]
    shop.wait_until_gone("version=v2")
    assert_only_v1_has_answered(shop, load)


def test_a_failed_analysis_after_promotion_rolls_back(shop, load):
    shop.apply(analysis_template("errors", held_job("errors", "wget -O- http://$SHOP_SERVICE_HOST")))
    shop.start()
    analysis = {"templates": [{"templateName": "errors"}]}
    # A rollback does not wait for this delay, which is longer than the test waits for the pods to end.
    blue_green = default_strategy(postPromotionAnalysis=analysis, scaleDownDelaySeconds=600)
    shop.declare(with_pre_stop(workload("v2", fault="errors")), strategy=blue_green)
    shop.wait_for_job("errors")
    shop.wait_for_answer("shop", "v2")
    load.add_client("kept", shop.address("shop"))  # the other kept connections are still with v1
    load.wait_for("v2", "new")

    shop.continue_job("errors")
    status = shop.wait_for_phase("Degraded")
    assert status["abort"]
    assert "metric errors" in status["message"]
    shop.wait_until_gone("version=v2")
    assert shop.selected() == {"v1"}
    load.wait_for("v1")
    assert load.revisions("new") == {("v1", "v2", "v1")}
    assert load.revisions("kept") == {("v1",), ("v2", "v1")}
    assert set(load.failures()) == {Answer("v2", "status 500")}, "only the bad revision's own errors are expected"


@pytest.mark.nightly
def test_a_release_survives_a_killed_leader(shop, load, own_controller):
    shop.group = OWN
    shop.start()
    hooks = {"beforePromotion": [{"name": "check", "job": held_job("check", "true")}]}
    shop.declare(workload("v2"), policy={"hooks": hooks})
    shop.wait_for_job("check")
    shop.wait_for_answer("shop-preview", "v2")

    killed = own_controller.kill_leader()
    assert_only_v1_has_answered(shop, load)
    shop.continue_job("check")
    shop.wait(lambda: own_controller.holder() not in ("", killed), "another leader")

    assert_release_completes(shop, load)
    assert job_phases(shop, "check") == ["Succeeded"], "the next leader must not run the hook again"


def test_a_preview_that_crashes_gets_no_traffic(shop, load):
    def exit_codes():
        statuses = [status for pod in shop.pods("version=v2") for status in pod["status"].get("containerStatuses", ())]
        return {status["lastState"]["terminated"]["exitCode"] for status in statuses if status["lastState"]}

    shop.start()
    shop.declare(workload("v2", fault="crash"))
    assert shop.wait(exit_codes, "a restart of the preview") == {1}
    assert_only_v1_has_answered(shop, load)

    # A short deadline from the beginning could end the release before a slow machine has started any pod.
    shop.declare(workload("v2", fault="crash"), progressDeadlineSeconds=5, progressDeadlineAbort=True)
    assert shop.wait_for_phase("Degraded")["abort"]
    shop.wait_until_gone("version=v2")
    assert_only_v1_has_answered(shop, load)


def start_deployment(shop, spec):
    shop.apply(manifest("apps/v1", "Deployment", "shop", spec))
    shop.kubectl("rollout", "status", "deployment/shop", "--timeout=100s")
    shop.start_load("v1")


def test_a_rollout_adopts_the_pods_of_a_deployment(shop, load):
    def pod_ids():
        return {pod["metadata"]["uid"] for pod in shop.pods("app=shop")}

    start_deployment(shop, workload("v1"))
    before = pod_ids()
    shop.kubectl("delete", "deployment/shop", "--cascade=orphan", "--timeout=100s")
    shop.declare(workload("v1"))
    shop.wait_for_phase("Healthy")
    assert_only_v1_has_answered(shop, load)
    assert pod_ids() == before

    shop.declare(workload("v2"))
    assert_release_completes(shop, load)


@pytest.mark.nightly
def test_a_rollout_replaces_a_deployment_that_it_references(shop, load):
    # Both sets of pods have the same template. Only the Rollout's have the hash label, which they add to their answers.
    spec = workload("v1")
    label = {"fieldRef": {"fieldPath": "metadata.labels['rollouts-pod-template-hash']"}}
    spec["template"]["spec"]["containers"][0]["env"].append({"name": "HASH", "valueFrom": label})
    start_deployment(shop, spec)

    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop", "scaleDown": "onsuccess"}
    shop.declare(
        {"selector": {"matchLabels": LABELS}, "workloadRef": reference}, strategy=strategy(autoPromotionEnabled=False)
    )
    replacement = "v1-" + shop.wait_for_phase("Paused")["currentPodHash"]
    shop.wait_for_answer("shop-preview", replacement)
    assert_only_v1_has_answered(shop, load)

    shop.bluegreen("promote")
    shop.wait_until_gone("pod-template-hash")
    load.wait_for(replacement)
    assert load.revisions("new") == load.revisions("kept") == {("v1", replacement)}
    assert not load.failures()
