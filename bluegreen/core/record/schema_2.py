"""The migration from record schema 2, which has no rejections and does not say when the last release completed."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.record import EntryKind, Record, Rejection, has_failed


def migrated(record: Record) -> Record:
    """Return a record of schema 2 with the facts that schema 3 has added, as far as it shows them.

    Schema 2 does not tell an `undo` from a revert, so a revision that was undone is not rejected. For earlier attempts,
    it also does not tell a failure from a stopped job, so only the latest attempt is rejected. An analysis that is
    inconclusive already keeps waiting for the operator who was told of it, because its cause is not stored.
    """
    completions = [entry for entry in record.history if entry.kind is EntryKind.COMPLETED and entry.stable is None]
    if completions and completions[-1].revision == record.stable:
        record = evolve(record, released_at=completions[-1].at)
    is_rejected = has_failed(record) and record.current in record.failed and not record.interrupted
    if record.current is None or not is_rejected:
        return record
    aborts = [entry for entry in record.history if entry.kind is EntryKind.ABORTED and entry.at >= record.phase.since]
    promoted = [entry.revision for entry in record.history if entry.kind is EntryKind.PROMOTING]
    served = record.current in (*promoted, *record.stable_order, *record.may_show)
    return evolve(record, rejections=(Rejection(record.current, aborts[-1].by if aborts else "", served),))
