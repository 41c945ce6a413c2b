"""The AnalysisRun objects of a Rollout's own runs, on a real API server: they follow its record and hold nothing up."""

from __future__ import annotations

import asyncio
import re
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE, HASH_LABEL, INSTANCE, JOB
from tests.cluster.cluster import Cluster
from tests.cluster.skipping import skipping
from tests.controller.measured import USER, allow, is_over, measured, minded, run_when
from tests.controller.meter import meter
from tests.controller.plugin import ARGO, Command
from tests.controller.shop import Shop
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.usefixtures("access")]
MEASURED: dict[str, Any] = {"templates": [{"templateName": "measured"}]}
BEFORE, AFTER = {"prePromotionAnalysis": MEASURED}, {"postPromotionAnalysis": MEASURED}


@pytest.fixture
def apart(api: Api, namespace: str) -> World:
    """A namespace that only a controller of the test's own minds."""
    return World(api, namespace, "")


async def released(world: World, metric: Any, **declared: Any) -> Shop:
    """A shop whose second version is about to be measured."""
    await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
    declared = {"strategy": BEFORE, **declared}
    shop = await world.deploy(**declared)
    await shop.release("v2")
    return shop


async def test_a_run_is_made_as_argos_controller_makes_it_and_written_when_it_has_something_new(
    apart: World, cluster: Cluster
) -> None:
    await allow(apart)
    wanted = {"labels": {"team": "cart"}, "annotations": {"why": "because"}}
    analysis = {"prePromotionAnalysis": {**MEASURED, "analysisRunMetadata": wanted}}
    async with meter(1) as service, minded(cluster, apart):
        shop = await released(apart, service.metric(count=3, interval="1s"), strategy=analysis)
        rollout = await shop.becomes("Healthy")
        run = await run_when(apart, "-pre", is_over)
    (owner,), metadata = run["metadata"]["ownerReferences"], run["metadata"]
    revision, told = (
        rollout["status"]["currentPodHash"],
        rollout["status"]["blueGreen"]["prePromotionAnalysisRunStatus"],
    )
    assert (owner["kind"], owner["uid"]) == ("Rollout", rollout["metadata"]["uid"])
    assert metadata["name"] == f"shop-{revision}-2-pre" == told["name"]
    assert metadata["labels"] == {"app": "shop", "team": "cart", HASH_LABEL: revision, "rollout-type": "PrePromotion"}
    assert metadata["annotations"].pop("bluegreen.dev/definition")
    assert metadata["annotations"] == {"why": "because", "rollout.argoproj.io/revision": "2"}
    (result,) = run["status"]["metricResults"]
    assert (run["status"]["phase"], run["status"]["runSummary"]) == ("Successful", {"count": 1, "successful": 1})
    assert [one["value"] for one in result["measurements"]] == ["1", "1", "1"]
    writes = cluster.writes(USER, apart.namespace)
    assert writes["create", "analysisruns"] == 1
    assert writes["patch", "analysisruns"] <= 3, "one for each measurement, and none besides"


async def test_argos_plugin_shows_the_runs_before_and_after_the_promotion_below_their_revision(
    world: World, cluster: Cluster
) -> None:
    async with meter(1) as service:
        shop = await released(world, service.metric(), strategy={**BEFORE, **AFTER})
        await shop.becomes("Healthy")
        await run_when(world, "-post", is_over)
    with skipping():
        shown = await asyncio.to_thread(Command(cluster, world.namespace, ARGO), "get", "rollout", "shop", "--no-color")
    second, first = shown.split("# revision:2")[1].split("# revision:1")
    for kind in ("pre", "post"):
        assert re.search(rf"shop-\w+-2-{kind} +AnalysisRun +✔ Successful +\S+ +✔ 1\n", second), shown
    assert "AnalysisRun" not in first


async def test_a_job_that_measures_belongs_to_its_run_as_with_argos_controller(world: World, cluster: Cluster) -> None:
    pod = {"containers": [{"name": "smoke", "image": "smoke"}], "restartPolicy": "Never"}
    shop = await released(world, {"name": "smoke", "provider": {"job": {"spec": {"template": {"spec": pod}}}}})
    await shop.becomes("Healthy")
    run, found = await run_when(world, "-pre", is_over), await world.until(JOB, bool, "it was measured")
    ((name, job),) = found.items()
    (owner,) = job["metadata"]["ownerReferences"]
    assert (owner["kind"], owner["uid"], owner["controller"]) == ("AnalysisRun", run["metadata"]["uid"], True)
    assert job["metadata"]["annotations"]["analysisrun.argoproj.io/metric-name"] == "smoke"
    assert run["status"]["metricResults"][0]["measurements"][0]["metadata"] == {"job-name": name}
    with skipping():
        shown = await asyncio.to_thread(Command(cluster, world.namespace, ARGO), "get", "rollout", "shop", "--no-color")
    assert re.search(rf"{name} +Job +✔ Successful", shown), shown


