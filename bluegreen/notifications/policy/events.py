"""Describes the events of `core.events` that `notify` reports."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.attempts import Attempt, AttemptOutcome
from bluegreen.core.decide import closed_window
from bluegreen.core.events import (
    AttemptEnded,
    AttemptStalled,
    EntryAdded,
    FailureHandled,
    HookFailed,
    OperatorNeeded,
    OutageBegan,
    events,
)
from bluegreen.core.gate_end import GateEnd, operator_end
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.json_values import printable
from bluegreen.core.outages import missing_port_text, unserved_routers, with_unready_reasons
from bluegreen.core.record import Entry, EntryKind, Paused, Reason, Record, Rollback, elapsed
from bluegreen.core.record.stable_order import stable_before
from bluegreen.core.release_variables import container_images, main_image
from bluegreen.core.snapshot import Observed, RevisionState, Snapshot
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.views.text import format_duration

TEXT_MAX: Final = 1500
"""Maximum length of a notification's sentence, in characters. The command to type is not counted."""
_ROLLED_BACK: Final = "is rolled back"
_ROLLING_BACK: Final = "is being rolled back"
_OUTPUT: Final = re.compile(r"(?P<lines>(?:(?<!\n)\n++ {4}.*)+)(?P<rest>\n+)?")
"""A program's output in a status message: indented lines, which another sentence may follow."""


@frozen
class RecordChange:
    """A saved decision. `selector` has the CLI's arguments that select the rollout: its name, and then options."""

    rollout: Rollout
    before: Record | None
    after: Record
    snapshot: Snapshot
    at: datetime
    selector: Sequence[str]


@frozen
class ReleaseEvent:
    """An event of `notify`. `summary` and `why` form its sentence, and `command` is what an operator should type."""

    name: str
    change: RecordChange
    record: Record
    """The record that describes the event's attempt."""
    summary: str
    why: str = ""
    by: str = ""
    gate: str = ""
    command: str = ""
    is_outage: bool = False

    def data(self) -> dict[str, JSON]:
        """Return the event's fields. Those of the release have the same names and meanings as in a hook."""
        record = self.record
        rollout = self.change.rollout
        stable = record.previous if self.name == "completed" else record.stable
        revision = record.stable if self.is_outage else record.current
        name = rollout.name if rollout.namespace == "default" else f"{rollout.namespace}/{rollout.name}"
        image = _image(self.change, revision)
        subject = f"{name}: revision {revision}" + (f" ({image})" if image else "")
        return {
            "event": self.name,
            "rollout": rollout.name,
            "namespace": rollout.namespace,
            "revision": revision,
            "stable": stable,
            "attempt": record.attempt,
            "image": image or None,
            "stableImage": _image(self.change, stable) or None,
            "time": self.change.at.isoformat(),
            "gate": self.gate,
            "by": self.by,
            "why": self.why,
            "command": self.command,
            "message": f"{subject} {self.summary}" + (f": {self.why}" if self.why else ""),
        }


def text_of(data: JSON) -> str:
    """Return the plain text for an event's fields: one line, and the command to type on a second line.

    Mask the fields first, because a secret that is cut off can no longer be recognized.
    """
    sentence = printable(_OUTPUT.sub(_quoted_output, data["message"]))
    sentence = sentence if len(sentence) <= TEXT_MAX else f"{sentence[: TEXT_MAX - 3]}..."
    return f"{sentence}\nTo continue: {printable(data['command'])}" if data["command"] else sentence


def _quoted_output(match: re.Match[str]) -> str:
    """Put a program's output on one line, so that it stays distinct from the text around it."""
    lines = " | ".join(filter(None, map(str.strip, match["lines"].splitlines())))
    return f' "{lines}"' + (". " if match["rest"] else "")


