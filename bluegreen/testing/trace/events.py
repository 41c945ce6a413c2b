"""The data types of a trace, which is the event log of a simulated release.

Each event is logged with the actual state of the routers, the revisions and the record just after it.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from attrs import frozen

from bluegreen.core.actions import Action
from bluegreen.core.decide import Decision
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, RevisionState, RouterState, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Event, SnapshotTaken

TraceEvent = Event | str
"""An engine event, or a text note that describes an external action."""


@frozen
class TrueLayer:
    """The actual state of a simulated router: where it sends live traffic, and its concurrency token (`version`)."""

    active: Shown
    version: str


@frozen
class TrueRevision:
    """The actual state of a simulated revision: desired and available replicas, and its concurrency token."""

    replicas: int
    available: int
    version: str


@frozen
class Truth:
    """The actual state of the simulated routers, revisions and record, which may differ from what an engine saw."""

    layers: Mapping[str, TrueLayer]
    revisions: Mapping[RevisionId, TrueRevision]
    record: Record | None

    def shows(self, layer: str) -> Shown:
        """Return the destination of live traffic on the router named `layer`.

        The destination is a revision ID, or a special value such as `NOTHING` (no pods) or `EVERYTHING` (all pods).
        """
        return self.layers[layer].active

    def replicas(self, revision: RevisionId) -> int:
        """Return the revision's desired replica count, or 0 if the revision does not exist."""
        return self.revisions[revision].replicas if revision in self.revisions else 0

    def available(self, revision: RevisionId | None) -> int:
        """Return the revision's available replica count, or 0 if the revision does not exist."""
        return self.revisions[revision].available if revision is not None and revision in self.revisions else 0


@frozen
class Moment:
    """One entry in a simulation's event log.

    It holds the event, who caused it, the simulated time in seconds, and the actual state after the event (`truth`).
    """

    number: int
    at_s: float
    who: str
    event: TraceEvent
    truth: Truth


@frozen
class Turn:
    """One reconcile pass of an engine, as logged in a simulation: the snapshot it took and the decision it made.

    `who` is the engine's name, `look` holds the snapshot, and `number` is the decision's position in the event log.
    """

    number: int
    at_s: float
    who: str
    look: SnapshotTaken
    decision: Decision

    @cached_property
    def layers(self) -> dict[str, RouterState]:
        """The state of each router in this snapshot, by name. Routers whose read failed or was cached are omitted."""
        observations = [(layer.name, layer.seen) for layer in self.look.snapshot.layers]
        return {name: read.value for name, read in observations if isinstance(read, Observed) and read.live}

    @cached_property
    def revisions(self) -> dict[RevisionId, RevisionState] | None:
        """The state of each revision in this snapshot, or None if the workloads read failed or came from a cache."""
        read = self.look.snapshot.workloads
        return {state.id: state for state in read.value.revisions} if isinstance(read, Observed) and read.live else None


@frozen
class Landed:
    """An engine's action that took effect in a test, with the actual state of the backend before and after it.

    `turn` holds the snapshot and the decision that led to the action. `number` is the action's position in the log.
    """

    number: int
    at_s: float
    turn: Turn
    action: Action
    before: Truth
    after: Truth
