"""The states of the search: small, immutable, and equal for the same situation; `InternTable` gives each a number.

A token is never named. Whoever holds one (a look, an action that is about to begin, a write that may still land)
holds one bit instead: nobody has written the object since. Objects are numbered, the layers first, then the revisions.
"""

from __future__ import annotations

from typing import Generic, NamedTuple, TypeAlias, TypeVar

T = TypeVar("T")

NO_REVISION = -1
ALL_REVISIONS = -2
NO_SLOT = -3
"""What a slot may show besides the number of a revision."""
NOT_NEEDED = -1
"""A layer that needs no preparing; else the bits of the revisions that it is prepared for."""
FRESH = 1
STALE = 2
"""Bits of what is outstanding on an object: writes on its present token, and writes on earlier ones."""
WORKLOADS = 0
"""The first part of a look; the layers follow."""
RUNNING = 0
CANCELLED = -1
"""How a measurement or hook stands; from 1 on it is the number of its answer."""

ReplicaCounts: TypeAlias = tuple[int, int] | None
"""A revision: replicas asked for, replicas available; None = there is no such revision."""
Workloads: TypeAlias = tuple[ReplicaCounts, ...]


class LayerState(NamedTuple):
    """What a look shows of a layer."""

    active: int
    preview: int = NO_SLOT
    converged: bool = True
    prepared: int = NOT_NEEDED


class WorldState(NamedTuple):
    """All that engines share: the world, and the record that is stored.

    `outstanding` has the bits of each object, `hidden` those of the parts that cannot be observed; `declared` is the
    revision of the declared template, `record_id` the record's number. `emptied` are the bits of the revisions that an
    engine scaled down, `ours` those of the layers that show what an engine made them show.
    `late` are the actions that an engine has given up, and that may still land.
    """

    workloads: Workloads
    layers: tuple[LayerState, ...]
    outstanding: tuple[int, ...]
    hidden: int = 0
    declared: int = 0
    record_id: int = 0
    emptied: int = 0
    ours: int = 0
    late: tuple[PendingAction, ...] = ()


class PendingAction(NamedTuple):
    """An action that is saved and has not begun.

    `on` is the layer, the revision or the number of the key; `amount` the replicas, or the bits of the targets;
    `attempt` that of a write that goes forward, else 0. `seen` is what the layer showed when it was decided.
    """

    kind: str
    on: int
    revision: int = 0
    amount: int = 0
    attempt: int = 0
    seen: LayerState | None = None


class ObservedPart(NamedTuple):
    """A part of a look, as it was when it was read.

    `fresh` are the bits of its objects (one for a layer) that nobody wrote since, `outstanding` what was so on
    each of them then; None when that has to be taken from the record as it is in the end.
    """

    value: LayerState | Workloads | None
    fresh: int
    outstanding: tuple[int, ...] | None


class LoadedRecord(NamedTuple):
    """A record as it was loaded, for a world in which a save does not notice that it changed since."""

    record_id: int
    outstanding: tuple[int, ...]
    declared: int


class EngineState(NamedTuple):
    """What one engine knows and has not saved.

    `age` is how long its process has lived, in seconds; `tasks` are its measurements and hooks. `observed` are the
    parts of a look that were read and have changed since (a part that has not changed reads now as it did then);
    `pending` is what it is about to do. It never has both. `cache` has the parts that a followed cache may still show
    though they have changed; None: it has no such cache.
    """

    age: float
    tasks: tuple[tuple[int, int], ...] = ()
    observed: tuple[ObservedPart | None, ...] | None = None
    pending: tuple[PendingAction, ...] = ()
    loaded: LoadedRecord | None = None
    cache: tuple[ObservedPart | None, ...] | None = None


class Change(NamedTuple):
    """A change, as far as another engine may notice: it may have read `part` just before.

    `rewritten` are the bits of that part's objects whose tokens changed. A part of -1: the record changed, from
    `loaded`; by a person, unless it was `decided`. A part of -2: time passed, `seconds` of it.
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
    """A step from one world to another. `engine` is the state after it of the engine that took it, -1 when none did.

    `change` is the number of what others notice (0: nothing), `cost` of what it takes from the budget (0: nothing).
    `harm` says which invariant it breaks, in words.
    """

    label: str
    world: int
    engine: int
    change: int = 0
    cost: int = 0
    harm: str = ""


class InternTable(Generic[T]):
    """Interns values: equal ones have the same number."""

    def __init__(self) -> None:
        self._numbers: dict[T, int] = {}
        self.values: list[T] = []

    def intern(self, value: T) -> int:
        """The value's number, from 0 on in the order in which they came."""
        found = self._numbers.get(value)
        if found is None:
            found = self._numbers[value] = len(self.values)
            self.values.append(value)
        return found

    def __len__(self) -> int:
        return len(self.values)
