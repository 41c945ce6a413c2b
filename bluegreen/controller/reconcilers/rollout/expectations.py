"""Recognizes watch events that tell a reconciler nothing new.

These are the reconciler's own writes, and pods that appear or disappear without being available. Such events are
delayed, never dropped, so that one reconcile handles many of them.
"""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId

EXPECTED_DELAY_S: Final = 2.0
"""Seconds by which the reconcile for an expected change is delayed."""


@frozen
class Expectations:
    """The state that the last reconcile of a Rollout has already handled. If it is empty, no change is expected."""

    version: str = ""
    """The resourceVersion of the Rollout object."""
    revisions: tuple[int, ...] = ()
    """A hash of each ReplicaSet's version and available replicas. Hashes save memory, since thousands are kept."""

    @staticmethod
    def of(version: str, snapshot: Snapshot) -> Expectations:
        """Return the expectations after a decision on this snapshot."""
        revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        return Expectations(version, tuple(hash((revision.version, revision.available)) for revision in revisions))

    def has_revision(self, informer: Informer, cached: CachedObject, rollout: str) -> bool:
        """Return True if the changed object is an existing ReplicaSet of this rollout, in the expected state."""
        if informer.kind is not REPLICA_SET or not self.revisions or cached.label != rollout:
            return False
        if (body := informer.get(cached.namespace, cached.name)) is None:
            return False
        revision = ReplicaSetRevision(RevisionId(""), 1, "", body)
        if revision.deleting or revision.status.get("conditions"):
            return False
        return hash((revision.token, revision.count("availableReplicas"))) in self.revisions


NONE: Final = Expectations()
