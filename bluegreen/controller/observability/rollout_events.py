"""Derives the Kubernetes Events of a rollout from the events of its engine.

The Event reasons are the same as Argo's, because users' notification triggers match on them. The last reported record
is remembered, and only later changes produce Events. That way nothing is reported twice, no matter which process saved
the record.
"""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from bluegreen.controller.approvals.decisions import ApprovalIgnored
from bluegreen.core.actions import Action, Ensure, Point, Prepare, Retire, reworded
from bluegreen.core.attempts import Attempt
from bluegreen.core.events import (
    AnalysisChanged,
    DependencyUnmet,
    EntryAdded,
    HookFailed,
    PauseBegan,
    PauseEnded,
    RecordEvent,
    events,
    reason_and_gate,
    without_commands,
)
from bluegreen.core.json_values import printable
from bluegreen.core.record import Entry, EntryKind, PauseReason, Phase, Promoting, Record
from bluegreen.core.restrictions.dependencies import older_dependencies
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Observed, RevisionState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Event, Failed, Saved, SnapshotTaken
from bluegreen.errors import BackendError, error_text, is_permanent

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


class RolloutTracker:
    """Tracks one rollout through the events of its engine, and derives Kubernetes Events from them."""

    def __init__(self) -> None:
        self.record_events: list[RecordEvent] = []
        """The events of the last save."""
        self.previous_phase: Phase | None = None
        """The phase before the last save."""
        self._reported: Record | None = None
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
                    self._reported = without_commands(record)  # the process that saved it reported it
            case Saved(record):
                return tuple(self._on_saved(record))
            case Acted() if self._observation:
                reported = self._reported
                switched = _switch_events(event.action, self._observation)
                is_promoting = reported is not None and isinstance(reported.phase, Promoting)
                if switched and is_promoting and _is_first_deployment(self._observation):
                    self._first_switches += switched
                    return ()
                attempt = reported.attempt if reported else 0
                return (*_scaling_events(event.action, self._observation, attempt), *switched)
            case Failed() if failure := _failure_event(event, self._observation):
                return (failure,)
            case _:
                pass
        return ()

    def _on_saved(self, record: Record) -> Iterator[RolloutEvent]:
        observation = self._observation
        before = self._reported
        if before is None and observation is None:  # a command was saved before the first observation
            before = without_commands(record)
        self._reported = record
        self.record_events = events(before, record)
        self.previous_phase = before.phase if before else None
        for event in self.record_events:
            entry = event.entry if isinstance(event, EntryAdded) else None
            if entry and entry.kind is EntryKind.STARTED and entry is record.history[0]:
                yield RolloutEvent("RolloutAddedToInformer", "The controller saw this Rollout for the first time")
            if rollout_event := _record_event(event, record, observation):
                yield rollout_event
            if entry and entry.kind is EntryKind.COMPLETED:
                yield from self._first_switches
                self._first_switches = []


def is_persistent(event: Failed) -> bool:
    """Return True if an engine failure is serious enough to report.

    That is the case if the error is permanent, or if the next retry is at least 2 seconds away.
    """
    return is_permanent(event.error) or event.retry_in_s >= PERSISTENT_S


def format_failure(event: Failed) -> str:
    """Return a message that says which operation failed, and why."""
    return printable(f"{reworded(event.what)}: {error_text(event.error, LIMIT_S)}")


