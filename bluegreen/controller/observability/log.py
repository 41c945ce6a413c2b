"""The controller's log: a line for each change of phase and for what fails, as text or JSON."""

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
from bluegreen.controller.runtime.lru_dict import LruDict
from bluegreen.controller.status.parser import format_time
from bluegreen.core import stored_text
from bluegreen.core.json_values import printable
from bluegreen.core.record import Degraded, Phase, Record
from bluegreen.engine.events import Event, Failed, Saved
from bluegreen.errors import BluegreenError
from bluegreen.views.attempts import pause_of

log = logging.getLogger("bluegreen")

FORMATS: Final = ("text", "json")
REPEAT_S: Final = 600.0
"""What goes on failing is logged again at this interval."""
KEPT_MAX = 1000
FRAMES_MAX = 8
FAILURES_MAX = 20
WITHIN_S = 60.0
"""So many failures are logged in so long: when more fails at once, it has one cause, which the log has by then."""


def start_logging(form: str = "text", stream: TextIO | None = None) -> None:
    """Writes the log to the stream (stderr), as lines for people (`text`) or for machines (`json`).

    Of other libraries it has only warnings.
    """
    if form not in FORMATS:
        raise ValueError(f"{form!r} is no format of a log: use {' or '.join(FORMATS)}")
    handler = logging.StreamHandler(stream or sys.stderr)
    handler.setFormatter(_Json() if form == "json" else _Text())
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.WARNING)
    log.setLevel(logging.INFO)


class RolloutLogger:
    """Logs what the engines of all rollouts report."""

    def __init__(self) -> None:
        self._logged: LruDict[tuple[str, ...], float] = LruDict(KEPT_MAX)
        """When each failure was logged last."""
        self._since_s = -inf
        self._failures = 0

    def on_event(self, name: Name, event: Event, tracker: RolloutTracker) -> None:
        """Logs an event of this rollout's engine, if it is worth a line. `tracker` has had it before."""
        about = {"namespace": name[0], "rollout": name[1]}
        match event:
            case Saved(record) if _is_news(tracker, record):
                _log_phase(about, tracker.previous_phase, record)
            case Failed() if is_persistent(event):
                self._failed(about, event)
            case _:
                pass

    def _failed(self, about: dict[str, str], event: Failed) -> None:
        now_s = asyncio.get_running_loop().time()
        key = *about.values(), event.what, type(event.error).__name__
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
            "%s/%s: %s%s", *about.values(), format_failure(event), _traceback(event.error), extra={"about": about}
        )
        if self._failures == FAILURES_MAX:
            log.warning("more failures than are logged: rollout_reconcile_error counts them, by rollout")


def _is_news(tracker: RolloutTracker, record: Record) -> bool:
    """Whether the phase has changed, or what it waits for, or the release was aborted again."""
    before = tracker.previous_phase
    after = record.phase
    aborted = any(one.what == stored_text.ABORTED for one in tracker.new_entries)
    return type(before) is not type(after) or pause_of(before) != pause_of(after) or aborted


def _traceback(error: Exception) -> str:
    """Where a bug of this program is, in one line. Its causes are left out, since they might have secrets in them."""
    if isinstance(error, BluegreenError | TimeoutError):
        return ""
    frames = reversed(extract_tb(error.__traceback__)[-FRAMES_MAX:])
    return f" (at {' < '.join(f'{Path(one.filename).name}:{one.lineno}' for one in frames)})"


def _log_phase(about: dict[str, str], before: Phase | None, record: Record) -> None:
    phase = record.phase
    was = type(before).__name__ if before else ""
    now = type(phase).__name__
    why = phase.why if isinstance(phase, Degraded) else phase.message
    asked = (one.by for one in reversed(record.history) if one.by and before and one.at > before.since)
    fields = {"revision": phase.revision, "from": was, "to": now, "why": why, "by": next(asked, "")}
    line = f"{about['namespace']}/{about['rollout']}: {f'{was} -> ' if was not in ('', now) else ''}{now}"
    line += f", revision {phase.revision}" if phase.revision and phase.revision not in why else ""
    line += f": {why}" if why else ""
    line += f" (by {fields['by']})" if fields["by"] and f"by {fields['by']}" not in why else ""
    level = logging.WARNING if isinstance(phase, Degraded) else logging.INFO
    log.log(level, "%s", line, extra={"about": {**about, **{key: value for key, value in fields.items() if value}}})


class _Text(logging.Formatter):
    """`2026-05-04T12:00:00Z INFO default/shop: Paused -> Promoting, ...`; without control characters for a terminal."""

    def format(self, record: logging.LogRecord) -> str:
        line = f"{_time(record)} {record.levelname} {printable(record.getMessage())}"
        return f"{line}\n{self.formatException(record.exc_info)}" if record.exc_info else line


class _Json(logging.Formatter):
    """One object a line: `time`, `level`, `message`, and the fields of what it is about."""

    def format(self, record: logging.LogRecord) -> str:
        fields = {"time": _time(record), "level": record.levelname.lower(), "message": record.getMessage()}
        error = {"error": self.formatException(record.exc_info)} if record.exc_info else {}
        return json.dumps({**fields, **getattr(record, "about", {}), **error})


def _time(record: logging.LogRecord) -> str:
    return format_time(datetime.fromtimestamp(record.created, UTC))
