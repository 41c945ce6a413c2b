"""What soaks have found, each as the smallest scenario that shows it."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from attrs import evolve

from bluegreen.core.gates import ManualGate, Stage
from bluegreen.core.record import Degraded, Reason
from bluegreen.core.spec import Analysis, BlueGreen, Metric, OnFailure, OnNoData, Rollout, RolloutPolicy, RouterSpec
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Crash,
    DeleteElsewhere,
    Faults,
    LayerBehaviour,
    LoseRecord,
    PodsFail,
    PointElsewhere,
    Refuse,
    ScaleElsewhere,
    ScheduledRelease,
    SimulatedWorld,
    Slow,
    StaleLooks,
    Twin,
    ramp,
)
from tests.testing.soak import SoakScenario, play_and_check

pytestmark = pytest.mark.property

TEMPLATE = {"spec": {"containers": [{"name": "shop", "image": "shop:stable"}]}}


def _refused_for_long() -> SoakScenario:
    """The clock showed a little less than when what failed may be tried again, and the wait for that was shorter than a
    timer can be: the engine looked, held the write back, and looked again, for ever."""
    rollout = Rollout(
        "shop",
        BlueGreen("shop", preview_replica_count=1, auto_promotion_enabled=False, scale_down_delay_revision_limit=1),
        TEMPLATE,
        replicas=4,
        progress_deadline_seconds=120,
        progress_deadline_abort=True,
        rollback_window_revisions=1,
        policy=RolloutPolicy((RouterSpec(name="edge"),), layer_deadline_seconds=10, drain_min_seconds=0),
    )
    stable, new = Build("stable", ready_after_s=0.0), Build("next", ready_after_s=20.0, live_metrics=ramp(40.5, 17.4))
    world = SimulatedWorld.of(rollout, new, stable=stable, promotes_after_s=5.0, hook_s=0.0)
    refused = Refuse(85.4, "workloads ensure", times=5)
    crash = Crash(85.5, back_after_s=30.0, clock_s=3600.0)
    return SoakScenario(rollout, world, Faults((StaleLooks(9.3), refused, crash)), polls_s=60.0)


def _frozen_and_dead() -> SoakScenario:
    """Whoever declares `onFailure: freeze` has what is dead stay where it is; that is an end, and was not taken for
    one."""
    policy = RolloutPolicy((RouterSpec(name="edge"), RouterSpec(name="mesh")), on_failure=OnFailure.FREEZE)
    strategy = BlueGreen("shop", scale_down_delay_seconds=600)
    rollout = Rollout("shop", strategy, TEMPLATE, replicas=3, policy=policy)
    world = SimulatedWorld.of(
        rollout, Build("next", dies_after_s=42.8), layers={"mesh": LayerBehaviour(drains_after_s=20.0)}
    )
    return SoakScenario(rollout, world, Faults())


def _large_preview_paused() -> SoakScenario:
    """A preview larger than what is wanted live was scaled down once its gates had said yes; a pause held the
    promotion, and the gates then lacked replicas: it was scaled up and down without end."""
    policy = RolloutPolicy((RouterSpec(name="edge"),))
    rollout = Rollout("shop", BlueGreen("shop", preview_replica_count=2), TEMPLATE, policy=policy)
    latest = ScheduledRelease(Build("latest", ready_after_s=0.0), 632.4)
    world = evolve(SimulatedWorld.of(rollout, Build("next", ready_after_s=20.0)), promotes_after_s=600.0)
    world = evolve(world, releases=(*world.releases, latest))
    return SoakScenario(rollout, world, Faults((Ask(607.5, "pause"),)))


def _clocks_apart() -> SoakScenario:
    """One engine's clock said that the old revision's time was over, and another's that it was not: each undid the
    other's work as fast as it could, for as long as their clocks were apart."""
    policy = RolloutPolicy((RouterSpec(name="edge"),), layer_deadline_seconds=10, settle_seconds=0, drain_min_seconds=0)
    strategy = BlueGreen("shop", auto_promotion_seconds=5, abort_scale_down_delay_seconds=5)
    rollout = Rollout("shop", strategy, TEMPLATE, replicas=2, policy=policy)
    world = SimulatedWorld.of(rollout, Build("next", ready_after_s=20.0), stable=Build("stable", ready_after_s=0.0))
    faults = Faults((Refuse(30.0, "workloads retire", times=2), Twin(50.0, who="C", clock_s=0.5)))
    return SoakScenario(rollout, world, faults, polls_s=15.0)


