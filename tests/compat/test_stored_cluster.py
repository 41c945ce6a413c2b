"""A release that a released version left unfinished in a cluster continues where it stopped."""

import json
import os

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CONFIG_MAP,
    INSTANCE,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
)
from tests.compat import scenario
from tests.compat.releases import RELEASED, RELEASES, WITHOUT_ANALYSIS
from tests.controller.shop import Shop

pytestmark = [
    pytest.mark.real,
    pytest.mark.cluster,
    pytest.mark.timeout(400),
    pytest.mark.parametrize("release", RELEASES),
]
KINDS = {
    kind.name: kind
    for kind in (ANALYSIS_RUN, ANALYSIS_TEMPLATE, CONFIG_MAP, REPLICA_SET, ROLLOUT, ROLLOUT_POLICY, SERVICE)
}


async def restore(api, namespace, release, who):
    """Create the recorded objects without their instance label, so that no controller manages them yet."""
    owners = []
    stored = (RELEASED / release / "cluster.json").read_text()
    for one in json.loads(stored.replace("NAMESPACE", namespace))[who]:
        metadata = {key: one["metadata"][key] for key in ("name", "annotations") if key in one["metadata"]}
        labels = {key: value for key, value in one["metadata"].get("labels", {}).items() if key != INSTANCE}
        if "ownerReferences" in one["metadata"]:
            metadata["ownerReferences"] = owners
        body = {**one, "metadata": {**metadata, "labels": labels}}
        made = await api.create(KINDS[one["kind"]], namespace, body)
        if one["kind"] == "Rollout":
            status = {**one["status"], "observedGeneration": str(made["metadata"]["generation"])}
            await api.patch(ROLLOUT, namespace, "shop", {"status": status}, part="status")
            owner = {key: made[key] for key in ("apiVersion", "kind")} | {
                "name": "shop",
                "uid": made["metadata"]["uid"],
            }
            owners = [{**owner, "controller": True, "blockOwnerDeletion": True}]


async def restored_shop(api, namespace, release, who):
    """Restore the objects, and return the shop once the pods of both revisions are available."""
    await restore(api, namespace, release, who)
    service = await api.get(SERVICE, namespace, "shop")
    shop = Shop(api, namespace, service["metadata"]["resourceVersion"])
    await shop.has(v1=2, v2=2)
    return shop


async def analysis_runs(world):
    """Return the status of each AnalysisRun object, by name."""
    runs, _ = await world.api.list(ANALYSIS_RUN, world.namespace)
    return {run["metadata"]["name"]: run["status"] for run in runs}


@pytest.mark.sampled("e6d8419", "ece6c465")
async def test_a_controller_continues_a_release(world, release):
    def waits_for_promotion(rollouts):
        return scenario.cluster_record(rollouts["shop"])["phase"].get("gate") == "promotion"

    shop = await restored_shop(world.api, world.namespace, release, "controller")
    before = scenario.cluster_record(await shop.get())
    runs_before = await analysis_runs(world)
    # A policy that arrives later is a change of the spec, which repeats the measurement in progress.
    for policy in (await world.api.list(ROLLOUT_POLICY, world.namespace))[0]:
        await world.until_cached(policy)
    instance_label = {"metadata": {"labels": {INSTANCE: world.instance}}}
    with scenario.metric_server(scenario.METRIC_PORTS["controller"]) as server:
        for name in runs_before:
            await world.api.patch(ANALYSIS_RUN, world.namespace, name, instance_label)
        await world.api.patch(ROLLOUT, world.namespace, "shop", instance_label)
        await shop.until(ROLLOUT, waits_for_promotion, "the release waits for manual promotion")
        await shop.becomes("Paused")
        await shop.stays(2)
    if release not in WITHOUT_ANALYSIS:
        scenario.assert_analysis_continued(before, scenario.cluster_record(await shop.get()), server.requests)
        (name,) = runs_before
        await shop.until(ANALYSIS_RUN, lambda runs: runs[name]["status"]["phase"] != "Running", "the run has ended")
        runs = await analysis_runs(world)
        assert {name: status["phase"] for name, status in runs.items()} == {name: "Successful"}
        recorded = runs_before[name]["metricResults"][0]["measurements"]
        measurements = runs[name]["metricResults"][0]["measurements"]
        assert len(measurements) == scenario.MEASUREMENTS
        assert [entry["startedAt"] for entry in measurements[: len(recorded)]] == [
            entry["startedAt"] for entry in recorded
        ]
    assert await shop.live() == "v1"
    await shop.promote()
    scenario.assert_release_completed(before, scenario.cluster_record(await shop.becomes("Healthy")))
    assert await shop.live() == "v2"
    assert sorted((await shop.versions()).values()) == ["v1", "v2"], "an unchanged template made a new revision"


@pytest.mark.sampled("e6d8419", "ece6c465")
async def test_the_command_continues_a_release(cluster, namespace, api, release):
    async def record():
        return scenario.cluster_record(await api.get(CONFIG_MAP, namespace, "bluegreen-shop"))

    shop = await restored_shop(api, namespace, release, "command")
    before = await record()
    options = ["--backend", "kubernetes", "--namespace", namespace]
    env = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig)}
    if release not in WITHOUT_ANALYSIS:
        with scenario.metric_server(scenario.METRIC_PORTS["command"]) as server:
            scenario.bluegreen("set", "image", "shop", "shop:v2", *options, exit_code=scenario.EXIT_PAUSED, env=env)
        scenario.assert_analysis_continued(before, await record(), server.requests)
        assert await shop.live() == "v1"
    scenario.bluegreen("promote", *options, env=env)
    scenario.assert_release_completed(before, await record())
    assert await shop.live() == "v2"
    assert sorted((await shop.versions()).values()) == ["v1", "v2"]
