"""Derives the Kubernetes Events of a rollout from the events of its engine.

The Event reasons are the same as Argo's, because users' notification triggers match on them. The last reported entry of
the record's history is remembered, and only later entries produce Events. That way nothing is reported twice, no matter
which process saved the record.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import field, frozen

from bluegreen.controller.approvals.decisions import ApprovalIgnored
from bluegreen.core import stored_text
from bluegreen.core.actions import Action, Ensure, Point, Prepare, Retire, reworded
from bluegreen.core.json_values import printable
from bluegreen.core.record import Degraded, Entry, Paused, PauseReason, Phase, Promoting, Reason, Record
from bluegreen.core.restrictions.dependencies import older_dependencies
from bluegreen.core.retirement import failed_hook
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Observed, RevisionState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Event, Failed, Saved, SnapshotTaken
from bluegreen.errors import BackendError, error_text, is_permanent
from bluegreen.views.attempts import adopts, pause_of

PERSISTENT_S = 2.0
"""A transient failure is reported once its retry delay has reached this many seconds."""
LIMIT_S = 10.0
"""The time limit that the message of a timeout error states, in seconds."""


@frozen
class RolloutEvent:
    """The content of a Kubernetes Event on a Rollout.

    `about` distinguishes Events that have the same `reason`, and is for example `attempt 3`. An Event with the same
    `reason` and `about` as an earlier one counts as a repeat of it.
    """

    reason: str
    message: str
    warning: bool = False
    about: str = ""


@frozen
class _Reported:
    """The parts of a record that have already been reported as Kubernetes Events, kept to avoid duplicates.

    `entry` is the last history entry that was reported.
    """

    entry: Entry | None = None
    phase: Phase | None = None
    attempt: int = 0
    runs: Mapping[tuple[int, str], AnalysisPhase] = field(factory=dict[tuple[int, str], AnalysisPhase])
    saved_at: object = None

    @staticmethod
    def of(record: Record, *, all_reported: bool) -> _Reported:
        """Return a `_Reported` that marks the contents of `record` as already reported in Kubernetes Events.

        History entries that are newer than `record.saved_at` are user commands, such as an abort, that have not been
        saved yet. They are marked only if `all_reported` is true. Otherwise they will still get their Events.
        """
        entries = [
            entry for entry in record.history if all_reported or (record.saved_at and entry.at <= record.saved_at)
        ]
        runs = {(gate.attempt, gate.run.id): gate.run.phase for gate in record.gates if gate.run}
        return _Reported(entries[-1] if entries else None, record.phase, record.attempt, runs, record.saved_at)

    def new_entries(self, history: tuple[Entry, ...]) -> tuple[Entry, ...]:
        """Return the history entries that have not been reported yet."""
        if self.entry is None:
            return history
        positions = [index for index, entry in enumerate(history) if entry == self.entry]
        return (
            history[positions[-1] + 1 :] if positions else tuple(entry for entry in history if entry.at > self.entry.at)
        )


class RolloutTracker:
    """Tracks one rollout through the events of its engine, and derives Kubernetes Events from them."""

    def __init__(self) -> None:
        self.new_entries: tuple[Entry, ...] = ()
        """The history entries that the last save added."""
        self.previous_phase: Phase | None = None
        """The phase before the last save."""
        self._reported: _Reported | None = None
        self._observation: SnapshotTaken | None = None
        self._first_switches: list[RolloutEvent] = []
        """The traffic switch Events of a first deployment. Argo reports them after the deployment has completed."""

    def on_event(self, event: Event) -> tuple[RolloutEvent, ...]:
        """Return the Kubernetes Events for an engine event. Most engine events produce none."""
        match event:
            case SnapshotTaken(record):
                self._observation = event
                if record is None:  # a new rollout may have reused the name
                    self._reported = None
                elif self._reported is None or self._reported.saved_at != record.saved_at:
                    self._reported = _Reported.of(record, all_reported=False)  # the process that saved it reported it
            case Saved(record):
                return tuple(self._on_saved(record))
            case Acted() if self._observation:
                reported = self._reported or _Reported()
                switched = _switch_events(event.action, self._observation)
                if switched and isinstance(reported.phase, Promoting) and _is_first_deployment(self._observation):
                    self._first_switches += switched
                    return ()
                return (*_scaling_events(event.action, self._observation, reported.attempt), *switched)
            case Failed() if failure := _failure_event(event, self._observation):
                return (failure,)
            case _:
                pass
        return ()

    def _on_saved(self, record: Record) -> Iterator[RolloutEvent]:
        if self._reported is None:
            self._reported = _Reported() if self._observation else _Reported.of(record, all_reported=False)
        before = self._reported
        self._reported = _Reported.of(record, all_reported=True)
        self.new_entries = before.new_entries(record.history)
        self.previous_phase = before.phase
        started = any(added.what == stored_text.STARTED for added in self.new_entries)
        for memory in record.gates:
            if memory.run and before.runs.get((memory.attempt, memory.run.id)) is not memory.run.phase:
                yield from _analysis_events(memory.run, record, self._observation)
        for entry in self.new_entries:
            if entry == record.history[0] and entry.what == stored_text.STARTED:
                yield RolloutEvent("RolloutAddedToInformer", "The controller saw this Rollout for the first time")
            if event := _entry_event(entry, record, self._observation):
                yield event
            if entry.what == stored_text.COMPLETED:
                yield from self._first_switches
                self._first_switches = []
        yield from _pause_events(None if started else before.phase, record)
        if self._observation:
            yield from _dependency_events(before.phase, record, self._observation)


def is_takeover(entry: Entry, history: tuple[Entry, ...]) -> bool:
    """Return True if this history entry is about adopting a revision that already had live traffic.

    No release takes place in that case.
    """
    before = history[: history.index(entry) + 1]
    start = max((index for index, earlier in enumerate(before) if earlier.what == stored_text.STARTED), default=0)
    return start > 0 and adopts(history[start - 1], entry.revision)


def is_persistent(event: Failed) -> bool:
    """Return True if an engine failure is serious enough to report.

    That is the case if the error is permanent, or if the next retry is at least 2 seconds away.
    """
    return is_permanent(event.error) or event.retry_in_s >= PERSISTENT_S


def format_failure(event: Failed) -> str:
    """Return a message that says which operation failed, and why."""
    return printable(f"{reworded(event.what)}: {error_text(event.error, LIMIT_S)}")


def _entry_event(entry: Entry, record: Record, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Event for a history entry, or None if another Event covers it or it needs none."""
    revision = _format_revision(entry.revision, observation)
    because = f": {entry.why}" if entry.why else ""
    by = f" (by {entry.by})" if entry.by else ""
    match entry.what:
        case stored_text.STARTED if not _is_retry(entry, record.history) and not is_takeover(entry, record.history):
            return RolloutEvent("RolloutUpdated", f"Rollout updated to {revision}{because}")
        case stored_text.COMPLETED if not is_takeover(entry, record.history):
            names = ", ".join(router.name for router in observation.snapshot.layers) if observation else ""
            live = f": live on {names}" if names else ""
            return RolloutEvent("RolloutCompleted", f"Rollout completed update to {revision}{live}")
        case stored_text.ABORTED:
            return RolloutEvent("RolloutAborted", f"Rollout aborted update to {revision}{because}{by}", warning=True)
        case "Frozen":
            return RolloutEvent(
                "RolloutFrozen",
                f"Rollout froze the failed update to {revision} instead of rolling back{because}",
                warning=True,
            )
        case stored_text.RETRIED:
            return RolloutEvent("RolloutRetry", f"Rollout is retrying {revision}{by}")
        case stored_text.PROMOTED_FULLY if record.request:
            return RolloutEvent("RolloutRetry", f"Rollout is retrying {revision} and skipping all gates{by}")
        case Reason.PROGRESS_DEADLINE:
            return RolloutEvent("ProgressDeadlineExceeded", entry.why, warning=True)
        case Reason.BACKEND:
            return RolloutEvent("ReconciliationError", entry.why, warning=True)
        case _:
            return _hook_event(entry, record, observation) or _decision_event(entry, record, observation)


