"""Finds the events of `notify` in a change of the record, and describes them."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

from attrs import evolve, frozen

from bluegreen.core import stored_text
from bluegreen.core.check_gate import check_gate_named
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.restrictions import restrictions
from bluegreen.core.gates import PROMOTION
from bluegreen.core.json_values import printable
from bluegreen.core.outages import reports_outage, unserved_routers, with_unready_reasons
from bluegreen.core.record import RECOVERING, Degraded, Entry, Healthy, Paused, PauseReason, Promoting, Reason, Record
from bluegreen.core.release_variables import container_images, main_image
from bluegreen.core.restrictions.windows import WindowGate
from bluegreen.core.retirement import failed_hook
from bluegreen.core.snapshot import Observed, RevisionState, Snapshot
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.views.outcomes import AttemptOutcome, completes_undo, had_live_traffic, outcomes
from bluegreen.views.text import format_duration

TEXT_MAX: Final = 1500
"""Maximum length of a notification's sentence, in characters. The command to type is not counted."""
_ROLLED_BACK: Final = "is rolled back"
_ROLLING_BACK: Final = "is being rolled back"
_SWITCHING: Final = re.compile(r"rolling traffic back to (revision \S+) \(waiting for [^;]*\)")
"""The part of a status message about a switch that has just begun. It is out of date when a notification is read."""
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
    """Yield the events that a saved decision causes, oldest first."""
    yield from _failures(change)
    for find in (_reverted, _approval_needed, _completed, _stalled, _outage, _hook_failed):
        if event := find(change):
            yield event


def _failure(record: Record | None) -> tuple[int, Reason] | None:
    """Identify the failure of the record's attempt, or return None if it has not failed."""
    if record is None or not isinstance(record.phase, Degraded) or record.phase.reason in RECOVERING:
        return None
    return record.attempt, record.phase.reason


def _is_new_abort(record: Record | None) -> bool:
    """Return True if the record has an abort that no engine has acted on. An engine adds to the phase's message."""
    phase = record.phase if record else None
    return isinstance(phase, Degraded) and phase.reason is Reason.ABORTED and phase.message == phase.why


def _failures(change: RecordChange) -> Iterator[ReleaseEvent]:
    before = change.before
    after = change.after
    is_same = _failure(before) == _failure(after)
    if before is not None and _is_new_abort(before) and not is_same:  # the next attempt has already started
        yield _failed(change, before)
    if _failure(after) and not _is_new_abort(after) and (not is_same or _is_new_abort(before)):
        yield _failed(change, after)


def _failed(change: RecordChange, record: Record) -> ReleaseEvent:
    phase = record.phase
    assert isinstance(phase, Degraded)  # both callers have checked this
    traffic = _traffic_text(change, record, phase.message.removeprefix(phase.why))
    why = phase.why + traffic if phase.message.startswith(phase.why) else phase.message or phase.why
    if phase.reason is Reason.FROZEN:
        return ReleaseEvent("rolledBack", change, record, "failed after its promotion", why)
    entry = _last_entry(record, stored_text.ABORTED)
    by = entry.by if entry else ""
    if entry and had_live_traffic(record, entry):
        summary = _ROLLED_BACK if stored_text.ALL_TRAFFIC_ON in traffic else _ROLLING_BACK
        return ReleaseEvent("rolledBack", change, record, summary, why, by)
    return ReleaseEvent("aborted", change, record, "was aborted before its promotion", why, by)


def _traffic_text(change: RecordChange, record: Record, status: str) -> str:
    """Reword the part of a status message that follows the cause of a failure."""
    stable = _state(change, record.stable)
    is_ready = stable is not None and stable.available >= change.rollout.replicas
    condition = "" if is_ready else " as soon as it has enough available replicas"
    return _SWITCHING.sub(rf"traffic returns to \1{condition}", status)


def _reverted(change: RecordChange) -> ReleaseEvent | None:
    """Return the event for a promotion that was ended by declaring an earlier revision, as `undo` does."""
    before = change.before
    after = change.after
    if before is None or before.attempt == after.attempt:
        return None
    started = _last_entry(after, stored_text.STARTED)
    if not any(entry is started and outcome is AttemptOutcome.ROLLED_BACK for entry, outcome in outcomes(after)):
        return None
    return ReleaseEvent("rolledBack", change, before, _ROLLING_BACK, f"revision {after.current} was declared again")


def _waiting(record: Record | None) -> tuple[int, PauseReason, str] | None:
    """Identify the decision that the release needs from an operator, or return None if it needs none."""
    if record is None or not isinstance(phase := record.phase, Paused | Promoting):
        return None
    if phase.gate.startswith(stored_text.APPROVAL_GATE_PREFIX):  # also while the approvals cannot be read
        return record.attempt, PauseReason.PERSON, phase.gate
    if phase.reason not in (PauseReason.PERSON, PauseReason.INCONCLUSIVE) or check_gate_named(phase.gate):
        return None
    return record.attempt, phase.reason, phase.gate


