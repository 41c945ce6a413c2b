"""Warnings about figures that should not be trusted."""

import pytest

from bluegreen.core.spec import Analysis, OnNoData, SequentialTest
from bluegreen.testing.backtest import backtest
from tests.testing.backtest.inputs import SPIKE, at, metric


def warnings_of(declared, path, **options):
    return "\n".join(backtest(Analysis((declared,)), data={declared.name: path}, **options).warnings)


@pytest.mark.parametrize(("hole", "named"), [(None, "has no data"), ("NaN", "is NaN or infinite")])
def test_long_periods_without_numbers_get_a_warning_unless_they_are_excluded(csv, hole, named):
    path = csv([*SPIKE, *[hole] * 60, *SPIKE])
    lenient = metric("len(result) == 0 || isNaN(result[0]) || result[0] < 100", on_no_data=OnNoData.PASS)

    assert f"metric latency: the history {named} for about {61 if hole else 56}% of" in warnings_of(lenient, path)
    assert not warnings_of(lenient, path, exclude=[(at(20), at(79))])
    assert not warnings_of(lenient, csv([*SPIKE * 5, *[hole] * 6, *SPIKE]))


def test_many_inconclusive_runs_get_a_warning_with_the_reason(csv):
    test = SequentialTest(0.01, 0.05)
    quiet = metric("", count=5, sequential_test=test)

    assert "18 of 18 runs inconclusive: " in warnings_of(metric(), csv(["50,150"] * 20, "a,b"))
    assert "2 series" in warnings_of(metric(), csv(["50,150"] * 20, "a,b"))
    assert "too few requests" in warnings_of(quiet, csv(["0,3"] * 20, "errors,requests"))
    assert "too few measurements with data" in warnings_of(metric(), csv([*SPIKE, *[None] * 60, *SPIKE]))
    assert not warnings_of(metric(), csv(["50,50"] * 50 + ["50,150"], "a,b"))


def test_a_history_that_is_much_shorter_than_requested_gets_a_warning(csv):
    assert "the history covers only 19m of the 14d" in warnings_of(metric(), csv(SPIKE), last="14d")
    assert not warnings_of(metric(), csv(SPIKE), last="20m")
