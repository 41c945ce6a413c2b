"""Turns a rollout's history into the rows that `bluegreen history` prints."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bluegreen.core.record import Entry, EntryKind, Record
from bluegreen.core.runs import AnalysisRun
from bluegreen.views.analysis import run_data, runs_in
from bluegreen.views.hooks import hook_name
from bluegreen.views.text import one_line, with_revision_numbers


def history_rows(record: Record) -> list[dict[str, Any]]:
    """Return the history entries and analysis runs as JSON values, sorted by time.

    Event names and reasons are returned exactly as the record stores them. The time of an analysis run is its end time,
    or its start time while it is running.
    """
    return [
        {"at": entry.at.isoformat(), "what": entry.what, "revision": entry.revision, "by": entry.by, "why": entry.why}
        | ({"analysis": run_data(run)} if run else {})
        for entry, run in _entries(record)
    ]


def _entries(record: Record) -> list[tuple[Entry, AnalysisRun | None]]:
    """Return the history, and an entry for each analysis run together with that run, sorted by time."""
    entries: list[tuple[Entry, AnalysisRun | None]] = [(entry, None) for entry in record.history]
    for run in runs_in(record):
        at = run.finished_at or run.started_at
        entries.append((Entry(at, f"Analysis {run.id}: {run.phase}", run.revision, why=run.message), run))
    return sorted(entries, key=lambda pair: pair[0].at)


def history_table(record: Record, numbers: Mapping[str, int]) -> list[tuple[str, ...]]:
    """Return the history as rows of text: local time, event, revision, user and reason.

    `numbers` maps revision IDs to revision numbers. A revision that is not in it is shown by its ID only.
    """
    table: list[tuple[str, ...]] = []
    for entry, _ in _entries(record):
        event, reason = _event_text(entry)
        revision = entry.revision or "-"
        label = f"{numbers[revision]} ({revision})" if revision in numbers else revision
        reason = with_revision_numbers(reason, numbers)
        table.append((f"{entry.at.astimezone():%Y-%m-%d %H:%M:%S}", event, label, one_line(entry.by) or "-", reason))
    return table


def _event_text(entry: Entry) -> tuple[str, str]:
    """Return the event name and the reason to display for a history entry.

    Gate results are reworded, for example to `Hook migrate failed`. All other entries are shown as they are stored.
    """
    hook = hook_name(entry.gate)
    match entry.kind:
        case EntryKind.GATE_FAILED:
            return f"Hook {hook} failed" if hook else f"Gate {entry.gate} failed", entry.why
        case EntryKind.GATE_PASSED if hook and entry.hook_succeeded:
            return f"Hook {hook} succeeded", ""
        case EntryKind.GATE_PASSED:
            return f"Gate {entry.gate} passed", entry.why
        case _:
            return entry.what, entry.why
