"""Describes a release from the status of its Rollout object alone."""

from __future__ import annotations

from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC, conditions_by_type
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.record import Degraded, Paused, PauseReason, Promoting, WaiverKind, waiver_kind
from bluegreen.core.verdict import Ending, Goal
from bluegreen.views.text import PAUSED_NOTICE, WINDOW_HINT, with_request, without_advice


def progress_lines(current: RolloutObject, goal: Goal, ending: Ending) -> list[str]:
    """Return the lines for a command that follows the release. The result of an earlier release is left out."""
    is_relevant = current.status.seen or goal.rollback or current.record.findings.awaits_policy
    lines = status_lines(current) if is_relevant else []
    is_explained = ending.code is not None or any(ending.reason in line for line in lines) or not ending.reason
    return lines if is_explained else [*lines, f"{current.body['metadata']['name']}: Waiting: {ending.reason}"]


def status_lines(current: RolloutObject) -> list[str]:
    """Return the rollout's name, phase and message, completed from the record.

    The status message of a pause does not say what it waits for. That of an invalid spec replaces the message of an
    abort or a failure, which says where the traffic is.
    """
    status = current.status
    phase = current.record.phase
    name = current.body["metadata"]["name"]
    is_at_gate = isinstance(phase, Paused | Promoting) and phase.reason and not current.is_argos
    if isinstance(phase, Paused | Promoting) and is_at_gate and status.phase != Degraded.__name__:
        # This condition adds the warnings that the controller has observed, which the record does not store.
        detail = conditions_by_type(current.body).get("Progressing", {}).get("message", "")
        message = detail if detail.startswith(phase.message) else phase.message
        lines = [f"{name}: {type(phase).__name__} ({phase.reason}): {message}"]
        lines += [WINDOW_HINT] if phase.gate == WINDOW_GATE and phase.until else []
        if current.is_paused and phase.reason is not PauseReason.SPEC:
            lines.append(PAUSED_NOTICE)
    else:
        lines = [": ".join(filter(None, (name, status.phase, status.message)))]
    if isinstance(phase, Degraded) and status.reason == INVALID_SPEC:
        lines.append(f"{name}: Degraded ({phase.reason}): {phase.message or phase.why}")
    elif status.reason == INVALID_SPEC and waiver_kind(current.record) is WaiverKind.PROMOTE_FULL:
        release = f"the release of revision {phase.revision} is {type(phase).__name__}"
        lines.append(f"{name}: promote --full does not wait for a valid spec, and {release}")
    lines[-1] = with_request(lines[-1], current.record)
    return lines if current.is_template_recorded else [without_advice(line) for line in lines]
