"""The test environment, configuration and call helpers of the `Router` conformance suite."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import AbstractAsyncContextManager

from attrs import frozen

from bluegreen.core.snapshot import RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.ports import Router
from bluegreen.testing.conformance.calls import Calls, must, must_have_types


@frozen
class RouterStage:
    """The test environment for one conformance test of a `Router` adapter. `router` is the adapter under test.

    The other fields are optional. Omit any that your system does not support, and the checks that need it are skipped.

    - `another` is a second adapter for the same router, such as a second engine would have.
    - `point_elsewhere` changes the active or preview route without using the adapter, as another client would.
    - `answers` returns the revision that serves a new connection on the active or preview route, or None if no revision
      does.
    - `cut` is a context manager inside which the router is unreachable.
    - `busy` is a context manager inside which a request is in flight to the revision that was active on entry. It is
      for routers that track requests in flight.
    - `requests` sends the same sample of requests on every call: to each host, path and node of the gateway, with and
      without credentials, and to other applications. It maps each request's name to a pair. The first item is the
      revision that answered, any other text for the application's backend from before the takeover, or None if the
      request did not reach the application. The second item is everything that a release must not change, such as the
      status, the login, and the path and headers that the backend received. Add an entry for other state that must
      stay, such as a file's owner.
    - `unsupported` is a context manager inside which the gateway has a setting that the router cannot preserve. It
      yields the text that the router's refusal must contain, such as the name of a rule. It needs `requests`.
    """

    router: Router
    another: Router | None = None
    point_elsewhere: Callable[[Slot, RevisionId], Awaitable[None]] | None = None
    answers: Callable[[Slot], Awaitable[RevisionId | None]] | None = None
    cut: Callable[[], AbstractAsyncContextManager[None]] | None = None
    busy: Callable[[], AbstractAsyncContextManager[None]] | None = None
    requests: Callable[[], Awaitable[Mapping[str, tuple[str | None, object]]]] | None = None
    unsupported: Callable[[], AbstractAsyncContextManager[str]] | None = None


@frozen
class RouterCase:
    """The configuration of the `Router` conformance suite.

    - `make` returns an async context manager that sets up a fresh test environment (`RouterStage`).
    - `targets` are three revisions to route to, each with its addresses. Real servers must listen there if the router
      needs them to finish applying a change, or if the test environment sends real requests (`RouterStage.answers`).
    - `limit_s` is the timeout for each call and each awaited condition, in seconds.
    - `unknown_version` is a well-formed concurrency token (like resourceVersion) that the router never issued. If it is
      None, only tokens that the router issued are tested, because a system may reject other strings as malformed.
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
        """Read the router's current state. `by` is the adapter to use, by default the one under test."""
        state = await self.calls.done((by or self.adapter).observe(), "observe")
        must_have_types(state, RouterState)
        return state

    async def prepare(self, targets: Collection[Target]) -> None:
        """Configure a backend on the router for each revision in `targets`, without moving any traffic.

        The router also keeps the backends that its active and preview routes point to.
        """
        revisions = [target.revision for target in targets]
        await self.calls.done(self.adapter.prepare(targets), f"prepare() for revisions {revisions}")

    async def begin(self) -> list[Slot]:
        """Put the router into the starting state for a test, and return the routes that it has.

        This configures a backend for each of the three sample revisions, and points every route at the first revision.
        The result lists the active route, and also the preview route if the router has one.
        """
        await self.prepare(self.targets)
        slots = [Slot.ACTIVE] if (await self.observe()).preview is None else list(Slot)
        for slot in slots:
            await self.point(slot, self.a)
        return slots

    async def point(self, slot: Slot, revision: RevisionId, by: Router | None = None) -> RouterState:
        """Point the active or preview route (`slot`) at a revision, and return the router's new state.

        Raises `ConformanceError` unless the next read shows the change. `by` is the adapter to use, by default the one
        under test.
        """
        version = (await self.observe(by)).token(slot)
        await self.calls.done((by or self.adapter).point(slot, revision, if_version=version), f"point {slot}")
        state = await self.observe(by)
        must_route_to(state, slot, revision, f"right after switching the {slot} route")
        return state

    async def wait_until_converged(self, *, preview_only: bool = False) -> None:
        """Wait until the router reports that the changes to its routes have propagated."""

        async def converged() -> bool:
            state = await self.observe()
            return (state.converged or preview_only) and state.preview_followed is not False

        await self.calls.until(converged, "the router to converge")


def revision_at(state: RouterState, slot: Slot) -> Shown | None:
    """Return the revision that the active or preview route (`slot`) points to in this router state."""
    return state.active if slot is Slot.ACTIVE else state.preview


def must_route_to(state: RouterState, slot: Slot, revision: Shown | None, when: str) -> None:
    """Raise `ConformanceError` unless the active or preview route (`slot`) points to `revision` in `state`.

    `when` describes the situation in the error message.
    """
    actual = revision_at(state, slot)
    must(actual == revision, f"{when}: expected the {slot} route to point to {revision}, got {actual}")


def other_slot(slot: Slot) -> Slot:
    """Return the opposite route: preview if `slot` is the active route, and active if it is the preview route."""
    return Slot.PREVIEW if slot is Slot.ACTIVE else Slot.ACTIVE
