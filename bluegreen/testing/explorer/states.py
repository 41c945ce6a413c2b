"""The model checker's state types. They are small and immutable, so that duplicate states are cheap to detect.

`InternTable` gives each state an integer ID. Routers and revisions are referred to by index, routers first.

The model does not store the values of concurrency tokens (like resourceVersion). It only needs to know whether a token
is still current, so it stores one bit: whether the object is unchanged since the engine read it.
"""

from __future__ import annotations

from typing import NamedTuple

from bluegreen.core.snapshot import DependencyState
from bluegreen.testing.invariants.hold import Watch
from bluegreen.testing.invariants.returns import ReturnLog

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

type ReplicaCounts = tuple[int, ...] | None
"""A revision's desired and available replica counts, or None if the revision does not exist.

A third number follows while some of its replicas are rejected for lack of capacity. A fourth says how often each
unavailable replica has exited, if it has.
"""
type Workloads = tuple[ReplicaCounts, ...]


class LayerState(NamedTuple):
    """The observable state of a router."""

    active: int
    preview: int = NO_SLOT
    converged: bool = True
    prepared: int = NOT_NEEDED


class WorldState(NamedTuple):
    """The part of a model checker state that all engines share: the workloads, the routers and the stored record.

    - `outstanding`: one entry per router and revision, with flags for writes that were requested but not confirmed.
      `FRESH` means that such a write could still succeed, because its concurrency token (like resourceVersion) is
      current. `STALE` means that its token is outdated.
    - `hidden`: a bit mask of the components (the workloads and each router) that are unreachable.
    - `declared`: the index of the revision that the rollout's pod template specifies.
    - `record_id`: the ID of the stored record.
    - `emptied`: a bit mask of the revisions that an engine scaled down.
    - `engine_routed`: a bit mask of the routers whose active route was last changed by an engine.
    - `late`: the writes that an engine has stopped waiting for and that may still take effect.
    - `marked`: once the record has been lost, the index of the revision that the backend has marked as stable.
    - `ungated`: once the record has been lost, a bit mask of the revisions that have yet to pass their gates.
    - `restoring`: the index of a revision that a restore has not brought back yet.
    - `restricted`: whether the release window is closed, or the approvals are missing.
    - `terminating`: a bit mask of the revisions that were scaled to zero, but whose pods have not exited yet.
    - `dependencies`: the observed states of the rollouts in `after`. None means that they are ready.
    - `returns`: the history that invariant 15 needs. It stays empty unless the search has the command `undo`.
    - `watch`: the history that invariant 16 needs.
    - `editing`: the index of the revision that an `undo` has stored as its target, but has yet to declare.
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
    marked: int = NO_REVISION
    ungated: int = 0
    restoring: int = NO_REVISION
    restricted: bool = False
    terminating: int = 0
    dependencies: tuple[DependencyState, ...] | None = None
    returns: ReturnLog = ReturnLog()
    watch: Watch = Watch()
    editing: int = NO_REVISION


class PendingAction(NamedTuple):
    """An action that an engine in the model checker has decided on, but that has not taken effect yet.

    - `on`: the index of the router, revision, measurement or hook that the action applies to.
    - `amount`: for a scaling action, the replica count. For an action that configures a router's backends, a bit mask
      of the revisions that need a backend.
    - `attempt`: for a traffic switch that promotes a revision, the number of the attempt. Otherwise 0.
    - `seen`: the router's state when the action was decided.
    """

    kind: str
    on: int
    revision: int = 0
    amount: int = 0
    attempt: int = 0
    seen: LayerState | None = None


class ObservedPart(NamedTuple):
    """The result of one read by an engine in the model checker. A read covers one router, or all revisions.

    - `value`: the state that was read, or None if the read failed.
    - `fresh`: a bit mask with one bit per object that was read. A bit is set if that object has not changed since.
    - `outstanding`: for each of those objects, flags for the writes that were requested but not yet confirmed at the
      time of the read. The record lists such writes, so this is None until the engine has loaded the record.
    """

    value: LayerState | Workloads | None
    fresh: int
    outstanding: tuple[int, ...] | None


class LoadedRecord(NamedTuple):
    """An outdated copy of the record that an engine in the model checker still holds after a newer one was saved.

    Normally the engine's next save would be rejected as a conflict. The copy matters only in searches that turn off
    conflict checks, where that save overwrites the newer record.
    """

    record_id: int
    outstanding: tuple[int, ...]
    declared: int


class EngineState(NamedTuple):
    """The in-memory state of one engine in the model checker. It is lost in a crash.

    - `age`: the uptime of its process, in seconds.
    - `tasks`: its measurements and hooks.
    - `observed`: the results of its reads of routers and workloads, but only those that are now outdated. An accurate
      result need not be stored, because reading again would give the same result.
    - `pending`: the actions that it has decided on and is about to run. While there are any, `observed` is unset.
    - `cache`: the outdated values that its watch cache may still return, or None if it has no such cache.
    """

    age: float
    tasks: tuple[tuple[int, int], ...] = ()
    observed: tuple[ObservedPart | None, ...] | None = None
    pending: tuple[PendingAction, ...] = ()
    loaded: LoadedRecord | None = None
    cache: tuple[ObservedPart | None, ...] | None = None


class Change(NamedTuple):
    """One change to the model checker's shared state. It is used to work out which of an engine's reads are outdated.

    There are four kinds of change, which `part` distinguishes:

    - A router or the workloads changed, and `part` is that component's index. `before` and `after` are its old and new
      values. `rewritten` is a bit mask of the objects that got a new concurrency token (like resourceVersion).
    - The record was saved, and `part` is `RECORD`. `loaded` is the previous record. `decided` is True if an engine
      saved the record, and False if a user's command did.
    - Time advanced by `seconds`, and `part` is `TIME`.
    - The record was lost, and `part` is `RESTORE`. Every engine starts again.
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
RESTORE = -3


class WorldTransition(NamedTuple):
    """One step in the model checker, such as an engine saving the record or a pod failing.

    - `label`: a description of the step. It is also the command that replays the step in a test script.
    - `world`: the ID of the resulting state of the workloads, routers and record.
    - `engine`: the ID of the new state of the engine that took the step, or -1 if no engine did.
    - `change`: the ID of the `Change` that other engines can notice, or 0 for none.
    - `cost`: a search limits how often some events, such as crashes, may occur. This is the index in `Scope.costs` of
      the limit that the step counts against, or 0 if the step is unlimited.
    - `violation`: a description of the invariant that the step violates, if any.
    """

    label: str
    world: int
    engine: int
    change: int = 0
    cost: int = 0
    violation: str = ""


class InternTable[T]:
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
