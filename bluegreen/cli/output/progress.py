"""Prints progress as plain lines when the output is not a terminal: one line for each change in the rollout."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta

from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.record import Healthy, Progressing, Promoting
from bluegreen.views.analysis import new_measurements
from bluegreen.views.rollout import (
    ALL_REVISIONS,
    NO_TARGET,
    RevisionView,
    RolloutView,
    available_text,
    images_text,
    outage_notice,
    silence_notice,
    unstarted_notice,
)
from bluegreen.views.text import PAUSED_NOTICE, WINDOW_HINT

UNREADY_DELAY = timedelta(seconds=3)
"""How long a replica must be unready before the reason is shown. Every replica is unready briefly at startup."""


def no_supervisor_notice(flags: str = "", *, local: bool = True) -> str:
    """Return the warning that no process is reconciling the rollout, which suggests running `bluegreen serve`.

    `flags` are options to append to that command. `local` is True for the local backend.
    """
    effect = "crashed replicas will not be restarted" if local else "releases and scale-downs will not continue"
    return f"No supervisor is running: {effect}. Start one with bluegreen serve{flags}"


def pending_notices(view: RolloutView) -> list[str]:
    """Return a warning for each change to the spec that the rollout's phase does not show."""
    paused = PAUSED_NOTICE if view.paused and view.reason != "ManuallyPaused" else ""
    return [notice for notice in (paused, unstarted_notice(view)) if notice]


def changes(before: RolloutView | None, after: RolloutView, *, brief: bool = False) -> list[str]:
    """Return one progress line for each difference between two states of a rollout. `before` is None at the start.

    `brief` omits a routine phase, the confirmations of routers, and whatever is as expected at the start.
    """
    return [
        *_gate_changes(before, after),
        *(() if brief and is_routine(after) else phase_changes(before, after)),
        *_pause_changes(before, after),
        *_outage_changes(before, after),
        *_layer_changes(before, after, brief),
        *_changes_of_revisions(before, after, brief),
        *_error_changes(before, after),
    ]


def is_routine(view: RolloutView) -> bool:
    """Return True if the release is due, starting replicas or switching traffic, and nothing is seen to be wrong."""
    lacks_replicas = any(revision.live_on and revision.available < view.wanted for revision in view.revisions)
    has_errors = view.troubles or view.workloads_error or any(layer.error for layer in view.layers)
    is_moving = view.phase in (Progressing.__name__, Promoting.__name__) and not view.reason
    is_due = view.phase == Healthy.__name__ and view.declared != view.current  # that is the last release's result
    is_fine = not lacks_replicas and not has_errors
    return (is_due or is_moving) and is_fine


class UnreadyReasons:
    """Tracks why replicas are not ready, and why routers have not confirmed a switch."""

    def __init__(self) -> None:
        self._since: dict[str, datetime] = {}
        self._shown: set[str] = set()

    def due(self, view: RolloutView) -> list[str]:
        """Return a line for each new reason, once it has lasted for `UNREADY_DELAY`."""
        reasons = {f"{_label(revision)}: {reason}" for revision in view.revisions for reason in revision.reasons}
        unconfirmed = (layer for layer in view.layers if layer.note and not layer.converged)
        reasons |= {f"Router {layer.name}: {view.numbered(layer.note)}" for layer in unconfirmed}
        lines = {_without_numbers(line): line for line in sorted(reasons)}
        self._since = {key: self._since.get(key, view.at) for key in lines}
        self._shown &= lines.keys()
        due = [key for key, since in self._since.items() if view.at - since >= UNREADY_DELAY and key not in self._shown]
        self._shown.update(due)
        return [lines[key] for key in due]


def _label(revision: RevisionView) -> str:
    return f"Revision {revision.ordinal} ({revision.id})"


def _without_numbers(reason: str) -> str:
    """Remove the digits from the reason why a replica is not ready, so that a countdown in it does not look new."""
    return "".join(letter for letter in reason if not letter.isdigit())


def _outage_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    notice = outage_notice(after)
    if notice and (before is None or notice != outage_notice(before)):
        yield notice


