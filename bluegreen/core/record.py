"""The record: the persistent state of a rollout. It holds only what cannot be observed; the rest is in the snapshot.

The engine saves the record with compare-and-swap before it runs any action that it has decided on. The record stores
wall-clock times, because monotonic clock readings mean nothing to another process. A stored time in the future is
treated as the current time.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final, TypeAlias

from attrs import evolve, frozen

from bluegreen import deprecated_names
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import RevisionId

SCHEMA: Final = 1
"""The version of the stored format of a record."""
HISTORY_LIMIT: Final = 20
"""The number of newest history entries that a record always keeps in full."""


class Reason(StrEnum):
    """Why a rollout is Degraded."""

    ABORTED = "Aborted"
    GATE_FAILED = "GateFailed"
    GATE_DEADLINE = "GateDeadlineExceeded"
    LAYER_DEADLINE = "LayerDeadlineExceeded"
    NOT_AVAILABLE = "RevisionNotAvailable"
    DIED = "CurrentRevisionDied"
    PROGRESS_DEADLINE = "ProgressDeadlineExceeded"
    BACKEND = "BackendError"
    FROZEN = "Frozen"


RECOVERING: Final = frozenset({Reason.PROGRESS_DEADLINE, Reason.BACKEND})
"""The Degraded reasons that do not end the attempt. The rollout recovers if the revision becomes available."""


class PauseReason(StrEnum):
    """The reason why a rollout is paused."""

    PERSON = "BlueGreenPause"
    CLOCK = "AutoPromotionSeconds"
    GATE = "Gate"
    SPEC = "ManuallyPaused"
    INCONCLUSIVE = "InconclusiveAnalysisRun"


@frozen
class Progressing:
    """The phase in which the new revision is scaled up, becomes available and is checked by its gates.

    `best` is the highest number of replicas observed available at once. `progressed_at` is when that number last
    increased, or when the scale-up started. The progress deadline counts from that time.

    `progressed_at` is None before the scale-up, which may have to wait until traffic is back on the stable revision.
    """

    revision: RevisionId | None
    since: datetime
    message: str = ""
    best: int = 0
    progressed_at: datetime | None = None


@frozen
class Paused:
    """The phase in which a release waits for an operator, a timer or a gate before promotion.

    `gate` is the name of the pending gate. `until` is when its timer expires, if it has one.
    """

    revision: RevisionId
    since: datetime
    reason: PauseReason
    message: str = ""
    gate: str = ""
    until: datetime | None = None


@frozen
class Promoting:
    """The phase in which traffic is switched and verified router by router, and the post-promotion gates then run.

    Once all traffic has moved, `reason` and `gate` identify the pending gate, and `until` is when its timer expires.
    """

    revision: RevisionId
    since: datetime
    message: str = ""
    reason: PauseReason | None = None
    gate: str = ""
    until: datetime | None = None


@frozen
class Healthy:
    """The phase in which the current revision is the stable one, and every router routes to it."""

    revision: RevisionId
    since: datetime
    message: str = ""


@frozen
class Degraded:
    """The phase of a release that was aborted, failed or timed out, or that is frozen by `onFailure: freeze`.

    `message` gives the cause, where traffic is, and what to do next.
    """

    revision: RevisionId | None
    since: datetime
    reason: Reason
    why: str
    message: str = ""
    best: int = 0
    progressed_at: datetime | None = None


Phase: TypeAlias = Progressing | Paused | Promoting | Healthy | Degraded
"""The phase of a rollout."""


@frozen
class GateMemory:
    """The stored result of one gate in one attempt.

    `answer` is `yes` (passed), `no` (failed) or empty (pending). `run` is the gate's analysis run, if it has one.
    """

    gate: str
    revision: RevisionId
    attempt: int
    asked_at: datetime
    answer: str = ""
    why: str = ""
    run: AnalysisRun | None = None


@frozen
class Approval:
    """An approval of one gate by a human operator or a program, valid for one attempt only.

    The same class also stores requests to run a gate again. Those have `again` set, and do not pass the gate.
    """

    gate: str
    revision: RevisionId
    attempt: int
    by: str
    at: datetime
    again: bool = False


@frozen
class Waiver:
    """Why an attempt skips its gates: a first deployment, promote-full, or a rollback to a recent revision."""

    revision: RevisionId
    attempt: int
    why: str
    by: str
    at: datetime


@frozen
class Request:
    """An operator's request for a new attempt (`retry` or `promote-full`) that has not started yet."""

    what: str
    revision: RevisionId
    by: str
    at: datetime


