"""The condition of a Rollout's status that has the record: its text, and which changes of a record need a write."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.codec import dump_record, load_record
from bluegreen.controller.status import RECORD
from bluegreen.controller.status.parser import conditions_in, format_time
from bluegreen.core.record import Phase, Progressing, Record, Retained
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.spec import RevisionId

BYTES_MAX: Final = 16 * 1024
"""The limit for the record's JSON, if it can be kept by dropping old measurements."""
SHORT_S: Final = 60
"""For a revision that is retained no longer than this, the scale-down delay may start again after a restart."""


def record_in(one: Object) -> Record | None:
    """The record in an object's status; None when there is none. Raises what `load_record` does."""
    text = record_text(one)
    return load_record(text) if text else None


def has_record(one: Object) -> bool:
    """Whether this controller has stored a record in the object's status."""
    return bool(record_text(one))


def record_text(one: Object) -> str:
    """The record in an object's status as it is written there; empty when there is none."""
    return next((str(each.get("message", "")) for each in conditions_in(one) if each["type"] == RECORD), "")


def condition_of(text: str, now: datetime) -> dict[str, Any]:
    """The condition that has this text of a record."""
    moment = format_time(now)
    times = {"lastTransitionTime": moment, "lastUpdateTime": moment}
    return {"type": RECORD, "status": "True", "reason": "Saved", "message": text, **times}


def as_stored(record: Record) -> tuple[str, Record]:
    """The record's JSON without what can be spared, and the record that this is. Runs that are over have an AnalysisRun
    object each; if the text is still too long, the measurements of the current run go too, since each was judged when
    it came."""
    runs = tuple(_trim(one, 0) for one in record.runs)
    gates = tuple(
        evolve(one, run=_trim(one.run, 0)) if one.run and one.run.phase.is_terminal else one for one in record.gates
    )
    text = dump_record(small := evolve(record, runs=runs, gates=gates))
    for left in (3, 0):
        if len(text.encode()) <= BYTES_MAX:
            break
        fewer = tuple(evolve(one, run=_trim(one.run, left)) if one.run else one for one in gates)
        text = dump_record(small := evolve(small, gates=fewer))
    return text, small


def _trim(run: AnalysisRun, left: int) -> AnalysisRun:
    """The run with so many of the newest measurements of each metric."""
    metrics = (evolve(one, measurements=one.measurements[-left:] if left else ()) for one in run.metrics)
    return evolve(run, metrics=tuple(metrics))


def needs_write(before: Record, after: Record) -> bool:
    """Whether the second record, if it is lost, could not be had again from the first and a look at the cluster.

    It can where only these differ: how far a layer has followed, replica counts, and writes that were seen to have
    ended. A decision that moves traffic or scales down adds an outstanding write, and that always needs a write. So do
    the clocks of retained revisions, but for short ones; that a revision is gone is seen again.
    """
    left = {one.revision for one in after.retained}
    return not (
        set(after.outstanding) <= set(before.outstanding)
        and set(after.may_show) <= set(before.may_show)
        and _lasting_part(before, left) == _lasting_part(after, left)
    )


def _lasting_part(record: Record, left: Collection[RevisionId]) -> Record:
    """What could not be had again, without the retained revisions that are not among those that are `left`."""
    retained = tuple(_without_short_delay(one) for one in record.retained if one.revision in left)
    previous = record.previous if record.previous in left else None
    phase = _without_progress(record.phase)
    small = evolve(record, phase=phase, outstanding=(), may_show=(), layers=(), retained=retained, previous=previous)
    return evolve(small, saved_at=None)


def _without_progress(phase: Phase) -> Phase:
    return evolve(phase, message="", best=0, progressed_at=None) if isinstance(phase, Progressing) else phase


def _without_short_delay(one: Retained) -> Retained:
    return evolve(one, since=None) if one.delay_s is not None and one.delay_s <= SHORT_S else one
