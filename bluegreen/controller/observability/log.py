"""The controller's log, as text or JSON. It has one line for each phase change and for each failure."""

from __future__ import annotations

import asyncio
import json
import logging
import sys
from datetime import UTC, datetime
from math import inf
from pathlib import Path
from traceback import extract_tb
from typing import Final, TextIO

from bluegreen.controller.observability.object_metrics import Name
from bluegreen.controller.observability.rollout_events import RolloutTracker, format_failure, is_persistent
from bluegreen.controller.status.parser import format_time
from bluegreen.core.caches import LruDict
from bluegreen.core.events import EntryAdded, PauseBegan, PauseEnded, PhaseChanged, RecordEvent
from bluegreen.core.json_values import printable
from bluegreen.core.record import Degraded, EntryKind, Phase, Reason, Record
from bluegreen.engine import release_log
from bluegreen.engine.events import Event, Failed, Saved
from bluegreen.errors import BluegreenError

log = logging.getLogger("bluegreen")

FORMATS: Final = ("text", "json")
REPEAT_S: Final = 600.0
"""Seconds before a persistent failure is logged again."""
KEPT_MAX = 1000
"""The maximum number of logged failures that are remembered."""
FRAMES_MAX = 8
"""The maximum number of stack frames in a log line."""
FAILURES_MAX = 20
"""The maximum number of failures logged per `WITHIN_S`. More than that usually share one cause, already logged."""
WITHIN_S = 60.0
"""The time window for `FAILURES_MAX`, in seconds."""


def start_logging(form: str = "text", stream: TextIO | None = None) -> None:
    """Send the log to `stream` (default: stderr), in the format `text` or `json`.

    Other libraries only log warnings and errors.
    """
    if form not in FORMATS:
        raise ValueError(f"unknown log format {form!r}: use {' or '.join(FORMATS)}")
    handler = logging.StreamHandler(stream or sys.stderr)
    handler.setFormatter(_JsonFormatter() if form == "json" else _TextFormatter())
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.WARNING)
    log.setLevel(logging.INFO)
    release_log.log.setLevel(logging.WARNING)  # `RolloutLogger` reports the same changes


class RolloutLogger:
    """Logs the events of all rollouts' engines."""

    def __init__(self) -> None:
        self._logged: LruDict[tuple[str, ...], float] = LruDict(KEPT_MAX)
        """The time at which each failure was last logged."""
        self._since_s = -inf
        self._failures = 0

    def on_event(self, name: Name, event: Event, tracker: RolloutTracker) -> None:
        """Log an engine event if it is a phase change or a persistent failure.

        Call `tracker.on_event(event)` before this method, which reads the tracker's updated state.
        """
        labels = {"namespace": name[0], "rollout": name[1]}
        match event:
            case Saved(record) if any(map(_is_worth_a_line, tracker.record_events)):
                _log_phase(labels, tracker.previous_phase, record)
            case Failed() if is_persistent(event):
                self._log_failure(labels, event)
            case _:
                pass

    def _log_failure(self, labels: dict[str, str], event: Failed) -> None:
        now_s = asyncio.get_running_loop().time()
        key = *labels.values(), event.what, type(event.error).__name__
        if now_s - self._logged.get(key, -inf) < REPEAT_S:
            return
        if now_s - self._since_s > WITHIN_S:
            self._since_s = now_s
            self._failures = 0
        self._failures += 1
        if self._failures > FAILURES_MAX:
            return
        self._logged.keep(key, now_s)
        log.warning(
            "%s/%s: %s%s", *labels.values(), format_failure(event), _traceback(event.error), extra={"about": labels}
        )
        if self._failures == FAILURES_MAX:
            log.warning("too many failures to log them all; see the metric rollout_reconcile_error for each rollout")


def _is_worth_a_line(event: RecordEvent) -> bool:
    match event:
        case PhaseChanged(before, after):
            return type(before) is not type(after)
        case PauseBegan() | PauseEnded():
            return True
        case EntryAdded(entry):  # a client's abort is in the record before the save, so the phase may not change
            return entry.kind is EntryKind.ABORTED
        case _:
            return False


def _traceback(error: Exception) -> str:
    """Return the stack trace of an unexpected error on one line, without chained exceptions (they may hold secrets)."""
    if isinstance(error, BluegreenError | TimeoutError):
        return ""
    frames = reversed(extract_tb(error.__traceback__)[-FRAMES_MAX:])
    return f" (at {' < '.join(f'{Path(frame.filename).name}:{frame.lineno}' for frame in frames)})"


def _log_phase(labels: dict[str, str], before: Phase | None, record: Record) -> None:
    phase = record.phase
    actors = (entry.by for entry in reversed(record.history) if entry.by and before and entry.at > before.since)
    fields = {
        "revision": phase.revision,
        "from": release_log.phase_name(before),
        "to": release_log.phase_name(phase),
        "why": phase.why if isinstance(phase, Degraded) else phase.message,
        "by": next(actors, ""),
    }
    line = f"{labels['namespace']}/{labels['rollout']}: {release_log.transition_text(before, phase, with_reason=False)}"
    is_abort = isinstance(phase, Degraded) and phase.reason is Reason.ABORTED  # its cause names the user
    if fields["by"] and not is_abort:
        line += f" (by {fields['by']})"
    level = logging.WARNING if isinstance(phase, Degraded) else logging.INFO
    log.log(level, "%s", line, extra={"about": {**labels, **{key: value for key, value in fields.items() if value}}})


class _TextFormatter(logging.Formatter):
    """Formats `2026-05-04T12:00:00Z INFO default/shop: Paused -> Promoting, ...`, without control characters."""

    def format(self, record: logging.LogRecord) -> str:
        line = f"{_time(record)} {record.levelname} {printable(record.getMessage())}"
        return f"{line}\n{self.formatException(record.exc_info)}" if record.exc_info else line


class _JsonFormatter(logging.Formatter):
    """Formats one JSON object per line, with `time`, `level`, `message` and the fields that describe the rollout."""

    def format(self, record: logging.LogRecord) -> str:
        fields = {"time": _time(record), "level": record.levelname.lower(), "message": record.getMessage()}
        error = {"error": self.formatException(record.exc_info)} if record.exc_info else {}
        return json.dumps({**fields, **getattr(record, "about", {}), **error})


def _time(record: logging.LogRecord) -> str:
    return format_time(datetime.fromtimestamp(record.created, UTC))
