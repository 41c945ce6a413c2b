"""The simulated environment (`World`) behind the in-memory backend: revisions, routers and a stored record.

`World` is public so that you can test a rollout policy against it. To test the policy under failures, inject faults
with `World.before`, `fail`, `point_elsewhere`, `blind` and `refuse`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping

from bluegreen.backends.memory.objects import NEVER, MemoryLayer, MemoryRevision, Replica, setting_for
from bluegreen.core.record import Record
from bluegreen.core.snapshot import NOTHING, RevisionState, Shown, Slot
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.errors import BackendError
from bluegreen.ports import Stored

_WRITES = (" point", " prepare", " ensure", " retire", " forget", " save")


class World:
    """The simulated state that the in-memory adapters act on. Several engines may share one instance.

    `ready_after_s` is the number of seconds a new replica takes to become ready. `set_ready_after` overrides it for one
    image. `stops_after_s` is the number of seconds that a replica keeps terminating after it is scaled down or deleted.

    `dependencies` are the worlds of the rollouts that the policy's `after` names. They are only read. Instances share
    no other state.

    To inject faults, set `before` to an async function. It is awaited before every adapter call, and may delay the call
    or raise. It receives the call's name, such as `"records save"`, or `"layer edge point"` for a traffic switch on the
    router named `edge`.
    """

    def __init__(
        self,
        rollout: Rollout,
        *,
        ready_after_s: float = 0.0,
        clock: Callable[[], float] | None = None,
        stops_after_s: float = 0.0,
        dependencies: Iterable[World] = (),
    ) -> None:
        self.key = (rollout.name, rollout.namespace)
        self.dependencies = list(dependencies)
        self.stops_after_s = stops_after_s
        self.stops_at: dict[RevisionId, float] = {}
        """The time at which each revision's last terminating replica is gone."""
        self._last_number = 0
        self._clock = clock
        self.ready_after_s = ready_after_s
        self.revisions: dict[RevisionId, MemoryRevision] = {}
        self.layers = {router.name: MemoryLayer(router.name, self.token()) for router in rollout.policy.routers}
        """The simulated routers by name. Their `active` and `preview` attributes are the destinations of the routes."""
        self.min_ready_seconds = rollout.min_ready_seconds
        self.stored = Stored(self.token())
        self.before: Callable[[str], Awaitable[None]] | None = None
        self.changes: Counter[str] = Counter()
        self.capacity: int | None = None
        self.write_s = 0.0
        """Seconds that each write takes. A write that is cancelled earlier has no effect."""
        self.marks_stable = True
        """Whether saving a record marks its stable revision (`RevisionState.marked_stable`)."""
        self.restorable: dict[RevisionId, MemoryRevision] = {}
        self.restarting: set[RevisionId] = set()
        """The revisions whose new replicas are restarted when they die, instead of failing permanently."""
        self._away_revisions: dict[str, MemoryRevision] = {}
        self._away_routes: dict[str, tuple[Shown, Shown]] = {}
        self._gated: dict[str, float] = {}
        self._blind: dict[str, str] = {}
        self._refused: dict[str, int] = {}
        self._ready_after: dict[str, float] = {}
        self._dies_after: dict[str, float] = {}
        self._gives_up_after: dict[str, float] = {}
        # A dict keeps the waiters in arrival order. The order of a set of futures would differ between runs.
        self._waiting: dict[str, dict[asyncio.Future[None], None]] = {}

    # Methods for the adapters.

    def time(self) -> float:
        """Return the current time in seconds, from the `clock` given to the constructor or else from the event loop."""
        return self._clock() if self._clock else asyncio.get_running_loop().time()

    def token(self) -> str:
        """Return a new, unique concurrency token (like resourceVersion) for a simulated object."""
        return f"v{self._next_number()}"

    def _next_number(self) -> int:
        self._last_number += 1
        return self._last_number

    def touch(self, what: str) -> None:
        """Notify the watchers of `what` that it changed. `what` is `"workloads"`, `"records"` or a router's name."""
        self.changes[what] += 1
        for waiting in self._waiting.pop(what, {}):
            if not waiting.done():
                waiting.set_result(None)

    async def call(self, name: str) -> None:
        """Apply the delays and faults that a test has injected for the adapter call `name`, such as `"records save"`.

        Every method of the in-memory adapters that reads or writes state calls this first.
        """
        if self.before is not None:
            await self.before(name)
        if self.write_s and name.endswith(_WRITES):
            await asyncio.sleep(self.write_s)
        what = name.rsplit(" ", 1)[0]
        if self._away_routes and what.removeprefix("layer ") in self._away_routes:
            raise BackendError("not found")
        if what in self._blind:
            raise BackendError(self._blind[what])
        if self._refused.get(name, 0):
            self._refused[name] -= 1
            raise BackendError(f"{name}: refused")

    async def changed(self, what: str, since: int) -> None:
        """Wait until `what` changes. `what` is `"workloads"`, `"records"` or a router's name.

        `self.changes[what]` counts its changes, and `since` is the count that the caller last saw. Timed events, such
        as a replica becoming ready, also count as changes.
        """
        if self.changes[what] != since:
            return
        waiting = asyncio.get_running_loop().create_future()
        self._waiting.setdefault(what, {})[waiting] = None
        due = self._next_change(what)
        try:
            async with asyncio.timeout(None if due is None else max(due - self.time(), 0.0)):
                await waiting
        except TimeoutError:
            await self._sleep_until(due)
            self.changes[what] += 1
        finally:
            self._waiting.get(what, {}).pop(waiting, None)

    async def _sleep_until(self, due: float | None) -> None:
        """Sleep until the time `due`, sleeping again if the timer fires early.

        Under a simulated clock, returning slightly early would make the caller loop forever.
        """
        if due is not None and (remaining := due - self.time()) > 0:
            await asyncio.sleep(remaining)
            await self._sleep_until(due)

    def _next_change(self, what: str) -> float | None:
        now = self.time()
        times = list[float]()
        if what == "workloads":
            replicas = [replica for rev in self.revisions.values() for replica in rev.replicas]
            for replica in replicas:
                replica.advance(now)
            times = [at for replica in replicas for at in (replica.ready_at + self.min_ready_seconds, replica.dies_at)]
            times += [replica.ready_at for replica in replicas if replica.gated]
            times += [rev.asked_at + rev.gives_up_after_s for rev in self.revisions.values()]
            times += self.stops_at.values()
        elif what in self.layers:
            times = [self.layers[what].converged_at, *self.layers[what].connected.values()]
        return min((at for at in times if now < at < NEVER), default=None)

    def new_replica(self, revision: MemoryRevision) -> Replica:
        """Create a replica that starts now and has a unique address."""
        number = self._next_number()
        address = f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}:80"
        ready_at = self.time() + revision.ready_after_s
        gated = bool(self._gated and setting_for(revision.template, self._gated, False))
        gated = gated and not self._is_routed(revision.id)
        restart = (revision.ready_after_s, revision.dies_after_s) if revision.id in self.restarting else None
        return Replica(ready_at, address, ready_at + revision.dies_after_s, gated, restart)

    def _is_routed(self, revision: RevisionId) -> bool:
        return any(layer.selects(revision) for layer in self.layers.values())

    def _start_replicas(self) -> None:
        """Start missing replicas while there is capacity, for the oldest revision first."""
        free = NEVER if self.capacity is None else self.capacity
        free -= sum(len(revision.replicas) for revision in self.revisions.values())
        for revision in sorted(self.revisions.values(), key=lambda revision: revision.ordinal):
            while len(revision.replicas) < revision.wanted and free > 0:
                revision.replicas.append(self.new_replica(revision))
                free -= 1
        self.touch("workloads")

    def _stop_replicas(self, revision: MemoryRevision, keep: int) -> None:
        if self.stops_after_s and revision.replicas[keep:]:
            self.stops_at[revision.id] = self.time() + self.stops_after_s
        del revision.replicas[keep:]

    def _open_readiness_gates(self) -> None:
        for revision in self.revisions.values():
            for replica in revision.replicas:
                if replica.gated and self._is_routed(revision.id):
                    replica.gated = False
                    replica.ready_at = max(replica.ready_at, self.time())
                    self.touch("workloads")

    def mark_stable(self, stable: RevisionId | None) -> None:
        """Move the stable mark to the revision `stable`, if that exists. Saving a record calls this."""
        if self.marks_stable and stable in self.revisions:
            for revision in self.revisions.values():
                revision.marked_stable = revision.id == stable

    def available(self, revision: RevisionId) -> list[Replica]:
        """Return the revision's currently available replicas."""
        rev = self.revisions.get(revision)
        now = self.time()
        return [replica for replica in rev.replicas if replica.ready(now, self.min_ready_seconds)] if rev else []

    def state(self, revision: MemoryRevision) -> RevisionState:
        """Return the revision's state as the engine observes it."""
        return revision.state(self.time(), self.min_ready_seconds)

    def ready_after(self, template: Mapping[str, JSON]) -> float:
        """Return the seconds that a replica of this template takes to become ready."""
        return setting_for(template, self._ready_after, self.ready_after_s)

    def dies_after(self, template: Mapping[str, JSON]) -> float:
        """Return the seconds that a replica of this template stays ready before it fails permanently."""
        return setting_for(template, self._dies_after, NEVER)

    def gives_up_after(self, template: Mapping[str, JSON]) -> float:
        """Return how many seconds a revision of this template may stay unready before it reports a start failure."""
        return setting_for(template, self._gives_up_after, NEVER)

    # Methods for scripting a scenario.

    def set_ready_after(self, build: str, seconds: float) -> None:
        """Set how long replicas take to become ready. `build` is the image name or revision ID that this applies to.

        Pass `NEVER` as `seconds` to simulate a broken image.
        """
        self._ready_after[build] = seconds

    def set_dies_after(self, build: str, seconds: float) -> None:
        """Make replicas fail permanently `seconds` after they become ready.

        `build` is the image name or revision ID that this applies to.
        """
        self._dies_after[build] = seconds

    def set_gives_up_after(self, build: str, seconds: float) -> None:
        """Make a revision report that it cannot start if none of its replicas is ready after `seconds`.

        `build` is the image name or revision ID that this applies to.
        """
        self._gives_up_after[build] = seconds

    def set_needs_traffic(self, build: str) -> None:
        """Make new replicas become ready only once a route selects them. `build` is an image name or revision ID."""
        self._gated[build] = True

    def set_capacity(self, replicas: int | None) -> None:
        """Limit the total number of replicas, as a quota does. None removes the limit.

        Replicas that already run are kept. Others are rejected, and start when capacity becomes free.
        """
        self.capacity = replicas
        self._start_replicas()

    def mend(self) -> None:
        """End the injected faults: let adapter calls succeed again, and make failed replicas ready.

        Replicas of an image or revision that is configured never to become ready stay unready. The capacity stays too.
        """
        self.write_s = 0.0
        for name in (*self._away_revisions, *self._away_routes):
            self.put_back(name)
        for what in list(self._blind):
            self.see(what)
        self._refused.clear()
        for revision in self.revisions.values():
            if revision.ready_after_s < NEVER and any(replica.ready_at == NEVER for replica in revision.replicas):
                self.recover(revision.id)

    def fail(self, revision: RevisionId, count: int | None = None, *, for_s: float = NEVER) -> None:
        """Make `count` replicas of the revision (by default all) fail their probe for `for_s` seconds."""
        replicas = self.revisions[revision].replicas
        for replica in replicas[: len(replicas) if count is None else count]:
            replica.advance(self.time())
            replica.ready_at = self.time() + for_s
        self.touch("workloads")

    def recover(self, revision: RevisionId) -> None:
        """Make all replicas of the revision ready immediately."""
        for replica in self.revisions[revision].replicas:
            replica.ready_at = self.time()
        self.touch("workloads")

    def point_elsewhere(self, layer: str, shown: Shown, *, slot: Slot = Slot.ACTIVE) -> None:
        """Simulate another process switching the active or preview route (`slot`) of the router named `layer`.

        `shown` is the new destination, such as a revision ID.
        """
        self.show(layer, slot, shown)

    def show(self, layer: str, slot: Slot, shown: Shown) -> None:
        """Point a route of the simulated router named `layer` at a new destination.

        `slot` selects the active or the preview route. `shown` is the destination, such as a revision ID. The router
        gets a new concurrency token (like resourceVersion). A change to the active route takes the router's
        `converge_after_s` seconds to propagate.
        """
        router = self.layers[layer]
        router.version = self.token()
        if slot is Slot.PREVIEW:
            router.preview = shown
        else:
            if router.active != shown and isinstance(router.active, str):
                router.connected[router.active] = self.time() + router.drains_after_s
            router.active = shown
            router.converged_at = self.time() + router.converge_after_s
        self.touch(layer)
        self._open_readiness_gates()

    def scale_elsewhere(self, revision: RevisionId, replicas: int) -> None:
        """Simulate another process scaling a revision."""
        self.scale(self.revisions[revision], replicas)

    def scale(self, revision: MemoryRevision, replicas: int) -> None:
        """Set a revision's replica count, and give it a new concurrency token (like resourceVersion)."""
        revision.wanted = replicas
        revision.version = self.token()
        self._stop_replicas(revision, replicas)
        self._start_replicas()

    def delete_elsewhere(self, revision: RevisionId, *, restorable: bool = False) -> None:
        """Simulate another process deleting a revision and all its replicas.

        If `restorable` is true, the backend remembers the revision's template and can create the revision again.
        """
        deleted = self.revisions.pop(revision)
        self._stop_replicas(deleted, 0)
        if restorable:
            self.restorable[revision] = deleted
        self._start_replicas()

    def lose_record(self) -> None:
        """Delete the stored record, as restoring a backup without status does. The rollout is kept."""
        self.stored = Stored(self.token(), None, self.stored.rollout)
        self.restorable.clear()
        self.touch("records")

    def take_away(self, name: str) -> None:
        """Remove the revision or router `name` until `put_back`. Calls to a missing router fail."""
        if name in self.layers:
            self._away_routes.setdefault(name, (self.layers[name].active, self.layers[name].preview))
            for slot in Slot:
                self.show(name, slot, NOTHING)
        else:
            self._away_revisions[name] = self.revisions[RevisionId(name)]
            self.delete_elsewhere(RevisionId(name))

    def is_away(self, name: str) -> bool:
        """Return True if `take_away` has removed the revision or router `name`, and it has not been put back."""
        return name in self._away_revisions or name in self._away_routes

    def put_back(self, name: str, shown: Shown | None = None) -> None:
        """Restore the revision or router that `take_away` removed, unless it exists again.

        A revision starts new replicas. A router gets its old routes, or else `shown` as the destination of both.
        """
        if routes := self._away_routes.pop(name, None):
            for slot, old in zip(Slot, routes, strict=True):
                self.show(name, slot, shown or old)
        elif (revision := self._away_revisions.pop(name, None)) and revision.id not in self.revisions:
            self.revisions[revision.id] = revision
            revision.asked_at = self.time()
            self.scale(revision, revision.wanted)

    def blind(self, what: str, error: str = "connection refused") -> None:
        """Simulate an outage: make all calls to the component `what` fail, until `see(what)` ends the outage.

        `what` is `"workloads"`, `"records"`, or `"layer NAME"` for the router with that name.
        """
        self._blind[what] = error
        self.touch(what.removeprefix("layer "))

    def see(self, what: str) -> None:
        """End a simulated outage that `blind` started, so that calls to the component `what` succeed again."""
        self._blind.pop(what, None)
        self.touch(what.removeprefix("layer "))

    def refuse(self, call: str, times: int = 1) -> None:
        """Inject a fault: make the adapter call named `call` fail the next `times` times.

        Examples of names are `"records save"`, and `"layer edge point"` for a traffic switch on the router `edge`.
        """
        self._refused[call] = self._refused.get(call, 0) + times

    # Methods for assertions in tests.

    def live(self) -> dict[str, Shown]:
        """Return where each router sends live traffic, keyed by router name."""
        return {name: layer.active for name, layer in self.layers.items()}

    @property
    def record(self) -> Record | None:
        """The stored record."""
        return self.stored.record
