"""Situations in which the delays and deadlines of Argo Rollouts do not work as their names suggest.

Each test is named after a row in docs/explanation/differences-from-argo.md, and checks bluegreen's behavior.
"""

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE
from tests.controller.meter import meter
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
BY_HAND = {"autoPromotionEnabled": False}
A_DAY_S = 86_400


async def test_the_scale_down_delay_is_zero(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 0})
    await shop.upgrade("v2")
    await shop.runs(v2=1)


@pytest.mark.parametrize("last_one", ["superseded", "aborted"])
async def test_a_release_stalls_while_an_old_revision_awaits_scale_down(world: World, last_one: str) -> None:
    delays = {"scaleDownDelaySeconds": A_DAY_S, "abortScaleDownDelaySeconds": A_DAY_S}
    shop = await world.deploy(strategy={**BY_HAND, **delays}, progressDeadlineSeconds=3)
    await shop.release("v2")
    await shop.becomes("Paused")
    if last_one == "aborted":
        await shop.abort()
        await shop.becomes("Degraded")
    await shop.release("v3", fate="crash-loop")
    await shop.becomes("Degraded", "ProgressDeadlineExceeded")
    await shop.has(v1=1, v2=1)


async def test_an_analysis_takes_longer_than_the_progress_deadline(world: World) -> None:
    async with meter(1) as service:
        spec = {"metrics": [service.metric(count=13, interval="1s")]}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=spec)
        measured = {"prePromotionAnalysis": {"templates": [{"templateName": "measured"}]}}
        shop = await world.deploy(strategy=measured)
        # Shorter than the analysis, and long enough for a pod to start on a busy machine.
        await shop.declare(progressDeadlineSeconds=10, progressDeadlineAbort=True)
        await shop.release("v2")
        await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]
