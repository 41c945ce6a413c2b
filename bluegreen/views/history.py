"""Turns a rollout's history into the rows that `bluegreen history` prints."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from bluegreen.core import stored_text
from bluegreen.core.record import Record
from bluegreen.views.analysis import run_data, runs_in
from bluegreen.views.hooks import hook_name, hooks_in
from bluegreen.views.text import one_line, with_revision_numbers

_HOOK_RESULT = re.compile(r'[^:]*: \{"(exitCode|job)": ')
"""Matches the reason that earlier versions stored for a successful command or Job hook, which quotes its result."""


def history_rows(record: Record) -> list[dict[str, Any]]:
    """Return the history entries and analysis runs as JSON values, sorted by time.

    Event names and reasons are returned exactly as the record stores them. The time of an analysis run is its end time,
    or its start time while it is running.
    """
    rows: list[dict[str, Any]] = [
        {"at": entry.at.isoformat(), "what": entry.what, "revision": entry.revision, "by": entry.by, "why": entry.why}
        for entry in record.history
    ]
    for run in runs_in(record):
        at = (run.finished_at or run.started_at).isoformat()
        event = f"Analysis {run.id}: {run.phase}"
        row = {"at": at, "what": event, "revision": run.revision, "by": "", "why": run.message}
        rows.append({**row, "analysis": run_data(run)})
    return sorted(rows, key=lambda row: datetime.fromisoformat(row["at"]))


def history_table(record: Record, numbers: Mapping[str, int]) -> list[tuple[str, ...]]:
    """Return the history as rows of text: local time, event, revision, user and reason.

    `numbers` maps revision IDs to revision numbers. A revision that is not in it is shown by its ID only.
    """
    table: list[tuple[str, ...]] = []
    for row in history_rows(record):
        at = datetime.fromisoformat(row["at"])
        event, reason = _event_text(record, row["what"], row["why"], at)
        revision = row["revision"] or "-"
        label = f"{numbers[revision]} ({revision})" if revision in numbers else revision
        reason = with_revision_numbers(reason, numbers)
        table.append((f"{at.astimezone():%Y-%m-%d %H:%M:%S}", event, label, one_line(row["by"]) or "-", reason))
    return table


def _event_text(record: Record, event: str, reason: str, at: datetime) -> tuple[str, str]:
    """Return the event name and the reason to display for a history entry.

    Gate results are reworded, for example to `Hook migrate failed`. All other entries are shown as they are stored.
    """
    if not event.startswith(stored_text.GATE_PREFIX):
        return event, reason
    result = event.removeprefix(stored_text.GATE_PREFIX)
    if result.endswith(stored_text.GATE_FAILED_SUFFIX):
        gate = result.removesuffix(stored_text.GATE_FAILED_SUFFIX)
        return f"Hook {hook_name(gate)} failed" if hook_name(gate) else f"Gate {gate} failed", reason
    if result.endswith(stored_text.GATE_PASSED_SUFFIX):
        gate = result.removesuffix(stored_text.GATE_PASSED_SUFFIX)
        if hook_name(gate) and _hook_succeeded(record, gate, reason, at):
            return f"Hook {hook_name(gate)} succeeded", ""
        return f"Gate {gate} passed", reason
    return event, reason


def _hook_succeeded(record: Record, gate: str, reason: str, at: datetime) -> bool:
    """Return True if a hook really succeeded, as opposed to being approved by a user or having its failure ignored.

    `gate` is the hook's gate name. `at` and `reason` are the time and text of the history entry which says that the
    gate passed. The record keeps hook results only for the current attempt, so for earlier attempts the answer is
    inferred from `reason`.
    """
    hook = hooks_in(record).get(gate)
    if hook is not None and any(memory.gate == gate and memory.asked_at <= at for memory in record.gates):
        return hook.succeeded
    return reason == stored_text.HOOK_SUCCEEDED or _HOOK_RESULT.match(reason) is not None
