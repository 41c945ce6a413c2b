"""Moments as text: a time line for people (traffic, replicas, phase, and why), and one full line for each moment."""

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

_SIMULATION = ("the release", "the faults", "the simulation")
"""Notes of these mark the stages of a simulation; the time line leaves them out."""


@frozen
class Row:
    """One change. `who` is the person or outsider who did what `why` says; empty: `why` is the phase's message.

    `live` is what live traffic reached, by layer; `replicas` how many were available and wanted, by revision.
    """

    at: timedelta
    who: str
    phase: str
    live: Mapping[str, str]
    replicas: Mapping[str, tuple[int, int]]
    why: str

    def data(self) -> dict[str, Any]:
        """The row as JSON, its moment in seconds."""
        counts = {name: {"available": there, "replicas": wanted} for name, (there, wanted) in self.replicas.items()}
        return {
            "at": self.at.total_seconds(),
            "who": self.who,
            "phase": self.phase,
            "live": dict(self.live),
            "replicas": counts,
            "why": self.why,
        }


def timeline_rows(moments: Sequence[Moment], names: Mapping[RevisionId, str]) -> Iterator[Row]:
    """What changed, timed from the first moment: the true state, and what anybody but an engine did."""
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
    """The rows as text in columns, below a line that names them. With `begins_at`, the moment at which the world began,
    their times are those of a clock on the wall."""
    cells = [("time", "phase", "live traffic", "available", "why")]
    for row in timeline_rows(moments, names):
        why = f"{row.who}: {row.why}" if row.who else row.why
        at = format_clock(row.at.total_seconds())
        if begins_at is not None:
            at = f"{begins_at + timedelta(seconds=moments[0].at_s) + row.at:%a %H:%M:%S}"
        cells.append((at, row.phase, _live(row), _counts(row), why))
    widths = [max(len(cell[column]) for cell in cells) for column in range(4)]
    for cell in cells:
        padded = [cell[0].rjust(widths[0]), *(cell[n].ljust(widths[n]) for n in range(1, 4)), cell[4]]
        yield "  ".join(padded).rstrip()


def format_clock(seconds: float, decimals: int = 1) -> str:
    """`0:05`, `12:30.5`, `1:00:00`, rounded to so many decimals of a second."""
    ticks = 10**decimals
    whole, part = divmod(round(abs(seconds) * ticks), ticks)
    minutes, whole = divmod(whole, 60)
    hours, minutes = divmod(minutes, 60)
    text = f"{whole:02}" + (f".{part:0{decimals}}".rstrip("0") if part else "")
    sign = "-" if round(seconds * ticks) < 0 else ""
    return f"{sign}{hours}:{minutes:02}:{text}" if hours else f"{sign}{minutes}:{text}"


def with_names(text: str, names: Mapping[RevisionId, str]) -> str:
    """The text with people's names for revisions in place of their ids."""
    for revision, name in names.items():
        text = text.replace(revision, name)
    return text


def _row(moment: Moment, at: timedelta, names: Mapping[RevisionId, str], *, noted: bool = True) -> Row:
    truth = moment.truth
    record = moment.truth.record
    note = moment.event if noted and isinstance(moment.event, str) and moment.who not in _SIMULATION else ""
    return Row(
        at=at,
        who=moment.who if note else "",
        phase=type(record.phase).__name__ if record else "",
        live={name: _live_revision(layer.active, names) for name, layer in truth.layers.items()},
        replicas={
            with_names(one, names): (state.available, state.replicas)
            for one, state in truth.revisions.items()
            if state.replicas or state.available
        },
        why=with_names(note or (record.phase.message if record else ""), names),
    )


def _live_revision(shown: Shown, names: Mapping[RevisionId, str]) -> str:
    if isinstance(shown, str):
        return names.get(shown, shown)
    if isinstance(shown, Foreign):
        return f"foreign ({shown.what})"
    return "every revision" if isinstance(shown, Everything) else "nothing"


def _live(row: Row) -> str:
    """One name where all layers agree; else each with its own."""
    if len(set(row.live.values())) <= 1:
        return next(iter(row.live.values()), "")
    return ", ".join(f"{layer}: {shown}" for layer, shown in row.live.items())


def _counts(row: Row) -> str:
    return ", ".join(f"{name} {there}/{wanted}" for name, (there, wanted) in row.replicas.items())


# One line a moment.


def format_moment(moment: Moment) -> str:
    """One line: when, who, what, and what every layer and revision was like right after it."""
    truth = moment.truth
    where = ", ".join(f"{name} shows {one.active}" for name, one in truth.layers.items())
    runs = ", ".join(f"{name} {one.available}/{one.replicas}" for name, one in truth.revisions.items())
    return f"{moment.number:4} {moment.at_s:8.2f} s  {moment.who}: {_event_text(moment.event)}   [{where}; {runs}]"


def _event_text(event: TraceEvent) -> str:
    match event:
        case str():
            return event
        case SnapshotTaken(record, snapshot):
            unseen = [one.name for one in snapshot.layers if not hasattr(one.seen, "value")]
            unseen += [] if hasattr(snapshot.workloads, "value") else ["workloads"]
            return "looks" + (f", not seeing {', '.join(unseen)}" if unseen else "") + f" ({_record_text(record)})"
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
            return "rests"
        case _:
            return type(event).__name__


def _record_text(record: Record | None) -> str:
    if record is None:
        return "nothing recorded"
    pending = " ".join(f"{one.object}@{one.token}" for one in record.outstanding)
    return (
        f"{type(record.phase).__name__} {record.attempt}, stable {record.stable}, current {record.current}"
        + (f", previous {record.previous}" if record.previous else "")
        + (f", outstanding {pending}" if pending else "")
        + (f", {reason}" if (reason := getattr(record.phase, "reason", "")) else "")
    )


def format_action(action: Action) -> str:
    """An action in a few words: `point preview edge shop-6f7`."""
    name = type(action).__name__.lower()
    slot = f" {action.slot}" if getattr(action, "slot", Slot.ACTIVE) is Slot.PREVIEW else ""  # type: ignore[union-attr]
    parts = [str(getattr(action, field)) for field in ("layer", "revision", "replicas") if hasattr(action, field)]
    return f"{name}{slot} {' '.join(parts)}"
