"""What goes wrong, and what people ask for meanwhile."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from hypothesis import strategies as st

from bluegreen.core.spec import Rollout
from bluegreen.testing import parameter_space as space
from bluegreen.testing.simulator import Faults, Happening
from bluegreen.testing.strategies.common import fields, first, seconds

ANY: Final = 8
"""So many of a kind there are at most where any number is asked for."""
FEW: Final = 4
"""So many things go wrong in the middling plan of many slots."""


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
    commands: int | None = 0,
    within_s: float = 600.0,
    back_within_s: float = 10.0,
    clock_jumps: bool = False,
) -> st.SearchStrategy[Faults]:
    """What goes wrong: at most so many of each kind, none of what is not named, any number (8) for None.

        @given(fault_plans(crashes=2, outsiders=1))
        def test_two_crashes_and_an_edit_are_the_most(faults: Faults) -> None:
            assert sum(isinstance(one, Crash) for one in faults.happenings) <= 2

    All of it begins within so many seconds of the first release. Within `back_within_s` seconds a dead engine is
    followed by another one (the time that a lease would take to expire). `outsiders` point layers elsewhere and scale
    revisions; `deletions` take a revision away for good. A `rollout` names the layers and gates; without one an
    outsider edits the first layer or the last. With `clock_jumps` the engine that follows a dead one may have a clock
    that is an hour off. What is not needed is left out when a plan shrinks, and moments become round ones.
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
        "commands": commands,
    }
    clocks_s = (0.0, -20.0, 20.0, -3600.0, 3600.0) if clock_jumps else (0.0,)
    known = space.faults(
        rollout,
        engines=("A", "B") if twins != 0 else ("A",),
        back_after_s=tuple(one for one in (1.0, 0.0, 5.0, 10.0, 30.0, 300.0) if one <= back_within_s),
        clocks_s=clocks_s,
        twins_clocks_s=clocks_s,
    )
    return _at_most(limits, known, seconds(within_s))


def commands(rollout: Rollout | None = None, *, most: int = 5, within_s: float = 600.0) -> st.SearchStrategy[Faults]:
    """A sequence of what people ask for, sensible or not, as a plan in which nothing else happens.

    @given(commands(SHOP))
    def test_whatever_people_ask_for_traffic_stays_somewhere(asked: Faults) -> None:
        assert simulate(SHOP, faults=asked).downtime == timedelta(0)
    """
    return fault_plans(rollout, commands=most, within_s=within_s)


def _at_most(
    limits: Mapping[str, int | None],
    known: Mapping[str, Sequence[space.Fault]],
    at_s: st.SearchStrategy[float],
) -> st.SearchStrategy[Faults]:
    """A slot for each that there may be, most of them empty where there are many.

    Slots, and not a list: whatever is not needed goes away by itself, wherever it stands.
    """
    slots: list[st.SearchStrategy[Any]] = []
    for name, limit in limits.items():
        slot = st.one_of(*(st.builds(kind, at_s, **fields(values)) for kind, values in known[name]))
        slots += [slot] * (ANY if limit is None else limit)
    return _plans(slots, first(False, *[False] * (len(slots) // FEW - 1), True))


@st.composite
def _plans(draw: st.DrawFn, slots: Sequence[st.SearchStrategy[Any]], used: st.SearchStrategy[bool]) -> Faults:
    """Drawn here, and not mapped, so that Hypothesis shows a plan as what it is and not as how it came about."""
    drawn: list[Happening] = [draw(slot) for slot in slots if draw(used)]
    return Faults(tuple(sorted(drawn, key=lambda one: one.at_s)))
