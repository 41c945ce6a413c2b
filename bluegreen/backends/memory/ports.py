"""In-memory implementations of the `Workloads`, `Router` and `Records` interfaces, which act on simulated state."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from bluegreen.backends.dependencies import missing
from bluegreen.backends.dropped_values import alike_revision, plain_hash
from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.memory.objects import MemoryRevision, revision_of
from bluegreen.backends.memory.world import World
from bluegreen.core.record import Record
from bluegreen.core.restrictions.dependencies import dependency_state
from bluegreen.core.snapshot import DependencyState, Nothing, RouterState, Slot, Target, WorkloadsState
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.errors import Conflict, RecordConflict
from bluegreen.ports import Stored


class MemoryWorkloads:
    """An in-memory implementation of the `Workloads` interface, which creates and scales simulated revisions."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._seen = LastObserved(-1)
        self._cached_revision: tuple[Mapping[str, JSON], RevisionId] | None = None

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        """Return the current state of all revisions."""
        await self._world.call("workloads observe")
        self._seen.observe(self._world.changes["workloads"])
        self._world.min_ready_seconds = rollout.min_ready_seconds
        states = tuple(self._world.state(revision) for revision in self._world.revisions.values())
        now = self._world.time()
        restorable = frozenset(self._world.restorable)
        terminating = frozenset(revision for revision, until in self._world.stops_at.items() if now < until)
        return WorkloadsState(
            self._revision(rollout), states, now, restorable, terminating=terminating, _hash=plain_hash
        )

    def _revision(self, rollout: Rollout) -> RevisionId:
        """Return the revision of the rollout's pod template. An exact match comes first."""
        if self._cached_revision is None or self._cached_revision[0] is not rollout.template:
            self._cached_revision = rollout.template, revision_of(rollout.template)
        exact = self._cached_revision[1]
        world = self._world
        known = {other.id: other.template for other in (*world.restorable.values(), *world.revisions.values())}
        recorded = (world.record.stable, world.record.current) if world.record else ()
        if exact in known or exact in recorded:
            return exact
        return alike_revision(rollout.template, known, *recorded) or exact

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        """Scale the revision up to at least `replicas`, creating it if needed.

        The revision's concurrency token (like resourceVersion) changes on every call, even if its size stays the same.
        """
        await self._world.call("workloads ensure")
        world = self._world
        existing = world.revisions.get(revision)
        if existing is None and (existing := world.restorable.pop(revision, None)):
            existing.wanted = 0
            world.revisions[revision] = existing
        if existing is None:
            if revision != revision_of(rollout.template):
                raise Conflict(
                    f"cannot recreate revision {revision}: it was deleted, and the pod template has since changed"
                )
            known = (*world.revisions.values(), *world.restorable.values())
            ordinal = 1 + max((other.ordinal for other in known), default=0)
            template = rollout.template
            timings = world.ready_after(template), world.dies_after(template), world.gives_up_after(template)
            existing = MemoryRevision(revision, ordinal, template, world.token(), *timings)
            world.revisions[revision] = existing
        existing.asked_at = world.time()
        world.scale(existing, max(existing.wanted, replicas))

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        """Scale the revision down to at most `replicas`.

        Raises `Conflict` unless its concurrency token (like resourceVersion) equals `if_version`.
        """
        await self._world.call("workloads retire")
        existing = self._world.revisions.get(revision)
        if existing is None or existing.version != if_version:
            raise Conflict(f"revision {revision} changed since it was read")
        self._world.scale(existing, min(existing.wanted, replicas))

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        """Delete a revision. Raises `Conflict` if it has replicas, or if its concurrency token is not `if_version`."""
        await self._world.call("workloads forget")
        existing = self._world.revisions.get(revision)
        if existing is None:
            return
        if existing.version != if_version or existing.wanted:
            raise Conflict(f"revision {revision} changed since it was read")
        del self._world.revisions[revision]
        self._world.touch("workloads")

    async def changed(self) -> None:
        """Wait until any revision changes."""
        await self._world.changed("workloads", self._seen.wait())


class MemoryRouter:
    """An in-memory implementation of the `Router` interface, for one simulated router."""

    def __init__(self, world: World, name: str) -> None:
        self._world = world
        self._seen = LastObserved(-1)
        self.name = name

    async def observe(self) -> RouterState:
        """Return the current state of the router."""
        await self._world.call(f"layer {self.name} observe")
        self._seen.observe(self._world.changes[self.name])
        layer = self._world.layers[self.name]
        now = self._world.time()
        return RouterState(
            active=layer.active,
            preview=layer.preview,
            version=layer.version,
            converged=now >= layer.converged_at,
            probed=layer.probed,
            prepared=layer.prepared if layer.needs_preparing else None,
            drained=not layer.in_flight(now),
            in_flight=layer.in_flight(now),
            preview_followed=layer.preview_followed,
            settle_s=layer.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        """Make the revisions in `targets` available as destinations of the router, without switching traffic.

        Other destinations are removed, unless the active or preview route uses them.
        """
        await self._world.call(f"layer {self.name} prepare")
        layer = self._world.layers[self.name]
        if not layer.needs_preparing:
            return
        routable = {target.revision: target for target in targets}
        for target in layer.prepared:
            if target.revision in (layer.active, layer.preview):
                routable.setdefault(target.revision, target)
        layer.prepared = frozenset(routable.values())
        layer.version = self._world.token()
        self._world.touch(self.name)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        """Switch the active or preview route (`slot`) to the revision.

        Raises `Conflict` unless the router's concurrency token (like resourceVersion) equals `if_version`.
        """
        await self._world.call(f"layer {self.name} point")
        if self._world.layers[self.name].version != if_version:
            raise Conflict(f"router {self.name} changed since it was read")
        self._world.show(self.name, slot, revision)

    async def changed(self) -> None:
        """Wait until this router changes."""
        await self._world.changed(self.name, self._seen.wait())


class MemoryRecords:
    """An implementation of the `Records` interface that keeps the record and the rollout in memory."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._seen = LastObserved(-1)

    async def load(self) -> Stored:
        """Return the last saved record and rollout."""
        await self._world.call("records load")
        self._seen.observe(self._world.changes["records"])
        return self._world.stored

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        """Save the record and the rollout. Raises `RecordConflict` if their concurrency token is not `if_version`."""
        await self._world.call("records save")
        if self._world.stored.version != if_version:
            raise RecordConflict("another process saved the record after it was read")
        self._world.stored = Stored(self._world.token(), record, rollout)
        self._world.mark_stable(record.stable if record else None)
        self._world.touch("records")
        changes = self._world.changes["records"]
        if self._seen.value == changes - 1:
            self._seen.value = changes
        return self._world.stored.version

    async def changed(self) -> None:
        """Wait until another writer saves the record."""
        await self._world.changed("records", self._seen.wait())


async def read_dependency(world: World, name: str, namespace: str) -> DependencyState:
    """Return the state of one of `world.dependencies`. Faults that were injected into that world apply to the read."""
    other = next((other for other in world.dependencies if other.key == (name, namespace)), None)
    stored = await MemoryRecords(other).load() if other else None
    if other is None or stored is None or stored.rollout is None:
        return missing(name, namespace)
    return dependency_state(name, namespace, stored.record, await MemoryWorkloads(other).observe(stored.rollout))
