"""Conformance tests for `Router` adapters: backend setup, propagation of route changes, cancellation and outages."""

from __future__ import annotations

from collections.abc import Collection, Coroutine
from typing import Any

from attrs import evolve

from bluegreen.core.snapshot import NOTHING, Slot, Target
from bluegreen.testing.conformance.calls import ConformanceError, Step, must, no_change_is_missed
from bluegreen.testing.conformance.cancellation import cancelled_everywhere, repeated
from bluegreen.testing.conformance.router.harness import RouterHarness, must_route_to, other_slot, revision_at
from bluegreen.testing.conformance.untested import note_untested


async def prepare_moves_nothing(harness: RouterHarness) -> None:
    """Check that configuring a router's backends with `prepare` does not move any traffic.

    Both the active and the preview route must still point to the revision that they pointed to before the call. That
    revision must keep serving their requests.
    """
    slots = await harness.begin()
    await harness.wait_until_converged()
    for targets in (harness.targets[1:], harness.targets[2:], ()):
        await harness.prepare(targets)
        state = await harness.observe()
        for slot in slots:
            revisions = [target.revision for target in targets]
            must_route_to(state, slot, harness.a, f"after prepare() was called with the revisions {revisions}")
            await _must_serve(harness, slot, "after prepare() was called without the revision that the route points to")


async def only_these_are_prepared(harness: RouterHarness) -> None:
    """Check that `prepare(targets)` gives the router one backend for each revision in `targets`, and removes the rest.

    A backend must be updated if its revision's addresses change. Repeating the call must change nothing. This test
    never omits a revision that has traffic from `targets`, because a separate test covers that case.
    """
    await harness.begin()
    if (await harness.observe()).prepared is None:
        note_untested("a router that reports prepared")
        return
    a, b, c = harness.targets
    moved = evolve(a, addresses=b.addresses)
    for targets in ((a, b, c), (a, b), (a, b), (a, c), (a, evolve(c, addresses=())), (moved, b), (a, b)):
        await harness.prepare(targets)
        await _must_be_prepared(harness, targets, "prepare() must keep backends for exactly the given revisions")


async def routed_revisions_stay_prepared(harness: RouterHarness) -> None:
    """Check that the router keeps the backend of any revision that its active or preview route points to.

    This must hold even if `prepare`, which sets the list of backends, is called without that revision.
    """
    slots = await harness.begin()
    if (await harness.observe()).prepared is None:
        note_untested("a router that reports prepared")
        return
    a, b, c = harness.targets
    await harness.point(slots[-1], harness.b)
    routed = {a, b} if len(slots) > 1 else {b}
    for targets in ((c,), ()):
        await harness.prepare(targets)
        await _must_be_prepared(
            harness, {*routed, *targets}, "prepare() must keep the backends that the active and preview routes use"
        )


async def _must_be_prepared(harness: RouterHarness, targets: Collection[Target], why: str) -> None:
    actual = (await harness.observe()).prepared
    expected = frozenset(targets)
    must(
        actual == expected,
        f"{why}: expected the backends {_format_targets(expected)}, got {_format_targets(actual or ())}",
    )


def _format_targets(targets: Collection[Target]) -> str:
    return str(sorted((target.revision, target.addresses) for target in targets))


async def changes_converge(harness: RouterHarness) -> None:
    """Check that the router eventually reports each route change as fully propagated (`converged`).

    From then on, new connections must reach the revision that the route now points to.
    """
    for slot in await harness.begin():
        for revision in (harness.b, harness.a):
            await harness.point(slot, revision)
            await harness.wait_until_converged()
            must_route_to(await harness.observe(), slot, revision, "after the router converged")
            for _ in range(3):
                await _must_serve(harness, slot, "after the router converged")


async def preview_can_route_to_nothing(harness: RouterHarness) -> None:
    """Check that the preview route can be cleared, so that it points to no revision (`NOTHING`).

    The route must stay cleared when live traffic is switched and revisions are prepared, as `closePreview` requires.

    An adapter that does not support this may raise any exception instead, but must then leave the routes unchanged. A
    router without a preview route is not tested.
    """
    if Slot.PREVIEW not in await harness.begin():
        note_untested("a router with a preview route")
        return
    version = (await harness.observe()).token(Slot.PREVIEW)
    refused = ""
    try:
        call = harness.adapter.point(Slot.PREVIEW, NOTHING, if_version=version)
        await harness.calls.in_time(call, "timed out: the call to clear the preview route did not return")
    except ConformanceError:
        raise
    except Exception as refusal:
        refused = f" was rejected with {refusal!r}"
    state = await harness.observe()
    what = f"after the call to clear the preview route{refused}"
    must_route_to(state, Slot.PREVIEW, harness.a if refused else NOTHING, what)
    must_route_to(state, Slot.ACTIVE, harness.a, what)
    await harness.wait_until_converged()
    if harness.stage.answers is not None and not refused:
        actual = await harness.stage.answers(Slot.PREVIEW)
        must(actual is None, f"{what}: revision {actual} still serves preview requests")
    if not refused:
        await harness.point(Slot.ACTIVE, harness.b)
        await harness.prepare(harness.targets)
        what += ", a switch of the active route and prepare()"
        must_route_to(await harness.observe(), Slot.PREVIEW, NOTHING, what)
    await harness.point(Slot.PREVIEW, harness.b)