@pytest.mark.nightly
async def test_whoever_terminates_a_run_has_to_look_and_may_measure_again(world: World) -> None:
    async with meter(1) as service:
        shop = await released(world, service.metric(count=3, interval="2s"))
        first = (await run_when(world, "-pre", measured))["metadata"]["name"]
        await world.api.patch(ANALYSIS_RUN, world.namespace, first, {"spec": {"terminate": True}})
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
        ended = await run_when(world, "-pre", is_over)
        assert ended["status"]["phase"] == ended["status"]["metricResults"][0]["phase"] == "Inconclusive"
        assert 0 < measured(ended) < 3
        await shop.promote()
        await shop.becomes("Healthy")
        second = await run_when(world, f"{first}.1", is_over)
    assert (second["status"]["phase"], measured(second)) == ("Successful", 3)


@pytest.mark.nightly
async def test_a_release_goes_on_where_no_run_may_be_written_and_the_run_is_written_later(
    apart: World, cluster: Cluster
) -> None:
    await allow(apart, runs=False)
    async with meter(1) as service, minded(cluster, apart):
        shop = await released(apart, service.metric(count=2, interval="1s"))
        await shop.becomes("Healthy")
        assert (await apart.api.list(ANALYSIS_RUN, apart.namespace))[0] == []
        await allow(apart)
        run = await run_when(apart, "-pre", is_over)
    (result,) = run["status"]["metricResults"]
    assert (run["status"]["phase"], [one["value"] for one in result["measurements"]]) == ("Successful", ["1", "1"])


async def test_a_run_that_somebody_deletes_or_spoils_is_mended(world: World) -> None:
    async with meter(1) as service:
        await released(world, service.metric(count=3, interval="2s"))
        first = (await run_when(world, "-pre", measured))["metadata"]
        await world.api.delete(ANALYSIS_RUN, world.namespace, first["name"])
        await run_when(world, "-pre", lambda one: one["metadata"]["uid"] != first["uid"])
        spoilt = {"status": {"phase": "Failed", "metricResults": None}}
        await world.api.patch(ANALYSIS_RUN, world.namespace, first["name"], spoilt)
        run = await run_when(world, "-pre", lambda one: one["status"]["phase"] == "Successful")
        assert measured(run) == len(service.asked) == 3


async def left(shop: Shop, name: str, revision: str, phase: str) -> None:
    """A run as Argo's controller has left it, which was in charge before."""
    owner = await shop.get()
    who = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "shop", "uid": owner["metadata"]["uid"]}
    labels = {HASH_LABEL: revision, INSTANCE: owner["metadata"]["labels"][INSTANCE]}
    metadata = {"name": name, "labels": labels, "ownerReferences": [{**who, "controller": True}]}
    status = {"phase": phase, "startedAt": "2026-01-01T12:00:00Z"}
    body = {"metadata": metadata, "spec": {"metrics": []}, "status": status}
    await shop.api.create(ANALYSIS_RUN, shop.namespace, body)


async def test_of_earlier_runs_as_many_stay_as_are_wanted_and_none_of_a_revision_that_is_gone(world: World) -> None:
    limits = {"successfulRunHistoryLimit": 1, "unsuccessfulRunHistoryLimit": 0}
    shop = await world.deploy(analysis=limits)
    first = (await shop.status())["currentPodHash"]
    await left(shop, "good", first, "Successful")
    await asyncio.sleep(1.1)  # they are ordered by their age, which has seconds
    await left(shop, "newer", first, "Successful")
    await left(shop, "bad", first, "Failed")
    await left(shop, "under-way", first, "Running")
    await left(shop, "orphan", "gone", "Successful")
    await world.until(ANALYSIS_RUN, lambda found: set(found) == {"newer"}, "only the newest good one is there")


async def test_a_retry_is_measured_anew_even_where_another_run_had_that_name_before(world: World) -> None:
    async with meter(0, 1) as service:
        shop = await released(world, service.metric())
        await shop.becomes("Degraded")
        failed = await run_when(world, "-2-pre", is_over)
        assert failed["status"]["phase"] == "Failed"
        name = failed["metadata"]["name"].replace("-2-pre", "-3-pre")
        await left(shop, name, (await shop.status())["currentPodHash"], "Failed")
        await shop.retry()
        await shop.becomes("Healthy")
        run = await run_when(world, name, lambda one: one["status"]["phase"] == "Successful")
    assert measured(run) == 1
