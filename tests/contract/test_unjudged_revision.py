"""A revision that nobody has judged does not keep the traffic."""

import asyncio
import math

import pytest

from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import WARM, Shop

DEADLINE_S = 20


async def promote_v2(shop: Shop, error_rate: float | None, **fields: object) -> None:
    """Release v2 until its analysis is inconclusive."""
    await shop.release("v1", postPromotionAnalysis=ERROR_RATE, progressDeadlineSeconds=DEADLINE_S, **WARM, **fields)
    shop.error_rate = error_rate
    await shop.sync("v2")
    await shop.serves("v2")
    await shop.until(lambda: shop.measurements, "the analysis")
    await asyncio.sleep(5)  # a query without data is repeated four times


@pytest.mark.parametrize("error_rate", [None, math.nan], ids=["no data", "NaN"])
@scenario()
async def test_a_pause_for_missing_data_ends_in_a_rollback(shop: Shop, error_rate: float | None) -> None:
    await promote_v2(shop, error_rate)
    await asyncio.sleep(DEADLINE_S / 2)
    assert shop.served == ["v1", "v2"]
    await shop.serves("v1", within_s=DEADLINE_S / 2 + 2)
    await shop.becomes("Degraded")


@pytest.mark.parametrize(
    ("error_rate", "fields"),
    [(None, {"onFailure": "freeze"}), (0.2, {})],
    ids=["freeze", "asked for by the conditions"],
)
@scenario()
async def test_a_pause_that_the_user_wants_stays(shop: Shop, error_rate: float | None, fields: dict) -> None:
    await promote_v2(shop, error_rate, **fields)
    await asyncio.sleep(DEADLINE_S)
    await shop.settle()
    assert (shop.served, shop.world.answering) == (["v1", "v2"], "v2")