def events_in(change: RecordChange) -> Iterator[ReleaseEvent]:
    """Yield the notifications that a saved decision causes, oldest first."""
    before = change.before
    after = change.after
    for event in events(before, after):
        match event:
            case OperatorNeeded(gate):
                yield _approval_needed(change, gate)
            case FailureHandled():
                yield _failed(change, event)
            case AttemptEnded(AttemptOutcome.ROLLED_BACK, entry) if before and entry.kind is EntryKind.STARTED:
                why = f"revision {entry.revision} was declared again"
                yield ReleaseEvent("rolledBack", change, before, _ROLLING_BACK, why)
            case EntryAdded(entry, attempt) if entry.kind is EntryKind.COMPLETED and entry.stable != entry.revision:
                yield _completed(change, entry, attempt)
            case EntryAdded(entry) if entry.kind is EntryKind.ROLLED_BACK:
                yield ReleaseEvent(
                    "rolledBack", change, evolve(after, current=entry.revision), _ROLLING_BACK, entry.why
                )
            case AttemptStalled(phase):
                yield ReleaseEvent("unhealthy", change, after, "is not making progress", phase.why)
            case OutageBegan() if why := missing_port_text(change.snapshot, after):
                yield ReleaseEvent(
                    "unhealthy", change, after, "has the live traffic, but lacks a port", why, is_outage=True
                )
            case OutageBegan() if _has_lost_its_replicas(change):
                summary = "has the live traffic, but no available replica"
                why = with_unready_reasons("", after, change.snapshot)
                yield ReleaseEvent("unhealthy", change, after, summary, why, is_outage=True)
            case HookFailed(hook):
                summary = f"stays live, but its hook {hook.gate} failed"
                yield ReleaseEvent("unhealthy", change, after, summary, hook.why, gate=hook.gate)
            case _:
                pass


def _approval_needed(change: RecordChange, gate: str) -> ReleaseEvent:
    after = change.after
    name, *options = change.selector
    short_gate = gate.removeprefix(APPROVAL_GATE_PREFIX)
    is_promotion = operator_end(gate) is GateEnd.PROMOTE
    request = ["promote", name] if is_promotion else ["approve", name, "--gate", short_gate]
    command = shlex.join(["bluegreen", *request, "--revision", str(after.current), *options])
    closed = closed_window(change.rollout, after, change.snapshot, change.at) if isinstance(after.phase, Paused) else ""
    if is_promotion:
        summary = "needs a manual promotion, and an open release window" if closed else "is ready for promotion"
        return ReleaseEvent("approvalNeeded", change, after, summary, closed, gate=gate, command=command)
    summary = f"needs approval at gate {short_gate}"
    why = "; ".join(filter(None, (after.phase.message, closed)))
    return ReleaseEvent("approvalNeeded", change, after, summary, why, gate=short_gate, command=command)


def _failed(change: RecordChange, failure: FailureHandled) -> ReleaseEvent:
    record = failure.record
    phase = failure.phase
    why = phase.message or phase.why
    if record.findings.rollback is Rollback.SWITCHING:  # the status names routers, and is out of date when this is read
        why = f"{phase.why}; traffic returns to revision {record.stable}"
        stable = _state(change, record.stable)
        if stable is None or stable.available < change.rollout.replicas:
            why += " as soon as it has enough available replicas"
    if phase.reason is Reason.FROZEN:
        return ReleaseEvent("rolledBack", change, record, "failed after its promotion", why)
    if failure.had_live_traffic:
        summary = _ROLLED_BACK if record.findings.rollback is Rollback.DONE else _ROLLING_BACK
        return ReleaseEvent("rolledBack", change, record, summary, why, failure.by)
    return ReleaseEvent("aborted", change, record, "was aborted before its promotion", why, failure.by)


def _completed(change: RecordChange, completion: Entry, attempt: Attempt) -> ReleaseEvent:
    after = change.after
    if attempt.is_undo and (left := stable_before(after.stable_order)):
        # As in any other rollback, the event is about the revision that lost the traffic.
        image = _image(change, after.current)
        why = f"revision {after.current}{f' ({image})' if image else ''} was declared again, and is live"
        return ReleaseEvent("rolledBack", change, evolve(after, current=left), _ROLLED_BACK, why)
    summary = "is live" + (f", replacing revision {after.previous}" if after.previous else "")
    if attempt.start:
        took = elapsed(attempt.start.at, completion.at)
        summary += f"; the release took {format_duration(int(took.total_seconds()))}"
    return ReleaseEvent("completed", change, after, summary)


def _has_lost_its_replicas(change: RecordChange) -> bool:
    """Return True if an outage is that of the stable revision, and is not just its scale-up from zero."""
    stable = _state(change, change.after.stable)
    if stable is not None and (stable.available or not stable.replicas):
        return False
    return bool(unserved_routers(change.rollout, change.snapshot))


def _state(change: RecordChange, revision: RevisionId | None) -> RevisionState | None:
    workloads = change.snapshot.workloads
    states = workloads.value.revisions if isinstance(workloads, Observed) else ()
    return next((state for state in states if state.id == revision), None)


def _image(change: RecordChange, revision: RevisionId | None) -> str:
    workloads = change.snapshot.workloads
    if isinstance(workloads, Observed) and workloads.value.template == revision:
        return main_image(container_images(change.rollout.template))
    state = _state(change, revision)
    return main_image(container_images(state.template)) if state else ""
