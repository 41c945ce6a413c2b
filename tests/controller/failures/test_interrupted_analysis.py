"""A running analysis loses its template or its pods."""

from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.controller.meter import Meter, meter
from tests.controller.shop import Shop
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]

MEASURED = {"templates": [{"templateName": "measured"}]}
UNDECIDED = 2


def open_ended(service: Meter, path: str = "first") -> dict[str, Any]:
    """Return the spec of a template that measures until a result is 1, which passes, or 0, which fails."""
    limits = {"count": 1000, "inconclusiveLimit": 999, "consecutiveSuccessLimit": 1, "failureLimit": 0}
    return {"metrics": [service.metric(path, interval="300ms", **limits)]}


async def measured_again(service: Meter) -> None:
    count = len(service.asked) + 2
    await until(lambda: len(service.asked) >= count)


async def run_phases(shop: Shop, count: int) -> list[str]:
    """Return the phases of the shop's AnalysisRuns, once `count` of them have finished."""

    def phases(found: Any) -> list[str]:
        return [found[name].get("status", {}).get("phase", "Running") for name in sorted(found)]

    def finished(found: Any) -> bool:
        return sum(phase != "Running" for phase in phases(found)) >= count

    return phases(await shop.until(ANALYSIS_RUN, finished, f"{count} runs have finished"))


@pytest.mark.parametrize(("on_failure", "live"), [("rollback", "v1"), ("freeze", "v2")])
async def test_a_run_outlasts_its_cluster_template_and_a_controller_restart(
    world: World, access: Path, on_failure: str, live: str
) -> None:
    own = evolve(world, instance=world.namespace)
    options = ManagerOptions(str(access), instance=own.instance, metrics_port=0, leader_elect=False)
    name = f"shared-{world.namespace}"
    analysis = {"templates": [{"templateName": name, "clusterScope": True}]}
    async with meter(UNDECIDED) as service:
        await world.api.create(CLUSTER_ANALYSIS_TEMPLATE, "", {"metadata": {"name": name}, "spec": open_ended(service)})
        with beside(run_manager(options)):
            shop = await own.deploy(strategy={"postPromotionAnalysis": analysis}, policy={"onFailure": on_failure})
            await shop.release("v2")
            await shop.until(ANALYSIS_RUN, bool, "the run has started")
            await world.api.delete(CLUSTER_ANALYSIS_TEMPLATE, "", name)
            message = (await shop.becomes("Degraded", "InvalidSpec"))["status"]["message"]
            assert message.endswith(f"no ClusterAnalysisTemplate {name} (create it with kubectl apply)")
            await measured_again(service)
        service.answers = [0]
        with beside(run_manager(options)):
            assert await run_phases(shop, 1) == ["Failed"]
            await shop.shows(live)
            assert (await shop.status()).get("abort", False) == (live == "v1")


async def test_a_run_ignores_an_edit_of_its_template_and_the_next_run_uses_it(world: World) -> None:
    async with meter(UNDECIDED) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=open_ended(service))
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
        await shop.release("v2")
        await measured_again(service)
        await world.api.patch(ANALYSIS_TEMPLATE, world.namespace, "measured", {"spec": open_ended(service, "second")})
        await measured_again(service)
        service.answers = [1]
        await shop.becomes("Healthy")
        assert (set(service.asked), await run_phases(shop, 1)) == ({"/first"}, ["Successful"])
        await shop.upgrade("v3")
        assert service.asked[-1] == "/second"


async def test_a_run_that_passes_without_its_template_promotes_only_when_the_spec_is_valid(world: World) -> None:
    async with meter(UNDECIDED) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=open_ended(service))
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
        await shop.release("v2")
        await measured_again(service)
        await world.api.delete(ANALYSIS_TEMPLATE, world.namespace, "measured")
        await shop.becomes("Degraded", f"no AnalysisTemplate measured in namespace {world.namespace}")
        service.answers = [1]
        assert await run_phases(shop, 1) == ["Successful"]
        await shop.stays(1)
        assert await shop.live() == "v1"
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=open_ended(service))
        await shop.becomes("Healthy")
        assert (await shop.live(), await run_phases(shop, 1)) == ("v2", ["Successful"])


@pytest.mark.parametrize("stage", ["prePromotionAnalysis", "postPromotionAnalysis"])
async def test_scaling_to_zero_suspends_a_run_and_pods_restart_it(world: World, stage: str) -> None:
    async with meter(UNDECIDED) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=open_ended(service))
        shop = await world.deploy(strategy={stage: MEASURED})
        await shop.release("v2")
        await shop.until(ANALYSIS_RUN, bool, "the run has started")
        await shop.scale(0)
        await shop.becomes("Healthy", "spec.replicas")
        service.answers = [0]
        await shop.has_pods("v2", 0)
        await shop.stays(1)
        service.answers = [1]
        await shop.scale(1)
        assert await run_phases(shop, 2) == ["Inconclusive", "Successful"]
        await shop.becomes("Healthy")
        assert await shop.traffic() == ["v1", "v2"]
