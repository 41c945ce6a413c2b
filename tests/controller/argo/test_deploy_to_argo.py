"""`deploy()` for a Rollout object that Argo's own controller releases."""

from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    DEPLOYMENT,
    INSTANCE,
    POD,
    SERVICE,
)
from bluegreen.client.stores.calendars import freeze_object
from tests.cluster.node.pod import PREFIX
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller import handed_over
from tests.controller.argo.program import argo
from tests.controller.pipeline import Pipeline, pods
from tests.controller.shop import ACTIVE, template
from tests.controller.world import World

pytestmark = [pytest.mark.alone, pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def instance(cluster, access, tmp_path_factory):
    """The instance ID of a running Argo controller. It holds no Lease, which later tests would have to wait for."""
    name = f"test-{uuid4().hex[:8]}"
    with skipping(), Processes(cluster.network, tmp_path_factory.mktemp("argo")) as processes:
        controller = argo(cluster, processes, "default", f"--instance-id={name}", "--leader-elect=false")
        controller.start()
        yield name
        controller.stop()


@pytest.fixture
def world(api, namespace, instance, cluster, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    return World(api, namespace, instance)


@pytest.fixture
def job(world, cluster, tmp_path):
    pipeline = Pipeline(world, cluster, tmp_path)
    pipeline.strategy["scaleDownDelaySeconds"] = 1  # with 0, Argo never scales down, and each job would wait for that
    return pipeline


async def target(job, *numbers):
    """Give the active Service in the cluster these target ports."""
    ports = [{"name": f"p{number}", "port": number, "targetPort": number} for number in numbers]
    await job.world.api.patch(SERVICE, job.world.namespace, ACTIVE, {"spec": {"ports": ports}})


async def test_a_template_that_argo_rewrites_is_still_the_jobs_own(world, tmp_path):
    assert await handed_over.a_rewritten_template_is_still_the_jobs_own(world, tmp_path), "Argo did not rewrite it"


async def test_a_stalled_release_is_aborted(world, tmp_path):
    await handed_over.a_stalled_release_is_aborted(world, tmp_path)


async def test_a_job_follows_its_own_revision_of_a_workload(world, tmp_path):
    await handed_over.a_job_follows_its_own_revision_of_a_workload(world, tmp_path)


async def test_a_failed_analysis_is_reported_when_the_traffic_is_back(world, tmp_path):
    pod = {
        "containers": [{"name": "smoke", "image": "smoke"}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
    }
    job = {"activeDeadlineSeconds": 1, "template": {"metadata": {"annotations": {f"{PREFIX}after": "1h"}}, "spec": pod}}
    metric = {"name": "smoke", "provider": {"job": {"spec": job}}}
    await world.make(ANALYSIS_TEMPLATE, "smoke", labels={INSTANCE: world.instance}, spec={"metrics": [metric]})
    shop = await world.deploy(strategy={"postPromotionAnalysis": {"templates": [{"templateName": "smoke"}]}})
    metadata = {"name": "smoke", "namespace": shop.namespace}
    analysis = {"apiVersion": ANALYSIS_TEMPLATE.version, "kind": "AnalysisTemplate", "metadata": metadata}
    spec = {**(await shop.get())["spec"], "template": template("v2")}
    report = await handed_over.deploying(shop, tmp_path, spec, {**analysis, "spec": {"metrics": [metric]}})
    assert (report.result, report.reason, await shop.traffic()) == ("refused", "gate_failed", ["v1", "v2", "v1"])
    again = await handed_over.deploying(shop, tmp_path, spec, {**analysis, "spec": {"metrics": [metric]}}, retry=True)
    assert (again.reason, await shop.traffic()) == ("gate_failed", ["v1", "v2", "v1", "v2", "v1"])
    assert len((await world.api.list(ANALYSIS_RUN, world.namespace))[0]) == 2


async def test_a_lost_port_is_refused_and_a_return_is_not(job, caplog):
    await job.apply()
    await job.releases("v1")
    before = (await job.shop.get())["spec"]
    job.spec["template"] = pods("v2", {"containerPort": 9000})
    job.service["ports"][0]["targetPort"] = 9000  # only in the file
    assert "port 8000" in await job.refusal()
    assert ((await job.shop.get())["spec"], await job.shop.live()) == (before, "v1")
    await target(job, 9000)
    await job.releases("v2")
    job.spec["template"] = pods("v1")
    report = await job.deploy(timeout_s=10)
    assert (report.ok, await job.shop.live()) == (False, "v1")
    assert "port 9000" in caplog.text
    assert "port 9000" in str(report)
    await target(job, 8000)
    await job.releases("v1")


@pytest.mark.nightly
async def test_a_port_that_argo_has_already_lost_is_no_success(job, monkeypatch):
    await job.apply()
    await job.releases("v1")
    job.spec["template"] = pods("v2", {"containerPort": 9000})
    await job.apply()
    await job.shop.shows("v2")
    await job.shop.becomes("Healthy")
    report = await job.deploy(timeout_s=5)
    assert (report.ok, "port 8000" in str(report)) == (False, True)
    list_objects = Api.list

    async def with_sidecar(api, kind, *arguments, **options):
        found, version = await list_objects(api, kind, *arguments, **options)
        for pod in found if kind is POD else ():
            pod["spec"]["containers"].append({"name": "injected", "ports": [{"containerPort": 8000}]})
        return found, version

    with monkeypatch.context() as patched:
        patched.setattr(Api, "list", with_sidecar)
        await job.releases("v2")
    await target(job, 9000)
    await job.releases("v2")


@pytest.mark.nightly
async def test_a_return_from_a_revision_that_only_adds_a_port_succeeds(job):
    await job.apply()
    await job.releases("v1")
    await target(job, 8000, 9100)
    job.spec["template"] = pods("v2", {"containerPort": 8000}, {"containerPort": 9100})
    await job.releases("v2")
    job.spec["template"] = pods("v1")
    await job.releases("v1")


@pytest.mark.nightly
async def test_a_first_release_may_not_lose_the_port_of_a_deployment(job):
    job.add(DEPLOYMENT, "old", selector=job.spec["selector"], template=pods("v0"))
    job.spec["template"] = template("v1", fate="never-ready")
    await job.apply()
    await job.shop.becomes("Progressing")
    await job.shop.until(DEPLOYMENT, lambda found: found["old"]["status"].get("readyReplicas"), "it has a pod")
    job.spec["template"] = pods("v2", {"containerPort": 9000})
    assert "port 8000" in await job.refusal()
    job.spec["template"] = pods("v2")
    await job.releases("v2")


@pytest.mark.nightly
async def test_a_policy_or_a_freeze_in_the_files_refuses_a_release_but_no_return(world, job):
    await job.apply()
    await job.releases("v1")
    job.spec["template"] = pods("v2")
    await job.releases("v2")
    job.policy["after"] = [{"name": "api"}]
    assert "kubectl apply" in await job.refusal()
    job.objects.append(freeze_object(world.namespace, "sale", None))
    job.spec["template"] = pods("v3")
    assert "ReleaseCalendar" in await job.refusal()
    job.spec["template"] = pods("v1")
    await job.releases("v1")
    del job.policy["after"]
    job.spec["replicas"] = 2
    await job.releases("v1")  # the freeze does not refuse scaling


@pytest.mark.nightly
async def test_a_freeze_in_the_files_is_not_misled_by_argos_renumbering(world, job):
    await job.apply()
    await job.releases("v1")
    job.spec["template"] = pods("v2")
    await job.releases("v2")
    job.objects.append(freeze_object(world.namespace, "sale", None))
    job.spec["template"] = pods("v1")
    job.strategy["autoPromotionEnabled"] = False
    await job.deploy()
    await job.shop.becomes("Paused")
    job.strategy["autoPromotionEnabled"] = True
    await job.releases("v1")  # v1 has the highest number now, and this is still a rollback
    job.spec["template"] = pods("v2")
    refusal = await job.refusal()
    assert "ReleaseCalendar" in refusal
    assert "abort" in refusal


@pytest.mark.nightly
async def test_a_sidecar_that_argo_wrote_back_can_be_removed(job):
    job.spec["template"]["spec"]["containers"].append({"name": "proxy", "image": "proxy"})
    await job.apply()
    await job.shop.becomes("Healthy")
    assert "resources" in (await job.shop.get())["spec"]["template"]["spec"]["containers"][1]
    job.spec["template"] = pods("v2")
    await job.releases("v2")
    assert len((await job.shop.pods("v2"))[0]["spec"]["containers"]) == 1
    await job.releases("v2")
    assert sorted((await job.shop.versions()).values()) == ["v1", "v2"]
