"""Finds the rollouts that depend on one that is rolled back or deleted."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from attrs import evolve

from bluegreen.client.lookup import all_rollouts
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle, RolloutStore
from bluegreen.core.record import Healthy
from bluegreen.core.restrictions.dependencies import dependency_state, older_dependencies
from bluegreen.core.snapshot import DependencyState, Snapshot, Unobserved
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BluegreenError

SEARCH_S: Final = 20.0
"""How long, in seconds, the search may delay the command. It does not delay a rollback, which comes first."""


async def search_dependents(
    store: RolloutStore,
    handle: RolloutHandle,
    target: RevisionId | None,
    warn: Callable[[str], None],
    *,
    is_deleted: bool = False,
) -> None:
    """Call `report_dependents` with all rollouts of the store and of the handle's namespace, and ignore errors.

    A `target` of None is the revision that an abort returns to.
    """
    with suppress(BluegreenError, OSError):
        async with asyncio.timeout(SEARCH_S):
            own = store
            with suppress(NoSuchRollout):  # a Rollout object is found even if the options select another namespace
                own = await store.containing(f"{handle.namespace}/{handle.plain}")
            for searched in [store] if own is store else [own, store]:
                rollouts, _ = await all_rollouts(searched)
                await report_dependents(rollouts, handle, target, warn, is_deleted=is_deleted)


async def report_dependents(
    rollouts: Iterable[RolloutHandle],
    handle: RolloutHandle,
    target: RevisionId | None,
    warn: Callable[[str], None],
    *,
    is_deleted: bool = False,
) -> None:
    """Call `warn` for each of `rollouts` that needs a later revision than `target`, or any if `is_deleted`."""
    others = [other for other in rollouts if other.name != handle.name]
    missing = DependencyState(handle.plain, handle.namespace, "was deleted", is_missing=True)
    if others and (state := missing if is_deleted else await _state_at(handle, target)):
        await asyncio.gather(*(_warn_if_dependent(other, state, warn) for other in others))


async def _state_at(handle: RolloutHandle, target: RevisionId | None) -> DependencyState | None:
    """Return the state that the rollout has once only `target` has live traffic."""
    stored = await handle.stored()
    record = stored.record
    if record is None or stored.rollout is None:
        return None
    target = target or (record.previous if isinstance(record.phase, Healthy) else record.stable)
    async with handle.connect(stored.rollout) as backend:
        workloads = await backend.workloads.observe(stored.rollout)
    return dependency_state(handle.plain, handle.namespace, evolve(record, stable=target, current=target), workloads)


async def _warn_if_dependent(other: RolloutHandle, state: DependencyState, warn: Callable[[str], None]) -> None:
    with suppress(BluegreenError, OSError):
        stored = await other.stored()
        if stored.record is None or stored.rollout is None:
            return
        now = datetime.now(UTC)
        snapshot = Snapshot(Unobserved(now, "not needed"), (), now, dependencies=(state,))
        for warning in older_dependencies(stored.rollout, stored.record, snapshot).values():
            effect = "It may fail after this deletion" if state.is_missing else f"After this rollback, its {warning}"
            warn(f"{other.name} depends on {state.name}. {effect}")
