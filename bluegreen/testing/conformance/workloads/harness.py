"""The test environment, configuration and call helpers of the `Workloads` conformance suite."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager

from attrs import frozen

from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import Conflict
from bluegreen.ports import Workloads
from bluegreen.testing.conformance.calls import Calls, must, must_have_types


@frozen
class WorkloadsStage:
    """The test environment for one conformance test of a `Workloads` adapter. `workloads` is the adapter under test.

    The other fields are optional. Omit any that your system does not support, and the checks that need it are skipped.

    - `another` is a second adapter for the same system, such as a second engine would have.
    - `fail` makes one available replica of a revision unavailable, at least briefly. It must recover by itself.
    - `scale` sets a revision's replica count without using the adapter, as another client would.
    - `cut` is a context manager inside which the system is unreachable.
    """

    workloads: Workloads
    another: Workloads | None = None
    fail: Callable[[RevisionId], Awaitable[None]] | None = None
    scale: Callable[[RevisionId, int], Awaitable[None]] | None = None
    cut: Callable[[], AbstractAsyncContextManager[None]] | None = None


@frozen
class WorkloadsCase:
    """The configuration of the `Workloads` conformance suite.

    - `make` returns an async context manager that sets up a fresh test environment (`WorkloadsStage`).
    - `rollouts` are three copies of one rollout with different pod templates. Their replicas must become available by
      themselves. The rules run at most three replicas of each.
    - `limit_s` is the timeout for each call and each awaited condition, in seconds.
    - `unknown_version` is a well-formed concurrency token (like resourceVersion) that the system never issued. If it is
      None, only tokens that the system issued are tested, because a system may reject other strings as malformed.
    """

    make: Callable[[], AbstractAsyncContextManager[WorkloadsStage]]
    rollouts: tuple[Rollout, Rollout, Rollout]
    limit_s: float = 10
    unknown_version: str | None = None


class WorkloadsHarness:
    """A wrapper around the `Workloads` adapter under test. Its calls raise `ConformanceError` unless they succeed."""

    def __init__(self, stage: WorkloadsStage, case: WorkloadsCase) -> None:
        self.stage = stage
        self.adapter = stage.workloads
        self.a, self.b, self.c = case.rollouts
        self.calls = Calls(case.limit_s)
        self.unknown = () if case.unknown_version is None else (case.unknown_version,)

    async def observe(self, rollout: Rollout | None = None, by: Workloads | None = None) -> WorkloadsState:
        """Read the current revisions and their replicas. `by` is the adapter to use, by default the one under test."""
        state = await self.calls.done((by or self.adapter).observe(rollout or self.a), "observe")
        must_have_types(state, WorkloadsState)
        return state

    async def name(self, rollout: Rollout) -> RevisionId:
        """Return the revision id that the adapter computes for the rollout's pod template."""
        return (await self.observe(rollout)).template

    async def revision(self, rollout: Rollout, by: Workloads | None = None) -> RevisionState:
        """Return the state of the revision that runs the rollout's pod template. That revision must exist.

        `by` is the adapter to read it with, by default the one under test.
        """
        state = await self.observe(rollout, by)
        matches = [revision for revision in state.revisions if revision.id == state.template]
        must(len(matches) == 1, f"revision {state.template} was created, but observe() lists it {len(matches)} times")
        return matches[0]

    async def ensure(self, rollout: Rollout, replicas: int, by: Workloads | None = None) -> RevisionState:
        """Create or scale up the revision that runs the rollout's pod template, and return its new state.

        `by` is the adapter to write with, by default the one under test.
        """
        name = await self.name(rollout)
        await self.calls.done((by or self.adapter).ensure(rollout, name, replicas), f"ensure (replicas={replicas})")
        return await self.revision(rollout)

    async def retire(self, rollout: Rollout, replicas: int) -> RevisionState:
        """Scale the revision that runs the rollout's pod template down to `replicas`, and return its new state."""
        current = await self.revision(rollout)
        lowered = self.adapter.retire(current.id, if_version=current.version, replicas=replicas)
        await self.calls.done(lowered, f"retire (replicas={replicas})")
        return await self.revision(rollout)

    async def remove(self, rollout: Rollout) -> None:
        """Scale the revision that runs the rollout's pod template to zero, and delete it once its replicas are gone."""
        await self.retire(rollout, 0)
        name = await self.name(rollout)

        async def forgotten() -> bool:
            left = [revision for revision in (await self.observe()).revisions if revision.id == name]
            try:
                for revision in left:
                    await self.adapter.forget(name, if_version=revision.version)
            except Conflict:
                return False
            return not left

        await self.calls.until(forgotten, "forget() to delete a revision that has no replicas")

    async def until_available(self, rollout: Rollout, available: int) -> RevisionState:
        """Wait until the rollout's revision has exactly `available` available replicas, and return its state."""

        async def reached() -> bool:
            return (await self.revision(rollout)).available == available

        await self.calls.until(reached, f"the number of available replicas to reach {available}")
        return await self.revision(rollout)


def must_have_replicas(state: RevisionState, expected: int, when: str) -> None:
    """Raise `ConformanceError` unless a revision (`state`) has `expected` replicas. `when` starts the error message."""
    must(state.replicas == expected, f"{when}: expected replicas={expected}, got {state.replicas}")
