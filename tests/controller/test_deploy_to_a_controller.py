"""`deploy()` for a rollout that exists as a Rollout object, which the controller releases."""

import asyncio
import subprocess
import sys

import pytest
import yaml

from bluegreen import Engine, deploy_async, promote, undo
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE
from bluegreen.errors import CommandError, StaleCommand
from tests.backends.kubernetes.embedding import declared
from tests.controller import handed_over
from tests.controller.meter import meter
from tests.controller.pipeline import Pipeline
from tests.controller.shop import template
from tests.support.jobs import answer

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_the_controller_releases_and_a_stopped_or_overtaken_job_fails(world, cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    shop = await world.deploy(strategy={"autoPromotionSeconds": 1, "scaleDownDelaySeconds": 0})
    live = await shop.get()

    def deploy(version, ready_after="0s", **options):
        spec = {**live["spec"], "template": template("v1", ready_after=ready_after)}
        metadata = {"name": "shop", "namespace": shop.namespace}
        path = tmp_path / f"{version}.yaml"
        path.write_text(
            yaml.safe_dump({"apiVersion": shop.kind.version, "kind": "Rollout", "metadata": metadata, "spec": spec})
        )
        return asyncio.create_task(deploy_async(path, image=f"shop:{version}", backend="kubernetes", **options))

    with pytest.raises(CommandError, match="cannot be held for a check; nothing was applied"):
        await deploy("v2", check=answer(True))
    assert (await shop.get())["metadata"]["generation"] == live["metadata"]["generation"]

    overtaken = deploy("v2", "1000s")
    await shop.asks(v1=1, v2=1)
    report = await deploy("v3")
    assert (report.ok, report.live, await shop.live()) == (True, report.revision, "v3")
    assert [gate.name for gate in report.gates] == ["promotion"]
    assert ((await overtaken).reason, (await overtaken).gates) == ("superseded", ())

    stopped = await deploy("v4", "1000s", timeout_s=2)
    assert (stopped.result, stopped.reason, stopped.live) == ("refused", "timed_out", report.revision)
    await shop.becomes("Degraded", "RolloutAborted")


@pytest.mark.parametrize(
    "scenario",
    [
        handed_over.a_stalled_release_is_aborted,
        handed_over.a_job_follows_its_own_revision_of_a_workload,
        handed_over.a_recreated_active_service_selects_the_stable_revision,
    ],
)
async def test_with_the_controller(scenario, world, cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await scenario(world, tmp_path)


async def test_a_rollout_that_is_deleted_meanwhile_fails_the_job(world, cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    shop = await world.deploy()
    spec = {**(await shop.get())["spec"], "template": template("v2", ready_after="1000s")}
    job = handed_over.deploying(shop, tmp_path, spec)
    await shop.asks(v1=1, v2=1)
    await world.api.delete(shop.kind, shop.namespace, "shop")
    assert ((await job).ok, (await job).reason, (await job).exit_code) == (False, "deleted", 3)


@pytest.mark.sampled("True")
@pytest.mark.parametrize("has_controller", [True, False])
async def test_later_jobs_promote_retry_and_undo(world, cluster, tmp_path, monkeypatch, has_controller):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    job = Pipeline(world, cluster, tmp_path)
    analysis = {"templates": [{"templateName": "measured"}]}
    job.strategy |= {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 3600, "postPromotionAnalysis": analysis}

    def call(function, timeout_s=120, **options):
        name = f"{world.namespace}/shop"
        options |= {"abort_on_stop": False} if function is promote else {}
        return asyncio.to_thread(function, name, backend="kubernetes", timeout_s=timeout_s, **options)

    async with meter(0, 1) as service:
        job.add(ANALYSIS_TEMPLATE, "measured", metrics=[service.metric(count=1)])
        if has_controller:
            await job.apply()
        first = await job.deploy()
        assert (await call(promote, revision=first.revision)).reason == "already_live"
        paused = await job.deploy(image="shop:v2", until="paused")
        assert (paused.result, paused.exit_code) == ("waiting", 0)
        with pytest.raises(StaleCommand):
            await call(promote, revision=first.revision)
        failed = await call(promote, revision=paused.revision)
        assert (failed.reason, failed.exit_code, await job.shop.live()) == ("gate_failed", 3, "v1")
        assert (await job.deploy(image="shop:v2", until="paused")).reason == "gate_failed"
        assert (await job.deploy(image="shop:v2", retry=True)).reason == "paused"
        assert ((await call(promote, revision=2)).reason, await job.shop.live()) == ("released", "v2")

    undone = await call(undo)
    assert (undone.reason, undone.revision, await job.shop.live()) == ("gates_waived", first.revision, "v1")
    job.spec["paused"] = True
    assert (await job.deploy(image="shop:v3")).exit_code == 4
    assert (await call(undo)).reason == "already_live"


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("delay", "timeout_s", "reason", "live"), [("1h", 5, "timed_out", "v1"), ("0s", 120, "frozen", "v2")]
)
async def test_an_unverified_promotion_is_reported(world, cluster, monkeypatch, delay, timeout_s, reason, live):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    async with meter(0) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(count=1, initialDelay=delay)]})
        strategy = {
            "autoPromotionEnabled": False,
            "postPromotionAnalysis": {"templates": [{"templateName": "measured"}]},
        }
        shop = await world.deploy(strategy=strategy, policy={"onFailure": "freeze"})
        await shop.release("v2")
        await shop.becomes("Paused")
        options = {"backend": "kubernetes", "namespace": world.namespace, "timeout_s": timeout_s}
        program = f"import bluegreen; print(bluegreen.promote('shop', revision=2, **{options}).reason)"
        printed = await asyncio.to_thread(subprocess.check_output, [sys.executable, "-c", program], text=True)
        assert (printed.strip(), await shop.live()) == (reason, live)


async def test_the_status_of_an_engine_says_that_a_controller_manages_the_rollout(world, cluster):
    shop = await world.deploy()
    rollout = declared(shop.namespace)
    async with kubernetes.connect(rollout, kubeconfig=str(cluster.kubeconfig)) as backend:
        status = await Engine(rollout, backend).status()
    assert status.phase == "Unknown"
    assert f"{shop.namespace}/shop is a Rollout object" in status.message
