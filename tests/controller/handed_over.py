"""Releases with `deploy()` that end in the same way with bluegreen's controller and with Argo's."""

import asyncio
from uuid import uuid4

import yaml

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, SERVICE
from tests.controller.shop import ACTIVE, template


def deploying(shop, folder, spec, *others, **options):
    """Start a job for a manifest with this Rollout spec and other objects."""
    metadata = {"name": "shop", "namespace": shop.namespace}
    rollout = {"apiVersion": shop.kind.version, "kind": "Rollout", "metadata": metadata, "spec": spec}
    path = folder / f"{uuid4().hex}.yaml"
    path.write_text(yaml.safe_dump_all([rollout, *others]))
    return asyncio.create_task(
        deploy_async(path, backend="kubernetes", **{"timeout_s": 120, "until": "healthy", **options})
    )


async def a_rewritten_template_is_still_the_jobs_own(world, folder):
    shop = await world.deploy()
    written = template("v2")
    written["spec"] |= {"nodeSelector": {}, "hostNetwork": False, "priorityClassName": ""}
    written["spec"]["containers"][0] |= {"workingDir": "", "args": [], "env": [{"name": "A", "value": ""}]}
    resources = {"requests": {"cpu": "0.5", "memory": "1024Mi", "ephemeral-storage": 0}, "limits": {}}
    written["spec"]["containers"].append({"name": "side", "image": "side:1", "resources": resources})
    report = await deploying(shop, folder, {**(await shop.get())["spec"], "template": written})
    assert (report.reason, report.live, await shop.live()) == ("released", report.revision, "v2")
    return written != (await shop.get())["spec"]["template"]


async def a_stalled_release_is_aborted(world, folder):
    stable = template("v1", ready_after="0s")
    shop = await world.declare(stable)
    await shop.becomes("Healthy")
    spec = {**(await shop.get())["spec"], "template": template("v2", fate="never-ready"), "progressDeadlineSeconds": 2}
    report = await deploying(shop, folder, spec)
    assert (report.result, report.reason, report.exit_code) == ("refused", "stalled", 3)
    assert (await shop.status())["message"].startswith("RolloutAborted")
    back = await deploying(shop, folder, {**spec, "template": stable, "progressDeadlineSeconds": 600})
    assert (back.reason, back.live) == ("already_live", report.live)


async def a_job_follows_its_own_revision_of_a_workload(world, folder):
    async def change(version, **script):
        await world.api.patch(DEPLOYMENT, world.namespace, "shop", {"spec": {"template": template(version, **script)}})

    selector = {"matchLabels": {"app": "shop"}}
    await world.make(DEPLOYMENT, "shop", spec={"replicas": 0, "selector": selector, "template": template("v1")})
    shop = await world.deploy(None, workloadRef={"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"})
    spec = {key: value for key, value in (await shop.get())["spec"].items() if key != "template"}
    await change("v2", ready_after="1000s")
    overtaken = deploying(shop, folder, {**spec, "revisionHistoryLimit": 7})
    await shop.until(shop.kind, lambda found: found["shop"]["spec"].get("revisionHistoryLimit") == 7, "it is applied")
    await change("v3", ready_after="0s")
    report = await deploying(shop, folder, spec)
    assert (report.ok, (await shop.versions())[report.revision], await shop.live()) == (True, "v3", "v3")
    lost = await overtaken
    assert (lost.reason, lost.exit_code, lost.gates) == ("superseded", 3, ())
    assert lost.revision != report.revision


async def a_recreated_active_service_selects_the_stable_revision(world, folder):
    shop = await world.deploy(strategy={"autoPromotionEnabled": False})
    await shop.release("v2")
    paused = await shop.becomes("Paused")
    await world.api.delete(SERVICE, world.namespace, ACTIVE)
    since = (await world.api.list(SERVICE, world.namespace))[1]
    spec = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
    metadata = {"name": ACTIVE, "namespace": world.namespace}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    reports = await asyncio.gather(*(deploying(shop, folder, paused["spec"], service) for _ in range(2)))
    assert not any(report.ok for report in reports)
    changes = world.api.watch(SERVICE, world.namespace, since, fields=f"metadata.name={ACTIVE}")
    _, created = await anext(changes)
    await changes.aclose()
    assert created["spec"]["selector"] == {"app": "shop", HASH_LABEL: paused["status"]["stableRS"]}
