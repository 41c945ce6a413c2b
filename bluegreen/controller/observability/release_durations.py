"""Times releases, the pauses in them, traffic switches, and rollbacks."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from attrs import frozen

from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.core import stored_text
from bluegreen.core.actions import Point
from bluegreen.core.record import PauseReason, Phase, Promoting, Record
from bluegreen.core.snapshot import Observed, RouterState, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acting, Decided, Event, Saved, SnapshotTaken
from bluegreen.views.attempts import attempts, pause_of


@frozen
class Duration:
    """How long something took. `what`: `rollout`, `progression`, `manual_pause`, `switch` or `rollback`; `label` is the
    value of its metric's label, if that has one."""

    what: str
    seconds: float
    label: str = ""


class DurationTracker:
    """Times one rollout. What began under another process is known from its record, except for earlier pauses."""

    def __init__(self) -> None:
        self._phase: Phase | None = None
        self._paused_s = 0.0
        self._decided_at: datetime | None = None
        self._switching: dict[str, tuple[RevisionId, datetime, str]] = {}
        self._layers: dict[str, RouterState | None] = {}
        self._rollback_since: datetime | None = None
        self._stable: RevisionId | None = None

    def on_event(self, event: Event, tracker: RolloutTracker) -> Iterator[Duration]:
        """What has ended with this event. `tracker` has had it before."""
        match event:
            case SnapshotTaken():
                yield from self._looked(event)
            case Decided(_, at):
                self._decided_at = at
            case Acting(Point(layer, Slot.ACTIVE, str() as revision)) if self._decided_at:
                state = self._layers.get(layer)
                if state is None or state.active != revision:
                    direction = "forward" if isinstance(self._phase, Promoting) else "back"
                    if self._switching.get(layer, ("",))[0] != revision:
                        self._switching[layer] = revision, self._decided_at, direction
            case Saved(record):
                yield from self._saved(record, tracker)
            case _:
                pass

    def _looked(self, event: SnapshotTaken) -> Iterator[Duration]:
        layers = event.snapshot.layers
        self._layers = {one.name: one.seen.value if isinstance(one.seen, Observed) else None for one in layers}
        record = event.record
        self._phase, self._stable = (record.phase, record.stable) if record else (None, None)
        for name, state in self._layers.items():
            if name in self._switching and state and state.converged and state.active == self._switching[name][0]:
                _, since, direction = self._switching.pop(name)
                yield Duration("switch", (event.at - since).total_seconds(), direction)
        if self._rollback_since and all(
            one and one.converged and one.active == self._stable for one in self._layers.values()
        ):
            yield Duration("rollback", (event.at - self._rollback_since).total_seconds())
            self._rollback_since = None

    def _saved(self, record: Record, tracker: RolloutTracker) -> Iterator[Duration]:
        at = max(filter(None, (record.saved_at, *(one.at for one in record.history[-1:]))), default=None)
        was = pause_of(self._phase)
        if at and self._phase and was and was[0] is not PauseReason.CLOCK and was != pause_of(record.phase):
            self._paused_s += max((at - self._phase.since).total_seconds(), 0.0)
        self._phase = record.phase
        if isinstance(record.phase, Promoting):
            self._rollback_since = None
        for one in attempts(record.history):
            if one.ended and one.ended in tracker.new_entries:
                whole_s = (one.ended.at - one.began).total_seconds()
                yield Duration("rollout", whole_s, one.result)
                yield Duration("progression", max(whole_s - self._paused_s, 0.0), one.result)
                yield Duration("manual_pause", self._paused_s, one.result)
        for entry in tracker.new_entries:
            if entry.what == stored_text.STARTED:
                self._paused_s = 0.0
            away = any(state and state.active != record.stable for state in self._layers.values())
            if entry.what == stored_text.ABORTED and away:
                self._rollback_since = entry.at
