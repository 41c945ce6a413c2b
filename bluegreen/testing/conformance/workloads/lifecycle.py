"""Conformance tests for `Workloads` adapters: creating, scaling, reading and deleting revisions."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.snapshot import WorkloadsState
from bluegreen.testing.conformance.calls import must
from bluegreen.testing.conformance.workloads.harness import WorkloadsHarness, must_have_replicas

LONG_MIN_READY_S = 3600
"""A `minReadySeconds` value so long that no replica can become available during a test."""


def _revision_summary(state: WorkloadsState) -> list[tuple[object, ...]]:
    """Return each revision's id, sequence number, replica count and concurrency token.

    A test compares these before and after a read, to check that reading changes nothing.
    """
    return [(revision.id, revision.ordinal, revision.replicas, revision.version) for revision in state.revisions]


async def revision_ids_are_stable(harness: WorkloadsHarness) -> None:
    """Check that a revision id depends only on the pod template.

    It must not depend on the adapter instance, on which other revisions exist, or on other fields of the rollout.
    """
    names = [await harness.name(rollout) for rollout in (harness.a, harness.b, harness.c)]
    must(len(set(names)) == len(names), f"three different pod templates must get different revision ids, got {names}")
    await harness.ensure(harness.a, 1)
    await harness.ensure(harness.b, 1)
    again = [await harness.name(rollout) for rollout in (harness.a, harness.b, harness.c)]
    must(again == names, f"the revision ids of unchanged templates changed from {names} to {again}")
    other = evolve(
        harness.a, replicas=harness.a.replicas + 1, progress_deadline_seconds=harness.a.progress_deadline_seconds + 1
    )
    must(await harness.name(other) == names[0], "the revision id changed although the template did not")
    if harness.stage.another is not None:
        other_id = (await harness.observe(harness.a, harness.stage.another)).template
        must(other_id == names[0], f"two adapters return different ids for one template: {other_id} and {names[0]}")


async def observe_changes_nothing(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `observe` changes nothing, even if the rollout's pod template has no revision yet."""
    await harness.ensure(harness.a, 2)
    before = _revision_summary(await harness.observe())
    for rollout in (harness.a, harness.b, harness.a):
        after = _revision_summary(await harness.observe(rollout))
        must(after == before, f"observe() must be read-only, but the revisions changed from {before} to {after}")


