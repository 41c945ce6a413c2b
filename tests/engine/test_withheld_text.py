"""While a Secret of the pods is unreadable, results lose their text but keep their verdict."""

from pathlib import Path
from typing import Any

import pytest

from bluegreen import Degraded, Healthy
from bluegreen.codec import dump_record
from bluegreen.core.spec import Analysis, Metric
from tests.engine.test_known_secrets import record_after

UNREADABLE = {"envFrom": [{"secretRef": {"name": "elsewhere"}}]}
PAGE = "status: up, db: postgres://shop:tangerine-42@db"


@pytest.mark.parametrize(
    ("result", "condition", "passes"),
    [
        (PAGE, 'result contains "status: up"', True),
        (PAGE, 'result startsWith "status"', True),
        (PAGE, 'result == "status: up"', False),
        (PAGE, 'not (result contains "postgres")', False),
        (PAGE, 'not (result matches "t.ngerine")', False),
        ({"rate": "0.01", "log": PAGE}, "asFloat(result.rate) < 0.05", True),
        ({"a": PAGE, "b": "other"}, "result.a == result.b", False),
        (ValueError(PAGE), "result == 1", False),
    ],
)
def test_no_verdict_becomes_a_success_and_no_text_is_kept(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, result: Any, condition: str, passes: bool
) -> None:
    analysis = Analysis((Metric("page", "page", success_condition=condition),))
    record = record_after(tmp_path, {}, UNREADABLE, result, pre_promotion_analysis=analysis)
    assert isinstance(record.phase, Healthy if passes else Degraded)
    assert "tangerine" not in dump_record(record) + caplog.text


@pytest.mark.parametrize("passes", [True, False])
def test_the_texts_of_two_revisions_can_still_be_compared(tmp_path: Path, passes: bool) -> None:
    pages = iter([PAGE, PAGE if passes else f"{PAGE}/other"])
    metric = Metric("page", "page", {"of": "{{revision}}"}, "result.preview == result.active")
    record = record_after(tmp_path, {}, UNREADABLE, pages, pre_promotion_analysis=Analysis((metric,)))
    assert isinstance(record.phase, Healthy if passes else Degraded)
    assert "tangerine" not in dump_record(record)
