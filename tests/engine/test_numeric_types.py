"""Checks, gates, metric functions and simulated metrics may use the numbers and booleans of other libraries."""

from decimal import Decimal
from fractions import Fraction

import numpy as np
import pytest

from bluegreen import Degraded, Engine, Healthy, Rollout, release
from bluegreen.backends import memory
from bluegreen.core.json_values import encoded
from bluegreen.core.spec import Analysis, BlueGreen, Metric, RolloutPolicy
from bluegreen.testing.simulator import (
    Build,
    Errors,
    Noise,
    SimulatedWorld,
    StepChange,
    outcome_rates,
    simulate,
    steady,
)
from tests.support.jobs import answer
from tests.testing.simulator.policies import error_metric, shop


async def released(*, check=None, gates=(), condition="true", value=1):
    analysis = Analysis((Metric("own", "own", {}, condition),))
    delays = {"scale_down_delay_seconds": 0, "abort_scale_down_delay_seconds": 1}
    strategy = BlueGreen("shop", preview_service="preview", pre_promotion_analysis=analysis, **delays)
    template = {"spec": {"containers": [{"name": "shop", "image": "v1"}]}}
    rollout = Rollout(
        "shop", strategy, template, gates=gates, policy=RolloutPolicy(settle_seconds=0, drain_min_seconds=0)
    )
    async with memory.connect(rollout, metrics={"own": answer(value)}) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy)
        return (await release(engine, rollout.with_image("v2"), check=check)).reason


def simulated(rollout, **build):
    return simulate(rollout, SimulatedWorld.of(rollout, Build("v2", **build)))


def test_a_numpy_bool_decides_a_check_and_a_gate(virtual_time):
    assert virtual_time(released(check=answer(np.True_), gates=[answer(np.True_)])) == "released"
    assert virtual_time(released(check=answer(np.False_))) == "check_failed"
    assert virtual_time(released(gates=[answer(np.False_)])) == "gate_failed"


async def test_a_plain_function_may_return_a_numpy_bool():
    assert await released(check=lambda revision: np.mean([1, 2]) < 2) == "released"


@pytest.mark.parametrize(
    ("result", "name"),
    [
        (np.array([True]), "numpy.ndarray"),
        (np.array(True), "numpy.ndarray"),
        (np.int64(1), "numpy.int64"),
        (Decimal("sNaN"), "decimal.Decimal"),
    ],
)
def test_any_other_result_is_an_error_that_names_its_type(virtual_time, result, name):
    with pytest.raises(TypeError, match=name):
        virtual_time(released(check=answer(result)))
    assert virtual_time(released(gates=[answer(result)])) == "gate_failed"


@pytest.mark.parametrize(
    ("value", "literal"),
    [
        (Decimal("0.05"), "0.05"),
        (Decimal(3), "3"),
        (Fraction(1, 4), "0.25"),
        (np.int64(2**53 + 1), "9007199254740993"),
        (np.uint8(3), "3"),
        (np.float32(0.05), "0.05"),
        (np.float64(0.05), "0.05"),
        (np.True_, "true"),
    ],
)
def test_a_metric_is_judged_by_its_value(virtual_time, value, literal):
    assert virtual_time(released(value=value, condition=f"result == {literal}")) == "released"
    assert virtual_time(released(value=value, condition=f"result != {literal}")) == "gate_failed"
    nested = f"result.a[0] == {literal}"
    assert virtual_time(released(value={"a": [value]}, condition=nested)) == "released"
    trace = simulated(shop(error_metric(nested, count=1)), values={"errors": {"a": [value]}})
    assert isinstance(trace.phase, Healthy)


def test_numbers_that_are_not_finite_stay_so():
    assert encoded([Decimal("NaN"), np.float32("-inf")]) == [{"$float": "NaN"}, {"$float": "-Inf"}]


@pytest.mark.parametrize("value", [np.timedelta64(5, "ns"), np.complex64(1), Fraction(10**400)])
def test_a_value_that_is_no_real_number_is_refused(value):
    with pytest.raises(ValueError, match=type(value).__name__):
        encoded(value)


@pytest.mark.parametrize("number", [Decimal, Fraction, np.float32, np.float64])
def test_random_values_and_levels_take_such_numbers(number):
    rollout = shop(error_metric("result[0] < 0.01", count=2))
    half = number("0.5")
    for value in (Noise(half, number("0.01")), Errors(half, number("9")), StepChange(0, half, half)):
        assert outcome_rates(rollout, Build("v2", values={"errors": value}), runs=2).rolled_back == 1
    assert isinstance(simulated(rollout, metrics=steady(number("0.99"))).phase, Degraded)
