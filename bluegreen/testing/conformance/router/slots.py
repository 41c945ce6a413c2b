"""Conformance tests for `Router` adapters: switching the active and preview routes, with optimistic locking."""

from __future__ import annotations

from bluegreen.core.snapshot import RouterState, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.testing.conformance.calls import must
from bluegreen.testing.conformance.router.harness import RouterHarness, must_route_to, other_slot, revision_at
from bluegreen.testing.conformance.untested import note_untested


async def observe_changes_nothing(harness: RouterHarness) -> None:
    """Check that reading a router's state changes neither its routes nor their concurrency tokens."""
    await harness.begin()
    before = _slots_and_versions(await harness.observe())
    for _ in range(3):
        after = _slots_and_versions(await harness.observe())
        must(
            after == before,
            f"observe() must be read-only, but the routes or their concurrency tokens went from {before} to {after}",
        )


def _slots_and_versions(state: RouterState) -> tuple[object, ...]:
    return state.active, state.preview, state.version, state.preview_version


async def the_other_slot_stays(harness: RouterHarness) -> None:
    """Check that switching the active route leaves the preview route unchanged, and vice versa."""
    for slot in (slots := await harness.begin()):
        state = await harness.point(slot, harness.b)
        if len(slots) > 1:
            must_route_to(state, other_slot(slot), harness.a, f"after only the {slot} route was changed")
        await harness.point(slot, harness.a)


async def own_writes_are_seen(harness: RouterHarness) -> None:
    """Check that a route change can be read back at once, through the adapter that made it and through another."""
    for slot in await harness.begin():
        for revision in (harness.b, harness.c, harness.c, harness.a):
            await harness.point(slot, revision)
            if harness.stage.another is not None:
                state = await harness.observe(harness.stage.another)
                must_route_to(state, slot, revision, "when read through a second adapter right after a write")


async def versions_are_new(harness: RouterHarness) -> None:
    """Check that every write to a route gives it a concurrency token (like resourceVersion) never used before.

    This must hold even if the route returns to an earlier revision, or the router's backends were reconfigured with
    `prepare` in between.
    """
    for slot in await harness.begin():
        versions = [(await harness.observe()).token(slot)]
        for revision in (harness.a, harness.b, harness.a, harness.a):
            versions.append((await harness.point(slot, revision)).token(slot))
        await harness.prepare(harness.targets[:2])
        for revision in (harness.b, harness.b, harness.a):
            versions.append((await harness.point(slot, revision)).token(slot))
        must(
            len(set(versions)) == len(versions),
            f"a concurrency token of the {slot} route was reused, or a write did not change it: {versions}",
        )


async def old_versions_are_refused(harness: RouterHarness) -> None:
    """Check that the router rejects a route change that passes a stale concurrency token (like resourceVersion).

    This must hold even if the route has since been switched back to the revision that it had when the token was read.
    """
    for slot in await harness.begin():
        first = (await harness.observe()).token(slot)
        await harness.point(slot, harness.b)
        second = (await harness.observe()).token(slot)
        await harness.point(slot, harness.a)
        for version in (first, second, *harness.unknown):
            await _must_reject(harness, slot, harness.c, version)


async def _must_reject(harness: RouterHarness, slot: Slot, revision: RevisionId, version: str) -> None:
    before = await harness.observe()
    stale_write = f"switching the {slot} route with a stale or unknown concurrency token"
    await harness.calls.refused(harness.adapter.point(slot, revision, if_version=version), stale_write)
    after = await harness.observe()
    for checked_slot in Slot:
        must_route_to(after, checked_slot, revision_at(before, checked_slot), f"after {stale_write} was rejected")
    must(after.token(slot) == before.token(slot), f"{stale_write} was rejected, but changed the concurrency token")


async def edits_are_seen(harness: RouterHarness) -> None:
    """Check that the adapter sees a route change made by another client.

    Writes that pass a concurrency token (like resourceVersion) from before that change must then be rejected.
    """
    if (edit := harness.stage.point_elsewhere) is None:
        note_untested("RouterStage.point_elsewhere")
        return
    for slot in await harness.begin():
        version = (await harness.observe()).token(slot)
        await edit(slot, harness.b)
        must_route_to(await harness.observe(), slot, harness.b, "after another client edited the route")
        await _must_reject(harness, slot, harness.c, version)
        await edit(slot, harness.a)
        await _must_reject(harness, slot, harness.c, version)


async def one_of_two_wins(harness: RouterHarness) -> None:
    """Check that exactly one of two concurrent changes to a route succeeds if both pass the same concurrency token."""
    if (another := harness.stage.another) is None:
        note_untested("RouterStage.another")
        return
    for slot in await harness.begin():
        for _ in range(5):
            await harness.observe(another)
            version = (await harness.point(slot, harness.a)).token(slot)
            won = await harness.calls.one_wins(
                harness.adapter.point(slot, harness.b, if_version=version),
                another.point(slot, harness.c, if_version=version),
                f"two concurrent writes to the {slot} route with the same concurrency token",
            )
            expected = (harness.b, harness.c)[won]
            must_route_to(await harness.observe(), slot, expected, "after one of two concurrent writes was rejected")


async def previews_have_their_own_version(harness: RouterHarness) -> None:
    """Check that changing the active route does not change the preview route's concurrency token, and vice versa.

    This applies only to routers that store the two routes in separate objects, such as two Services.
    """
    slots = await harness.begin()
    before = await harness.observe()
    if before.preview_version is None or Slot.PREVIEW not in slots:
        note_untested("a router that reports preview_version")
        return
    after = await harness.point(Slot.ACTIVE, harness.b)
    shared = (
        "a write to the active route changed the concurrency token of the preview route "
        "(if both routes share one token, set preview_version=None)"
    )
    must(after.preview_version == before.preview_version, shared)
    if after.version != after.preview_version:
        await _must_reject(harness, Slot.PREVIEW, harness.c, after.version)
        await _must_reject(harness, Slot.ACTIVE, harness.c, str(after.preview_version))
    previewed = await harness.point(Slot.PREVIEW, harness.b)
    must(
        previewed.version == after.version,
        "a write to the preview route changed the concurrency token of the active route",
    )
