"""Formats durations, times and messages for text output."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from itertools import dropwhile
from zoneinfo import ZoneInfo

from bluegreen.core.json_values import TERMINAL_CODES
from bluegreen.core.record import Record
from bluegreen.core.spec.windows import Window, midnight_warning
from bluegreen.core.units import split_duration

INDENT = "    "
"""The prefix of a log line that is quoted in a message."""

WINDOW_HINT = "Waiting for the window to open. To promote earlier, use bluegreen approve --gate window"
PAUSED_NOTICE = "spec.paused is set: promotions are blocked until you resume the rollout"
PENDING_PROMOTION = (
    "The promotion is pending: the release goes live by itself when the freeze or the closed window ends, "
    "if a supervisor or the controller is running. An invalid or unreadable calendar holds it until that is corrected."
)
# The lookbehind excludes `--revision ID` in a suggested command, because that option needs the ID.
_REVISION = re.compile(r"(?<![\w-])([Rr]evision) (\w+)(?![\w-])")
_ADVICE = re.compile(r"\. Use (?:abort|promote(?: --full)?|resume|retry) to [^;\n]*")
_HOOK_FAILED = r"gate \w+/\S+ failed: (?:exit code|killed by signal) \d+:"
_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


def terminal_safe(text: str) -> str:
    """Remove terminal escape sequences, and replace control characters other than newline and tab with U+FFFD.

    The characters that reverse the direction of text count as control characters.
    """
    return _CONTROLS.sub("\N{REPLACEMENT CHARACTER}", TERMINAL_CODES.sub("", text.replace("\r\n", "\n")))


def one_line(text: str) -> str:
    """Return `terminal_safe(text)` with spaces for newlines and tabs, for a name that must not add lines or columns."""
    return terminal_safe(text).replace("\n", " ").replace("\t", " ")


def format_duration(seconds: int) -> str:
    """Return a duration in its largest unit and the next smaller one, rounded down: `12s`, `4m 5s`, `1d 3h`."""
    parts = list(dropwhile(lambda part: not part[0], split_duration(seconds)))
    return " ".join(f"{count}{unit}" for count, unit in parts[:2] if count) or "0s"


def format_time(at: datetime, now: datetime) -> str:
    """Return `at` as a local time of day. Include the date if it differs from the date of `now`."""
    local = at.astimezone()
    return f"{local:%H:%M:%S}" if local.date() == now.astimezone().date() else f"{local:%Y-%m-%d %H:%M:%S}"


def serve_command(name: str, flags: str) -> str:
    """Return the command that starts a supervisor for a rollout. `flags` are the options that select its backend."""
    return f"bluegreen serve {shlex.quote(name)}{flags}"


def with_revision_numbers(message: str, numbers: Mapping[str, int]) -> str:
    """Replace each `revision ID` in a message with `revision NUMBER`. IDs that are not in `numbers` are kept."""
    return _REVISION.sub(lambda match: f"{match[1]} {numbers.get(match[2], match[2])}", message)


def with_indented_log(message: str, cause: str) -> str:
    """Format a failure message that quotes a log: the first line, then the indented log lines, then any advice.

    `cause` is the part of `message` that describes the failure, including the log lines. The rest of `message` is
    advice for the user. If `cause` is a single line, there is no log, and `message` is returned unchanged.
    """
    first, *log = cause.rstrip().splitlines() or [""]
    if not log or not message.startswith(cause):
        return message
    if hook := re.fullmatch(f"({_HOOK_FAILED}) (.*)", first):  # a hook's output starts on the first line
        first, log = hook[1], [INDENT + line for line in (hook[2], *log)]
    elif not log[0].startswith(" "):
        log = [INDENT + line for line in log]
    advice = message.removeprefix(cause).lstrip(";. \n")
    return "\n".join([first, *log, advice[:1].upper() + advice[1:]]).rstrip()


def without_advice(message: str) -> str:
    """Remove the commands that a phase's message suggests. They do not apply once another attempt is due."""
    return _ADVICE.sub("", message)


def with_request(message: str, record: Record | None) -> str:
    """Return a phase's message. If a request such as a retry waits, that is named in place of the advice."""
    if record is None or record.request is None:
        return message
    return "; ".join(filter(None, (without_advice(message), "a new attempt was requested, and has not started yet")))


def without_log(message: str) -> str:
    """Remove the indented log lines from a failure message whose log has already been printed.

    The message's first line gets `(see above)` instead. For a hook, it also gets the last line of the log, which is
    where most programs state the error.
    """
    first, *rest = message.splitlines() or [""]
    advice = [line for line in rest if line[:1].strip()]
    if advice == rest:
        return message
    log = [line.strip() for line in rest if line.startswith(INDENT)]
    first = f"{first} {log[-1]}" if log and re.fullmatch(_HOOK_FAILED, first) else first.rstrip(":")
    return "\n".join([f"{first} (see above)", *advice])


def midnight_warnings(windows: Iterable[Window], now: datetime) -> Iterator[str]:
    """Yield a warning for each window whose end may be a date that a YAML tool has rewritten, until that day is over.

    The spelling is not stored. So in a zone without an offset, such an end looks like any date, and gets no warning.
    """
    for window in windows:
        if window.end and (warning := midnight_warning(window)):
            zone = ZoneInfo(window.time_zone)
            is_past = now.astimezone(zone).date() > window.end.astimezone(UTC).date()
            if window.end.astimezone(zone).utcoffset() and not is_past:
                yield ": ".join(("warning", *warning))
