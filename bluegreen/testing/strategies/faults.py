"""Hypothesis strategies for the faults and user commands (such as promote or abort) to inject into a simulation."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from hypothesis import strategies as st

from bluegreen.core.spec import Rollout
from bluegreen.testing import parameter_space as space
from bluegreen.testing.simulator import Faults, Happening
from bluegreen.testing.strategies.common import fields, first, seconds

DEFAULT_MAX_PER_KIND: Final = 8
"""The maximum number of faults of one kind when the caller passes None as its limit."""
TYPICAL_FAULT_COUNT: Final = 4
"""The approximate number of faults in an average generated example, when the limits allow many more."""


def fault_plans(
    rollout: Rollout | None = None,
    *,
    crashes: int | None = 0,
    twins: int | None = 0,
    stalls: int | None = 0,
    partitions: int | None = 0,
    refusals: int | None = 0,
    losses: int | None = 0,
    stale_looks: int | None = 0,
    repeats: int | None = 0,
    pod_failures: int | None = 0,
    slow_layers: int | None = 0,
    outsiders: int | None = 0,
    deletions: int | None = 0,
    quotas: int | None = 0,
    slow_writes: int | None = 0,
    record_losses: int | None = 0,
    commands: int | None = 0,
    within_s: float = 600.0,
    back_within_s: float = 10.0,
    clock_jumps: bool = False,
) -> st.SearchStrategy[Faults]:
    """Return a Hypothesis strategy for schedules of faults to inject into a simulated release.

        @given(fault_plans(crashes=2, outsiders=1))
        def test_a_plan_has_at_most_two_crashes(faults: Faults) -> None:
            assert sum(isinstance(fault, Crash) for fault in faults.happenings) <= 2

    Each argument from `crashes` to `commands` is the maximum number of faults of that kind. None means 8. `twins` are
    extra engines that run at the same time. `stale_looks` are reads that return an old snapshot. `outsiders` are other
    clients that change routers and scale revisions. `deletions` remove a revision. `record_losses` delete the record,
    alone or as part of a restored backup.

    Every fault starts within `within_s` seconds of the first release. A crashed engine is replaced within
    `back_within_s` seconds, which models the expiry of its lease. With `clock_jumps`, the replacement's clock may be
    off by up to an hour. `rollout` supplies the names of routers and gates, and the size of quotas. Without it, router
    faults affect the first or the last router. Shrinking removes unnecessary faults and rounds their times.
    """
    limits = {
        "crashes": crashes,
        "twins": twins,
        "stalls": stalls,
        "partitions": partitions,
        "refusals": refusals,
        "losses": losses,
        "stale_looks": stale_looks,
        "repeats": repeats,
        "pod_failures": pod_failures,
        "slow_layers": slow_layers,
        "outsiders": outsiders,
        "deletions": deletions,
        "quotas": quotas,
        "slow_writes": slow_writes,
        "record_losses": record_losses,
        "commands": commands,
    }
    return _at_most(limits, _choices(rollout, twins != 0, back_within_s, clock_jumps), seconds(within_s))


def commands(rollout: Rollout | None = None, *, most: int = 5, within_s: float = 600.0) -> st.SearchStrategy[Faults]:
    """Return a Hypothesis strategy for a schedule of up to `most` user commands, such as promote, abort or undo.

    The commands come at random times within `within_s` seconds, whether or not they make sense then. The result is a
    `Faults` object that contains no other faults.

    @given(commands(SHOP))
    def test_commands_never_cause_downtime(plan: Faults) -> None:
        assert simulate(SHOP, faults=plan).downtime == timedelta(0)
    """
    return fault_plans(rollout, commands=most, within_s=within_s)


def _choices(
    rollout: Rollout | None, has_twins: bool, back_within_s: float, clock_jumps: bool
) -> Mapping[str, Sequence[space.Fault]]:
    clocks_s = (0.0, -20.0, 20.0, -3600.0, 3600.0) if clock_jumps else (0.0,)
    return space.faults(
        rollout,
        engines=("A", "B") if has_twins else ("A",),
        back_after_s=tuple(delay_s for delay_s in (1.0, 0.0, 5.0, 10.0, 30.0, 300.0) if delay_s <= back_within_s),
        clocks_s=clocks_s,
        twins_clocks_s=clocks_s,
    )


def _at_most(
    limits: Mapping[str, int | None],
    known: Mapping[str, Sequence[space.Fault]],
    at_s: st.SearchStrategy[float],
) -> st.SearchStrategy[Faults]:
    """Return a Hypothesis strategy for a schedule of faults, with at most `limits[kind]` faults of each kind.

    `known` maps each kind, such as `crashes`, to the faults that can be drawn for it. `at_s` is the strategy for their
    start times, in seconds.

    A limit of 3 gives three candidate faults, and a random boolean decides whether each is included. The more
    candidates there are, the less likely each one is. Unlike with a drawn list, Hypothesis can then drop any single
    fault when it shrinks a failing example.
    """
    slots: list[st.SearchStrategy[Any]] = []
    for name, limit in limits.items():
        slot = st.one_of(*(st.builds(kind, at_s, **fields(values)) for kind, values in known[name]))
        slots += [slot] * (DEFAULT_MAX_PER_KIND if limit is None else limit)
    return _plans(slots, first(False, *[False] * (len(slots) // TYPICAL_FAULT_COUNT - 1), True))


@st.composite
def _plans(draw: st.DrawFn, slots: Sequence[st.SearchStrategy[Any]], used: st.SearchStrategy[bool]) -> Faults:
    """Draw a schedule of faults to inject, sorted by time.

    `slots` holds one Hypothesis strategy for each possible fault. For each of them, a boolean drawn from `used` decides
    whether that fault is included.

    This uses `st.composite` instead of `map`, so that Hypothesis prints the resulting faults in a failing example,
    rather than the calls that produced them.
    """
    drawn: list[Happening] = [draw(slot) for slot in slots if draw(used)]
    return Faults(tuple(sorted(drawn, key=lambda happening: happening.at_s)))
