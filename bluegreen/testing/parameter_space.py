"""The possible field values for randomly generated rollouts and injected faults.

The simplest value of each field comes first, because Hypothesis shrinks towards it. A value that is listed twice is
drawn twice as often.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import HookPoint, OnDeadline, OnFailure, OnHookFailure, OnNoData, Rollout
from bluegreen.testing.simulator.faults import (
    Ask,
    Crash,
    DeleteElsewhere,
    Lose,
    LoseRecord,
    Partition,
    PodsFail,
    PointElsewhere,
    Quota,
    Refuse,
    RepeatedOutcomes,
    ScaleElsewhere,
    Slow,
    SlowWrites,
    StaleLooks,
    Stall,
    Twin,
)

type Choices = Mapping[str, tuple[Any, ...]]
"""The possible values of each field, by field name."""

# Rollouts.

ROLLOUT: Final[Choices] = {
    "replicas": (1, 2, 3, 4),
    "min_ready_seconds": (0, 0, 3, 30),
    "progress_deadline_seconds": (600, 60, 120),
    "progress_deadline_abort": (False, True),
    "rollback_window_revisions": (None, None, 0, 1, 2),
    "revision_history_limit": (10, 10, 0, 1, 2),
}
BLUE_GREEN: Final[Choices] = {
    "preview_service": ("", "shop-preview"),
    "preview_replica_count": (None, None, 1, 2),
    "auto_promotion_enabled": (True, True, True, False),
    "auto_promotion_seconds": (0, 0, 0, 5, 60),
    "scale_down_delay_seconds": (30, 30, 0, 5, 600),
    "scale_down_delay_revision_limit": (None, None, None, 0, 1),
    "abort_scale_down_delay_seconds": (None, None, 0, 5, 600),
}
POLICY: Final[Choices] = {
    "layer_deadline_seconds": (120, 20, 10),
    "settle_seconds": (2, 2, 0, 0.5, 4),
    "drain_min_seconds": (5, 5, 0, 1, 30),
    "drain_max_seconds": (None, None, 0, 10, 600),
    "on_failure": (OnFailure.ROLLBACK, OnFailure.ROLLBACK, OnFailure.FREEZE),
    "close_preview": (False, False, True),
}
MANUAL_GATE: Final[Choices] = {
    "name": ("signed off", "watched"),
    "stage": tuple(Stage),
    "deadline_seconds": (None, 10, 300),
    "on_deadline": tuple(OnDeadline),
}
CLOCK_GATE: Final[Choices] = {"seconds": (5, 0, 60), "name": ("soaked",), "stage": tuple(Stage)}


def hook(point: HookPoint) -> Choices:
    """Return the values that randomized tests may pick for a hook's deadline and failure handling, by field name.

    `point` is when in the release the hook runs. It matters because some hooks may not use `onDeadline: hold`.
    """
    may_hold = point not in (HookPoint.ON_ABORT, HookPoint.AFTER_RETIREMENT)
    on_deadline = tuple(action for action in OnDeadline if may_hold or action is not OnDeadline.HOLD)
    return {
        "deadline_seconds": (600, 5, 60),
        "on_deadline": on_deadline,
        "on_failure": (None, None, *OnHookFailure),
        "always": (False, True) if point is HookPoint.AFTER_PROMOTION else (False,),
    }


def metric(count: int, streak: int) -> Choices:
    """Return the values that randomized tests may pick for the fields of a `Metric`, by field name.

    Some values depend on two fields that the caller has already picked: `count`, the number of measurements, and
    `streak`, the number of consecutive successes that the metric needs (0 for no such requirement).
    """
    min_limit = -1 if streak else 0
    return {
        "interval_seconds": (5.0, 1.0, 30.0) if count > 1 else (0.0,),
        "initial_delay_seconds": (0.0, 0.0, 5.0, 60.0),
        "failure_limit": tuple(sorted(range(min_limit, min(count - streak, 3) + 1), key=abs)),
        "inconclusive_limit": tuple(range(min(count, 2) + 1)),
        "consecutive_error_limit": (4, 0, 1),
        "dry_run": (False, False, False, True),
        "retention": (10, 1, 2),
        "on_no_data": (None, None, *OnNoData),
        "min_samples": (None, None, *range(min(count, 3) + 1)),
        "timeout_seconds": (30.0, 1.0, 5.0),
        "error_backoff_seconds": (10.0, 1.0),
        "error_total_seconds": (300.0, 0.0, 20.0),
    }


# Faults.

BUILDS: Final = ("stable", "next", "later")
"""The names of the simulated application versions that an injected fault can affect."""
WRITES: Final = (
    *("point", "point", "records save", "prepare"),
    *("workloads retire", "workloads ensure", "workloads forget"),
)
READS: Final = ("records load", "workloads observe", "observe")
CALLS: Final = (*WRITES, *WRITES, *READS, "measure", "hooks start", "hooks poll")
"""The adapter calls at which a fault can be injected, as substrings of their names.

