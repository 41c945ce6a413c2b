"""Logs the progress of a release to the logger `bluegreen.release`.

Every line has the level INFO. Python prints warnings even if logging is not configured, so a higher level would
duplicate the output of the CLI.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.core.actions import Action, Point, Prepare, Retire, reworded
from bluegreen.core.events import GateDecided, PhaseChanged, events, reason_and_gate
from bluegreen.core.gates import PROMOTION
from bluegreen.core.json_values import printable
from bluegreen.core.record import Degraded, GateMemory, Phase, Record
from bluegreen.core.snapshot import Nothing, Observed, Slot, Snapshot, Unobserved
from bluegreen.core.spec import Rollout
from bluegreen.core.units import plural
from bluegreen.engine.act import action_text
from bluegreen.engine.events import Acted, Event, Failed, SnapshotTaken
from bluegreen.errors import BluegreenError, Conflict
from bluegreen.views.analysis import gates_in

log = logging.getLogger("bluegreen.release")

_BLANK_FIELDS: Final = dict.fromkeys(("revision", "phase", "previous_phase", "reason", "gate", "result", "router"), "")
"""Every record has every field, so that a format string can use any of them."""


class ReleaseLog:
    """Logs one engine's phase changes, gate results, traffic switches, scale-downs and failed actions."""

    def __init__(self, rollout: Rollout) -> None:
        self._names = {"rollout": rollout.name, "namespace": rollout.namespace}
        self._record: Record | None = None
        self._snapshot: Snapshot | None = None
        self._failing: set[str] = set()
        """The failed actions that were logged in this phase and have not succeeded since."""

    def on_saved(self, before: Record | None, after: Record) -> None:
        """Log the new gate results and the new phase of the saved record `after`."""
        self._record = after
        if not log.isEnabledFor(logging.INFO):
            return
        with suppress(Exception):  # a logging filter or record factory can raise, and must not stop a release
            for event in events(before, after):
                match event:
                    case GateDecided(gate) if before and gate.attempt != after.attempt:
                        self._log_gate(evolve(before, gates=(gate,)), gate)
                    case GateDecided(gate):
                        self._log_gate(after, gate)
                    case PhaseChanged():
                        self._failing.clear()
                        self._log_phase(event.before, event.after)
                    case _:
                        pass

    def on_event(self, event: Event) -> None:
        """Log the event if it is a traffic switch, a scale-down, or the first failure of an action."""
        if isinstance(event, SnapshotTaken):
            self._record = event.record
            self._snapshot = event.snapshot
        elif isinstance(event, Acted | Failed) and log.isEnabledFor(logging.INFO):
            with suppress(Exception):
                if isinstance(event, Acted):
                    self._log_action(event.action)
                else:
                    self._log_failure(event)

    def _log_phase(self, before: Phase | None, after: Phase) -> None:
        reason, gate = reason_and_gate(after)
        text = transition_text(before, after, with_reason=True)
        if after.revision is None and self._snapshot:  # the first release waits until every router can be read
            reads = (layer.seen for layer in self._snapshot.layers)
            text += "".join(f"; {read.error}" for read in reads if isinstance(read, Unobserved) and read.permanent)
        self._log("transition", text, previous_phase=phase_name(before), reason=str(reason or ""), gate=gate)

    def _log_gate(self, record: Record, gate: GateMemory) -> None:
        has_passed = gate.answer == "yes"
        if gate.gate == PROMOTION and has_passed and not record.approved(PROMOTION):
            return  # an automatic promotion shows in the next phase
        line = next(view.result_line() for view in gates_in(record) if view.name == gate.gate)
        result = "passed" if has_passed else "failed"
        self._log("gate", line, revision=gate.revision, attempt=gate.attempt, gate=gate.gate, result=result)

    def _log_action(self, action: Action) -> None:
        self._failing.discard(action_text(action))
        if isinstance(action, Point) and not self._is_rewrite(action):
            revision = "" if isinstance(action.revision, Nothing) else action.revision
            kind = "traffic" if action.slot is Slot.ACTIVE else "preview"
            self._log(kind, f"Switched {_switch_text(action)}", revision=revision, router=action.layer)
        elif isinstance(action, Retire) and not self._is_rewrite(action):
            text = f"Scaled revision {action.revision} down to {plural(action.replicas, 'replica')}"
            self._log("scale_down", text, revision=action.revision)

    def _is_rewrite(self, action: Point | Retire) -> bool:
        """Return True if the action wrote the value that was already there, which is how late writes are fenced off."""
        if self._snapshot is None:
            return False
        if isinstance(action, Retire):
            workloads = self._snapshot.workloads
            revisions = workloads.value.revisions if isinstance(workloads, Observed) else ()
            return any(state.id == action.revision and state.replicas <= action.replicas for state in revisions)
        seen = next((layer.seen for layer in self._snapshot.layers if layer.name == action.layer), None)
        if not isinstance(seen, Observed):
            return False
        return (seen.value.active if action.slot is Slot.ACTIVE else seen.value.preview) == action.revision

    def _log_failure(self, event: Failed) -> None:
        error = event.error
        if event.action is None or isinstance(error, Conflict) or event.what in self._failing:
            return
        self._failing.add(event.what)
        # Only the library's own errors promise to hold no secrets.
        why = str(error) if isinstance(error, BluegreenError) else type(error).__name__
        what = f"switch {_switch_text(event.action)}" if isinstance(event.action, Point) else reworded(event.what)
        router = event.action.layer if isinstance(event.action, Point | Prepare) else ""
        self._log("failure", f"Could not {what}; retrying: {why}", router=router)

    def _log(self, kind: str, text: str, **fields: str | int) -> None:
        record = self._record
        state = {"revision": record.phase.revision or "", "phase": type(record.phase).__name__} if record else {}
        extra = {**_BLANK_FIELDS, **self._names, **state, "attempt": record.attempt if record else 0, "kind": kind}
        line = printable(f"{self._names['namespace']}/{self._names['rollout']}: {text}")
        log.info("%s", line, extra={**extra, **fields})


def _switch_text(action: Point) -> str:
    traffic = "live" if action.slot is Slot.ACTIVE else "preview"
    target = "no revision" if isinstance(action.revision, Nothing) else f"revision {action.revision}"
    return f"{traffic} traffic on router {action.layer} to {target}"


def phase_name(phase: Phase | None) -> str:
    """Return the name of a phase, such as `Paused`, or "" for None."""
    return type(phase).__name__ if phase else ""


def transition_text(before: Phase | None, after: Phase, *, with_reason: bool) -> str:
    """Describe a change of phase: `Paused -> Degraded (REASON), revision ID: WHY`."""
    text = phase_name(after)
    if before and type(before) is not type(after):
        text = f"{phase_name(before)} -> {text}"
    if with_reason and isinstance(after, Degraded):
        text += f" ({after.reason})"
    if after.revision:
        text += f", revision {after.revision}"
    why = after.why if isinstance(after, Degraded) else after.message
    return f"{text}: {why}" if why else text
