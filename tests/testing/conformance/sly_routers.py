"""Routers that break a promise more quietly: beside what they were asked, or after they have refused it."""

from collections.abc import Collection
from typing import ClassVar
from weakref import WeakKeyDictionary

from attrs import evolve

from bluegreen.backends.memory import MemoryRouter, World
from bluegreen.core.snapshot import RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from tests.testing.conformance.wrong import Wrong
from tests.testing.conformance.wrong_routers import EDITS, ERRORS, MOVES, OLD, ONE_WINS, OWN, Split


class Marking(MemoryRouter):
    """Leaves a trace of what it has refused."""

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        layer = self._world.layers[self.name]
        if layer.version != if_version:
            layer.version = self._world.token()
        await super().point(slot, revision, if_version=if_version)


class Sly(MemoryRouter):
    """Refuses, and does it all the same."""

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        try:
            await super().point(slot, revision, if_version=if_version)
        except Conflict:
            self._world.layers[self.name].active = revision
            raise


class Unseeing(MemoryRouter):
    """Shows what was written through it, and nothing that others edit."""

    _written: ClassVar[WeakKeyDictionary[World, dict[Slot, RevisionId]]] = WeakKeyDictionary()

    async def observe(self) -> RouterState:
        ours = self._written.get(self._world, {})
        state = await super().observe()
        return evolve(state, active=ours.get(Slot.ACTIVE, state.active), preview=ours.get(Slot.PREVIEW, state.preview))

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        await super().point(slot, revision, if_version=if_version)
        self._written.setdefault(self._world, {})[slot] = revision


class Crossed(Split):
    """Takes preview's version for both slots, where that is free of charge."""

    def holds(self, slot: Slot, version: str) -> bool:
        return super().holds(slot, version) or (slot is Slot.ACTIVE and version == self.tokens[Slot.PREVIEW])


class Pulled(Split):
    """Writes the object of active when preview was meant, too."""

    def renew(self, slot: Slot) -> None:
        for one in (Slot.ACTIVE, slot):
            self.tokens[one] = self._world.token()


class Unsaid(MemoryRouter):
    """Says nothing of a write that could not be."""

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        try:
            await super().point(slot, revision, if_version=if_version)
        except Conflict:
            raise
        except BackendError:
            return


class Unfelt(MemoryRouter):
    """Says that nothing could be done, and has done it."""

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        try:
            await super().point(slot, revision, if_version=if_version)
        except Conflict:
            raise
        except BackendError:
            self._world.show(self.name, slot, revision)
            raise


class Dark(MemoryRouter):
    """Lets traffic go when it prepares, and still shows the slot as it was."""

    async def prepare(self, targets: Collection[Target]) -> None:
        await super().prepare(targets)
        layer = self._world.layers[self.name]
        layer.converged_at = self._world.time() + (0.0 if len(targets) == 3 else 60.0)


class Resigned(MemoryRouter):
    """Takes a layer that cannot be reached now for one that never can."""

    async def observe(self) -> RouterState:
        try:
            return await super().observe()
        except BackendError as error:
            raise PermanentBackendError(str(error), remedy="mend the network") from None


SLY = (
    Wrong(Resigned, ERRORS, "expected a transient error, got the permanent"),
    Wrong(Marking, OLD, "was rejected, but changed the concurrency token", {EDITS}),
    Wrong(Sly, OLD, "was rejected: expected the active route to point to", {EDITS, ONE_WINS}),
    Wrong(Unseeing, EDITS, "after another client edited the route"),
    Wrong(Dark, MOVES, "after prepare() was called without the revision that the route points to"),
    Wrong(Unsaid, ERRORS, "point while the system is unreachable: expected BackendError, but the call returned"),
    Wrong(Unfelt, ERRORS, "after calls failed while the router was unreachable"),
)

SLY_SPLIT = (
    Wrong(Crossed, OWN, "active route with a stale or unknown concurrency token: expected Conflict"),
    Wrong(Pulled, OWN, "a write to the preview route changed the concurrency token of the active route"),
)
