"""The record as the controller stores it, without the measurements of finished runs."""

import math

import pytest

from bluegreen.codec import load_record
from bluegreen.controller.status.record_condition import as_stored
from bluegreen.core.json_values import encoded
from bluegreen.core.spec import OnNoData
from tests.support.analyses import after, metric
from tests.support.worlds import V1


@pytest.mark.parametrize("value", [[], [math.nan]], ids=["no data", "NaN"])
def test_a_promotion_without_data_is_rolled_back_from_the_stored_record(value):
    conditions = {"success_condition": "", "failure_condition": "result[0] < 0.99"}
    play = after(metric(count=1, **conditions, on_no_data=OnNoData.INCONCLUSIVE))
    play.finish(next(iter(play.running)), encoded(value))
    play.go(10)
    play.record = load_record(as_stored(play.memory)[0])
    play.go(620)
    assert play.live() == {"edge": V1}