async def requests_in_flight_are_reported(harness: RouterHarness) -> None:
    """Check that the router reports `drained` only once the previously active revision has no requests in flight."""
    if (busy := harness.stage.busy) is None:
        note_untested("RouterStage.busy")
        return

    async def drained() -> bool:
        return (await harness.observe()).drained

    await harness.begin()
    await harness.wait_until_converged()
    async with busy():
        await harness.point(Slot.ACTIVE, harness.b)
        state = await harness.observe()
        what = "a request to the previously active revision is in flight"
        must(not state.drained, f"{what}, but observe() reports drained=True")
        reported = sorted(state.in_flight or ())
        must(state.busy(harness.a), f"{what}, but observe() reports in-flight requests only for {reported}")
    await harness.calls.until(drained, "the router to report drained after the last request ended")


async def _must_serve(harness: RouterHarness, slot: Slot, when: str) -> None:
    if harness.stage.answers is None:
        return
    expected = revision_at(await harness.observe(), slot)
    actual = await harness.stage.answers(slot)
    must(actual == expected, f"{when}: the {slot} route points to {expected}, but revision {actual} served the request")


async def cancelled_calls_can_be_repeated(harness: RouterHarness) -> None:
    """Check that each `Router` call can be cancelled at any await and then repeated safely.

    The final state must be the same as if the call had not been cancelled.
    """
    for slot in await harness.begin():
        await _cancelled_writes(harness, slot)

    async def preparing() -> Coroutine[Any, Any, object]:
        return harness.adapter.prepare(harness.targets[:2])

    async def observing() -> Coroutine[Any, Any, object]:
        return harness.adapter.observe()

    before = await harness.observe()
    async for when in cancelled_everywhere(harness.calls, preparing, "prepare"):
        must_route_to(await harness.observe(), Slot.ACTIVE, before.active, when)
        await harness.prepare(harness.targets)
        if before.prepared is not None:
            await _must_be_prepared(harness, harness.targets, f"after {when} and then repeated")
    async for when in cancelled_everywhere(harness.calls, observing, "observe"):
        must_route_to(await harness.observe(), Slot.ACTIVE, before.active, when)


async def _cancelled_writes(harness: RouterHarness, slot: Slot) -> None:
    async def pointing() -> Coroutine[Any, Any, object]:
        state = await harness.point(slot, harness.a)
        return harness.adapter.point(slot, harness.b, if_version=state.token(slot))

    before = await harness.observe()
    async for when in cancelled_everywhere(harness.calls, pointing, f"point {slot}"):
        state = await harness.observe()
        actual = revision_at(state, slot)
        must(
            actual in (harness.a, harness.b),
            f"after {when}, the route points to {actual}: neither the old nor the new revision",
        )
        other = other_slot(slot)
        must_route_to(
            state, other, revision_at(before, other), f"after {when} (the call must not change the other route)"
        )
        await repeated(lambda: harness.point(slot, harness.b))


async def changes_are_noticed(harness: RouterHarness) -> None:
    """Check that the adapter's `changed()`, which waits for a change, returns after another client changes a route."""
    slots = await harness.begin()
    writer = harness.stage.another or harness.adapter

    async def pointed() -> None:
        state = await harness.observe(writer)
        await harness.point(slots[-1], harness.b if revision_at(state, slots[-1]) == harness.a else harness.a, writer)

    changes: list[tuple[str, Step]] = [("a route was pointed at another revision", pointed)]
    if (edit := harness.stage.point_elsewhere) is not None:
        changes.append(("another client edited a route", lambda: edit(Slot.ACTIVE, harness.c)))
    await no_change_is_missed(harness.calls, harness.adapter, harness.observe, changes)


async def outages_raise_transient_errors(harness: RouterHarness) -> None:
    """Check that every adapter call raises a transient error while the router is unreachable.

    In particular, the adapter must not mistake the outage for an empty route or for a concurrent edit (`Conflict`).
    """
    if (cut := harness.stage.cut) is None:
        note_untested("RouterStage.cut")
        return
    await harness.begin()
    before = await harness.observe()
    version = before.version
    async with cut():
        await harness.calls.unreachable(harness.adapter.observe(), "observe")
        if before.prepared is not None:
            await harness.calls.unreachable(harness.adapter.prepare(harness.targets), "prepare")
        await harness.calls.unreachable(harness.adapter.point(Slot.ACTIVE, harness.b, if_version=version), "point")
    must_route_to(
        await harness.observe(), Slot.ACTIVE, harness.a, "after calls failed while the router was unreachable"
    )
    await harness.point(Slot.ACTIVE, harness.b)