@frozen
class Write:
    """A traffic switch or scale-down that was requested and may still take effect.

    `object` names the router or revision to be changed. The change is conditional: it succeeds only while that object's
    concurrency token (like a resourceVersion) equals `token`. So the record keeps this entry until an uncached read
    shows a different token, which proves that the change can no longer happen. Several entries may exist at once.
    """

    object: str
    token: str


@frozen
class Retained:
    """An old revision that is kept running for `delay_s` seconds, or indefinitely if that is None.

    `since` is when its scale-down timer started, or None if the timer is not running.
    """

    revision: RevisionId
    delay_s: int | None
    since: datetime | None = None


@frozen
class LayerMemory:
    """The state that the record keeps about one router's active or preview route.

    `on` is the revision that the route was last confirmed to reach, and `converged_at` is when that was confirmed.
    `off_since` is when the route stopped matching the desired revision. `heals` counts how many times in a row another
    process has changed the route, and sets the backoff for reverting such changes.

    Other entries, such as those under `time/` or `retirement/`, are not routes, but notes of the state machine.
    """

    name: str
    on: RevisionId | None = None
    converged_at: datetime | None = None
    off_since: datetime | None = None
    heals: int = 0


@frozen
class Entry:
    """One history entry: what happened, when, who did it and why."""

    at: datetime
    what: str
    revision: RevisionId | None
    by: str = ""
    why: str = ""


@frozen
class Record:
    """The persistent state of one rollout.

    - `adopted`: False until the workloads and all routers have been observed together once.
    - `stable`: the revision that was last promoted.
    - `current`: the revision of the latest attempt, whether running or finished.
    - `previous`: the revision that an abort after promotion rolls back to.
    - `asked`: the keys of the measurements and hooks that gates requested and that have not finished.
    - `runs`: the analysis runs of earlier attempts.
    - `may_show`: the revisions that any router may route to, now or once a requested switch takes effect.
    - `proven`: the revisions that were stable and were never aborted or undone.
    """

    phase: Phase
    adopted: bool = False
    stable: RevisionId | None = None
    current: RevisionId | None = None
    previous: RevisionId | None = None
    attempt: int = 0
    waiver: Waiver | None = None
    request: Request | None = None
    gates: tuple[GateMemory, ...] = ()
    approvals: tuple[Approval, ...] = ()
    asked: tuple[Key, ...] = ()
    outcomes: tuple[Outcome, ...] = ()
    runs: tuple[AnalysisRun, ...] = ()
    outstanding: tuple[Write, ...] = ()
    may_show: tuple[RevisionId, ...] = ()
    retained: tuple[Retained, ...] = ()
    layers: tuple[LayerMemory, ...] = ()
    proven: tuple[RevisionId, ...] = ()
    dead_since: datetime | None = None
    history: tuple[Entry, ...] = ()
    saved_at: datetime | None = None
    schema: int = SCHEMA

    @staticmethod
    def new(now: datetime) -> Record:
        """Return the initial record for a rollout that has no saved state."""
        return Record(Progressing(None, now, "observing the current state"))

    def layer(self, name: str) -> LayerMemory:
        """Return what the record stores about one router's active or preview route, such as when it last switched.

        `name` is the router's name for the active route, or `NAME/preview` for the preview route. If nothing is stored
        for the route yet, return a blank entry.
        """
        for memory in self.layers:
            if memory.name == name:
                return memory
        return LayerMemory(name)

    def approved(self, gate: str) -> Approval | None:
        """Return the approval of this gate for the current revision and attempt, or None."""
        for entry in self.approvals:
            if (entry.gate, entry.revision, entry.attempt) == (gate, self.current, self.attempt) and not entry.again:
                return entry
        return None

    def ended_runs(self, now: datetime, why: str) -> Record:
        """Return a copy of the record in which every unfinished analysis run has ended as inconclusive.

        `now` is stored as the end time, and `why` as the reason.
        """
        if not any(memory.run and not memory.run.phase.is_terminal for memory in self.gates):
            return self
        gates = (evolve(memory, run=memory.run.ended(now, why)) if memory.run else memory for memory in self.gates)
        return evolve(self, gates=tuple(gates))

    def asked_again(self, gate: str) -> int:
        """Return how many times an operator has requested a rerun of this gate in the current attempt."""
        key = (gate, self.current, self.attempt)
        return sum((entry.gate, entry.revision, entry.attempt) == key and entry.again for entry in self.approvals)

    def waived(self) -> Waiver | None:
        """Return the reason why the current attempt skips its gates (such as promote-full), or None if it does not."""
        waiver = self.waiver
        return waiver if waiver and (waiver.revision, waiver.attempt) == (self.current, self.attempt) else None


def elapsed(since: datetime, now: datetime) -> timedelta:
    """Return the time from `since` to `now`. The result is never negative, even if the clock was set back."""
    return max(now - since, timedelta(0))


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
