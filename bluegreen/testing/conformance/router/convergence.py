"""Rules for routers: what can be addressed, where traffic goes, and what interference leaves."""

from __future__ import annotations

from collections.abc import Collection, Coroutine
from typing import Any

from attrs import evolve

from bluegreen.core.snapshot import NOTHING, Slot, Target
from bluegreen.testing.conformance.calls import ConformanceError, Step, must, no_change_is_missed
from bluegreen.testing.conformance.cancellation import cancelled_everywhere, repeated
from bluegreen.testing.conformance.router.harness import RouterHarness, must_show, other_slot, revision_at


async def prepare_moves_nothing(on: RouterHarness) -> None:
    """Neither what a slot shows, nor who answers."""
    slots = await on.begin()
    await _converged(on)
    for targets in (on.targets[1:], on.targets[2:], ()):
        await on.prepare(targets)
        state = await on.look()
        for slot in slots:
            must_show(state, slot, on.a, f"{[one.revision for one in targets]} were prepared")
            await _answered(on, slot, "after a prepare that does not name what the slot shows")


async def only_these_are_prepared(on: RouterHarness) -> None:
    """With the addresses that they have now; twice is as once."""
    await on.begin()
    if (await on.look()).prepared is None:
        return
    a, b, c = on.targets
    moved = evolve(a, addresses=b.addresses)
    for targets in ((a, b, c), (a, b), (a, b), (a, c), (a, evolve(c, addresses=())), (moved, b), (a, b)):
        await on.prepare(targets)
        await _prepared(on, targets, "these, and only these, were asked for")


async def what_is_shown_stays_prepared(on: RouterHarness) -> None:
    """Asked for or not."""
    slots = await on.begin()
    if (await on.look()).prepared is None:
        return
    a, b, c = on.targets
    await on.point(slots[-1], on.b)
    shown_now = {a, b} if len(slots) > 1 else {b}
    for targets in ((c,), ()):
        await on.prepare(targets)
        await _prepared(on, {*shown_now, *targets}, "what a slot shows stays, asked for or not")


async def _prepared(on: RouterHarness, targets: Collection[Target], why: str) -> None:
    found = (await on.look()).prepared
    wanted = frozenset(targets)
    must(found == wanted, f"{why}: prepared has to be {_words(wanted)}, and is {_words(found or ())}")


def _words(targets: Collection[Target]) -> str:
    return str(sorted((one.revision, one.addresses) for one in targets))


async def it_converges(on: RouterHarness) -> None:
    """In the end a look says so, and new connections are answered by what the slot shows."""
    for slot in await on.begin():
        for revision in (on.b, on.a):
            await on.point(slot, revision)
            await _converged(on)
            must_show(await on.look(), slot, revision, "once it has converged")
            for _ in range(3):
                await _answered(on, slot, "once it has converged")


async def previews_can_show_nothing(on: RouterHarness) -> None:
    """Or they refuse it, in whatever words, and go on as they were. A layer without a preview is never asked."""
    if Slot.PREVIEW not in await on.begin():
        return
    version = (await on.look()).token(Slot.PREVIEW)
    refused = ""
    try:
        call = on.adapter.point(Slot.PREVIEW, NOTHING, if_version=version)
        await on.calls.in_time(call, "no answer in time: point preview at nothing,")
    except ConformanceError:
        raise
    except Exception as refusal:
        refused = f", and {refusal!r} refused that"
    state = await on.look()
    what = f"preview was pointed at nothing{refused}"
    must_show(state, Slot.PREVIEW, on.a if refused else NOTHING, what)
    must_show(state, Slot.ACTIVE, on.a, what)
    await _converged(on)
    if on.stage.answers is not None and not refused:
        found = await on.stage.answers(Slot.PREVIEW)
        must(found is None, f"{what}, and revision {found} answers there")
    await on.point(Slot.PREVIEW, on.b)