def phase_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    """Yield the phase with its message, if either has changed."""

    def key(view: RolloutView) -> tuple[object, ...]:
        return (view.activity,) if view.activity else (view.phase, view.reason, view.message_text(), view.current)

    if before is None or key(before) != key(after):
        new_cause = before is None or before.cause != after.cause
        reason = f" ({after.reason})" if after.reason else ""
        message = f": {after.message_text(with_log=new_cause or not after.cause)}" if after.message else ""
        yield after.numbered(after.activity) or f"{after.phase}{reason}{message}"
        if after.gate == WINDOW_GATE and after.until:
            yield WINDOW_HINT


def _pause_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    if after.paused and (before is None or not before.paused):
        yield PAUSED_NOTICE
    if before is not None and before.paused and not after.paused:
        yield "spec.paused is cleared"


def _gate_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    """Yield a progress line for each measurement and gate result that is in the view `after` but not in `before`.

    Yield nothing if there is no earlier view of the rollout (`before` is None).
    """
    if before is None:
        return
    known = {gate.name: gate for gate in before.gates} if before.attempt == after.attempt else {}
    for gate in after.gates:
        old = known.get(gate.name)
        yield from (f"{gate.name}: {line}" for line in new_measurements(old.run if old else None, gate.run))
        if gate.answer and (old is None or old.answer != gate.answer):
            yield gate.result_line(with_reason=not after.repeats_reason_of(gate))


def _layer_changes(before: RolloutView | None, after: RolloutView, brief: bool) -> Iterator[str]:
    known = {layer.name: layer for layer in before.layers} if before else {}
    for layer in after.layers:
        old = known.get(layer.name)
        starts_as_expected = before is None and layer.active == (after.stable or NO_TARGET)
        # A manifest's Service names no revision until the first one is promoted.
        awaits_first_revision = after.stable is None and layer.active == ALL_REVISIONS
        if layer.error:
            if old is None or old.error != layer.error:
                yield f"Cannot observe router {layer.name}: {layer.error}"
        elif brief and (starts_as_expected or awaits_first_revision):
            continue
        elif old is None or old.active != layer.active or old.error:
            if layer.active == NO_TARGET:
                yield f"{after.no_traffic_text} (router {layer.name})"
            elif brief and len(after.layers) == 1:
                yield f"Live traffic on {after.describe(layer.active)}"
            else:
                yield f"Router {layer.name}: live traffic on {after.describe(layer.active)}"
        elif layer.converged and not old.converged and not brief:
            result = "Routing verified" if layer.probed else "Routing propagated"
            yield f"{result}: router {layer.name} routes to {after.describe(layer.active)}"


def _changes_of_revisions(before: RolloutView | None, after: RolloutView, brief: bool) -> Iterator[str]:
    known = {revision.id: revision for revision in before.revisions} if before else {}
    for revision in reversed(after.revisions):
        if before or not brief or revision.available < revision.replicas:
            yield from _revision_changes(known.get(revision.id), revision, first=before is None)


def _revision_changes(old: RevisionView | None, new: RevisionView, *, first: bool) -> Iterator[str]:
    name = _label(new)
    images = images_text(new)
    if (old is None and (new.replicas or not first)) or (old and new.replicas and not old.replicas):
        yield f"{name}: {images + ', ' if images else ''}{available_text(new)}"
    elif old and old.replicas and not new.replicas:
        yield f"{name}: scaled down"
    elif old and (new.available, new.replicas) != (old.available, old.replicas) and new.replicas:
        yield f"{name}: {available_text(new)}"


def _error_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    if after.not_responding != (before.not_responding if before else ""):
        yield silence_notice(after.not_responding) if after.not_responding else "The controller responds again"
    if after.workloads_error and (before is None or before.workloads_error != after.workloads_error):
        yield f"Cannot observe the workloads: {after.workloads_error}"
    for failure in after.troubles:
        if before is None or failure not in before.troubles:
            yield f"error: {after.numbered(failure)}"
