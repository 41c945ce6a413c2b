"""Reads another rollout in the same state directory, for the `after` gate. No file is created or changed."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from attrs import evolve

from bluegreen.backends.dependencies import missing, unreadable
from bluegreen.backends.local.records import LocalRecords
from bluegreen.backends.local.state.faults import permission_error
from bluegreen.backends.local.state.lock import DriverLock, is_doomed
from bluegreen.backends.local.state.state_dir import Place, has_state
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.workloads import observe_store
from bluegreen.core.restrictions.dependencies import clears_in_s, dependency_state
from bluegreen.core.snapshot import DependencyState


async def read_dependency(state_dir: Path, name: str, namespace: str) -> DependencyState:
    """Return the state of a rollout. Raises `BluegreenError` if its database cannot be read."""
    place = Place(state_dir, namespace, name)
    if not has_state(place):
        error = permission_error(place.database)
        return unreadable(name, namespace, str(error)) if error else missing(name, namespace)
    if is_doomed(place):
        return DependencyState(name, namespace, "is being deleted")
    with closing(LocalRecords(place)) as records:
        stored = await records.load()
    if stored.rollout is None:
        return missing(name, namespace)
    with closing(StateStore(place)) as store:
        workloads = observe_store(store, stored.rollout)
    state = dependency_state(name, namespace, stored.record, workloads)
    if state.obstacle and stored.record and DriverLock(place).holder() is not None:
        return evolve(state, clears_in_s=clears_in_s(stored.record, workloads))
    return state
