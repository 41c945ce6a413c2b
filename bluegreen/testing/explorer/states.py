"""The states of the search. They are small and immutable, and equal situations have equal states.

`InternTable` gives each state a number. Objects are numbered too: first the routers, then the revisions.

Object versions are never stored. Whatever holds a version (an observation, an action about to start, or a write in
flight) holds one bit instead, which is set if the object has not been written since.
"""

from __future__ import annotations

from typing import Generic, NamedTuple, TypeAlias, TypeVar

T = TypeVar("T")

NO_REVISION = -1
ALL_REVISIONS = -2
NO_SLOT = -3
"""The values that a slot can have other than a revision number."""
NOT_NEEDED = -1
"""The `prepared` value of a router that needs no preparing. Other values are bit masks of prepared revisions."""
FRESH = 1
STALE = 2
"""An object's pending-write bits: `FRESH` for writes on its current version, `STALE` for writes on earlier ones."""
WORKLOADS = 0
"""The part number of the workloads in an observation. The routers follow, from 1."""
RUNNING = 0
CANCELLED = -1
"""The status of a measurement or hook. Values from 1 are the 1-based index of its result in `Scope.answers`."""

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

    - `outstanding`: the pending-write bits of each object.
    - `hidden`: a bit mask of the parts that cannot be observed.
    - `declared`: the revision number of the declared template.
    - `record_id`: the number of the stored record.
    - `emptied`: a bit mask of the revisions that an engine scaled down.
    - `engine_routed`: a bit mask of the routers whose target was set by an engine.
    - `late`: the actions that an engine has abandoned and that may still take effect.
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
    """An action whose decision is saved but that has not started.

    - `on`: the number of the router, the revision or the key.
    - `amount`: the replica count, or a bit mask of the targets to prepare.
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
    """One part of an observation, as it was when it was read.

    `fresh` is a bit mask of the part's objects (a router is one object) that have not been written since.
    `outstanding` holds each object's pending-write bits at the time of the read. It is None if they must be taken from
    the record that the engine eventually loads.
    """

    value: LayerState | Workloads | None
    fresh: int
    outstanding: tuple[int, ...] | None


class LoadedRecord(NamedTuple):
    """A record as an engine loaded it. Used only when saves do not detect concurrent changes (`Guards.cas_record`)."""

    record_id: int
    outstanding: tuple[int, ...]
    declared: int


class EngineState(NamedTuple):
    """The unsaved, in-memory state of one engine.

    - `age`: the uptime of its process, in seconds.
    - `tasks`: its measurements and hooks.
    - `observed`: the parts that it has read and that have changed since. An unchanged part can simply be read again.
    - `pending`: the actions that it is about to run. An engine never has both `observed` and `pending`.
    - `cache`: the outdated parts that its watch cache may still return, or None if it has no such cache.
    """

    age: float
    tasks: tuple[tuple[int, int], ...] = ()
    observed: tuple[ObservedPart | None, ...] | None = None
    pending: tuple[PendingAction, ...] = ()
    loaded: LoadedRecord | None = None
    cache: tuple[ObservedPart | None, ...] | None = None


class Change(NamedTuple):
    """A change as another engine can notice it. That engine may have read `part` just before the change.

    `rewritten` is a bit mask of the part's objects whose versions changed. If `part` is `RECORD`, the record changed
    from `loaded`; an engine saved it if `decided` is set, and an operator otherwise. If `part` is `TIME`, time advanced
    by `seconds`.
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
    """A step from one world to another.

    - `engine`: the new state of the engine that took the step, or -1 if no engine did.
    - `change`: the number of the change that other engines can notice, or 0 for none.
    - `cost`: the number of the budget entry that the step uses, or 0 for none.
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
        """Return the value's number. Numbers start at 0, in the order in which values are first interned."""
        number = self._numbers.get(value)
        if number is None:
            number = self._numbers[value] = len(self.values)
            self.values.append(value)
        return number

    def __len__(self) -> int:
        return len(self.values)
