"""Bad releases that analyses have let through, or that took the controller down, for users of Argo Rollouts. Each test
is named after what they saw, and says what happens here instead."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE
from tests.controller.meter import meter
from tests.controller.shop import template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
MEASURED: dict[str, Any] = {"prePromotionAnalysis": {"templates": [{"templateName": "measured"}]}}
NAN = {"status": "success", "data": {"resultType": "vector", "result": [{"metric": {}, "value": [0, "NaN"]}]}}


async def test_a_release_of_which_every_measurement_failed_was_promoted(world: World) -> None:
    async with meter(0) as service:
        metric = service.metric(count=2, interval="200ms", failureLimit=2)
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        await shop.becomes("Degraded", "RolloutAborted")
    assert await shop.live() == "v1"


async def test_a_release_without_any_requests_was_promoted_by_nan(world: World) -> None:
    async with meter(NAN) as service:
        provider = {"prometheus": {"address": f"http://{service.address}", "query": "errors / requests"}}
        metric = {"name": "errors", "failureCondition": "result[0] > 0.1", "provider": provider}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
    assert await shop.live() == "v1"


async def test_a_release_was_promoted_since_somebody_had_ended_its_analysis(world: World) -> None:
    async with meter(1) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(initialDelay="1h")]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        (run,) = await shop.until(ANALYSIS_RUN, lambda found: found, "it is about to be measured")
        await world.api.patch(ANALYSIS_RUN, world.namespace, run, {"spec": {"terminate": True}})
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
        assert service.asked == []
    assert await shop.live() == "v1"


async def test_two_templates_that_name_each_other_took_the_controller_down(world: World) -> None:
    async with meter(1) as service:
        spec = {"metrics": [service.metric()], "templates": [{"templateName": "other"}]}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=spec)
        back = {"templates": [{"templateName": "measured"}]}
        await world.make(ANALYSIS_TEMPLATE, "other", spec=back)
        shop = await world.declare(template("v1"), strategy=MEASURED)
        await shop.becomes("Degraded", "InvalidSpec")
        await world.api.patch(ANALYSIS_TEMPLATE, world.namespace, "measured", {"spec": {"templates": None}})
        await shop.becomes("Healthy")
    assert await shop.live() == "v1"
