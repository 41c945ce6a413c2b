"""The test environment, configuration and call helpers of the `Router` conformance suite."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from contextlib import AbstractAsyncContextManager

from attrs import frozen

from bluegreen.core.snapshot import RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.ports import Router
from bluegreen.testing.conformance.calls import Calls, must, must_have_types


@frozen
class RouterStage:
    """The test environment for one `Router` rule: the adapter under test, and optional controls.

    Leave a control as None if the system does not support it.

    - `another` is a second adapter for the same router, such as a second engine would have.
    - `point_elsewhere` changes a slot (active or preview) without using the adapter, as another client would.
    - `answers` returns the revision that serves a new connection to a slot, or None if no revision does.
    - `cut` is a context manager inside which the router is unreachable.
    - `busy` is a context manager inside which a request is in flight to the revision that was active on entry. It is
      for routers that track requests in flight.
    """

    router: Router
    another: Router | None = None
    point_elsewhere: Callable[[Slot, RevisionId], Awaitable[None]] | None = None
    answers: Callable[[Slot], Awaitable[RevisionId | None]] | None = None
    cut: Callable[[], AbstractAsyncContextManager[None]] | None = None
    busy: Callable[[], AbstractAsyncContextManager[None]] | None = None


@frozen
class RouterCase:
    """The configuration of the `Router` conformance suite.

    - `make` opens a fresh `RouterStage`.
    - `targets` are three revisions to route to. Servers must listen on their addresses if the router needs that to
      converge, or if the stage has `answers`.
    - `limit_s` is the timeout for each call and each awaited condition, in seconds.
    - `unknown_version` is a well-formed version that the router never issued. If it is None, only issued versions are
      tested, because a system may reject other strings as malformed.
    """

    make: Callable[[], AbstractAsyncContextManager[RouterStage]]
    targets: tuple[Target, Target, Target]
    limit_s: float = 10
    unknown_version: str | None = None


class RouterHarness:
    """A wrapper around the `Router` adapter under test. Its calls raise `ConformanceError` unless they succeed."""

    def __init__(self, stage: RouterStage, case: RouterCase) -> None:
        self.stage = stage
        self.adapter = stage.router
        self.targets = case.targets
        self.a, self.b, self.c = (target.revision for target in case.targets)
        self.calls = Calls(case.limit_s)
        self.unknown = () if case.unknown_version is None else (case.unknown_version,)

    async def observe(self, by: Router | None = None) -> RouterState:
        """Return the router's state, as observed by the adapter under test or by the adapter `by`."""
        state = await self.calls.done((by or self.adapter).observe(), "observe")
        must_have_types(state, RouterState)
        return state

    async def prepare(self, targets: Collection[Target]) -> None:
        """Make these revisions addressable, in addition to those that the slots route to."""
        await self.calls.done(self.adapter.prepare(targets), f"prepare {[target.revision for target in targets]}")

    async def begin(self) -> list[Slot]:
        """Prepare all three revisions, point every slot at the first, and return the slots that the router has."""
        await self.prepare(self.targets)
        slots = [Slot.ACTIVE] if (await self.observe()).preview is None else list(Slot)
        for slot in slots:
            await self.point(slot, self.a)
        return slots

    async def point(self, slot: Slot, revision: RevisionId, by: Router | None = None) -> RouterState:
        """Point a slot at a revision, check that the next observation shows it, and return that observation."""
        version = (await self.observe(by)).token(slot)
        await self.calls.done((by or self.adapter).point(slot, revision, if_version=version), f"point {slot}")
        state = await self.observe(by)
        must_route_to(state, slot, revision, f"right after point {slot}")
        return state


def revision_at(state: RouterState, slot: Slot) -> Shown | None:
    """Return the revision that the slot routes to."""
    return state.active if slot is Slot.ACTIVE else state.preview


def must_route_to(state: RouterState, slot: Slot, revision: Shown | None, when: str) -> None:
    """Raise `ConformanceError` unless the slot routes to the revision."""
    actual = revision_at(state, slot)
    must(actual == revision, f"{when}: expected {slot} to route to {revision}, got {actual}")


def other_slot(slot: Slot) -> Slot:
    """Return the preview slot for the active slot, and vice versa."""
    return Slot.PREVIEW if slot is Slot.ACTIVE else Slot.ACTIVE