def _approval_needed(change: RecordChange) -> ReleaseEvent | None:
    after = change.after
    waiting = _waiting(after)
    if waiting is None or waiting == _waiting(change.before):
        return None
    _, reason, gate = waiting
    if reason is PauseReason.PERSON and _was_interrupted(change, gate):
        return None
    name, *options = change.selector
    short_gate = gate.removeprefix(stored_text.APPROVAL_GATE_PREFIX)
    request = ["promote", name] if gate == PROMOTION else ["approve", name, "--gate", short_gate]
    command = shlex.join(["bluegreen", *request, "--revision", str(after.current), *options])
    closed = _closed_window(change) if isinstance(after.phase, Paused) else ""
    if gate == PROMOTION:
        summary = "needs a manual promotion, and an open release window" if closed else "is ready for promotion"
        return ReleaseEvent("approvalNeeded", change, after, summary, closed, gate=gate, command=command)
    summary = f"needs approval at gate {short_gate}"
    why = "; ".join(filter(None, (after.phase.message, closed)))
    return ReleaseEvent("approvalNeeded", change, after, summary, why, gate=short_gate, command=command)


def _closed_window(change: RecordChange) -> str:
    """Return why a freeze or a release window would hold the promotion now, or "" if none would."""
    for gate in restrictions(Plan.of(change.rollout, change.after, change.snapshot, change.at)):
        if isinstance(gate, WindowGate) and not gate.exemption:
            own = gate.override
            is_overridden = len(own.approvals) >= own.rule.min_approvals if own else change.after.approved(gate.name)
            if not is_overridden and (waiting := gate.waiting(change.at)):
                return waiting.reason
    return ""


def _was_interrupted(change: RecordChange, gate: str) -> bool:
    """Return True if the release returns to a gate at which it was already waiting."""
    before = change.before
    if before is None or before.attempt != change.after.attempt or getattr(before.phase, "gate", "") == gate:
        return False
    return any(memory.gate == gate and not memory.answer for memory in before.gates)


def _completed(change: RecordChange) -> ReleaseEvent | None:
    before = change.before
    after = change.after
    was_completed = before is not None and isinstance(before.phase, Healthy) and before.attempt == after.attempt
    entry = _last_entry(after, stored_text.COMPLETED)
    # The entry has a reason if the revision was stable already, for example because it was adopted.
    if not isinstance(after.phase, Healthy) or was_completed or entry is None or entry.why:
        return None
    if after.previous and completes_undo(after, entry):
        # As in any other rollback, the event is about the revision that lost the traffic.
        image = _image(change, after.current)
        why = f"revision {after.current}{f' ({image})' if image else ''} was declared again, and is live"
        return ReleaseEvent("rolledBack", change, evolve(after, current=after.previous), _ROLLED_BACK, why)
    summary = "is live" + (f", replacing revision {after.previous}" if after.previous else "")
    if started := _last_entry(after, stored_text.STARTED):
        summary += f"; the release took {format_duration(max(int((entry.at - started.at).total_seconds()), 0))}"
    return ReleaseEvent("completed", change, after, summary)


def _stalled(change: RecordChange) -> ReleaseEvent | None:
    """Return the event for an attempt that has become Degraded, but can still recover."""
    before = change.before
    phase = change.after.phase
    if not isinstance(phase, Degraded) or phase.reason not in RECOVERING:
        return None
    if before is not None and isinstance(before.phase, Degraded) and before.attempt == change.after.attempt:
        return None
    return ReleaseEvent("unhealthy", change, change.after, "is not making progress", phase.why)


def _outage(change: RecordChange) -> ReleaseEvent | None:
    """Return the event for a stable revision that has lost its last available replica."""
    after = change.after
    if not reports_outage(after) or (change.before and reports_outage(change.before)):
        return None
    state = _state(change, after.stable)
    is_scaling_up = state is not None and not state.replicas
    if (
        is_scaling_up
        or (state is not None and state.available)
        or not unserved_routers(change.rollout, change.snapshot)
    ):
        return None
    why = with_unready_reasons("", after, change.snapshot)
    return ReleaseEvent(
        "unhealthy", change, after, "has the live traffic, but no available replica", why, is_outage=True
    )


def _hook_failed(change: RecordChange) -> ReleaseEvent | None:
    """Return the event for an `afterRetirement` hook that has failed."""
    failure = failed_hook(change.after)
    if failure is None or (change.before and failed_hook(change.before) == failure):
        return None
    summary = f"stays live, but its hook {failure.gate} failed"
    return ReleaseEvent("unhealthy", change, change.after, summary, failure.why, gate=failure.gate)


def _last_entry(record: Record, what: str) -> Entry | None:
    entries = (entry for entry in reversed(record.history) if (entry.what, entry.revision) == (what, record.current))
    return next(entries, None)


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
