"""How the description of a failed action reads."""

import pytest

from bluegreen.core.actions import reworded, task_label
from bluegreen.core.snapshot import Key
from tests.support.worlds import V1


@pytest.mark.parametrize(
    ("key", "text"),
    [
        (Key(V1, 4, "onAbort/revert", number=1), "onAbort/revert of attempt 4"),
        (Key(V1, 4, "prePromotionAnalysis", "errors", 1), "prePromotionAnalysis errors 1 of attempt 4"),
    ],
)
def test_only_a_measurement_is_numbered(key, text):
    assert reworded(task_label(key)) == text
