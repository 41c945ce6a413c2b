"""Whatever a rollout comes to, decided step by step by the real rules, on a world in memory."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any

from attrs import evolve, frozen
from hypothesis import strategies as st

from bluegreen.core import commands
from bluegreen.core.gates import ManualGate, Stage
from bluegreen.core.record import Record
from bluegreen.core.snapshot import EVERYTHING, Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError
from tests.support.faults import rollouts
from tests.support.worlds import Play, template

ASKED = ("promote", "promote_full", "abort", "retry")


@frozen
class State:
    """One saved decision: the record, and the look that led to it."""

    rollout: Rollout
    record: Record
    snapshot: Snapshot
    now: datetime


class Life(list[State]):
    """All states of one life, each record once."""

    def __repr__(self) -> str:
        return " -> ".join(type(one.record.phase).__name__ for one in self)  # there are hundreds


@st.composite
def declarations(draw: st.DrawFn) -> Rollout:
    """A rollout with gates of all kinds, also such as wait for a person by another name."""
    rollout = draw(rollouts())
    stage = draw(st.sampled_from([None, None, Stage.PRE_PREVIEW, Stage.PRE_PROMOTION, Stage.POST_PROMOTION]))
    more = (ManualGate("quality", stage),) if stage else ()
    return evolve(rollout, gates=(*rollout.gates, *more))


MOVES = st.lists(
    st.tuples(
        st.one_of(
            st.tuples(st.just("apply"), st.sampled_from(["v1", "v2", "v3"])),
            st.tuples(st.just("answer"), st.sampled_from([True, True, False, None])),
            st.tuples(st.sampled_from(ASKED), st.none()),
            st.tuples(st.just("paused"), st.booleans()),
            st.tuples(st.sampled_from(["fail", "hide", "see", "mix up"]), st.none()),
        ),
        st.sampled_from([0.0, 3.0, 20.0, 70.0]),
    ),
    min_size=1,
    max_size=12,
)


@st.composite
def lives(draw: st.DrawFn) -> Life:
    """Whatever a rollout may live through; a healthy one is given something new to begin with."""
    return _lived(draw)[1]


@st.composite
def lives_and_endings(draw: st.DrawFn) -> tuple[Play, Life]:
    """Where one life has come to, and how."""
    return _lived(draw)


def _lived(draw: st.DrawFn) -> tuple[Play, Life]:
    play, states = Play(draw(declarations())), Life()
    for (what, which), seconds in [(("", None), 20.0), (("apply", "v2"), 3.0), *draw(MOVES)]:
        _move(play, what, which)
        _settle(play, states)
        play.seconds += seconds
        _settle(play, states)
    return play, states


def _settle(play: Play, states: list[State]) -> None:
    for _ in range(12):
        before, snapshot = play.record, play.look()
        decision = play.step()
        if decision.record is before:
            return
        states.append(State(play.rollout, play.memory, snapshot, play.now))


def _move(play: Play, what: str, which: Any) -> None:
    newest = max(play.world.revisions.values(), key=lambda one: one.ordinal, default=None)
    layer = next(iter(play.world.layers))
    match what:
        case "apply":
            play.rollout = play.rollout.with_template(template(which))
        case "paused":
            play.apply(paused=which)
        case "answer":
            for key in sorted(play.running, key=str):
                play.finish(key, which, error="" if which is not None else "it broke")
        case "fail" if newest:
            play.world.fail(newest.id, 9, for_s=40)
        case "hide":
            play.world.blind(f"layer {layer}")
        case "see":
            play.world.see(f"layer {layer}")
        case "mix up":
            play.world.point_elsewhere(layer, EVERYTHING)
        case name if name in ASKED:
            with suppress(CommandError):
                play.command(getattr(commands, name))
        case _:
            pass


def fields_of(status: Mapping[str, Any], *names: str) -> dict[str, Any]:
    """These fields of a status, as far as it has them."""
    return {name: status[name] for name in names if name in status}
