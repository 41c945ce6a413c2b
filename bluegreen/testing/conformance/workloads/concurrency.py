"""Conformance tests for `Workloads` adapters: optimistic locking, concurrent writes, cancellation and outages."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any

from bluegreen.core.snapshot import RevisionState
from bluegreen.testing.conformance.calls import Step, must, no_change_is_missed
from bluegreen.testing.conformance.cancellation import cancelled_everywhere, repeated
from bluegreen.testing.conformance.untested import note_untested
from bluegreen.testing.conformance.workloads.harness import WorkloadsHarness, must_have_replicas


async def versions_are_new(harness: WorkloadsHarness) -> None:
    """Check that every write gives a revision a concurrency token (like resourceVersion) that was never used before.

    This must hold even if the write sets the same replica count again, or recreates a deleted revision.
    """
    versions: list[str] = []
    for replicas in (1, 1, 2, 2):
        versions.append((await harness.ensure(harness.a, replicas)).version)
    for replicas in (2, 1, 1):
        versions.append((await harness.retire(harness.a, replicas)).version)
    for replicas in (2, 2):
        versions.append((await harness.ensure(harness.a, replicas)).version)
    await harness.remove(harness.a)
    versions.append((await harness.ensure(harness.a, 1)).version)
    must(
        len(set(versions)) == len(versions), f"a concurrency token was reused, or a write did not change it: {versions}"
    )


async def old_versions_are_refused(harness: WorkloadsHarness) -> None:
    """Check that scaling down (`retire`) or deleting (`forget`) a revision fails with a stale concurrency token.

    The token works like resourceVersion. It must become stale no matter which client changed the revision.
    """
    old = (await harness.ensure(harness.a, 1)).version
    await _must_reject(harness, old, await harness.ensure(harness.a, 2), "a concurrency token from before ensure()")
    old = (await harness.revision(harness.a)).version
    await _must_reject(harness, old, await harness.retire(harness.a, 2), "a concurrency token from before retire()")
    if harness.stage.scale is not None:
        old = (await harness.revision(harness.a)).version
        await harness.stage.scale(old_name := await harness.name(harness.a), 1)
        await harness.stage.scale(old_name, 2)
        await _must_reject(
            harness, old, await harness.revision(harness.a), "a concurrency token from before an external edit"
        )
    for unknown in harness.unknown:
        await _must_reject(
            harness, unknown, await harness.revision(harness.a), "a concurrency token that was never issued"
        )
    never = harness.adapter.retire(await harness.name(harness.b), if_version=old, replicas=0)
    await harness.calls.refused(never, "scaling down a revision that does not exist with retire()")
    empty = await harness.ensure(harness.b, 0)
    revision = await harness.ensure(harness.b, 0)
    early = harness.adapter.forget(empty.id, if_version=empty.version)
    await harness.calls.refused(early, "forget() with a stale concurrency token, on a revision that has no replicas")
    after = await harness.revision(harness.b)
    must(after.version == revision.version, "forget() was rejected, but changed the revision's concurrency token")


async def _must_reject(harness: WorkloadsHarness, version: str, before: RevisionState, stale_token: str) -> None:
    retiring = harness.adapter.retire(before.id, if_version=version, replicas=0)
    await harness.calls.refused(retiring, f"retire() with {stale_token}")
    await harness.calls.refused(harness.adapter.forget(before.id, if_version=version), f"forget() with {stale_token}")
    after = await harness.revision(harness.a)
    must(
        (after.replicas, after.version) == (before.replicas, before.version),
        f"retire() or forget() with {stale_token} was rejected, but changed the revision's token or replica count "
        f"({before.replicas} before, {after.replicas} after)",
    )


async def own_writes_are_seen(harness: WorkloadsHarness) -> None:
    """Check that a new replica count is immediately visible to the adapter that wrote it and to a second one."""
    for rollout, replicas in ((harness.a, 2), (harness.b, 1), (harness.a, 3)):
        must_have_replicas(
            await harness.ensure(rollout, replicas), replicas, f"right after ensure(replicas={replicas})"
        )
        if harness.stage.another is not None:
            revision = await harness.revision(rollout, harness.stage.another)
            must_have_replicas(revision, replicas, f"on a second adapter, right after ensure(replicas={replicas})")
    for replicas in (1, 0):
        must_have_replicas(
            await harness.retire(harness.a, replicas), replicas, f"right after retire(replicas={replicas})"
        )
    must(
        (await harness.revision(harness.b)).replicas == 1,
        "writes to one revision changed another revision's replica count",
    )


async def one_of_two_wins(harness: WorkloadsHarness) -> None:
    """Check that exactly one of two concurrent scale-downs succeeds if both pass the same concurrency token.

    The token works like resourceVersion.
    """
    if (another := harness.stage.another) is None:
        note_untested("WorkloadsStage.another")
        return
    for _ in range(5):
        revision = await harness.ensure(harness.a, 3)
        won = await harness.calls.one_wins(
            harness.adapter.retire(revision.id, if_version=revision.version, replicas=2),
            another.retire(revision.id, if_version=revision.version, replicas=1),
            "two concurrent scale-downs with the same concurrency token",
        )
        revision = await harness.revision(harness.a)
        must_have_replicas(revision, (2, 1)[won], "after one of two concurrent scale-downs was rejected")


async def cancelled_writes_can_be_repeated(harness: WorkloadsHarness) -> None:
    """Check that each `Workloads` call can be cancelled at any await and then repeated safely.

    The final state must be the same as if the call had not been cancelled.
    """
    name = await harness.name(harness.a)

    async def observing() -> Coroutine[Any, Any, object]:
        return harness.adapter.observe(harness.a)

    async def ensuring() -> Coroutine[Any, Any, object]:
        return harness.adapter.ensure(harness.a, name, 2)

    async def retiring() -> Coroutine[Any, Any, object]:
        return harness.adapter.retire(name, if_version=(await harness.ensure(harness.a, 2)).version, replicas=1)

    async for _ in cancelled_everywhere(harness.calls, ensuring, "ensure"):
        must(
            len(left := (await harness.observe()).revisions) <= 1,
            f"a cancelled ensure() call left {len(left)} revisions, expected at most 1",
        )
        must_have_replicas(await harness.ensure(harness.a, 2), 2, "after a cancelled ensure() call was repeated")
        await harness.remove(harness.a)
    async for _ in cancelled_everywhere(harness.calls, retiring, "retire"):
        must_have_replicas(
            await repeated(lambda: harness.retire(harness.a, 1)), 1, "after a cancelled retire() call was repeated"
        )
    async for _ in cancelled_everywhere(harness.calls, observing, "observe"):
        must_have_replicas(await harness.revision(harness.a), 1, "after a cancelled observe() call")
    await harness.remove(harness.a)
    await _cancelled_forgets(harness)


async def _cancelled_forgets(harness: WorkloadsHarness) -> None:
    """Check that deleting a revision (`forget`) can be cancelled midway and then repeated safely.

    The test recreates the revision before each call.
    """

    async def forgetting() -> Coroutine[Any, Any, object]:
        await harness.ensure(harness.a, 0)
        revision = await harness.retire(harness.a, 0)
        return harness.adapter.forget(revision.id, if_version=revision.version)

    async for _ in cancelled_everywhere(harness.calls, forgetting, "forget"):
        await harness.ensure(harness.a, 0)
        await harness.remove(harness.a)
        must(
            not (await harness.observe()).revisions,
            "the revision still exists after a cancelled forget() call was repeated to delete it",
        )


async def changes_are_noticed(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `changed()`, which waits for a change, wakes up when it should.

    It must return after another client scales a revision, and after a replica fails.
    """
    writer = harness.stage.another or harness.adapter
    name = await harness.name(harness.a)
    await harness.ensure(harness.a, 2)
    await harness.until_available(harness.a, 2)

    async def ensured() -> None:
        await harness.calls.done(writer.ensure(harness.a, name, 2), "ensure")

    changes: list[tuple[str, Step]] = [("ensure() wrote to a revision", ensured)]
    if (scale := harness.stage.scale) is not None:
        changes.append(("another client scaled a revision", lambda: scale(name, 2)))
    await no_change_is_missed(harness.calls, harness.adapter, lambda: harness.observe(harness.a), changes)
    if (fail := harness.stage.fail) is not None:
        await harness.until_available(harness.a, 2)
        failed: list[tuple[str, Step]] = [("a replica failed", lambda: fail(name))]
        await no_change_is_missed(harness.calls, harness.adapter, lambda: harness.until_available(harness.a, 2), failed)


async def outages_raise_transient_errors(harness: WorkloadsHarness) -> None:
    """Check that every adapter call raises a transient error while the system that runs the replicas is unreachable.

    The adapter must not return an empty list of revisions or raise `Conflict` instead.
    """
    if (cut := harness.stage.cut) is None:
        note_untested("WorkloadsStage.cut")
        return
    revision = await harness.ensure(harness.a, 1)
    async with cut():
        await harness.calls.unreachable(harness.adapter.observe(harness.a), "observe")
        await harness.calls.unreachable(harness.adapter.ensure(harness.a, revision.id, 2), "ensure")
        await harness.calls.unreachable(harness.adapter.retire(revision.id, if_version=revision.version), "retire")
        await harness.calls.unreachable(harness.adapter.forget(revision.id, if_version=revision.version), "forget")
    after = await harness.revision(harness.a)
    must(
        after.replicas == 1, f"calls that failed during an outage changed the replica count from 1 to {after.replicas}"
    )
    must_have_replicas(await harness.ensure(harness.a, 2), 2, "after the system became reachable again")