def _frozen_and_half_there() -> SoakScenario:
    """A layer that an outsider had pointed at a stranger was led to the frozen revision, of which a replica was
    missing, while the stable one was whole."""
    policy = RolloutPolicy((RouterSpec(name="edge"), RouterSpec(name="mesh")), on_failure=OnFailure.FREEZE)
    rollout = Rollout("shop", BlueGreen("shop"), TEMPLATE, replicas=4, policy=policy)
    world = SimulatedWorld.of(rollout, Build("next"), layers={"edge": LayerBehaviour(4.0)}, stable=Build("stable", 5.0))
    gone, foreign = DeleteElsewhere(1.5, "next"), PointElsewhere(1.5, "mesh", "foreign")
    return SoakScenario(rollout, world, Faults((gone, foreign, PodsFail(1.7, "next", for_s=20.0))))


def _scale_down_never_heard_of() -> SoakScenario:
    """A replica too many was to be scaled down when the promotion began, and that had failed until then. It was not
    tried again, and as it might still land, no traffic could go to the revision: the promotion was held until its
    deadline, and the traffic stayed with a revision that somebody had deleted."""
    policy = RolloutPolicy((RouterSpec(name="edge"), RouterSpec(name="mesh")), layer_deadline_seconds=10)
    strategy = BlueGreen("shop", preview_replica_count=2, auto_promotion_seconds=60, scale_down_delay_seconds=0)
    rollout = Rollout("shop", strategy, TEMPLATE, replicas=3, policy=policy)
    world = SimulatedWorld.of(rollout, Build("next", ready_after_s=20.0), stable=Build("stable", ready_after_s=5.0))
    faults = (
        ScaleElsewhere(18.2, "next", 4),
        DeleteElsewhere(20.2, "stable"),
        Refuse(72.3, "workloads retire", times=5),
        ScaleElsewhere(72.3, "next", 4),
    )
    return SoakScenario(rollout, world, Faults(faults), polls_s=15.0)


def _back_by_two_clocks() -> SoakScenario:
    """One engine dated when traffic had to go back, and another, whose clock was half a second ahead, counted from
    there: that was taken for haste."""
    policy = RolloutPolicy(
        (RouterSpec(name="edge"),), layer_deadline_seconds=10, settle_seconds=0.5, drain_min_seconds=30
    )
    strategy = BlueGreen("shop", "shop-preview", preview_replica_count=1, abort_scale_down_delay_seconds=0)
    rollout = Rollout("shop", strategy, TEMPLATE, replicas=3, min_ready_seconds=3, policy=policy)
    later = ScheduledRelease(Build("later", ready_after_s=20.0), 50.0)
    world = evolve(SimulatedWorld.of(rollout, Build("next")), promotes_after_s=0.0)
    world = evolve(world, releases=(*world.releases, later))
    faults = (Twin(11.8, clock_s=-0.5), Slow(47.8, "edge"), PodsFail(79.8, "next", 2, for_s=3600.0))
    return SoakScenario(rollout, world, Faults(faults))


def _nowhere_to_go() -> SoakScenario:
    """The stable revision was deleted while the next one waited for a signature, so that no layer could be brought
    back. That was said, in other words than were looked for."""
    policy = RolloutPolicy((RouterSpec(name="edge"), RouterSpec(name="mesh")))
    signed = ManualGate("signed off", Stage.PRE_PREVIEW, deadline_seconds=300)
    rollout = Rollout("shop", BlueGreen("shop"), TEMPLATE, policy=policy, gates=(signed,))
    world = evolve(SimulatedWorld.of(rollout, Build("next")), promotes_after_s=None)
    return SoakScenario(
        rollout, world, Faults((DeleteElsewhere(6.8, "stable"), PointElsewhere(8.8, "mesh", "foreign")))
    )


