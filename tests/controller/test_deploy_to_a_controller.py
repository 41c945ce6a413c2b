"""`deploy()` for a rollout that exists as a Rollout object, which the controller releases."""

import asyncio

import pytest
import yaml

from bluegreen import deploy_async
from bluegreen.errors import CommandError
from tests.controller import handed_over
from tests.controller.shop import template
from tests.support.jobs import answer

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_the_controller_releases_and_a_stopped_or_overtaken_job_fails(world, cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    shop = await world.deploy(strategy={"autoPromotionSeconds": 1})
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
