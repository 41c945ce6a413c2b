"""A RolloutPolicy that is the default for its namespace: who uses it, and from when on."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, ROLLOUT_POLICY
from bluegreen.controller.declaration.policy_defaults import DEFAULTS
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.controller.meter import meter
from tests.controller.shop import Shop
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
BY_HAND = {"autoPromotionEnabled": False}
MEASURED = {"templates": [{"templateName": "measured"}]}
EXAMPLE = yaml.safe_load((Path(__file__).parents[3] / "examples" / "defaults.yaml").read_text())["spec"]


async def change(world: World, name: str, **spec: Any) -> None:
    """Edit a RolloutPolicy, and wait until the controller has the edit."""
    await world.until_cached(await world.api.patch(ROLLOUT_POLICY, world.namespace, name, {"spec": spec}))


async def noted(shop: Shop) -> Any:
    """What the status says of the defaults of this attempt."""
    return next(json.loads(one["message"]) for one in (await shop.status())["conditions"] if one["type"] == DEFAULTS)


async def test_a_default_counts_from_an_attempts_beginning_and_the_rollouts_own_value_goes_first(
    world: World, cluster: Cluster
) -> None:
    async with meter(0) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric()]})
        shop = await world.deploy(strategy={**BY_HAND, "postPromotionAnalysis": MEASURED})
        await world.make(ROLLOUT_POLICY, "defaults", spec=EXAMPLE)

        async def fails(version: str, reason: str) -> str:
            await shop.promote()
            await shop.becomes("Degraded", reason)
            return await shop.live()

        await shop.release("v2")
        await shop.becomes("Paused")
        assert (await noted(shop))["policies"][0]["spec"] == EXAMPLE
        text = await asyncio.to_thread(bluegreen, cluster.kubeconfig, world.namespace, "get", "shop", "-o", "json")
        shown = json.loads(text)
        assert (shown["phase"], shown["driver"]) == ("Paused", "its controller")
        assert shown["policy"]["onFailure"] == {"value": "freeze", "source": "namespace"}
        assert shown["policy"]["settleSeconds"] == {"value": 0, "source": "rollout"}
        await change(world, "defaults", onFailure="rollback")
        assert await fails("v2", "RolloutFrozen") == "v2"  # as it was when the attempt began
        await shop.abort()
        await shop.shows("v1")
        await shop.release("v3")
        await shop.becomes("Paused")
        await fails("v3", "RolloutAborted")
        await shop.shows("v1")
        await change(world, "shop", onFailure="freeze")
        await shop.release("v4")
        await shop.becomes("Paused")
        assert await fails("v4", "RolloutFrozen") == "v4"


async def test_a_default_that_cannot_be_read_holds_a_promotion_up_and_lets_an_abort_through(world: World) -> None:
    shop = await world.deploy(replicas=2)
    await world.make(ROLLOUT_POLICY, "defaults", spec={"defaultFor": "namespace", "setleSeconds": 5})
    await shop.release("v2")
    await shop.has(v1=2, v2=2)
    await shop.becomes("Progressing", "did you mean settleSeconds?")
    assert "setleSeconds" in (await noted(shop))["unreadable"]
    await shop.scale(3)
    await shop.has(v1=3, v2=3)
    await shop.abort()
    await shop.becomes("Degraded", "RolloutAborted")
    assert await shop.traffic() == ["v1"]
    await change(world, "defaults", setleSeconds=None, settleSeconds=0)
    await shop.retry()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]