async def ensure_creates_only_its_template(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `ensure`, which creates or scales up a revision, creates only the current revision.

    It must refuse to create a revision whose id does not belong to the rollout's current pod template. It must still
    scale up an existing revision of an older pod template.
    """
    a = await harness.name(harness.a)
    b = await harness.name(harness.b)
    await harness.calls.refused(
        harness.adapter.ensure(harness.a, b, 1),
        "calling ensure() for a new revision that does not match the rollout's pod template",
    )
    must(not (await harness.observe()).revisions, "ensure() raised an error, but still created a revision")
    created = await harness.ensure(harness.a, 1)
    must(created.id == a, f"ensure() created revision {created.id} instead of the requested revision {a}")
    what = "calling ensure() for an existing revision after the template changed"
    await harness.calls.done(harness.adapter.ensure(harness.b, a, 2), what)
    state = await harness.observe()
    ids = [revision.id for revision in state.revisions]
    must(ids == [a], f"after creating and scaling revision {a}: expected only that revision, got {ids}")
    must_have_replicas(state.revisions[0], 2, what)


async def ensure_never_scales_down(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `ensure`, which creates or scales up a revision, never reduces the replica count."""
    for requested, expected in ((2, 2), (1, 2), (0, 2), (3, 3), (2, 3)):
        revision = await harness.ensure(harness.a, requested)
        must_have_replicas(revision, expected, f"after ensure(replicas={requested}), which must never scale down")


async def retire_never_scales_up(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `retire`, which scales a revision down, never increases the replica count."""
    await harness.ensure(harness.a, 2)
    for requested, expected in ((3, 2), (1, 1), (2, 1), (0, 0), (1, 0)):
        revision = await harness.retire(harness.a, requested)
        must_have_replicas(revision, expected, f"after retire(replicas={requested}), which must never scale up")


async def forget_requires_zero_replicas(harness: WorkloadsHarness) -> None:
    """Check that the adapter's `forget` deletes a revision only if it has no replicas.

    Deleting it a second time must succeed, and other revisions must be unaffected.
    """
    first = await harness.ensure(harness.a, 1)
    await harness.calls.refused(
        harness.adapter.forget(first.id, if_version=first.version),
        "calling forget() for a revision that still has replicas",
    )
    must_have_replicas(await harness.revision(harness.a), 1, "after forget() refused to delete the revision")
    await harness.ensure(harness.b, 1)
    await harness.remove(harness.a)
    left = [revision.id for revision in (await harness.observe()).revisions]
    must(
        left == [await harness.name(harness.b)],
        f"deleting one of two revisions must leave only the other, but left {left}",
    )
    await harness.calls.done(
        harness.adapter.forget(first.id, if_version=first.version), "calling forget() for an already deleted revision"
    )
    must_have_replicas(await harness.revision(harness.b), 1, "after forget() deleted another revision")


async def ordinals_grow(harness: WorkloadsHarness) -> None:
    """Check that a revision's sequence number (`ordinal`) never changes, and that a new revision gets the highest."""
    before = [(await harness.ensure(rollout, 1)).ordinal for rollout in (harness.a, harness.b)]
    must(
        before[0] < before[1],
        f"revision sequence numbers (ordinals) must increase, but {before[0]} was followed by {before[1]}",
    )
    await harness.ensure(harness.a, 2)
    await harness.retire(harness.a, 0)
    after = [(await harness.revision(rollout)).ordinal for rollout in (harness.a, harness.b)]
    must(
        after == before,
        f"scaling a revision changed the revisions' sequence numbers (ordinals) from {before} to {after}",
    )
    await harness.remove(harness.a)
    again = (await harness.ensure(harness.a, 1)).ordinal
    must(
        again > after[1],
        f"a recreated revision must get the highest sequence number (ordinal): got {again}, but {after[1]} is in use",
    )
    must(
        (await harness.revision(harness.b)).ordinal == after[1],
        "creating a revision changed another revision's sequence number (ordinal)",
    )


async def observe_reports_availability(harness: WorkloadsHarness) -> None:
    """Check that `observe` reports each revision's available replicas, their addresses, and its pod template."""
    created = await harness.ensure(harness.a, 2)
    must(
        created.template == harness.a.template,
        f"new revision {created.id} has the wrong template: {created.template!r}",
    )
    first = await harness.until_available(harness.a, 2)
    addresses = first.addresses
    must(
        addresses == tuple(sorted(set(addresses))), f"a revision's addresses must be sorted and unique, got {addresses}"
    )
    must(
        len(addresses) in (0, 2),
        f"a revision with two available replicas must report two addresses or none, got {addresses}",
    )
    have_ports = all(address.rpartition(":")[2].isdigit() for address in addresses)
    must(have_ports, f"a revision's addresses must have the form host:port, got {addresses}")
    await harness.ensure(harness.b, 1)
    other = await harness.until_available(harness.b, 1)
    must(other.template == harness.b.template, f"revision {other.id} reports the wrong template: {other.template!r}")
    must(not set(other.addresses) & set(addresses), f"two revisions share an address: {addresses}, {other.addresses}")
    if harness.stage.fail is not None:
        await harness.stage.fail(first.id)
        await harness.calls.until(
            lambda: _replica_is_missing(harness), "a failed replica to become unavailable and lose its address"
        )


async def _replica_is_missing(harness: WorkloadsHarness) -> bool:
    revision = await harness.revision(harness.a)
    return revision.available < 2 and len(revision.addresses) < 2


async def availability_respects_min_ready(harness: WorkloadsHarness) -> None:
    """Check that a replica counts as available only after it has been ready for `minReadySeconds`."""
    await harness.ensure(harness.a, 1)
    await harness.until_available(harness.a, 1)
    deadline = LONG_MIN_READY_S + harness.a.progress_deadline_seconds
    slow = evolve(harness.a, min_ready_seconds=LONG_MIN_READY_S, progress_deadline_seconds=deadline)
    await harness.ensure(slow, 1)

    async def unavailable() -> bool:
        return (await harness.revision(slow)).available == 0

    await harness.calls.until(unavailable, f"no replica to count as available with minReadySeconds {LONG_MIN_READY_S}")
