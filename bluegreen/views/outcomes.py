"""Classifies how the release attempts in a rollout's history ended."""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import Final

from bluegreen.core import stored_text
from bluegreen.core.record import Entry, Record
from bluegreen.core.spec import RevisionId

ENDING_ENTRIES: Final = (stored_text.STARTED, stored_text.COMPLETED, stored_text.ABORTED, stored_text.FROZEN)
"""The values of `Entry.what` that can have an outcome. The start of one attempt may end the attempt before it."""


class AttemptOutcome(StrEnum):
    """How an attempt ended. `UNDONE` is the only outcome that follows another one, namely `COMPLETED`."""

    COMPLETED = "completed"
    ABORTED = "aborted"
    """The attempt failed or was aborted before it had live traffic."""
    ROLLED_BACK = "rolledBack"
    """The attempt failed, was aborted or was reverted after its promotion began. This includes a frozen attempt."""
    UNDONE = "undone"
    """A completed release was aborted, failed, or was replaced by a revision that was stable before it."""
    SUPERSEDED = "superseded"
    """The pod template changed before the attempt ended."""


def had_live_traffic(record: Record, entry: Entry) -> bool:
    """Return True if the attempt that this `Aborted` or `Frozen` history entry ends may have had live traffic.

    That is so from the start of its promotion. Call this when the entry is new, because old entries lose their context.
    """
    position = max(index for index, other in enumerate(record.history) if other == entry)
    is_current = all(later.what != stored_text.STARTED for later in record.history[position + 1 :])
    if entry.what == stored_text.FROZEN or (is_current and entry.revision in record.may_show):
        return True
    return _was_promoted(record.history[:position])


def _was_promoted(history: tuple[Entry, ...]) -> bool:
    """Return True if the promotion of the last attempt in `history` has begun."""
    marks = (stored_text.STARTED, stored_text.PROMOTING, stored_text.COMPLETED, stored_text.FROZEN)
    last = next((entry.what for entry in reversed(history) if entry.what in marks), stored_text.STARTED)
    return last != stored_text.STARTED


def outcomes(record: Record) -> Iterator[tuple[Entry, AttemptOutcome]]:
    """Yield each outcome in the history with the entry that caused it, oldest first.

    An attempt that changes nothing has no outcome: adopting a running revision, returning to the stable revision, or
    accepting a frozen release. A failure is yielded once, even if a frozen release is aborted or undone later.
    """
    reader = _OutcomeReader(record)
    for position, entry in enumerate(record.history):
        if outcome := reader.read(position, entry):
            yield entry, outcome


def completes_undo(record: Record, entry: Entry) -> bool:
    """Return True if this `Completed` history entry replaces a revision with one that was stable before it.

    Its outcome is then `UNDONE`, unless the failure of the replaced revision has been counted already.
    """
    reader = _OutcomeReader(record)
    for position, other in enumerate(record.history):
        if other is entry:
            break
        reader.read(position, other)
    return reader.is_earlier(entry.revision)


class _OutcomeReader:
    """Reads a history from its oldest entry. The history may begin in the middle of an attempt."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._lineage: list[RevisionId | None] = []
        """The revisions that became stable and were not taken back, oldest first."""
        self._frozen: set[RevisionId | None] = set()
        """The revisions that kept the live traffic after their failure."""
        self._state = "unknown"
        """The state of the last attempt: `running`, `completed`, `unknown`, or `closed` if it can have no outcome."""
        self._revision: RevisionId | None = None

    def read(self, position: int, entry: Entry) -> AttemptOutcome | None:
        """Return the outcome that the next entry causes, if any."""
        match entry.what:
            case stored_text.STARTED:
                return self._start(position, entry)
            case stored_text.COMPLETED:
                return self._complete(entry)
            case stored_text.ABORTED | stored_text.FROZEN:
                return self._fail(entry)
            case stored_text.ACCEPTED:
                self._make_stable(entry.revision)
            case stored_text.ADOPTED:
                self._adopt(entry)
            case stored_text.PROMOTING if entry.why and not self._lineage:
                self._lineage.append(RevisionId(entry.why.split()[-1]))  # "moving traffic from revision ID"
        return None

    def is_earlier(self, revision: RevisionId | None) -> bool:
        """Return True if the revision was stable before the one that is stable now, and was not taken back."""
        return revision in self._lineage[:-1]

    def _make_stable(self, revision: RevisionId | None) -> None:
        if revision in self._lineage:
            del self._lineage[self._lineage.index(revision) :]
        self._lineage.append(revision)

    def _adopt(self, entry: Entry) -> None:
        words = entry.why.split()
        if words[:1] == ["revision"] and len(words) > 1:
            self._make_stable(RevisionId(words[1]))
            return
        # A takeover from Argo's controller, whose entry ends with Argo's phase.
        self._revision = entry.revision
        self._state = {"Healthy": "completed", "Degraded": "closed"}.get("".join(words[-1:]), "running")
        if self._state == "completed":
            self._make_stable(entry.revision)

    def _start(self, position: int, entry: Entry) -> AttemptOutcome | None:
        was_running = self._state == "running"
        is_stable = [entry.revision] == self._lineage[-1:]
        stays_frozen = entry.revision == self._revision and entry.revision in self._frozen
        if not stays_frozen and entry.revision not in self._lineage:
            self._frozen.discard(entry.revision)
        self._state = "closed" if is_stable or stays_frozen else "running"
        self._revision = entry.revision
        if not was_running:
            return None
        is_reverted = entry.revision in self._lineage and _was_promoted(self._record.history[:position])
        return AttemptOutcome.ROLLED_BACK if is_reverted else AttemptOutcome.SUPERSEDED

    def _complete(self, entry: Entry) -> AttemptOutcome | None:
        # The entry has a reason only if the revision was stable already.
        changes_nothing = self._state == "closed" or bool(entry.why)
        is_undo = self.is_earlier(entry.revision)
        replaces_failure = bool(self._frozen.intersection(self._lineage[-1:]))
        self._make_stable(entry.revision)
        self._state = "completed"
        if changes_nothing or (is_undo and replaces_failure):
            return None
        return AttemptOutcome.UNDONE if is_undo else AttemptOutcome.COMPLETED

    def _fail(self, entry: Entry) -> AttemptOutcome | None:
        state = self._state
        was_frozen = entry.revision in self._frozen
        self._state = "closed"
        self._revision = entry.revision
        if entry.what == stored_text.FROZEN:
            self._frozen.add(entry.revision)
        else:
            self._frozen.discard(entry.revision)
        if state == "completed":
            self._lineage.pop()
            return None if was_frozen else AttemptOutcome.UNDONE
        if state == "closed":
            return None
        return AttemptOutcome.ROLLED_BACK if had_live_traffic(self._record, entry) else AttemptOutcome.ABORTED