Writes are listed twice, so that they are drawn more often.
"""
EVENTS: Final = ("Saved", "Saved", "Decided", "SnapshotTaken", "Acting", "Acted", "Resting", "Transition")
"""The engine events after which a simulated crash can happen."""

_BACK_AFTER_S: Final = (0.0, 0.0, 2.0, 20.0, 200.0)
RESTORE: Final[Choices] = {
    "stable_after_s": _BACK_AFTER_S,
    "others_after_s": _BACK_AFTER_S,
    "routers_after_s": _BACK_AFTER_S,
    "rollout_after_s": _BACK_AFTER_S,
    "routes": ("", "everything", "nothing"),
    "marked": (True, False),
}
"""The fields of a `LoseRecord` in which every object vanishes, and is restored from a backup."""

type Fault = tuple[type[Any], Choices]
"""A fault class from `simulator.faults`, and the choices for each of its fields except `at_s`."""


def faults(
    rollout: Rollout | None,
    *,
    engines: tuple[str, ...],
    back_after_s: tuple[float, ...],
    clocks_s: tuple[float, ...],
    twins_clocks_s: tuple[float, ...],
) -> Mapping[str, tuple[Fault, ...]]:
    """Return the fault classes that randomized tests can inject, each with the possible values of its fields.

    The result is grouped by kind of fault, such as `crashes` or `partitions`. Router and gate names come from
    `rollout`. Without a rollout, the routers are named `first` and `last`.

    `engines` names the engines that a fault can affect. `back_after_s` lists the possible delays before a crashed
    engine restarts, and `clocks_s` its possible clock offsets after the restart. `twins_clocks_s` lists the possible
    clock offsets of a second engine that runs at the same time. All three are in seconds.
    """
    layers = tuple(router.name for router in rollout.policy.routers) if rollout else ("first", "last")
    gates = tuple(gate.name for stage in Stage for gate in gates_of(rollout, stage)) if rollout else ("promotion",)
    who = {"who": engines}
    times = {"times": (1, 1, 2, 3)}
    crash = {**who, "back_after_s": back_after_s, "clock_s": clocks_s}
    commands = ("promote", "abort", "abort", "undo", "undo", "retry", "retry", "promote-full", "pause", "resume")
    build_and_gate_commands = (*(f"apply {build}" for build in BUILDS), *(f"approve {name}" for name in gates))
    parts = ("workloads", "records", "layer", *(f"layer {layer}" for layer in layers), "metrics", "hooks")
    targets = ("nothing", "everything", "foreign", *BUILDS, *BUILDS)
    replicas = rollout.replicas if rollout else 2
    quotas = (2 * replicas, 2 * replicas, 2 * replicas + 1, 2 * replicas - 1, replicas + 1, 3 * replicas)
    return {
        "crashes": (
            (Crash, crash),
            (Crash, {**crash, "before": CALLS, **times}),
            (Crash, {**crash, "after": CALLS, **times}),
            (Crash, {**crash, "on": EVENTS, **times}),
        ),
        "twins": ((Twin, {"who": ("B", "B", "C"), "for_s": (600.0, 60.0, 5.0), "clock_s": twins_clocks_s}),),
        "stalls": ((Stall, {"before": CALLS, "for_s": (300.0, 0.5, 4.0, 40.0), **who}),),
        "partitions": ((Partition, {"what": parts, "for_s": (60.0, 1.0, 10.0, 300.0), "who": ("", *engines)}),),
        "refusals": ((Refuse, {"call": (*WRITES, *READS), "times": (1, 2, 5)}),),
        "losses": ((Lose, {"call": CALLS, "times": (1, 2, 5), **who}),),
        "stale_looks": ((StaleLooks, {"looks": (3, 1, 10), "age": (1, 4, 12), **who}),),
        "repeats": ((RepeatedOutcomes, {"looks": (3, 1, 10), **who}),),
        "pod_failures": ((PodsFail, {"build": BUILDS, "count": (1, 2, 9), "for_s": (60.0, 5.0, 20.0, 3600.0)}),),
        "slow_layers": ((Slow, {"layer": layers, "converge_after_s": (30.0, 0.0, 3.0)}),),
        "outsiders": (
            (PointElsewhere, {"layer": layers, "at": targets, "slot": (Slot.ACTIVE, Slot.ACTIVE, Slot.PREVIEW)}),
            (ScaleElsewhere, {"build": BUILDS, "replicas": (0, 1, 4)}),
        ),
        "deletions": ((DeleteElsewhere, {"build": BUILDS, "restorable": (False, True)}),),
        "quotas": ((Quota, {"replicas": tuple(max(quota, 0) for quota in quotas)}),),
        "slow_writes": ((SlowWrites, {"write_s": (10.0, 20.0, 30.0), "for_s": (600.0, 60.0, 3600.0)}),),
        "record_losses": ((LoseRecord, {"marked": (True, False)}), (LoseRecord, RESTORE), (LoseRecord, RESTORE)),
        "commands": ((Ask, {"what": (*commands, *build_and_gate_commands, "scale 1", "scale 2", "scale 3")}),),
    }