def _record_event(event: RecordEvent, record: Record, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Kubernetes Event for something that happened in a save, or None if it needs none."""
    match event:
        case AnalysisChanged(run):
            return _analysis_event(run, record, observation)
        case EntryAdded(entry, attempt):
            return _entry_event(entry, attempt, record, observation)
        case HookFailed(hook):
            revision = _format_revision(record.current, observation)
            message = f"Hook {hook.gate} of {revision} failed, but the release is not rolled back: {hook.why}"
            return RolloutEvent("RolloutHookFailed", message, warning=True, about=f"attempt {record.attempt}")
        case DependencyUnmet(need) if observation:
            warning = older_dependencies(observation.rollout, record, observation.snapshot).get(need)
            return RolloutEvent("DependencyUnmet", warning, warning=True, about=warning) if warning else None
        case PauseBegan(reason):
            argo_reason = PauseReason.PERSON if reason is PauseReason.CLOCK else reason
            return RolloutEvent("RolloutPaused", f"Rollout is paused ({argo_reason}): {record.phase.message}")
        case PauseEnded(reason, is_resumed=True) if reason is not PauseReason.CLOCK:  # a timer is expected to expire
            return RolloutEvent("RolloutResumed", f"Rollout is resumed{_resumed_by(record)}")
        case _:
            return None


def _entry_event(
    entry: Entry, attempt: Attempt, record: Record, observation: SnapshotTaken | None
) -> RolloutEvent | None:
    """Return the Event for a history entry, or None if another Event covers it or it needs none."""
    revision = _format_revision(entry.revision, observation)
    because = f": {entry.why}" if entry.why else ""
    by = f" (by {entry.by})" if entry.by else ""
    match entry.kind:
        case EntryKind.STARTED if not attempt.is_retry and not attempt.is_adoption:  # a retry has its own Event
            return RolloutEvent("RolloutUpdated", f"Rollout updated to {revision}{because}")
        case EntryKind.COMPLETED if not attempt.is_adoption:
            names = ", ".join(router.name for router in observation.snapshot.layers) if observation else ""
            live = f": live on {names}" if names else ""
            return RolloutEvent("RolloutCompleted", f"Rollout completed update to {revision}{live}")
        case EntryKind.ABORTED:
            return RolloutEvent("RolloutAborted", f"Rollout aborted update to {revision}{because}{by}", warning=True)
        case EntryKind.ROLLED_BACK:
            earlier = _format_revision(entry.stable, observation)
            return RolloutEvent(
                "RolloutAborted", f"Rollout went back from {revision} to {earlier}{because}", warning=True
            )
        case EntryKind.FROZEN:
            return RolloutEvent(
                "RolloutFrozen",
                f"Rollout froze the failed update to {revision} instead of rolling back{because}",
                warning=True,
            )
        case EntryKind.RETRIED:
            return RolloutEvent("RolloutRetry", f"Rollout is retrying {revision}{by}")
        case EntryKind.PROMOTED_FULLY if record.request:
            return RolloutEvent("RolloutRetry", f"Rollout is retrying {revision} and skipping all gates{by}")
        case EntryKind.IGNORED if entry.request and entry.request.refused:
            return RolloutEvent("RolloutRequestIgnored", f"Ignored the request {entry.why}{by}", warning=True)
        case EntryKind.RESTRICTION_REMOVED:
            message = f"A restriction no longer applies, as of {revision}{because}"
            return RolloutEvent("RolloutRestrictionRemoved", message, warning=True, about=message)
        case EntryKind.PROGRESS_DEADLINE:
            return RolloutEvent("ProgressDeadlineExceeded", entry.why, warning=True)
        case EntryKind.BACKEND:
            return RolloutEvent("ReconciliationError", entry.why, warning=True)
        case EntryKind.APPROVED | EntryKind.REJECTED if _has_approval_rule(entry.gate, observation):
            message = f"{entry.by} {entry.kind.lower()} gate {entry.gate} for {revision}{because}"
            about = f"{record.attempt}/{entry.gate}/{entry.by}"
            return RolloutEvent(f"Rollout{entry.kind}", message, entry.kind is EntryKind.REJECTED, about)
        case _:
            return None


def _has_approval_rule(gate: str, observation: SnapshotTaken | None) -> bool:
    """Return True if the gate counts RolloutApproval objects, and not operators' commands."""
    return observation is not None and any(rule.gate == gate for rule in observation.rollout.policy.approvals)


def _resumed_by(record: Record) -> str:
    """Name the latest command of the current attempt that can end a pause, and its user. Return "" if there is none."""
    verbs = {
        EntryKind.PROMOTED: "promoted",
        EntryKind.PROMOTED_FULLY: "promoted fully",
        EntryKind.RESUMED: "requested",
    }
    for entry in reversed(record.history):
        if entry.kind is EntryKind.STARTED:
            break
        if entry.by and entry.kind in verbs:
            return f": {verbs[entry.kind]} by {entry.by}"
        if entry.by and entry.kind is EntryKind.APPROVED:
            return f": approved {entry.gate} by {entry.by}"
    return ""


def _analysis_event(run: AnalysisRun, record: Record, observation: SnapshotTaken | None) -> RolloutEvent | None:
    """Return the Kubernetes Event for an analysis run's new phase, or None.

    A Pending run gets no Event. An Inconclusive run only gets one if the release is paused because of it. Otherwise the
    run was merely cut short when its attempt ended.
    """
    paused_on_result = reason_and_gate(record.phase)[0] is PauseReason.INCONCLUSIVE
    if run.phase is AnalysisPhase.PENDING or (run.phase is AnalysisPhase.INCONCLUSIVE and not paused_on_result):
        return None
    message = f"AnalysisRun {run.id} of {_format_revision(run.revision, observation)}: {run.phase}"
    message += f" ({run.message})" if run.message else ""
    failed = run.phase in (AnalysisPhase.FAILED, AnalysisPhase.ERROR)
    return RolloutEvent(f"AnalysisRun{run.phase}", message, failed, f"{run.attempt}/{run.id}")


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