async def requests_in_flight_are_told(on: RouterHarness) -> None:
    """A look is not drained while the revision that was shown before still answers one, and is so once that ended."""
    if (busy := on.stage.busy) is None:
        return

    async def drained() -> bool:
        return (await on.look()).drained

    await on.begin()
    await _converged(on)
    async with busy():
        await on.point(Slot.ACTIVE, on.b)
        state = await on.look()
        what = "a request is in flight to what active showed before"
        must(not state.drained, f"{what}, and a look says drained")
        must(state.busy(on.a), f"{what}, and a look says that it is to {sorted(state.in_flight or ())}")
    await on.calls.until(drained, "the layer is drained once no request is in flight")


async def _converged(on: RouterHarness) -> None:
    async def converged() -> bool:
        state = await on.look()
        return state.converged and state.preview_followed is not False

    await on.calls.until(converged, "the layer converges")


async def _answered(on: RouterHarness, slot: Slot, when: str) -> None:
    if on.stage.answers is None:
        return
    wanted = revision_at(await on.look(), slot)
    found = await on.stage.answers(slot)
    must(found == wanted, f"{when}, {slot} shows {wanted}, and revision {found} answers")


async def cancelled_calls_can_be_repeated(on: RouterHarness) -> None:
    """Cancelled wherever that may be, a call can be made again, and comes to the same end."""
    for slot in await on.begin():
        await _cancelled_writes(on, slot)

    async def preparing() -> Coroutine[Any, Any, object]:
        return on.adapter.prepare(on.targets[:2])

    async def looking() -> Coroutine[Any, Any, object]:
        return on.adapter.observe()

    before = await on.look()
    async for when in cancelled_everywhere(on.calls, preparing, "prepare"):
        must_show(await on.look(), Slot.ACTIVE, before.active, when)
        await on.prepare(on.targets)
        if before.prepared is not None:
            await _prepared(on, on.targets, f"{when}, and then prepared anew")
    async for when in cancelled_everywhere(on.calls, looking, "observe"):
        must_show(await on.look(), Slot.ACTIVE, before.active, when)


async def _cancelled_writes(on: RouterHarness, slot: Slot) -> None:
    async def pointing() -> Coroutine[Any, Any, object]:
        state = await on.point(slot, on.a)
        return on.adapter.point(slot, on.b, if_version=state.token(slot))

    before = await on.look()
    async for when in cancelled_everywhere(on.calls, pointing, f"point {slot}"):
        state = await on.look()
        found = revision_at(state, slot)
        must(found in (on.a, on.b), f"{when}, it shows {found}, which nobody asked for")
        must_show(state, other_slot(slot), revision_at(before, other_slot(slot)), f"the other slot stays; {when}")
        await repeated(lambda: on.point(slot, on.b))


async def changes_are_noticed(on: RouterHarness) -> None:
    """`changed()` returns after what others wrote."""
    slots = await on.begin()
    writer = on.stage.another or on.adapter

    async def pointed() -> None:
        state = await on.look(writer)
        await on.point(slots[-1], on.b if revision_at(state, slots[-1]) == on.a else on.a, writer)

    changes: list[tuple[str, Step]] = [("a slot was pointed elsewhere", pointed)]
    if (edit := on.stage.point_elsewhere) is not None:
        changes.append(("somebody else edited a slot", lambda: edit(Slot.ACTIVE, on.c)))
    await no_change_is_missed(on.calls, on.adapter, on.look, changes)


async def errors_are_in_words(on: RouterHarness) -> None:
    """What cannot be reached is an error: never a slot that shows nothing, never a `Conflict`."""
    if (cut := on.stage.cut) is None:
        return
    await on.begin()
    before = await on.look()
    version = before.version
    async with cut():
        await on.calls.unreachable(on.adapter.observe(), "observe")
        if before.prepared is not None:
            await on.calls.unreachable(on.adapter.prepare(on.targets), "prepare")
        await on.calls.unreachable(on.adapter.point(Slot.ACTIVE, on.b, if_version=version), "point")
    must_show(await on.look(), Slot.ACTIVE, on.a, "calls failed while the layer could not be reached")
    await on.point(Slot.ACTIVE, on.b)
