"""Derives the Kubernetes Events of a rollout from the events of its engine.

The reasons are Argo's, since people's triggers wait for them. What was reported is remembered by its place in the
record's history, so that nothing is reported twice, whichever process saved it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import field, frozen

from bluegreen.core import stored_text
from bluegreen.core.actions import Action, Ensure, Point, Prepare, Retire
from bluegreen.core.json_values import printable
from bluegreen.core.record import Degraded, Entry, Paused, PauseReason, Phase, Promoting, Reason, Record
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Observed, RevisionState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Event, Failed, Saved, SnapshotTaken
from bluegreen.errors import BackendError, error_text, is_permanent
from bluegreen.views.attempts import adopts, pause_of

PERSISTENT_S = 2.0
LIMIT_S = 10.0


@frozen
class RolloutEvent:
    """What a Kubernetes Event says. Two with the same `reason` and `about` are one Event that has happened twice."""

    reason: str
    message: str
    warning: bool = False
    about: str = ""


@frozen
class _Reported:
    """What was known of a record when it was last saved. `entry` is the last line of its history that was reported."""

    entry: Entry | None = None
    phase: Phase | None = None
    attempt: int = 0
    runs: Mapping[tuple[int, str], AnalysisPhase] = field(factory=dict[tuple[int, str], AnalysisPhase])
    saved_at: object = None

    @staticmethod
    def of(record: Record, *, whole: bool) -> _Reported:
        """What is known now. Unless the `whole` history was reported, lines that are newer than the last save were not:
        they are commands of people, which are saved with the next decision."""
        lines = [one for one in record.history if whole or (record.saved_at and one.at <= record.saved_at)]
        runs = {(one.attempt, one.run.id): one.run.phase for one in record.gates if one.run}
        return _Reported(lines[-1] if lines else None, record.phase, record.attempt, runs, record.saved_at)

    def new_entries(self, history: tuple[Entry, ...]) -> tuple[Entry, ...]:
        """The lines that were not reported yet."""
        if self.entry is None:
            return history
        places = [place for place, one in enumerate(history) if one == self.entry]
        return history[places[-1] + 1 :] if places else tuple(one for one in history if one.at > self.entry.at)


class RolloutTracker:
    """Follows one rollout through the events of its engine."""

    def __init__(self) -> None:
        self.new_entries: tuple[Entry, ...] = ()
        """The lines that the last save has added to the history."""
        self.previous_phase: Phase | None = None
        """The phase before the last save."""
        self._reported: _Reported | None = None
        self._look: SnapshotTaken | None = None
        self._first_switches: list[RolloutEvent] = []
        """Those of a first deployment: Argo tells of them once that is completed."""

    def on_event(self, event: Event) -> tuple[RolloutEvent, ...]:
        """The Kubernetes Events that follow from an event of the engine: mostly none."""
        match event:
            case SnapshotTaken(record):
                self._look = event
                if record is None:  # the name belonged to another rollout before
                    self._reported = None
                elif self._reported is None or self._reported.saved_at != record.saved_at:
                    self._reported = _Reported.of(record, whole=False)  # the process that saved it has reported it
            case Saved(record):
                return tuple(self._saved(record))
            case Acted() if self._look:
                known = self._reported or _Reported()
                switched = _switched(event.action, self._look)
                if switched and isinstance(known.phase, Promoting) and _is_first(self._look):
                    self._first_switches += switched
                    return ()
                return (*_scaled(event.action, self._look, known.attempt), *switched)
            case Failed() if found := _failed(event, self._look):
                return (found,)
            case _:
                pass
        return ()

    def _saved(self, record: Record) -> Iterator[RolloutEvent]:
        if self._reported is None:
            self._reported = _Reported() if self._look else _Reported.of(record, whole=False)
        before = self._reported
        self._reported = _Reported.of(record, whole=True)
        self.new_entries = before.new_entries(record.history)
        self.previous_phase = before.phase
        started = any(one.what == stored_text.STARTED for one in self.new_entries)
        for memory in record.gates:
            if memory.run and before.runs.get((memory.attempt, memory.run.id)) is not memory.run.phase:
                yield from _analysed(memory.run, record, self._look)
        for entry in self.new_entries:
            if entry == record.history[0] and entry.what == stored_text.STARTED:
                yield RolloutEvent("RolloutAddedToInformer", "Rollout is here for the first time")
            if found := _noted(entry, record, self._look):
                yield found
            if entry.what == stored_text.COMPLETED:
                yield from self._first_switches
                self._first_switches = []
        yield from _paused_or_resumed(None if started else before.phase, record)


def is_takeover(entry: Entry, history: tuple[Entry, ...]) -> bool:
    """Whether the line is about a revision that was found with the live traffic, and so was not released here."""
    before = history[: history.index(entry) + 1]
    start = max((place for place, one in enumerate(before) if one.what == stored_text.STARTED), default=0)
    return start > 0 and adopts(history[start - 1], entry.revision)


def is_persistent(event: Failed) -> bool:
    """Whether a failure is worth reporting: what is tried again within 2 s may well pass."""
    return is_permanent(event.error) or event.retry_in_s >= PERSISTENT_S


def format_failure(event: Failed) -> str:
    """What has failed, and why."""
    return printable(f"{event.what}: {error_text(event.error, LIMIT_S)}")


def _noted(entry: Entry, record: Record, look: SnapshotTaken | None) -> RolloutEvent | None:
    """The Event for a line of the history; None where another Event says it, or nobody needs to know."""
    revision = _format_revision(entry.revision, look)
    because = f": {entry.why}" if entry.why else ""
    by = f" (by {entry.by})" if entry.by else ""
    match entry.what:
        case stored_text.STARTED if not _is_retry(entry, record.history) and not is_takeover(entry, record.history):
            return RolloutEvent("RolloutUpdated", f"Rollout updated to {revision}{because}")
        case stored_text.COMPLETED if not is_takeover(entry, record.history):
            names = ", ".join(one.name for one in look.snapshot.layers) if look else ""
            live = f": live on {names}" if names else ""
            return RolloutEvent("RolloutCompleted", f"Rollout completed update to {revision}{live}")
        case stored_text.ABORTED:
            return RolloutEvent("RolloutAborted", f"Rollout aborted update to {revision}{because}{by}", warning=True)
        case "Frozen":
            return RolloutEvent("RolloutFrozen", f"Rollout froze the update to {revision}{because}", warning=True)
        case stored_text.RETRIED:
            return RolloutEvent("RolloutRetry", f"Rollout tries {revision} again{by}")
        case stored_text.PROMOTED_FULLY if record.request:
            return RolloutEvent("RolloutRetry", f"Rollout tries {revision} again, with no gate asked{by}")
        case Reason.PROGRESS_DEADLINE:
            return RolloutEvent("ProgressDeadlineExceeded", entry.why, warning=True)
        case Reason.BACKEND:
            return RolloutEvent("ReconciliationError", entry.why, warning=True)
        case _:
            return None


def _is_retry(entry: Entry, history: tuple[Entry, ...]) -> bool:
    """Whether it is a new attempt of the same revision, which `RolloutRetry` has reported."""
    earlier = [one.revision for one in history[: history.index(entry)] if one.what == stored_text.STARTED]
    return bool(earlier) and earlier[-1] == entry.revision


def _paused_or_resumed(before: Phase | None, record: Record) -> Iterator[RolloutEvent]:
    """The Event for a pause that begins or ends. That a timer has run out was to be expected."""
    was = pause_of(before)
    now = pause_of(record.phase)
    if now and was != now:
        reason = PauseReason.PERSON if now[0] is PauseReason.CLOCK else now[0]
        yield RolloutEvent("RolloutPaused", f"Rollout is paused ({reason}): {record.phase.message}")
    elif was and not now and was[0] is not PauseReason.CLOCK and not isinstance(record.phase, Degraded):
        yield RolloutEvent("RolloutResumed", f"Rollout is resumed{_resumed_by(record)}")


def _resumed_by(record: Record) -> str:
    verbs = {
        stored_text.PROMOTED: "promoted",
        stored_text.PROMOTED_FULLY: "promoted fully",
        stored_text.RESUMED: "asked once more",
    }
    start = max((place for place, one in enumerate(record.history) if one.what == stored_text.STARTED), default=0)
    asked = [
        one
        for one in record.history[start:]
        if one.by and (one.what in verbs or one.what.startswith(stored_text.APPROVED))
    ]
    return f": {verbs.get(asked[-1].what, asked[-1].what.lower())} by {asked[-1].by}" if asked else ""


def _analysed(run: AnalysisRun, record: Record, look: SnapshotTaken | None) -> tuple[RolloutEvent, ...]:
    """The Event for the new phase of an analysis run. A run that was ended with its attempt is not worth one."""
    phase = record.phase
    waits = isinstance(phase, Paused | Promoting) and phase.reason is PauseReason.INCONCLUSIVE
    if run.phase is AnalysisPhase.PENDING or (run.phase is AnalysisPhase.INCONCLUSIVE and not waits):
        return ()
    message = f"AnalysisRun {run.id} of {_format_revision(run.revision, look)}: {run.phase}"
    message += f" ({run.message})" if run.message else ""
    bad = run.phase in (AnalysisPhase.FAILED, AnalysisPhase.ERROR)
    return (RolloutEvent(f"AnalysisRun{run.phase}", message, bad, f"{run.attempt}/{run.id}"),)


def _scaled(action: Action, look: SnapshotTaken, attempt: int) -> Iterator[RolloutEvent]:
    """The Events for a revision with new replicas, one for each attempt. An old one that ends is not worth one."""
    if not isinstance(action, Ensure | Retire):
        return
    state = _revisions(look).get(action.revision)
    before = state.replicas if state else 0
    if action.replicas == before or (isinstance(action, Retire) and not action.replicas):
        return
    replica_set = f"ReplicaSet {look.rollout.name}-{action.revision}"
    about = f"attempt {attempt}"
    if state is None:
        yield RolloutEvent("NewReplicaSetCreated", f"Created {replica_set}", about=about)
        if not _is_first(look):
            name = _format_revision(action.revision, look)
            yield RolloutEvent("RolloutNotCompleted", f"Rollout is not completed: {name} is on its way", about=about)
    which = "up" if action.replicas > before else "down"
    yield RolloutEvent(
        "ScalingReplicaSet", f"Scaled {which} {replica_set} from {before} to {action.replicas}", about=about
    )


def _is_first(look: SnapshotTaken) -> bool:
    """Nothing was ever live yet."""
    return look.record is None or look.record.stable is None


def _switched(action: Action, look: SnapshotTaken) -> tuple[RolloutEvent, ...]:
    """The Event for live traffic that moves."""
    if not isinstance(action, Point) or action.slot is not Slot.ACTIVE:
        return ()
    seen = next((one.seen for one in look.snapshot.layers if one.name == action.layer), None)
    shown = seen.value.active if isinstance(seen, Observed) else None
    if shown == action.revision:
        return ()
    message = f"Switched {action.layer} from {_format_shown(shown)} to {action.revision}"
    return (RolloutEvent("SwitchService", message, about=f"{action.layer} {action.revision}"),)


def _failed(event: Failed, look: SnapshotTaken | None) -> RolloutEvent | None:
    """The Event for what does not work. While the API server is away, none could reach it."""
    away = event.action is None and isinstance(event.error, BackendError) and not event.error.permanent
    if away or not is_persistent(event):
        return None
    reason = "ReconciliationError"
    if isinstance(event.action, Prepare | Point):
        reason = "TrafficRoutingError"
    elif isinstance(event.action, Ensure) and look and event.action.revision not in _revisions(look):
        reason = "ReplicaSetCreateError"
    return RolloutEvent(reason, format_failure(event), warning=True, about=event.what)


def _format_shown(shown: Shown | None) -> str:
    return shown if isinstance(shown, str) else "elsewhere" if shown is None else type(shown).__name__.lower()


def _format_revision(revision: RevisionId | None, look: SnapshotTaken | None) -> str:
    """The revision with its number: `revision 2 (abc)`."""
    known = _revisions(look) if look else {}
    if revision is None or not look or not isinstance(look.snapshot.workloads, Observed):
        return f"revision {revision}"
    following = 1 + max((one.ordinal for one in known.values()), default=0)
    number = known[revision].ordinal if revision in known else following
    return f"revision {number} ({revision})"


def _revisions(look: SnapshotTaken) -> dict[RevisionId, RevisionState]:
    seen = look.snapshot.workloads
    return {one.id: one for one in seen.value.revisions} if isinstance(seen, Observed) else {}
