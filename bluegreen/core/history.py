"""The history of a rollout: who did what, when and why.

The newest lines tell everything. Of older ones those are kept that a release, a pause or a declaration is known by, for
as long as their revision is. The record is saved often, so both are few, and short.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Final

from attrs import evolve

from bluegreen.core import stored_text
from bluegreen.core.record import HISTORY_LIMIT, Entry, Record
from bluegreen.core.spec import RevisionId, Rollout

LIMIT: Final = 100
"""So many lines there are at most."""
WHY_MAX = 1000
OLD_WHY_MAX = 160
"""So many letters a reason has at most; likewise that of an older line."""
_DETAILS: Final = (stored_text.GATE_PREFIX, stored_text.PROMOTING, stored_text.TERMINATED, stored_text.IGNORED)
"""How lines begin that nobody misses later."""


def noted(record: Record, what: str, now: datetime, *, by: str = "", why: str = "") -> Record:
    """The record with one more line in its history, about the current revision."""
    return _added(record, Entry(now, what, record.current, by, why))


def _added(record: Record, entry: Entry) -> Record:
    history = (*record.history, evolve(entry, why=_shortened(entry.why, WHY_MAX)))
    older = (_older(one) for one in history[:-HISTORY_LIMIT] if not one.what.startswith(_DETAILS))
    return evolve(record, history=(*older, *history[-HISTORY_LIMIT:])[-LIMIT:])


def _older(entry: Entry) -> Entry:
    return evolve(entry, why=_shortened(entry.why, OLD_WHY_MAX)) if len(entry.why) > OLD_WHY_MAX else entry


def _shortened(text: str, most: int) -> str:
    return text if len(text) <= most else text[: most - 3] + "..."


def without_forgotten(record: Record, known: Collection[RevisionId | None]) -> Record:
    """The record without older lines about revisions that are not among these."""
    older = record.history[:-HISTORY_LIMIT]
    newest = record.history[-HISTORY_LIMIT:]
    kept = tuple(one for one in older if one.revision in known)
    return record if len(kept) == len(older) else evolve(record, history=(*kept, *newest))


def note_declaration(
    record: Record | None, before: Rollout | None, after: Rollout, revision: RevisionId, by: str, now: datetime
) -> Record:
    """The record with who declared what, when; a pause, or its end, has a line of its own.

    `revision` is the one that `after` declares, `before` what was declared until now.
    """
    record = record or Record.new(now)
    was = (before.paused, bool(before.paused_by_hand)) if before else (False, False)
    if was != (after.paused, bool(after.paused_by_hand)):
        how = "by hand: it stays so until somebody resumes it" if after.paused_by_hand else "as declared"
        record = noted(
            record,
            stored_text.PAUSED if after.paused else stored_text.RESUMED,
            now,
            by=by,
            why=how if after.paused else "",
        )
    if changes := _changes(before, after):
        record = _added(record, Entry(now, stored_text.DECLARED, revision, by, ", ".join(changes)))
    return record


def _changes(before: Rollout | None, after: Rollout) -> list[str]:
    """What differs, in a few words for each."""
    changes = list[str]()
    if before is None or before.template != after.template:
        images = _images(after)
        changes.append(f"image {', '.join(images)}" if before is None or images != _images(before) else "pod template")
    if before is None:
        return changes
    if before.replicas != after.replicas:
        changes.append(f"{after.replicas} replicas instead of {before.replicas}")
    changes += [name for name in ("strategy", "policy") if getattr(before, name) != getattr(after, name)]
    same = {name: getattr(after, name) for name in ("template", "replicas", "strategy", "policy")}
    if evolve(before, **same, paused=after.paused, paused_by_hand=after.paused_by_hand) != after:
        changes.append("other settings")
    return changes


def _images(rollout: Rollout) -> list[str]:
    return [str(one.get("image", "none")) for one in rollout.template.get("spec", {}).get("containers", ())]
