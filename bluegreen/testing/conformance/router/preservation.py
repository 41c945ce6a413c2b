"""Conformance tests for `Router` adapters: a release keeps the gateway's configuration and moves all of its traffic."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping

from attrs import evolve

from bluegreen.backends.probed import SETTLE_S
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError
from bluegreen.testing.conformance.calls import POLL_INTERVAL_S, ConformanceError, must
from bluegreen.testing.conformance.router.harness import RouterHarness
from bluegreen.testing.conformance.untested import note_untested

type Responses = Mapping[str, tuple[str | None, object]]


async def configuration_is_preserved(harness: RouterHarness) -> None:
    """Check that the gateway handles every request as before after a takeover, a release and a rollback.

    Only the revision that answers may differ. The router may refuse the takeover instead, before its first write. With
    `RouterStage.unsupported` in place it must refuse a new revision, but it must still roll back.
    """
    if harness.stage.requests is None:
        note_untested("RouterStage.requests")
        return
    if harness.stage.unsupported is not None:
        async with harness.stage.unsupported() as setting:
            await _must_refuse(harness, harness.targets[:1], setting)
    before = await harness.stage.requests()
    if await _is_refused(harness, harness.targets[:1]):
        return
    await _switch(harness, harness.a, before, "after the takeover")
    await harness.prepare(harness.targets[:2])
    await _switch(harness, harness.b, before, "after a release")
    await _switch(harness, harness.a, before, "after a rollback")
    if harness.stage.unsupported is not None:
        await _switch(harness, harness.b, before, "after a second release")
        async with harness.stage.unsupported() as setting:
            await _roll_back_despite(harness, setting)


async def _roll_back_despite(harness: RouterHarness, setting: str) -> None:
    """Check what the router does after a setting that it cannot preserve was added to a gateway that it manages."""
    before = await _responses(harness)
    await _switch(harness, harness.a, before, f"after a rollback with {setting} in place")
    if (await harness.observe()).prepared is None:
        return
    a, b, c = harness.targets
    await _must_refuse(harness, (a, b, c), setting)
    # Replicas are also replaced while a release is being refused. The gateway must not keep their old addresses.
    moved = evolve(a, addresses=c.addresses)
    await harness.calls.or_failed(harness.adapter.prepare((moved, b, c)), "prepare")
    must(
        moved in ((await harness.observe()).prepared or ()),
        f"with {setting} in place, prepare() did not update the addresses of the active revision",
    )
    await harness.prepare((a, b))
    await _must_be_handled_as(harness, before, f"after prepare() with {setting} in place")


async def all_traffic_moves(harness: RouterHarness) -> None:
    """Check that no request reaches the old revision once the router has converged and its settle time is over.

    The router may refuse the takeover instead, before its first write.
    """
    if harness.stage.requests is None:
        note_untested("RouterStage.requests")
        return
    if await _is_refused(harness, harness.targets[:2]):
        note_untested("a gateway that the router does not refuse")
        return
    for revision, when in ((harness.a, "the takeover"), (harness.b, "a release"), (harness.a, "a rollback")):
        await _switch(harness, revision, None, when)
        settle_s = (await harness.observe()).settle_s
        loop = asyncio.get_running_loop()
        settled_at = loop.time() + (SETTLE_S if settle_s is None else settle_s)
        while True:
            is_settled = loop.time() >= settled_at
            reached = {name: at for name, (at, _) in (await _responses(harness)).items() if at is not None}
            must(bool(reached), f"after {when}, no request reaches the application")
            stale = {name: at for name, at in reached.items() if at != revision}
            if not stale:
                break
            name = min(stale)
            must(
                not is_settled,
                f"after {when}, the router has converged on revision {revision}, "
                f"but the request {name!r} still reaches {stale[name]}",
            )
            await asyncio.sleep(POLL_INTERVAL_S)


async def _switch(harness: RouterHarness, revision: RevisionId, before: Responses | None, when: str) -> None:
    """Point the preview route and then the active route at a revision, and compare each result with `before`."""
    slots = [Slot.ACTIVE] if (await harness.observe()).preview is None else [Slot.PREVIEW, Slot.ACTIVE]
    for slot in slots:
        await harness.point(slot, revision)
        await harness.wait_until_converged(preview_only=slot is Slot.PREVIEW)
        if before is not None:
            await _must_be_handled_as(harness, before, f"{when} ({slot} route)")


async def _is_refused(harness: RouterHarness, targets: Collection[Target]) -> str:
    """Call `prepare`, and return the message with which the router refuses, or an empty string if it accepts."""
    responses = await _responses(harness)
    state = await _routes(harness)
    error = await harness.calls.or_failed(harness.adapter.prepare(targets), "prepare")
    if not isinstance(error, BackendError):
        return ""
    if not error.permanent:
        raise ConformanceError(f"prepare: expected success or PermanentBackendError, got {error!r}") from error
    changed = await _routes(harness) != state or await _responses(harness) != responses
    must(not changed, f"prepare() changed the gateway before it refused with: {error}")
    return str(error)


async def _must_refuse(harness: RouterHarness, targets: Collection[Target], setting: str) -> None:
    message = await _is_refused(harness, targets)
    must(bool(message), f"prepare() accepted a new revision although the router cannot preserve {setting}")
    must(setting in message, f"the refusal does not name {setting}: {message}")


async def _routes(harness: RouterHarness) -> object:
    """Return what a write would change. A router that has written nothing yet may also refuse in `observe`."""
    state = await harness.calls.or_failed(harness.adapter.observe(), "observe")
    return None if isinstance(state, BackendError) else (state.active, state.preview, state.prepared)


async def _responses(harness: RouterHarness) -> Responses:
    return {} if harness.stage.requests is None else await harness.stage.requests()


async def _must_be_handled_as(harness: RouterHarness, before: Responses, when: str) -> None:
    after = await _responses(harness)
    for name, (revision, handling) in before.items():
        new_revision, new_handling = after[name]
        must(
            (revision is None, handling) == (new_revision is None, new_handling),
            f"{when}: the request {name!r} is handled differently: "
            f"expected {_describe(revision, handling)}, got {_describe(new_revision, new_handling)}",
        )


def _describe(revision: str | None, handling: object) -> str:
    return f"{handling!r} {'without reaching' if revision is None else 'from'} the application"
