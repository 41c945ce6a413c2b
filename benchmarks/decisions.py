"""Benchmark decisions per second for a settled rollout, and for one in mid-release with three routers."""

from __future__ import annotations

import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from bluegreen import Record, Rollout, RouterState, Snapshot, Target, decide
from bluegreen.codec import dump_record
from bluegreen.core.snapshot import LayerSeen, Observed, RevisionState, WorkloadsState
from bluegreen.core.spec import BlueGreen, RevisionId

NOW = datetime(2026, 1, 1, tzinfo=UTC)
OLD = RevisionId("old")
NEW = RevisionId("new")
SECONDS = 2.0


def _rate(work: Callable[[], object]) -> float:
    """Return calls per second: the best of three runs, each lasting a third of `SECONDS`."""
    best = 0.0
    for _ in range(3):
        count = 0
        began = time.perf_counter()
        while (elapsed := time.perf_counter() - began) < SECONDS / 3:
            for _ in range(100):
                work()
            count += 100
        best = max(best, count / elapsed)
    return best


def _snapshot(rollout: Rollout, revisions: tuple[RevisionId, ...], layers: int) -> Snapshot:
    states = tuple(
        RevisionState(revision, number, rollout.replicas, rollout.replicas, f"v{number}", addresses=("a:1", "b:1"))
        for number, revision in enumerate(revisions)
    )
    prepared = frozenset(Target(state.id, state.addresses) for state in states)
    router = RouterState(OLD, "v", preview=revisions[-1], probed=True, prepared=prepared)
    observed = tuple(LayerSeen(f"layer{number}", Observed(router, NOW)) for number in range(layers))
    return Snapshot(Observed(WorkloadsState(revisions[-1], states), NOW), observed, NOW - timedelta(hours=1))


def _settled_record(rollout: Rollout, snapshot: Snapshot) -> Record:
    """Return the record after deciding on the same snapshot repeatedly, until it has stopped changing."""
    record: Record | None = None
    for second in range(30):
        record = decide(rollout, record, snapshot, NOW + timedelta(seconds=second)).record
    assert record is not None
    return record


def main() -> None:
    """Print the decision rate for both cases, and its ratio to the rate of serializing the record as JSON."""
    rollout = Rollout("shop", BlueGreen("shop", "shop-preview", auto_promotion_enabled=False), replicas=2)
    later = NOW + timedelta(minutes=1)
    cases = {
        "settled, 1 router": _snapshot(rollout, (OLD,), 1),
        "in mid-release, 3 routers": _snapshot(rollout, (OLD, NEW), 3),
    }
    for name, snapshot in cases.items():
        record = _settled_record(rollout, snapshot)
        decisions = _rate(lambda snapshot=snapshot, record=record: decide(rollout, record, snapshot, later))  # type: ignore[misc]
        dumps = _rate(lambda record=record: dump_record(record))  # type: ignore[misc]
        phase = type(record.phase).__name__
        print(
            f"{name} ({phase}): {decisions:,.0f} decisions/s, {decisions / dumps:.1f} x the rate of writing its record"
        )
