"""The data types of a trace: moments, and the actual state of the world at each moment."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import TypeAlias

from attrs import frozen

from bluegreen.core.actions import Action
from bluegreen.core.decide import Decision
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, RevisionState, RouterState, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Event, SnapshotTaken

TraceEvent: TypeAlias = Event | str
"""An engine event, or a text note that describes an external action."""


@frozen
class TrueLayer:
    """The actual state of a router: the target of its active slot, and its version."""

    active: Shown
    version: str


@frozen
class TrueRevision:
    """The actual state of a revision: its desired replicas, its available replicas and its version."""

    replicas: int
    available: int
    version: str


@frozen
class Truth:
    """The actual state of the simulated world at one moment, regardless of what any engine has observed."""

    layers: Mapping[str, TrueLayer]
    revisions: Mapping[RevisionId, TrueRevision]
    record: Record | None

    def shows(self, layer: str) -> Shown:
        """Return the target of the router's active slot."""
        return self.layers[layer].active

    def replicas(self, revision: RevisionId) -> int:
        """Return the revision's desired replica count, or 0 if the revision does not exist."""
        return self.revisions[revision].replicas if revision in self.revisions else 0

    def available(self, revision: RevisionId | None) -> int:
        """Return the revision's available replica count, or 0 if the revision does not exist."""
        return self.revisions[revision].available if revision is not None and revision in self.revisions else 0


@frozen
class Moment:
    """One event in a trace, with its time on the world's clock (`at_s`) and the actual state right after it."""

    number: int
    at_s: float
    who: str
    event: TraceEvent
    truth: Truth


@frozen
class Turn:
    """One observation by an engine and the decision made from it. `number` is the decision's moment number."""

    number: int
    at_s: float
    who: str
    look: SnapshotTaken
    decision: Decision

    @cached_property
    def layers(self) -> dict[str, RouterState]:
        """The routers that this turn observed with an uncached read, by name."""
        observations = [(layer.name, layer.seen) for layer in self.look.snapshot.layers]
        return {name: read.value for name, read in observations if isinstance(read, Observed) and read.live}

    @cached_property
    def revisions(self) -> dict[RevisionId, RevisionState] | None:
        """The revisions that this turn observed with an uncached read, or None if the read failed or was cached."""
        read = self.look.snapshot.workloads
        return {state.id: state for state in read.value.revisions} if isinstance(read, Observed) and read.live else None


@frozen
class Landed:
    """An action that took effect, possibly late, with the turn that decided it and the state before and after."""

    number: int
    at_s: float
    turn: Turn
    action: Action
    before: Truth
    after: Truth
