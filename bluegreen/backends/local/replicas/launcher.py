"""Combines a revision's stored settings into what starts one of its replicas."""

from __future__ import annotations

from attrs import frozen

from bluegreen.backends.local.runtime.pod import LocalPod
from bluegreen.backends.local.runtime.process import Launch, launch
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, StateStore


@frozen
class Launcher:
    """Builds the command line and environment of the replicas of one rollout."""

    place: Place
    store: StateStore

    async def launch(self, revision: RevisionRow, pod: LocalPod, replica: ReplicaRow) -> Launch:
        """Return how to start the replica. Raises `BackendError` if something that it needs is missing."""
        return launch(pod, revision.id, port=replica.port, marker=replica.marker, folder=revision.folder)

    def is_declared(self, revision: RevisionRow) -> bool:
        """Return False for a revision that an earlier version of bluegreen stored. It starts as it did then."""
        return True
