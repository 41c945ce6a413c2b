"""Faults do what they say, no less and no more; and one that could never happen is said to be a mistake."""

from __future__ import annotations

from datetime import timedelta

import pytest

from bluegreen.core.spec import Hook, HookPoint
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Crash,
    Faults,
    Happening,
    LayerBehaviour,
    MisfitFaults,
    Partition,
    PodsFail,
    PointElsewhere,
    Refuse,
    SampleResults,
    SimulatedWorld,
    Slow,
    Stall,
    Twin,
    simulate,
    steady,
    step,
)
from bluegreen.testing.trace import Trace
from tests.support.worlds import rollout
from tests.testing.simulator.test_simulation import CHECKED

pytestmark = pytest.mark.property

R = rollout(layers=("edge", "edge-2"))


def played(*happenings: Happening) -> Trace:
    """A release of v2, ready after 30 s, on two layers."""
    return simulate(R, SimulatedWorld.of(R, Build("v2", 30)), Faults(happenings))


def promoted_at(*happenings: Happening) -> timedelta:
    """When it was done."""
    (promotion,) = played(*happenings).promotions
    return promotion.at


def test_of_two_partitions_of_one_part_the_longer_one_holds() -> None:
    long = Partition(5, "workloads", 300)
    assert promoted_at(long) >= timedelta(seconds=305)
    assert promoted_at(long, Partition(6, "workloads", 10, "A")) >= timedelta(seconds=305)
    assert promoted_at(Partition(5, "workloads", 60), Partition(20, "workloads", 100)) >= timedelta(seconds=120)


def test_an_engine_that_is_started_anew_is_as_cut_off_as_the_one_before() -> None:
    cut = Partition(5, "workloads", 300, "A")
    assert promoted_at(cut, Crash(10, back_after_s=1)) >= timedelta(seconds=305)


def test_a_layer_is_cut_off_alone_whatever_the_others_are_called() -> None:
    told = [str(one.event) for one in played(Partition(5, "layer edge", 20)).moments]
    unseen = [one for one in told if "Unobserved" in one]
    assert unseen
    assert all(one.count("Unobserved") == 1 for one in unseen)


def test_so_many_calls_are_refused_and_no_more_and_each_is_told() -> None:
    told = [str(one.event) for one in played(Refuse(0, "point", 1)).moments]
    assert [one for one in told if one.startswith("has a call refused")] == ["has a call refused: layer edge point"]


def test_a_provider_can_refuse_too() -> None:
    declared = rollout(pre_promotion_analysis=CHECKED)
    trace = simulate(declared, faults=Faults((Refuse(0, "metrics", 2),)))
    refused = [one for one in trace.moments if str(one.event) == "has a call refused: metrics prometheus measure"]
    assert len(refused) == 2


def test_what_metrics_say_of_a_live_build_is_what_is_said_of_live_ones() -> None:
    declared = rollout(pre_promotion_analysis=CHECKED, post_promotion_analysis=CHECKED)
    better = Build("v2", metrics=step(100), live_metrics=steady(0.0))
    assert len(simulate(declared, SimulatedWorld.of(declared, better)).promotions) == 1


def test_two_different_builds_of_one_name_are_refused() -> None:
    with pytest.raises(ValueError, match="two different Build objects are named 'x'"):
        SimulatedWorld.of(R, Build("x", metrics=steady(1.0)), Build("x"))


MISFITS: list[tuple[Happening, str]] = [
    (Partition(0, "layer egde"), "unknown part 'layer egde'; did you mean 'layer edge'?"),
    (Partition(0, "workloads", float("inf")), "for_s must be a finite number of seconds"),
    (PodsFail(0, "v3"), "unknown build 'v3'; did you mean 'v2'?"),
    (PointElsewhere(0, "edge", "noting"), "unknown build 'noting'; did you mean 'nothing'?"),
    (PointElsewhere(0, "front", "v2"), "unknown router 'front'"),
    (Slow(0, "mesh"), "unknown router 'mesh'"),
    (Crash(0, on="Safed"), "unknown event 'Safed'; did you mean 'Saved'?"),
    (Crash(0, before="pont"), "unknown call 'pont'"),
    (Stall(0, "typo"), "unknown call 'typo'"),
    (Refuse(0, "typo"), "unknown call 'typo'"),
    (Ask(0, "aprove x"), "unknown command 'aprove'; did you mean 'approve'?"),
    (Ask(0, "scale x"), "scale needs a number of replicas, got 'x'"),
    (Ask(0, "apply v9"), "unknown build 'v9'"),
    (Ask(0, "approve promotoin"), "unknown gate 'promotoin'; did you mean 'promotion'?"),
    (Ask(0, "approve"), "unknown gate ''"),
    (Ask(0, "promote --full"), "promote-full"),
    (Ask(0, "undo v9"), "'v9'"),
    (Crash(0, who="a"), "unknown engine 'a'"),
    (Partition(0, "records", who="C"), "unknown engine 'C'"),
]


@pytest.mark.parametrize(("wrong", "said"), MISFITS, ids=[str(one) for one, _ in MISFITS])
def test_a_fault_that_could_never_happen_is_named(wrong: Happening, said: str) -> None:
    with pytest.raises(MisfitFaults) as refused:
        played(wrong)
    assert said in str(refused.value)
    assert str(wrong) in str(refused.value)


def test_layers_and_builds_have_names_that_fit_any_rollout() -> None:
    played(PointElsewhere(40, "last", "stable"), PodsFail(40, "next"), Slow(0, "first"), Ask(60, "apply later"))


def test_a_fault_can_name_the_engine_of_a_twin() -> None:
    assert played(Twin(0, who="C"), Crash(5, who="C")).promotions


@pytest.mark.parametrize(
    ("hooks_fail", "world", "message"),
    [
        (("migrate", "migrat"), {}, "v2, hooks_fail: unknown hook 'migrat'; did you mean 'migrate'"),
        ("typo", {}, "unknown hook 'typo'"),
        (False, {"stable": Build("stable", hooks_fail=("typo",))}, "stable, hooks_fail: unknown hook 'typo'"),
        (False, {"layers": {"typo": LayerBehaviour()}}, "layers: unknown router 'typo'"),
        (False, {"measures": {"typo": 5}}, "measures: unknown metric 'typo'; the rollout has no metrics"),
        (False, {"samples": {"typo": SampleResults(0)}}, "samples: unknown metric 'typo'"),
    ],
)
def test_a_name_that_the_rollout_lacks_is_rejected(hooks_fail, world, message) -> None:
    shop = rollout(hooks=(Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["migrate"]}),))
    with pytest.raises(ValueError, match=message):
        simulate(shop, SimulatedWorld.of(shop, Build("v2", hooks_fail=hooks_fail), **world))
