"""Formats a simulation's event log (its trace) as text.

There are two formats: a table of traffic, replicas and phases over time, and one detailed line per event.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from attrs import evolve, frozen

from bluegreen.core.actions import Action
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Everything, Foreign, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Acting, Decided, Dropped, Failed, Resting, Saved, SnapshotTaken
from bluegreen.testing.trace.events import Moment, TraceEvent

_STAGE_MARKERS = ("the release", "the faults", "the simulation")
"""The `who` values of the notes that mark a release's start, the end of faults and the end of a simulation.

The timeline omits these notes.
"""


@frozen
class Row:
    """One row of the table that shows a test's traffic, replicas and phases over time.

    A row shows either an outside event, such as a fault or a user's command, or a change of state. For an event, `who`
    names the actor and `why` says what the actor did. For a change of state, `why` is the rollout's status message.

    `live` maps each router to the destination of its live traffic. `replicas` maps each revision to its available and
    desired replica counts.
    """

    at: timedelta
    who: str
    phase: str
    live: Mapping[str, str]
    replicas: Mapping[str, tuple[int, int]]
    why: str

    def data(self) -> dict[str, Any]:
        """Return the row as JSON data, with its time in seconds."""
        counts = {
            name: {"available": available, "replicas": desired} for name, (available, desired) in self.replicas.items()
        }
        return {
            "at": self.at.total_seconds(),
            "who": self.who,
            "phase": self.phase,
            "live": dict(self.live),
            "replicas": counts,
            "why": self.why,
        }


def timeline_rows(moments: Sequence[Moment], names: Mapping[RevisionId, str]) -> Iterator[Row]:
    """Convert a simulation's log entries (`moments`) into the rows of a timeline table.

    There is a row for each noted event, such as a fault or a user's command, and for each change of phase, live traffic
    or replica counts. Times are relative to the first entry. `names` maps revision IDs to display names.
    """
    last: Row | None = None
    for moment in moments:
        at = timedelta(seconds=moment.at_s - moments[0].at_s)
        row = _row(moment, at, names)
        state = _row(moment, at, names, noted=False)
        if row.who or last is None or evolve(state, at=last.at) != last:
            yield row
        last = state


def timeline_lines(
    moments: Sequence[Moment], names: Mapping[RevisionId, str], begins_at: datetime | None = None
) -> Iterator[str]:
    """Yield the timeline as aligned columns of text, starting with a header line.

    `begins_at` is the wall-clock time at which the simulation started. If it is given, the rows show wall-clock times.
    """
    zone = f" ({begins_at.tzinfo})" if begins_at and begins_at.tzinfo else ""
    cells = [(f"time{zone}", "phase", "live traffic", "available", "why")]
    for row in timeline_rows(moments, names):
        why = f"{row.who}: {row.why}" if row.who else row.why
        at = format_clock(row.at.total_seconds())
        if begins_at is not None:
            at = f"{begins_at + timedelta(seconds=moments[0].at_s) + row.at:%a %H:%M:%S}"
        cells.append((at, row.phase, _traffic_text(row), _replicas_text(row), why))
    widths = [max(len(cell[column]) for cell in cells) for column in range(4)]
    for cell in cells:
        padded = [cell[0].rjust(widths[0]), *(cell[n].ljust(widths[n]) for n in range(1, 4)), cell[4]]
        yield "  ".join(padded).rstrip()


def format_clock(seconds: float, decimals: int = 1) -> str:
    """Format seconds as `0:05`, `12:30.5` or `1:00:00`, rounded to `decimals` places."""
    ticks = 10**decimals
    whole_seconds, fraction = divmod(round(abs(seconds) * ticks), ticks)
    minutes, whole_seconds = divmod(whole_seconds, 60)
    hours, minutes = divmod(minutes, 60)
    text = f"{whole_seconds:02}" + (f".{fraction:0{decimals}}".rstrip("0") if fraction else "")
    sign = "-" if round(seconds * ticks) < 0 else ""
    return f"{sign}{hours}:{minutes:02}:{text}" if hours else f"{sign}{minutes}:{text}"


def with_names(text: str, names: Mapping[RevisionId, str]) -> str:
    """Return the text with revision IDs replaced by their display names."""
    for revision, name in names.items():
        text = text.replace(revision, name)
    return text


def _row(moment: Moment, at: timedelta, names: Mapping[RevisionId, str], *, noted: bool = True) -> Row:
    truth = moment.truth
    record = moment.truth.record
    note = moment.event if noted and isinstance(moment.event, str) and moment.who not in _STAGE_MARKERS else ""
    return Row(
        at=at,
        who=moment.who if note else "",
        phase=type(record.phase).__name__ if record else "",
        live={name: _live_revision(layer.active, names) for name, layer in truth.layers.items()},
        replicas={
            with_names(revision, names): (state.available, state.replicas)
            for revision, state in truth.revisions.items()
            if state.replicas or state.available
        },
        why=with_names(note or (record.phase.message if record else ""), names),
    )


def _live_revision(target: Shown, names: Mapping[RevisionId, str]) -> str:
    if isinstance(target, str):
        return names.get(target, target)
    if isinstance(target, Foreign):
        return f"foreign ({target.what})"
    return "every revision" if isinstance(target, Everything) else "nothing"


def _traffic_text(row: Row) -> str:
    """Return the "live traffic" cell of a row: `v2` if all routers agree, or else `edge: v2, service: v1`."""
    if len(set(row.live.values())) <= 1:
        return next(iter(row.live.values()), "")
    return ", ".join(f"{layer}: {target}" for layer, target in row.live.items())


def _replicas_text(row: Row) -> str:
    return ", ".join(f"{name} {available}/{desired}" for name, (available, desired) in row.replicas.items())


# Detailed lines, one per moment.


def format_moment(moment: Moment) -> str:
    """Format a trace entry as one line: its time, actor and event, then the state of each router and revision."""
    truth = moment.truth
    routes = ", ".join(f"{name} routes to {layer.active}" for name, layer in truth.layers.items())
    replicas = ", ".join(f"{name} {state.available}/{state.replicas}" for name, state in truth.revisions.items())
    return f"{moment.number:4} {moment.at_s:8.2f} s  {moment.who}: {_event_text(moment.event)}   [{routes}; {replicas}]"


def _event_text(event: TraceEvent) -> str:
    match event:
        case str():
            return event
        case SnapshotTaken(record, snapshot):
            unseen = [layer.name for layer in snapshot.layers if not hasattr(layer.seen, "value")]
            unseen += [] if hasattr(snapshot.workloads, "value") else ["workloads"]
            return "observes" + (f", cannot read {', '.join(unseen)}" if unseen else "") + f" ({_record_text(record)})"
        case Decided(decision):
            actions = ", ".join(map(format_action, decision.actions)) or "nothing"
            return f"decides {actions} ({_record_text(decision.record)})"
        case Saved(record):
            return f"saves ({_record_text(record)})"
        case Acting(action) | Acted(action) | Dropped(action):
            return f"{type(event).__name__.lower()} {format_action(action)}"
        case Failed(what, error):
            return f"failed to {what}: {error}"
        case Resting():
            return "is idle"
        case _:
            return type(event).__name__


def _record_text(record: Record | None) -> str:
    if record is None:
        return "no record"
    pending = " ".join(f"{write.object}@{write.token}" for write in record.outstanding)
    return (
        f"{type(record.phase).__name__}, attempt {record.attempt}, stable {record.stable}, current {record.current}"
        + (f", previous {record.previous}" if record.previous else "")
        + (f", unconfirmed writes {pending}" if pending else "")
        + (f", {reason}" if (reason := getattr(record.phase, "reason", "")) else "")
    )


def format_action(action: Action) -> str:
    """Return a short description of an engine action, for display in a trace.

    For example, `point preview edge shop-6f7` sets the preview route of the router `edge` to the revision `shop-6f7`.
    """
    name = type(action).__name__.lower()
    slot = f" {action.slot}" if getattr(action, "slot", Slot.ACTIVE) is Slot.PREVIEW else ""  # type: ignore[union-attr]
    parts = [str(getattr(action, field)) for field in ("layer", "revision", "replicas") if hasattr(action, field)]
    return f"{name}{slot} {' '.join(parts)}"
