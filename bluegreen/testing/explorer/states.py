"""The model checker's state types. They are small and immutable, so that duplicate states are cheap to detect.

`InternTable` gives each state an integer ID. Routers and revisions are referred to by index, routers first.

The model does not store the values of concurrency tokens (like resourceVersion). It only needs to know whether a token
is still current, so it stores one bit: whether the object is unchanged since the engine read it.
"""

from __future__ import annotations

from typing import Generic, NamedTuple, TypeAlias, TypeVar

T = TypeVar("T")

NO_REVISION = -1
ALL_REVISIONS = -2
NO_SLOT = -3
"""Codes for a route that does not lead to one revision: it leads to no pods, to all pods, or does not exist."""
NOT_NEEDED = -1
"""The value of `LayerState.prepared` for a router that can route to any revision without configuring a backend.

Any other value is a bit mask of the revisions for which the router has a backend.
"""
FRESH = 1
STALE = 2
"""Flags for unconfirmed writes to an object: `FRESH` if one carries its current concurrency token, else `STALE`."""
WORKLOADS = 0
"""The index of the workloads among the components that a snapshot reads. The routers follow, from index 1."""
RUNNING = 0
CANCELLED = -1
"""Status codes of a measurement or hook. A finished one has the 1-based index of its result in `Scope.answers`."""

ReplicaCounts: TypeAlias = tuple[int, int] | None
"""A revision's desired and available replica counts, or None if the revision does not exist."""
Workloads: TypeAlias = tuple[ReplicaCounts, ...]


class LayerState(NamedTuple):
    """The observable state of a router."""

    active: int
    preview: int = NO_SLOT
    converged: bool = True
    prepared: int = NOT_NEEDED


class WorldState(NamedTuple):
    """The state that all engines share: the workloads, the routers and the stored record.

    - `outstanding`: for each router and revision, flags for the writes to it that are not yet confirmed. `FRESH` marks
      a write that carries the object's current concurrency token, and `STALE` one with an outdated token.
    - `hidden`: a bit mask of the components (the workloads and each router) that are unreachable.
    - `declared`: the index of the revision that the rollout's pod template specifies.
    - `record_id`: the ID of the stored record.
    - `emptied`: a bit mask of the revisions that an engine scaled down.
    - `engine_routed`: a bit mask of the routers whose active route was last changed by an engine.
    - `late`: the writes that an engine has stopped waiting for and that may still take effect.
    """

    workloads: Workloads
    layers: tuple[LayerState, ...]
    outstanding: tuple[int, ...]
    hidden: int = 0
    declared: int = 0
    record_id: int = 0
    emptied: int = 0
    engine_routed: int = 0
    late: tuple[PendingAction, ...] = ()


class PendingAction(NamedTuple):
    """An action that an engine has decided on, but that has not taken effect yet.

    - `on`: the index of the router, revision, measurement or hook that it acts on.
    - `amount`: the replica count, or a bit mask of the revisions to configure router backends for.
    - `attempt`: the attempt number of a write that promotes a revision, otherwise 0.
    - `seen`: the router's state when the action was decided.
    """

    kind: str
    on: int
    revision: int = 0
    amount: int = 0
    attempt: int = 0
    seen: LayerState | None = None


class ObservedPart(NamedTuple):
    """What a modelled engine got when it read one router, or the workloads (all revisions).

    - `value`: the state that was read, or None if the read failed.
    - `fresh`: one bit for the router, or one per revision. It is set if that object is unchanged since the read.
    - `outstanding`: flags for the unconfirmed writes to each of those objects at the time of the read. It is None if
      the engine has not loaded the record yet, because the record is what lists those writes.
    """

    value: LayerState | Workloads | None
    fresh: int
    outstanding: tuple[int, ...] | None


class LoadedRecord(NamedTuple):
    """A modelled engine's outdated copy of the record, kept after someone else has saved a newer one.

    It is only needed in searches that turn off conflict checks, where the engine can overwrite the newer record.
    """

    record_id: int
    outstanding: tuple[int, ...]
    declared: int


class EngineState(NamedTuple):
    """The in-memory state of one engine in the model checker. It is lost in a crash.

    - `age`: the uptime of its process, in seconds.
    - `tasks`: its measurements and hooks.
    - `observed`: its reads of routers and workloads that have since become outdated. Reads that are still accurate are
      not stored, because repeating them gives the same result.
    - `pending`: the actions that it is about to run. An engine never has both `observed` and `pending`.
    - `cache`: the outdated values that its watch cache may still return, or None if it has no such cache.
    """

    age: float
    tasks: tuple[tuple[int, int], ...] = ()
    observed: tuple[ObservedPart | None, ...] | None = None
    pending: tuple[PendingAction, ...] = ()
    loaded: LoadedRecord | None = None
    cache: tuple[ObservedPart | None, ...] | None = None


class Change(NamedTuple):
    """Describes one change in the model, so that the model checker can compute how it affects each running engine.

    `part` says what changed, and which other fields apply:

    - The index of a router or of the workloads. `before` and `after` are the old and new values. `rewritten` is a bit
      mask that says which revisions, or whether the router, got a new concurrency token.
    - `RECORD`: the record was saved. `loaded` is the previous record. `decided` is set if an engine, not a user, saved.
    - `TIME`: time advanced by `seconds`.
    """

    part: int
    before: ObservedPart | None = None
    after: ObservedPart | None = None
    rewritten: int = 0
    loaded: LoadedRecord | None = None
    seconds: float = 0.0
    decided: bool = False


RECORD = -1
TIME = -2


class WorldTransition(NamedTuple):
    """One step of the model, such as an engine saving the record or a pod failing.

    - `label`: a description of the step, worded as a command of a counterexample's replay script.
    - `world`: the ID of the resulting state of the workloads, routers and record.
    - `engine`: the ID of the new state of the engine that took the step, or -1 if no engine did.
    - `change`: the ID of the `Change` that other engines can notice, or 0 for none.
    - `cost`: the index in `Scope.costs` of the limit that the step counts against, or 0 for none.
    - `violation`: a description of the invariant that the step violates, if any.
    """

    label: str
    world: int
    engine: int
    change: int = 0
    cost: int = 0
    violation: str = ""


class InternTable(Generic[T]):
    """Assigns a number to each distinct value. Equal values get the same number."""

    def __init__(self) -> None:
        self._numbers: dict[T, int] = {}
        self.values: list[T] = []

    def intern(self, value: T) -> int:
        """Return the value's integer ID. A value that is not in the table yet gets the next free ID, from 0."""
        number = self._numbers.get(value)
        if number is None:
            number = self._numbers[value] = len(self.values)
            self.values.append(value)
        return number

    def __len__(self) -> int:
        return len(self.values)
