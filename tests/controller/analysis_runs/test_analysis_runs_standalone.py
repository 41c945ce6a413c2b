"""AnalysisRuns that no Rollout has made, on a real API server."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE, INSTANCE, SECRET
from tests.backends.kubernetes.jobs.support import job
from tests.cluster.cluster import Cluster
from tests.cluster.skipping import skipping
from tests.controller.measured import USER, allow, is_over, measured, minded, run_when
from tests.controller.meter import meter
from tests.controller.plugin import ARGO, Command
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def begin(world: World, name: str, *metrics: Any, status: Any = None, **spec: Any) -> None:
    """A run of these metrics."""
    more = {"status": status} if status else {}
    await world.make(
        ANALYSIS_RUN, name, labels={INSTANCE: world.instance}, spec={"metrics": [*metrics], **spec}, **more
    )


async def test_a_run_that_argos_plugin_makes_of_a_template_is_measured(world: World, cluster: Cluster) -> None:
    async with meter(1) as service:
        metric = {**service.metric("{{args.path}}", count=2, interval="1s"), "name": "up"}
        await world.make(ANALYSIS_TEMPLATE, "up", spec={"metrics": [metric], "args": [{"name": "path"}]})
        made = ("create", "analysisrun", "--from=up", "--name=now", "-apath=cart", f"--instance-id={world.instance}")
        with skipping():
            await asyncio.to_thread(Command(cluster, world.namespace, ARGO), *made)
        run = await run_when(world, "now", is_over)
        assert (run["status"]["phase"], measured(run), service.asked) == ("Successful", 2, ["/cart", "/cart"])


async def test_after_a_restart_no_measurement_is_taken_again_and_each_is_written_once(
    api: Api, cluster: Cluster, namespace: str
) -> None:
    apart = World(api, namespace, "")
    await allow(apart)
    async with meter(1) as service:
        async with minded(cluster, apart):
            await begin(apart, "now", service.metric(count=4, interval="2s"))
            await run_when(apart, "now", lambda one: measured(one) == 2)
        async with minded(cluster, apart):
            run = await run_when(apart, "now", is_over)
        (result,) = run["status"]["metricResults"]
        assert (run["status"]["phase"], result["count"], len(result["measurements"])) == ("Successful", 4, 4)
        assert len(service.asked) == 4
    assert cluster.writes(USER, namespace) == {("patch", "analysisruns"): 5}, "its begin, and each measurement"


async def test_a_run_that_is_terminated_is_no_success(world: World) -> None:
    async with meter(1) as service:
        await begin(world, "now", service.metric(count=100, interval="1s"))
        await run_when(world, "now", measured)
        await world.api.patch(ANALYSIS_RUN, world.namespace, "now", {"spec": {"terminate": True}})
        status = (await run_when(world, "now", is_over))["status"]
        assert (status["phase"], status["message"]) == ("Inconclusive", "ended without a verdict: terminated")
        asked = len(service.asked)
        await begin(world, "next", service.metric("next", count=2, interval="2s"))
        await run_when(world, "next", is_over)
        assert len(service.asked) == asked + 2, "nothing more was measured for the one that was ended"


async def test_a_job_is_judged_with_the_permissions_of_the_controller(
    api: Api, cluster: Cluster, namespace: str
) -> None:
    apart = World(api, namespace, "")
    await allow(apart)
    cases = {
        "broken": ("exit 1", "result != nil", "Failed"),
        "scalar": ("true", "result >= 99", "Successful"),
        "tolerated": ("exit 5", "result.succeeded || result.exitCode == 5", "Successful"),
    }
    async with minded(cluster, apart):
        for name, (script, condition, _) in cases.items():
            await begin(apart, name, {"name": "up", "successCondition": condition, "provider": {"job": job(script)}})
        for name, (_, _, phase) in cases.items():
            assert (await run_when(apart, name, is_over))["status"]["phase"] == phase


async def test_a_bad_run_harms_no_other(world: World) -> None:
    async with meter(1) as service:
        await begin(world, "vague", {**service.metric(), "successCondition": "result ="})
        await begin(world, "empty")
        await begin(world, "unheard-of", {"name": "up", "provider": {"plugin": {"acme/none": {}}}})
        odd = {"phase": "Running", "metricResults": [{"name": "good", "phase": "Sideways", "count": -7}]}
        await begin(world, "odd", service.metric(), status=odd)
        await begin(world, "fine", service.metric())
        assert (await run_when(world, "fine", is_over))["status"]["phase"] == "Successful"
        for name, said in {
            "vague": "successCondition",
            "empty": "the analysis has no metrics",
            "unheard-of": "acme/none",
        }.items():
            bad = await run_when(world, name, is_over)
            assert bad["status"]["phase"] == "Error"
            assert said in bad["status"]["message"]


async def test_a_secret_is_read_when_it_is_measured_and_never_shown(world: World) -> None:
    await world.make(SECRET, "monitoring", stringData={"token": "s3cr3t-path"})
    token = {"name": "token", "valueFrom": {"secretKeyRef": {"name": "monitoring", "key": "token"}}}
    async with meter(None) as service:
        metric = {**service.metric("{{args.token}}", consecutiveErrorLimit=0), "name": "up"}
        await begin(world, "now", metric, args=[token])
        run = await run_when(world, "now", is_over)
        assert (run["status"]["phase"], service.asked) == ("Error", ["/s3cr3t-path"])
    assert "s3cr3t" not in json.dumps(run)


async def test_a_run_goes_when_its_time_is_up(world: World) -> None:
    after = {"secondsAfterSuccess": 1, "secondsAfterFailure": 1000}
    async with meter(1, 0) as service:
        await begin(world, "good", service.metric(), ttlStrategy=after)
        await run_when(world, "good", is_over)
        await begin(world, "bad", service.metric(), ttlStrategy=after)
        await run_when(world, "bad", is_over)
    await world.until(ANALYSIS_RUN, lambda found: set(found) == {"bad"}, "only the bad one is there")
