"""The history of a rollout: who did what, when and why.

The newest entries are all kept. Older entries are kept only if they describe a release, a pause or a newly applied
manifest, and only while their revision exists. The record is saved often, so the number and length of entries are
limited.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Final

from attrs import evolve

from bluegreen.core import stored_text
from bluegreen.core.record import HISTORY_LIMIT, Entry, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.units import plural

LIMIT: Final = 100
"""Maximum number of history entries."""
WHY_MAX = 1000
"""Maximum length of `Entry.why`, in characters."""
OLD_WHY_MAX = 160
"""Maximum length of `Entry.why`, in characters, for entries older than the newest `HISTORY_LIMIT`."""
_DETAILS: Final = (stored_text.GATE_PREFIX, stored_text.PROMOTING, stored_text.TERMINATED, stored_text.IGNORED)
"""Prefixes of `Entry.what` for minor entries, which are dropped once they are not among the newest."""


def noted(record: Record, what: str, now: datetime, *, by: str = "", why: str = "") -> Record:
    """Return the record with a new history entry about the current revision.

    `what` is the event, such as a pause. `by` is the user who caused it, and `why` is the reason.
    """
    return _with_entry(record, Entry(now, what, record.current, by, why))


def _with_entry(record: Record, entry: Entry) -> Record:
    history = (*record.history, evolve(entry, why=_shortened(entry.why, WHY_MAX)))
    older = (_compacted(old) for old in history[:-HISTORY_LIMIT] if not old.what.startswith(_DETAILS))
    return evolve(record, history=(*older, *history[-HISTORY_LIMIT:])[-LIMIT:])


def _compacted(entry: Entry) -> Entry:
    return evolve(entry, why=_shortened(entry.why, OLD_WHY_MAX)) if len(entry.why) > OLD_WHY_MAX else entry


def _shortened(text: str, limit: int) -> str:
    return text if len(text) <= limit else text[: limit - 3] + "..."


def without_forgotten(record: Record, known: Collection[RevisionId | None]) -> Record:
    """Return the record without the history entries of deleted revisions. `known` lists the revisions that remain.

    The newest `HISTORY_LIMIT` entries are always kept.
    """
    older = record.history[:-HISTORY_LIMIT]
    newest = record.history[-HISTORY_LIMIT:]
    kept = tuple(entry for entry in older if entry.revision in known)
    return record if len(kept) == len(older) else evolve(record, history=(*kept, *newest))


def note_declaration(
    record: Record | None, before: Rollout | None, after: Rollout, revision: RevisionId, by: str, now: datetime
) -> Record:
    """Return the record with a history entry that says what changed when a new rollout configuration was applied.

    `before` and `after` are the old and the new configuration. `revision` is the revision ID of the new pod template,
    and `by` is who applied it. A pause or resume gets its own entry.
    """
    record = record or Record.new(now)
    old_pause = (before.paused, bool(before.paused_by_hand)) if before else (False, False)
    if old_pause != (after.paused, bool(after.paused_by_hand)):
        how = "manually, until an operator resumes it" if after.paused_by_hand else "as declared"
        record = noted(
            record,
            stored_text.PAUSED if after.paused else stored_text.RESUMED,
            now,
            by=by,
            why=how if after.paused else "",
        )
    if changes := _changes(before, after):
        record = _with_entry(record, Entry(now, stored_text.DECLARED, revision, by, ", ".join(changes)))
    return record


def _changes(before: Rollout | None, after: Rollout) -> list[str]:
    """Return a short description of each difference between two rollouts."""
    changes = list[str]()
    if before is None or before.template != after.template:
        images = _images(after)
        changes.append(f"image {', '.join(images)}" if before is None or images != _images(before) else "pod template")
    if before is None:
        return changes
    if before.replicas != after.replicas:
        changes.append(f"{plural(after.replicas, 'replica')} instead of {before.replicas}")
    changes += [name for name in ("strategy", "policy") if getattr(before, name) != getattr(after, name)]
    same = {name: getattr(after, name) for name in ("template", "forced_revision", "replicas", "strategy", "policy")}
    if evolve(before, **same, paused=after.paused, paused_by_hand=after.paused_by_hand) != after:
        changes.append("other settings")
    return changes


def _images(rollout: Rollout) -> list[str]:
    return [str(container.get("image", "none")) for container in rollout.template.get("spec", {}).get("containers", ())]
