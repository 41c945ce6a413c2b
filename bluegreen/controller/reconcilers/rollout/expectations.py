"""Which changes tell a reconciler nothing new: its own writes as the watch brings them back, and pods that come and go
without being available. They are put off and never dropped, so that one reconcile does for many of them."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId

PUT_OFF_S: Final = 2.0


@frozen
class Expectations:
    """What the last reconcile of a Rollout object has dealt with. Empty: every change is news."""

    version: str = ""
    """Of the object itself."""
    revisions: tuple[int, ...] = ()
    """Of each ReplicaSet the hash of its token and of how many of its replicas are available: thousands are kept."""

    @staticmethod
    def of(version: str, snapshot: Snapshot) -> Expectations:
        """After a decision on this snapshot."""
        seen = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        return Expectations(version, tuple(hash((one.version, one.available)) for one in seen))

    def has_revision(self, informer: Informer, one: CachedObject, rollout: str) -> bool:
        """Whether a changed object is a ReplicaSet of this rollout that is still there, and as it was seen."""
        if informer.kind is not REPLICA_SET or not self.revisions or one.label != rollout:
            return False
        if (body := informer.get(one.namespace, one.name)) is None:
            return False
        found = ReplicaSetRevision(RevisionId(""), 1, "", body)
        if found.deleting or found.status.get("conditions"):
            return False
        return hash((found.token, found.count("availableReplicas"))) in self.revisions


NONE: Final = Expectations()
