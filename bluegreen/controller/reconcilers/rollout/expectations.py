"""Recognizes watch events that do not need an immediate reconcile.

Such an event is caused by the reconciler's own write, or by a pod change that leaves the number of available replicas
the same. Its reconcile is deferred, never dropped, so that one reconcile handles many events.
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


@frozen
class Expectations:
    """The state of a Rollout object and its ReplicaSets, as the last reconcile saw it.

    A watch event that shows this same state does not need an immediate reconcile. An instance created without
    arguments matches no event.
    """

    version: str = ""
    """The resourceVersion of the Rollout object."""
    revisions: tuple[int, ...] = ()
    """A hash of each ReplicaSet's version and available replicas. Hashes save memory, since thousands are kept."""

    @staticmethod
    def of(version: str, snapshot: Snapshot) -> Expectations:
        """Remember the Rollout's resourceVersion (`version`), and the state of each ReplicaSet in `snapshot`."""
        revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        return Expectations(version, tuple(hash((revision.version, revision.available)) for revision in revisions))

    def has_revision(self, informer: Informer, cached: CachedObject, rollout: str) -> bool:
        """Return True if `cached` is a ReplicaSet of this rollout that has not changed since the last reconcile.

        Only two values are compared: its concurrency token (which changes when it is edited) and its number of
        available replicas. A ReplicaSet that is being deleted or has status conditions always counts as changed.
        """
        if informer.kind is not REPLICA_SET or not self.revisions or cached.label != rollout:
            return False
        if (body := informer.get(cached.namespace, cached.name)) is None:
            return False
        revision = ReplicaSetRevision(RevisionId(""), 1, "", body)
        if revision.deleting or revision.status.get("conditions"):
            return False
        return hash((revision.token, revision.count("availableReplicas"))) in self.revisions


NONE: Final = Expectations()