def _hook_event(entry: Entry, record: Record, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Event for the history entry of a failed `afterRetirement` hook, or None for any other entry."""
    failure = failed_hook(record)
    if failure is None or entry.what != stored_text.GATE_PREFIX + failure.gate + stored_text.GATE_FAILED_SUFFIX:
        return None
    revision = _format_revision(entry.revision, observation)
    message = f"Hook {failure.gate} of {revision} failed, but the release is not rolled back: {entry.why}"
    return RolloutEvent("RolloutHookFailed", message, warning=True, about=f"attempt {record.attempt}")


def _decision_event(entry: Entry, record: Record, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Event for a history entry about a RolloutApproval, or None for any other entry."""
    verb, _, gate = entry.what.partition(" ")
    rules = observation.rollout.policy.approvals if observation else ()
    if verb not in (stored_text.APPROVED, stored_text.REJECTED) or not any(rule.gate == gate for rule in rules):
        return None
    message = f"{entry.by} {verb.lower()} gate {gate} for {_format_revision(entry.revision, observation)}"
    message += f": {entry.why}" if entry.why else ""
    return RolloutEvent(f"Rollout{verb}", message, verb == stored_text.REJECTED, f"{record.attempt}/{gate}/{entry.by}")


def _is_retry(entry: Entry, history: tuple[Entry, ...]) -> bool:
    """Return True if this history entry starts an attempt for the same revision as the previous attempt.

    Such a start needs no Event, because the `RolloutRetry` Event has already reported it.
    """
    earlier = [
        previous.revision for previous in history[: history.index(entry)] if previous.what == stored_text.STARTED
    ]
    return bool(earlier) and earlier[-1] == entry.revision


def _pause_events(before: Phase | None, record: Record) -> Iterator[RolloutEvent]:
    """Yield the Event for the start or end of a pause. The end of a timed pause is expected, and gets no Event."""
    old_pause = pause_of(before)
    new_pause = pause_of(record.phase)
    if new_pause and old_pause != new_pause:
        reason = PauseReason.PERSON if new_pause[0] is PauseReason.CLOCK else new_pause[0]
        yield RolloutEvent("RolloutPaused", f"Rollout is paused ({reason}): {record.phase.message}")
    elif (
        old_pause and not new_pause and old_pause[0] is not PauseReason.CLOCK and not isinstance(record.phase, Degraded)
    ):
        yield RolloutEvent("RolloutResumed", f"Rollout is resumed{_resumed_by(record)}")


def _dependency_events(before: Phase | None, record: Record, observation: SnapshotTaken) -> Iterator[RolloutEvent]:
    """Yield an Event for each warning about an older dependency that the status did not have before this save."""
    for warning in older_dependencies(observation.rollout, record, observation.snapshot).values():
        if warning in record.phase.message and not (before and warning in before.message):
            yield RolloutEvent("DependencyUnmet", warning, warning=True, about=warning)


def _resumed_by(record: Record) -> str:
    verbs = {
        stored_text.PROMOTED: "promoted",
        stored_text.PROMOTED_FULLY: "promoted fully",
        stored_text.RESUMED: "requested",
    }
    start = max((index for index, entry in enumerate(record.history) if entry.what == stored_text.STARTED), default=0)
    commands = [
        entry
        for entry in record.history[start:]
        if entry.by and (entry.what in verbs or entry.what.startswith(stored_text.APPROVED))
    ]
    return f": {verbs.get(commands[-1].what, commands[-1].what.lower())} by {commands[-1].by}" if commands else ""


def _analysis_events(run: AnalysisRun, record: Record, observation: SnapshotTaken | None) -> tuple[RolloutEvent, ...]:
    """Return the Kubernetes Event for an analysis run's new phase, as a tuple of at most one.

    A Pending run gets no Event. An Inconclusive run only gets one if the release is paused because of it. Otherwise the
    run was merely cut short when its attempt ended.
    """
    phase = record.phase
    paused_on_result = isinstance(phase, Paused | Promoting) and phase.reason is PauseReason.INCONCLUSIVE
    if run.phase is AnalysisPhase.PENDING or (run.phase is AnalysisPhase.INCONCLUSIVE and not paused_on_result):
        return ()
    message = f"AnalysisRun {run.id} of {_format_revision(run.revision, observation)}: {run.phase}"
    message += f" ({run.message})" if run.message else ""
    failed = run.phase in (AnalysisPhase.FAILED, AnalysisPhase.ERROR)
    return (RolloutEvent(f"AnalysisRun{run.phase}", message, failed, f"{run.attempt}/{run.id}"),)


def _scaling_events(action: Action, observation: SnapshotTaken, attempt: int) -> Iterator[RolloutEvent]:
    """Yield the Kubernetes Events for an action that creates or scales a ReplicaSet.

    The Events are tagged with `attempt`, so that only repeats within one attempt are merged into one Event object.
    Scaling an old revision down to 0 produces no Event.
    """
    if not isinstance(action, Ensure | Retire):
        return
    state = _revisions(observation).get(action.revision)
    before = state.replicas if state else 0
    if action.replicas == before or (isinstance(action, Retire) and not action.replicas):
        return
    replica_set = f"ReplicaSet {observation.rollout.name}-{action.revision}"
    about = f"attempt {attempt}"
    if state is None:
        yield RolloutEvent("NewReplicaSetCreated", f"Created {replica_set}", about=about)
        if not _is_first_deployment(observation):
            name = _format_revision(action.revision, observation)
            yield RolloutEvent("RolloutNotCompleted", f"Rollout is not completed: {name} is in progress", about=about)
    direction = "up" if action.replicas > before else "down"
    yield RolloutEvent(
        "ScalingReplicaSet", f"Scaled {direction} {replica_set} from {before} to {action.replicas}", about=about
    )


def _is_first_deployment(observation: SnapshotTaken) -> bool:
    """Return True if no revision has ever been live."""
    return observation.record is None or observation.record.stable is None


def _switch_events(action: Action, observation: SnapshotTaken) -> tuple[RolloutEvent, ...]:
    """Return the Event for a switch of live traffic."""
    if not isinstance(action, Point) or action.slot is not Slot.ACTIVE:
        return ()
    state = next((router.seen for router in observation.snapshot.layers if router.name == action.layer), None)
    previous = state.value.active if isinstance(state, Observed) else None
    if previous == action.revision:
        return ()
    message = f"Switched {action.layer} from {_format_shown(previous)} to {action.revision}"
    return (RolloutEvent("SwitchService", message, about=f"{action.layer} {action.revision}"),)


def _failure_event(event: Failed, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Kubernetes Event for an engine failure, or None if it should not be reported.

    Brief transient failures get no Event. Neither does an unreachable API server, since the Event could not be written.
    """
    unreachable = event.action is None and isinstance(event.error, BackendError) and not event.error.permanent
    if unreachable or not is_persistent(event):
        return None
    reason = "RolloutApprovalIgnored" if isinstance(event.error, ApprovalIgnored) else "ReconciliationError"
    if isinstance(event.action, Prepare | Point):
        reason = "TrafficRoutingError"
    elif isinstance(event.action, Ensure) and observation and event.action.revision not in _revisions(observation):
        reason = "ReplicaSetCreateError"
    return RolloutEvent(reason, format_failure(event), warning=True, about=event.what)


def _format_shown(shown: Shown | None) -> str:
    return shown if isinstance(shown, str) else "elsewhere" if shown is None else type(shown).__name__.lower()


def _format_revision(revision: RevisionId | None, observation: SnapshotTaken | None) -> str:
    """Format a revision for an Event message as `revision <number> (<ID>)`, for example `revision 2 (06222923cb)`."""
    revisions = _revisions(observation) if observation else {}
    if revision is None or not observation or not isinstance(observation.snapshot.workloads, Observed):
        return f"revision {revision}"
    next_number = 1 + max((state.ordinal for state in revisions.values()), default=0)
    number = revisions[revision].ordinal if revision in revisions else next_number
    return f"revision {number} ({revision})"


def _revisions(observation: SnapshotTaken) -> dict[RevisionId, RevisionState]:
    workloads = observation.snapshot.workloads
    return {state.id: state for state in workloads.value.revisions} if isinstance(workloads, Observed) else {}
