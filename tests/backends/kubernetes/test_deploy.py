"""`deploy()` on a real cluster, with pods that answer."""

import asyncio
from urllib.request import urlopen

import pytest
import yaml
from attrs import evolve

from bluegreen import deploy_async, load
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, SECRET, SERVICE
from bluegreen.core.gates import Yes
from bluegreen.core.spec import NotifyRule, SecretKeyRef
from bluegreen.notifications.delivery import DeliveryQueue
from tests.backends.kubernetes import server, shop
from tests.support.jobs import answer, judged_after
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.fixture
def manifest(tmp_path, cluster, namespace, monkeypatch):
    """The path of a manifest with two Services, which the cluster does not have yet."""
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    delays = {"scaleDownDelaySeconds": 1, "abortScaleDownDelaySeconds": 1}
    strategy = {"blueGreen": {"activeService": "shop", "previewService": "shop-preview", **delays}}
    service = {"selector": shop.LABELS, "ports": [{"port": 80, "targetPort": server.PORT}]}
    objects = [
        (
            "argoproj.io/v1alpha1",
            "Rollout",
            "shop",
            {"selector": {"matchLabels": shop.LABELS}, "template": shop.template(), "strategy": strategy},
        ),
        ("v1", "Service", "shop", service),
        ("v1", "Service", "shop-preview", service),
        (
            "bluegreen.dev/v1alpha1",
            "RolloutPolicy",
            "shop",
            {"rolloutRef": {"name": "shop"}, "drain": {"minSeconds": 0}},
        ),
    ]
    documents = [
        {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
        for version, kind, name, spec in objects
    ]
    (path := tmp_path / "shop.yaml").write_text(
        yaml.safe_dump_all(yaml.safe_load(yaml.safe_dump(item)) for item in documents)
    )
    return path


async def selected(api, namespace):
    """Return the revision that the active Service selects."""
    return (await api.get(SERVICE, namespace, "shop"))["spec"]["selector"].get(HASH_LABEL)


async def test_a_check_decides_and_an_overtaken_job_fails(manifest, api, namespace):
    first = await deploy_async(manifest, backend="kubernetes")
    refused = await deploy_async(manifest, image="shop:bad", backend="kubernetes", check=answer(False))
    assert (refused.reason, refused.live, await selected(api, namespace)) == (
        "check_failed",
        first.revision,
        first.revision,
    )

    await api.delete(SERVICE, namespace, "shop")
    await deploy_async(manifest, image="shop:bad", backend="kubernetes", timeout_s=0, abort_on_stop=False)
    assert await selected(api, namespace) == first.revision, "a recreated Service must not reach other revisions"

    def smoke_test(revision, url):
        with urlopen(url, timeout=10) as response:
            return revision in response.read().decode()

    calls = []
    slow = answer(True, after_s=1000, calls=calls)
    overtaken = asyncio.create_task(deploy_async(manifest, image="shop:v2", backend="kubernetes", check=slow))
    await until(lambda: calls or overtaken.done())
    report = await deploy_async(manifest, image="shop:v3", backend="kubernetes", check=smoke_test)
    assert (report.reason, (await overtaken).reason) == ("released", "superseded")
    assert await selected(api, namespace) == report.revision
    assert [revision.id for revision in report.status.revisions if revision.replicas] == [report.revision]


async def test_a_cancelled_job_rolls_back_a_build_that_is_not_verified(manifest, api, namespace):
    first = await deploy_async(manifest, backend="kubernetes")
    rollout = evolve(load(manifest), gates=judged_after(1000, Yes("fine")).gates)
    job = asyncio.create_task(deploy_async(rollout, image="shop:v2", backend="kubernetes"))
    await until(lambda: selected(api, namespace), holds=lambda revision: revision != first.revision or job.done())
    job.cancel()
    with pytest.raises(asyncio.CancelledError) as cancelled:
        await job
    assert "refused (cancelled)" in cancelled.value.__notes__[0]
    assert await selected(api, namespace) == first.revision


async def test_notify_reads_a_secret_of_the_cluster_and_runs_a_command(manifest, api, namespace, tmp_path, monkeypatch):
    close = DeliveryQueue.close
    monkeypatch.setattr(DeliveryQueue, "close", lambda queue, _: close(queue, 60))  # for a busy machine
    await api.create(SECRET, namespace, {"metadata": {"name": "chat"}, "stringData": {"token": "s3cr3t"}})
    command = ["sh", "-c", f"echo $BLUEGREEN_EVENT $TOKEN >> {tmp_path / 'events'}"]
    rollout = load(manifest)
    rule = NotifyRule(command=command, env_from={"TOKEN": SecretKeyRef("chat", "token")})
    await deploy_async(evolve(rollout, policy=evolve(rollout.policy, notify=[rule])), backend="kubernetes")
    assert (tmp_path / "events").read_text() == "completed s3cr3t\n"
