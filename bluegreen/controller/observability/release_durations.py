"""Measures the duration of releases, their pauses, traffic switches and rollbacks."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from attrs import frozen

from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.controller.status.duration import argo_releases
from bluegreen.core.actions import Point
from bluegreen.core.events import EntryAdded, PauseEnded
from bluegreen.core.record import Entry, EntryKind, PauseReason, Phase, Promoting, Record, elapsed
from bluegreen.core.snapshot import Observed, RouterState, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acting, Decided, Event, Saved, SnapshotTaken


@frozen
class Duration:
    """One measured duration, to be recorded in a Prometheus histogram.

    `what` selects the histogram: `rollout`, `progression`, `manual_pause`, `switch` or `rollback`. `label` is the value
    of that histogram's label, if it has one: the attempt's result, or the direction of a traffic switch.
    """

    what: str
    seconds: float
    label: str = ""


class DurationTracker:
    """Measures how long the releases, pauses, traffic switches and rollbacks of one rollout take.

    If another process started the release, its start time comes from the record. Pauses from before this process took
    over are not known, and are not counted.
    """

    def __init__(self) -> None:
        self._phase: Phase | None = None
        self._paused_s = 0.0
        self._decided_at: datetime | None = None
        self._switching: dict[str, tuple[RevisionId, datetime, str]] = {}
        self._routers: dict[str, RouterState | None] = {}
        self._rollback_since: datetime | None = None
        self._stable: RevisionId | None = None

    def on_event(self, event: Event, tracker: RolloutTracker) -> Iterator[Duration]:
        """Yield the durations that this engine event completes, such as that of a release that has just ended.

        Call `tracker.on_event(event)` before this method, which reads the tracker's updated state.
        """
        match event:
            case SnapshotTaken():
                yield from self._on_snapshot(event)
            case Decided(_, at):
                self._decided_at = at
            case Acting(Point(router, Slot.ACTIVE, str() as revision)) if self._decided_at:
                state = self._routers.get(router)
                if state is None or state.active != revision:
                    direction = "forward" if isinstance(self._phase, Promoting) else "back"
                    if self._switching.get(router, ("",))[0] != revision:
                        self._switching[router] = revision, self._decided_at, direction
            case Saved(record):
                yield from self._on_saved(record, tracker)
            case _:
                pass

    def _on_snapshot(self, event: SnapshotTaken) -> Iterator[Duration]:
        routers = event.snapshot.layers
        self._routers = {
            router.name: router.seen.value if isinstance(router.seen, Observed) else None for router in routers
        }
        record = event.record
        self._phase, self._stable = (record.phase, record.stable) if record else (None, None)
        for name, state in self._routers.items():
            if name in self._switching and state and state.converged and state.active == self._switching[name][0]:
                _, since, direction = self._switching.pop(name)
                yield Duration("switch", (event.at - since).total_seconds(), direction)
        if self._rollback_since and all(
            router and router.converged and router.active == self._stable for router in self._routers.values()
        ):
            yield Duration("rollback", (event.at - self._rollback_since).total_seconds())
            self._rollback_since = None

    def _on_saved(self, record: Record, tracker: RolloutTracker) -> Iterator[Duration]:
        self._phase = record.phase
        if isinstance(record.phase, Promoting):
            self._rollback_since = None
        at = max(filter(None, (record.saved_at, *(last.at for last in record.history[-1:]))), default=None)
        added = list[Entry]()
        for event in tracker.record_events:
            if isinstance(event, EntryAdded):
                added.append(event.entry)
            elif isinstance(event, PauseEnded) and event.reason is not PauseReason.CLOCK and at:
                self._paused_s += elapsed(event.since, at).total_seconds()
        for release in argo_releases(record) if added else ():
            if release.ended and any(entry is release.ended for entry in added):
                total_s = (release.ended.at - release.began).total_seconds()
                yield Duration("rollout", total_s, release.result)
                yield Duration("progression", max(total_s - self._paused_s, 0.0), release.result)
                yield Duration("manual_pause", self._paused_s, release.result)
        for entry in added:
            if entry.kind is EntryKind.STARTED:
                self._paused_s = 0.0
            off_stable = any(state and state.active != record.stable for state in self._routers.values())
            if entry.kind is EntryKind.ABORTED and off_stable:
                self._rollback_since = entry.at
