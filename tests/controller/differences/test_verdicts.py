"""Situations in which an analysis in Argo Rollouts passes a bad release or crashes the controller.

Each test is named after a row in docs/explanation/differences-from-argo.md, and checks bluegreen's behavior.
"""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE
from tests.controller.meter import meter
from tests.controller.shop import template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
MEASURED: dict[str, Any] = {"prePromotionAnalysis": {"templates": [{"templateName": "measured"}]}}
NAN = {"status": "success", "data": {"resultType": "vector", "result": [{"metric": {}, "value": [0, "NaN"]}]}}


async def test_every_measurement_fails_within_the_failure_limit(world: World) -> None:
    async with meter(0) as service:
        metric = service.metric(count=2, interval="200ms", failureLimit=2)
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        await shop.becomes("Degraded", "RolloutAborted")
    assert await shop.live() == "v1"


async def test_a_query_returns_nan(world: World) -> None:
    async with meter(NAN) as service:
        provider = {"prometheus": {"address": f"http://{service.address}", "query": "errors / requests"}}
        metric = {"name": "errors", "failureCondition": "result[0] > 0.1", "provider": provider}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
    assert await shop.live() == "v1"


async def test_an_operator_terminates_the_analysis(world: World) -> None:
    async with meter(1) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(initialDelay="1h")]})
        shop = await world.deploy(strategy=MEASURED)
        await shop.release("v2")
        (run,) = await shop.until(ANALYSIS_RUN, lambda found: found, "it is about to be measured")
        await world.api.patch(ANALYSIS_RUN, world.namespace, run, {"spec": {"terminate": True}})
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
        assert service.asked == []
    assert await shop.live() == "v1"


async def test_two_analysis_templates_include_each_other(world: World) -> None:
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
