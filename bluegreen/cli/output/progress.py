"""Progress as lines, where there is no terminal: what changed between two views of a rollout."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta

from bluegreen.views.analysis import new_measurements
from bluegreen.views.rollout import RevisionView, RolloutView

LASTING = timedelta(seconds=3)
"""Why replicas are not ready is shown after so long: every replica takes a moment to start."""


def changes(before: RolloutView | None, after: RolloutView) -> list[str]:
    """What changed since `before` (None: there was no view), one line each."""
    return [
        *_gate_changes(before, after),
        *_phase_changes(before, after),
        *_layer_changes(before, after),
        *_changes_of_revisions(before, after),
        *_error_changes(before, after),
    ]


class UnreadyReasons:
    """Why replicas are not ready: each reason is shown once, when it has lasted."""

    def __init__(self) -> None:
        self._since: dict[str, datetime] = {}
        self._shown: set[str] = set()

    def lasting(self, view: RolloutView) -> list[str]:
        """The reasons that have lasted by now and were not shown yet, one line each."""
        found = {f"revision {one.ordinal} ({one.id}): {reason}" for one in view.revisions for reason in one.reasons}
        lines = {_without_numbers(line): line for line in sorted(found)}
        self._since = {key: self._since.get(key, view.at) for key in lines}
        self._shown &= lines.keys()
        due = [key for key, since in self._since.items() if view.at - since >= LASTING and key not in self._shown]
        self._shown.update(due)
        return [lines[key] for key in due]


def _without_numbers(reason: str) -> str:
    """A reason without its numbers, since a countdown in it is no new reason."""
    return "".join(letter for letter in reason if not letter.isdigit())


def _phase_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    def key(view: RolloutView) -> tuple[object, ...]:
        return (view.phase, view.reason, view.message, view.current)

    if before is None or key(before) != key(after):
        reason = f" ({after.reason})" if after.reason else ""
        message = f": {after.message}" if after.message else ""
        yield f"{after.phase}{reason}{message}"
    if after.paused and (before is None or not before.paused):
        yield "spec.paused is set: no promotion starts"
    if before is not None and before.paused and not after.paused:
        yield "spec.paused is cleared"


def _gate_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    """New measurements and answers of gates; none at the first view."""
    if before is None:
        return
    known = {one.name: one for one in before.gates} if before.attempt == after.attempt else {}
    for one in after.gates:
        old = known.get(one.name)
        yield from (f"{one.name}: {line}" for line in new_measurements(old.run if old else None, one.run))
        if one.answer and (old is None or old.answer != one.answer):
            yield f"gate {one.name} said {one.answer}: {one.why}"


def _layer_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    known = {layer.name: layer for layer in before.layers} if before else {}
    for layer in after.layers:
        old = known.get(layer.name)
        if layer.error:
            if old is None or old.error != layer.error:
                yield f"layer {layer.name}: cannot look at it: {layer.error}"
        elif old is None or old.active != layer.active or old.error:
            yield f"layer {layer.name}: live traffic on {after.describe(layer.active)}"
        elif layer.converged and not old.converged:
            how = "probe confirms" if layer.probed else "in force:"
            yield f"layer {layer.name}: {how} {after.describe(layer.active)}"


def _changes_of_revisions(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    known = {one.id: one for one in before.revisions} if before else {}
    for one in reversed(after.revisions):
        yield from _revision_changes(known.get(one.id), one, first=before is None)


def _revision_changes(old: RevisionView | None, one: RevisionView, *, first: bool) -> Iterator[str]:
    name = f"revision {one.ordinal} ({one.id})"
    images = " ".join(one.images)
    if (old is None and (one.replicas or not first)) or (old and one.replicas and not old.replicas):
        yield f"{name}: {images + ', ' if images else ''}{one.available} of {one.replicas} available"
    elif old and old.replicas and not one.replicas:
        yield f"{name}: scaled down"
    elif old and (one.available, one.replicas) != (old.available, old.replicas) and one.replicas:
        yield f"{name}: {one.available} of {one.replicas} available"


def _error_changes(before: RolloutView | None, after: RolloutView) -> Iterator[str]:
    if after.workloads_error and (before is None or before.workloads_error != after.workloads_error):
        yield f"cannot look at the workloads: {after.workloads_error}"
    yield from (f"refused: {one}" for one in after.troubles if before is None or one not in before.troubles)
