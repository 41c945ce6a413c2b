"""A RolloutPolicy that arrives late, or that loses a rule."""

import asyncio
import json
import sys

import pytest
import yaml

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, OWN_ROLLOUT, REPLICA_SET, ROLLOUT_POLICY, SERVICE
from bluegreen.backends.kubernetes.rollout_client import conditions_by_type, record_in
from bluegreen.core.record import EntryKind
from bluegreen.core.spec.policy_version import POLICY_VERSION
from tests.controller.reconcilers.rollout.test_dependencies import Pair
from tests.controller.shop import ACTIVE, Shop, template
from tests.controller.world import AT_ONCE
from tests.support.engines import virtual


def versioned(name, version, **metadata):
    return {"metadata": {"name": name, "annotations": {POLICY_VERSION: version}, **metadata}}


@virtual
async def test_neither_a_restart_nor_an_invalid_policy_of_another_version_ends_the_wait():
    pair = Pair()
    pair.team.change("web", versioned("web", "2"))
    async with pair.controlled(""):
        assert pair.status("web", "phase") == "Progressing"
    pair.server.patch(ROLLOUT_POLICY, "web", "web", {"spec": {"onFailure": "typo"}})
    async with pair.controlled(""):
        assert record_in(pair.team.rollout("web")).attempt == 0
        pair.server.patch(ROLLOUT_POLICY, "web", "web", {**versioned("web", "2"), "spec": {"onFailure": None}})
        await asyncio.sleep(10)
        assert pair.status("web", "phase") == "Healthy"
    assert "RolloutRestrictionRemoved" not in pair.reasons


@virtual
async def test_a_policy_that_is_deleted_while_no_controller_runs_is_reported_once():
    pair = Pair()
    async with pair.controlled(""):
        assert pair.status("web", "phase") == "Healthy"
    pair.server.delete(ROLLOUT_POLICY, "web", "web")
    for _ in range(2):
        async with pair.controlled(""):
            assert pair.reasons.count("RolloutRestrictionRemoved") == 1


@pytest.mark.real
@pytest.mark.cluster
async def test_one_patch_that_sets_an_image_and_removes_the_approvals_is_recorded(world):
    shop = await world.declare(template("v1"), kind=OWN_ROLLOUT, policy={"approvals": [{"gate": "qa"}]})
    await shop.until(OWN_ROLLOUT, lambda found: found["shop"].get("status", {}).get("currentPodHash"), "it starts")
    await shop.declare(template=template("v2"), policy=AT_ONCE)
    await shop.becomes("Healthy")
    await shop.tells("RolloutRestrictionRemoved")
    record = record_in(await shop.get())
    removals = [(entry.gate, entry.revision) for entry in record.history if entry.kind is EntryKind.RESTRICTION_REMOVED]
    assert removals == [("approval/qa", record.stable)]


async def command(shop, *words):
    line = (sys.executable, "-m", "bluegreen", *words, "shop", "--backend", "kubernetes", "-n", shop.namespace)
    process = await asyncio.create_subprocess_exec(*line, stdout=asyncio.subprocess.PIPE)
    output, _ = await process.communicate()
    return process.returncode, output


async def waits(shop):
    def is_waiting(found):
        record = record_in(found["shop"])
        return record and record.findings.awaits_policy

    body = (await shop.until(OWN_ROLLOUT, is_waiting, "the release waits for its policy"))["shop"]
    conditions = conditions_by_type(body)
    assert conditions["Healthy"]["status"] == conditions["Completed"]["status"] == "False"
    assert conditions["Reconciling"]["status"] == "True"
    assert body["status"]["phase"] == "Progressing"
    assert POLICY_VERSION in body["status"]["message"]


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.timeout(300)
async def test_releases_wait_for_their_policy_and_do_not_look_finished(world, cluster, tmp_path, monkeypatch):
    def manifest(version):
        spec = {"selector": {"matchLabels": {"app": "shop"}}, "strategy": {"blueGreen": {"activeService": ACTIVE}}}
        head = versioned("shop", version, namespace=world.namespace, labels={INSTANCE: world.instance})
        spec["template"] = template(version)
        return {"apiVersion": OWN_ROLLOUT.version, "kind": "Rollout", **head, "spec": spec}

    def deploy(version, **options):
        (tmp_path / "shop.yaml").write_text(yaml.safe_dump(manifest(version)))
        return asyncio.create_task(deploy_async(tmp_path / "shop.yaml", backend="kubernetes", **options))

    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    active = await world.make(SERVICE, ACTIVE, spec={"selector": {"app": "shop"}, "ports": [{"port": 80}]})
    await world.api.create(OWN_ROLLOUT, world.namespace, manifest("v1"))
    shop = Shop(world.api, world.namespace, active["metadata"]["resourceVersion"], OWN_ROLLOUT)
    await waits(shop)
    assert (await deploy("v1", timeout_s=1)).reason == "timed_out"
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.retry()
    await waits(shop)
    assert not (await world.api.list(REPLICA_SET, world.namespace))[0]
    policy = {**versioned("shop", "v1"), "spec": {"rolloutRef": {"name": "shop"}, **AT_ONCE}}
    await world.api.create(ROLLOUT_POLICY, world.namespace, policy)
    await shop.becomes("Healthy")

    job = deploy("v2")
    await waits(shop)
    await shop.scale(2)
    await shop.runs(v1=2)
    assert json.loads((await command(shop, "get", "-o", "json"))[1])["phase"] == "Progressing"
    assert (await command(shop, "status", "--timeout", "1"))[0] == 5
    assert not job.done()
    await world.api.patch(ROLLOUT_POLICY, world.namespace, "shop", versioned("shop", "v2"))
    assert ((await job).ok, await shop.live()) == (True, "v2")

    assert (await deploy("v3", timeout_s=1)).result == "refused"  # its release must not start later
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.retry()
    await waits(shop)
    assert (await command(shop, "undo"))[0] == 0
    assert await shop.live() == "v2"
