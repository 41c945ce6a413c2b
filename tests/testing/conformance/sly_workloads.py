"""Workloads that break a promise more quietly: beside what they were asked, or after they have refused it."""

from typing import ClassVar
from weakref import WeakKeyDictionary

from attrs import evolve

from bluegreen.backends.memory import MemoryWorkloads, World
from bluegreen.backends.memory.objects import MemoryRevision, revision_of
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError, Conflict
from tests.testing.conformance.on_memory import ROLLOUTS
from tests.testing.conformance.wrong import Wrong
from tests.testing.conformance.wrong_workloads import ENSURE, ERRORS, FORGET, OLD, ORDINALS, TOLD, Altered

SEEN = "a look after a write shows it"


class Leaving(MemoryWorkloads):
    """Refuses what it has half made."""

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        world = self._world
        if revision not in world.revisions and revision != revision_of(rollout.template):
            world.revisions[revision] = MemoryRevision(revision, 1, rollout.template, world.token(), 0.1)
            raise Conflict("another revision is declared by now")
        await super().ensure(rollout, revision, replicas)


class Idle(MemoryWorkloads):
    """Does nothing, without a word, to a revision that is not declared."""

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        if revision == revision_of(rollout.template) or revision not in self._world.revisions:
            await super().ensure(rollout, revision, replicas)


class Hasty(MemoryWorkloads):
    """Takes the replicas before it finds that it must not forget them."""

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        known = self._world.revisions.get(revision)
        if known is not None and known.wanted and known.version == if_version:
            self._world.scale(known, 0)
            raise Conflict("the revision still had replicas")
        await super().forget(revision, if_version=if_version)


class Sweeping(MemoryWorkloads):
    """Forgets all when it is to forget one."""

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        before = set(self._world.revisions)
        await super().forget(revision, if_version=if_version)
        if set(self._world.revisions) != before:
            self._world.revisions.clear()


class Backwards(Altered):
    """Counts down."""

    def altered(self, state: RevisionState) -> RevisionState:
        return evolve(state, ordinal=-state.ordinal)


class Portless(Altered):
    """Leaves the port away."""

    def altered(self, state: RevisionState) -> RevisionState:
        return evolve(state, addresses=tuple(one.split(":")[0] for one in state.addresses))


class Sharing(Altered):
    """Tells the address of a proxy before all of them."""

    def altered(self, state: RevisionState) -> RevisionState:
        return evolve(state, addresses=tuple(f"10.9.9.9:{80 + n}" for n in range(len(state.addresses))))


class Declared(MemoryWorkloads):
    """Shows the declared template, whichever made a revision."""

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        state = await super().observe(rollout)
        revisions = tuple(evolve(one, template=ROLLOUTS[0].template) for one in state.revisions)
        return evolve(state, revisions=revisions)


class Indifferent(MemoryWorkloads):
    """Finds nothing wrong with retiring what is not there."""

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        if revision in self._world.revisions:
            await super().retire(revision, if_version=if_version, replicas=replicas)


class Marking(MemoryWorkloads):
    """Leaves a trace of what it has refused."""

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        known = self._world.revisions.get(revision)
        if known is not None and known.version != if_version:
            known.version = self._world.token()
        await super().retire(revision, if_version=if_version, replicas=replicas)


class Possessive(MemoryWorkloads):
    """Takes no note of anybody else's edit in its versions."""

    _ours: ClassVar[WeakKeyDictionary[World, dict[RevisionId, str]]] = WeakKeyDictionary()

    def _versions(self) -> dict[RevisionId, str]:
        return self._ours.setdefault(self._world, {})

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        state = await super().observe(rollout)
        ours = self._versions()
        revisions = tuple(evolve(one, version=ours.get(one.id, one.version)) for one in state.revisions)
        return evolve(state, revisions=revisions)

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        await super().ensure(rollout, revision, replicas)
        self._versions()[revision] = self._world.revisions[revision].version

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        known = self._world.revisions.get(revision)
        if known is not None and if_version == self._versions().get(revision):
            if_version = known.version
        await super().retire(revision, if_version=if_version, replicas=replicas)
        self._versions()[revision] = self._world.revisions[revision].version

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        known = self._world.revisions.get(revision)
        if known is not None and if_version == self._versions().get(revision):
            if_version = known.version
        await super().forget(revision, if_version=if_version)
        self._versions().pop(revision, None)


class Neighbourly(MemoryWorkloads):
    """Retires the others along with it."""

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        await super().retire(revision, if_version=if_version, replicas=replicas)
        for one in self._world.revisions.values():
            one.wanted = min(one.wanted, replicas)


class Unsaid(MemoryWorkloads):
    """Says nothing of a retirement that could not be."""

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        try:
            await super().retire(revision, if_version=if_version, replicas=replicas)
        except Conflict:
            raise
        except BackendError:
            return


class Unfelt(MemoryWorkloads):
    """Says that nothing could be done, and has done it."""

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        try:
            await super().ensure(rollout, revision, replicas)
        except BackendError:
            if revision in self._world.revisions:
                self._world.scale(self._world.revisions[revision], replicas)
            raise


SLY = (
    Wrong(Leaving, ENSURE, "ensure() raised an error, but still created a revision"),
    Wrong(Idle, ENSURE, "ensure() for an existing revision after the template changed: expected replicas=2"),
    Wrong(Hasty, FORGET, "after forget() refused to delete the revision: expected replicas=1", {ERRORS}),
    Wrong(Sweeping, FORGET, "of two revisions must leave only the other, but left []", {ORDINALS}),
    Wrong(Backwards, ORDINALS, "(ordinals) must increase, but"),
    Wrong(Portless, TOLD, "addresses must have the form host:port"),
    Wrong(Sharing, TOLD, "two revisions share an address"),
    Wrong(Declared, TOLD, "reports the wrong template"),
    Wrong(Indifferent, OLD, "scaling down a revision that does not exist with retire(): expected Conflict"),
    Wrong(Marking, OLD, "was rejected, but changed"),
    Wrong(Possessive, OLD, "from before an external edit: expected Conflict"),
    Wrong(Neighbourly, SEEN, "writes to one revision changed another", {FORGET}),
    Wrong(Unsaid, ERRORS, "retire while the system is unreachable: expected BackendError, but the call returned"),
    Wrong(Unfelt, ERRORS, "failed during an outage changed the replica count from 1 to 2"),
)
