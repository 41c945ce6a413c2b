"""The stored request to replace a rollout's replicas without a release, and its progress."""

from __future__ import annotations

import json
import math
from collections.abc import Sequence

from attrs import asdict, evolve, frozen

from bluegreen.backends.local.state.store import ReplicaRow, StateStore, age_s
from bluegreen.codec import load_record
from bluegreen.core.spec import RevisionId


@frozen
class Restart:
    """The latest restart of a rollout.

    - `pending` lists the revisions that are not finished, in order. It is empty once the restart has ended.
    - `old` identifies the processes to replace. A replica that crashes and starts again is no longer one of them.
    - `extra` is the number of the replica that was added to the first pending revision, or 0.
    - `accepted` is True once a supervisor has seen the request.
    - `failure` says why the restart was given up.
    - `restart_at` is the last `spec.restartAt` that was acted on. Each value causes at most one restart.
    """

    pending: tuple[RevisionId, ...] = ()
    old: tuple[str, ...] = ()
    extra: int = 0
    accepted: bool = False
    failure: str = ""
    restart_at: str = ""

    def is_old(self, replica: ReplicaRow) -> bool:
        """Return True if the replica still has a process that this restart replaces."""
        return _identity(replica) in self.old


def load(store: StateStore) -> Restart:
    """Return the latest restart. An entry that is missing or cannot be read means that there was none."""
    try:
        values = json.loads(store.restart_text())
        return Restart(**{**values, "pending": tuple(values["pending"]), "old": tuple(values["old"])})
    except KeyError, TypeError, ValueError:
        return Restart()


def save(store: StateStore, restart: Restart) -> None:
    """Store the restart. Call this in the transaction that loaded it."""
    store.save_restart_text(json.dumps(asdict(restart)))


def request(store: StateStore, *, older_than_s: float = -math.inf, restart_at: str = "") -> Restart:
    """Ask the supervisor to replace the replicas that have run for longer than `older_than_s` seconds.

    The revision with the live traffic comes first. A revision that has never been ready is left to its release. The
    request replaces an unfinished one, and includes the processes that that one has not replaced yet.
    """
    with store.transaction():
        previous = load(store)
        extra = _keep_extra(store, previous)
        record_text = store.stored_texts()[0]
        stable = load_record(record_text).stable if record_text else None
        revisions = [row.id for row in store.revisions() if row.wanted and row.was_ready]
        replicas = [
            replica
            for replica in store.replicas()
            if replica.revision in revisions
            and not replica.leaving
            and (age_s(replica.started_at) > older_than_s or (previous.pending and previous.is_old(replica)))
        ]
        for replica in replicas:
            if not (replica.pid or replica.marker):  # it is waiting to start again after a crash
                store.update(replica, crashes=0, next_start=0.0)
        affected = {replica.revision for replica in replicas}
        first: Sequence[RevisionId] = previous.pending[:1] if extra else ()
        pending = (*first, *sorted(affected - {*first}, key=lambda revision: (revision != stable, revision)))
        old = tuple(_identity(replica) for replica in replicas if replica.pid or replica.marker)
        restart = evolve(Restart(pending, old, extra), restart_at=restart_at or previous.restart_at)
        save(store, restart)
    return restart


def withdraw_extra(store: StateStore, restart: Restart) -> None:
    """Stop the replica that the restart added, unless a scale-up has made it one of the desired replicas."""
    revision = store.revision(restart.pending[0])
    staying = [row for row in store.replicas() if row.revision == restart.pending[0] and not row.leaving]
    for replica in staying:
        if replica.number == restart.extra and revision is not None and len(staying) > revision.wanted:
            store.mark_leaving(replica)


def _keep_extra(store: StateStore, previous: Restart) -> int:
    """Return the replica that an unfinished restart added, if it is ready. Otherwise stop it, and return 0."""
    replica = store.replica(previous.pending[0], previous.extra) if previous.pending else None
    if replica is None:
        return 0
    if replica.ready_since is None:
        withdraw_extra(store, previous)
        return 0
    return replica.number


def _identity(replica: ReplicaRow) -> str:
    return f"{replica.revision}-{replica.number}@{replica.started_at!r}"