def _kept_after_all() -> SoakScenario:
    """One revision too many was kept, and both that were to go could not be scaled down. Then one of them went, and the
    other was one that is kept for good: its scale-down was neither tried again nor called off."""
    errors = Metric(
        "errors",
        provider="prometheus",
        query={"query": "errors"},
        success_condition="result >= 0.95",
        failure_condition="result < 0.5",
        count=1,
        initial_delay_seconds=5.0,
        retention=1,
        on_no_data=OnNoData.FAIL,
        error_backoff_seconds=1.0,
    )
    strategy = BlueGreen(
        "shop",
        preview_replica_count=2,
        auto_promotion_enabled=False,
        scale_down_delay_seconds=0,
        scale_down_delay_revision_limit=1,
        abort_scale_down_delay_seconds=0,
        pre_promotion_analysis=Analysis((errors,)),
    )
    layers = RouterSpec(name="edge"), RouterSpec(kind="istio", name="mesh")
    policy = RolloutPolicy(layers, on_failure=OnFailure.FREEZE)
    rollout = Rollout(
        "shop", strategy, TEMPLATE, progress_deadline_seconds=120, revision_history_limit=1, policy=policy
    )
    later = ScheduledRelease(Build("later", ready_after_s=5.0, hook_s=10.0), at_s=24.6)
    world = SimulatedWorld(
        TEMPLATE,
        (ScheduledRelease(Build("next", ready_after_s=0.0)), later),
        stable=Build("stable", ready_after_s=5.0),
        layers={"mesh": LayerBehaviour(converge_after_s=4.0, probed=False)},
        measure_s=0.0,
    )
    wishes = Ask(13.7, "abort"), Ask(349.3, "promote-full"), Ask(349.5, "apply stable")
    refused, twin = Refuse(1.6, "workloads retire", times=5), Twin(7.7, who="C", for_s=60.0, clock_s=-0.5)
    return SoakScenario(rollout, world, Faults((refused, twin, *wishes)), polls_s=15.0)


def _preview_between_two_clocks() -> SoakScenario:
    """Two engines disagreed on whether an aborted revision's delay had expired, and moved the preview to and fro."""
    rollout = Rollout("shop", BlueGreen("shop", "shop-preview", auto_promotion_enabled=False), TEMPLATE)
    world = SimulatedWorld.of(rollout, Build("next"), promotes_after_s=None)
    return SoakScenario(
        rollout, world, Faults((Twin(10.0, for_s=100.0, clock_s=0.5), Ask(20.0, "abort"))), polls_s=300.0
    )


def _failed_revision_restored_last() -> SoakScenario:
    """After a restore without marks, the release of the stable template failed. The revision that had been waiting at
    a gate came back later, was taken for the only candidate, and got the traffic."""
    rollout = Rollout(
        "shop", BlueGreen("shop", auto_promotion_enabled=False, abort_scale_down_delay_seconds=600), TEMPLATE
    )
    world = SimulatedWorld.of(rollout, Build("next"), stable=Build("stable", 15.0), promotes_after_s=None)
    restore = LoseRecord(11.0, 0.0, 60.0, 0.0, 1.0, routes="nothing", marked=False)
    return SoakScenario(rollout, world, Faults((Ask(10.0, "apply stable"), restore, Ask(15.0, "abort"))), polls_s=300.0)


FOUND = (
    _failed_revision_restored_last,
    _preview_between_two_clocks,
    _refused_for_long,
    _frozen_and_dead,
    _large_preview_paused,
    _clocks_apart,
    _frozen_and_half_there,
    _scale_down_never_heard_of,
    _back_by_two_clocks,
    _nowhere_to_go,
    _kept_after_all,
)


@pytest.mark.parametrize("scenario", FOUND, ids=lambda one: one.__name__.strip("_"))
def test_what_a_soak_has_found_stays_away(scenario: Callable[[], SoakScenario]) -> None:
    trace, found = play_and_check(scenario())
    assert found is None
    assert trace is not None


def test_what_is_frozen_and_dead_is_said_to_be() -> None:
    trace = play_and_check(_frozen_and_dead())[0]
    assert trace is not None
    assert isinstance(trace.phase, Degraded)
    assert trace.phase.reason is Reason.FROZEN
