"""Splits a rollout's history into attempts, and says how each one ended."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, StrEnum, auto
from itertools import pairwise

from attrs import frozen

from bluegreen.core.record import Entry, EntryKind, Record
from bluegreen.core.spec import RevisionId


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


@frozen
class Attempt:
    """One attempt to release a revision: the history entries from its start until the start of the next attempt."""

    start: Entry | None
    """None for the entries before the first start, as after a takeover or in a history that has been shortened."""
    entries: tuple[Entry, ...]
    is_adoption: bool
    """Whether the revision was already live when it was adopted, so that nothing is released."""
    is_retry: bool
    """Whether the attempt before it was for the same revision."""
    is_undo: bool
    """Whether the revision was stable before the one that it is to replace, and was not rolled back.

    This gives the outcome `UNDONE`. `Record.is_return` is wider, and is known only for the latest attempt.
    """
    had_live_traffic: bool
    """Whether the revision may have had live traffic. Old attempts lose the entries that show this."""
    outcomes: tuple[tuple[Entry, AttemptOutcome], ...]
    """Each outcome with the entry that caused it, which may be the start of the next attempt.

    An attempt that changes nothing has none: adopting a running revision, returning to the stable revision, or
    accepting a frozen release. A failure is listed once, even if a frozen release is aborted or undone later.
    """


def attempts(record: Record) -> Iterator[Attempt]:
    """Yield the attempts in the record's history, oldest first. Each entry belongs to exactly one."""
    history = record.history
    starts = (position for position, entry in enumerate(history) if entry.kind is EntryKind.STARTED)
    reader = _AttemptReader(record)
    for first, end in pairwise(sorted({0, *starts, len(history)})):
        yield reader.read(history[first:end], history[end] if end < len(history) else None)


def adopts(entry: Entry, revision: RevisionId | None) -> bool:
    """Return True if the history entry says that bluegreen took over this revision when it already had live traffic."""
    return entry.kind is EntryKind.ADOPTED and entry.stable is not None and entry.stable == revision


class _Progress(Enum):
    """How far the attempt that is being read has come."""

    UNKNOWN = auto()
    """Its start is not in the history."""
    RUNNING = auto()
    COMPLETED = auto()
    CLOSED = auto()
    """It can have no further outcome."""


class _AttemptReader:
    """Reads the attempts of one history in order, because an outcome depends on what was stable before."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._lineage: list[RevisionId | None] = []
        """The revisions that became stable and were not rolled back, oldest first."""
        self._frozen: set[RevisionId | None] = set()
        """The revisions that kept the live traffic after their failure."""
        self._progress = _Progress.UNKNOWN
        self._revision: RevisionId | None = None
        self._previous: Attempt | None = None

    def read(self, entries: tuple[Entry, ...], next_start: Entry | None) -> Attempt:
        """Return the attempt that consists of `entries`. `next_start` is None if it is the latest attempt."""
        start = entries[0] if entries[0].kind is EntryKind.STARTED else None
        is_adoption = is_retry = is_undo = False
        if start:
            self._start(start.revision)
            is_undo = start.revision in self._lineage[:-1]
        if start and (previous := self._previous):
            is_adoption = adopts(previous.entries[-1], start.revision)
            is_retry = previous.start is not None and previous.start.revision == start.revision

        promotion = (EntryKind.PROMOTING, EntryKind.COMPLETED, EntryKind.FROZEN)
        was_promoted = any(entry.kind in promotion for entry in entries)
        # A revision can also be live without a promotion of ours, as after a takeover from Argo's controller.
        had_live_traffic = was_promoted or (next_start is None and self._record.current in self._record.may_show)

        outcomes = [(entry, outcome) for entry in entries if (outcome := self._read(entry, is_undo, had_live_traffic))]
        if next_start and self._progress is _Progress.RUNNING:
            is_reverted = was_promoted and next_start.revision in self._lineage
            outcomes.append((next_start, AttemptOutcome.ROLLED_BACK if is_reverted else AttemptOutcome.SUPERSEDED))
        self._previous = Attempt(start, entries, is_adoption, is_retry, is_undo, had_live_traffic, tuple(outcomes))
        return self._previous

    def _start(self, revision: RevisionId | None) -> None:
        is_stable = [revision] == self._lineage[-1:]
        stays_frozen = revision == self._revision and revision in self._frozen
        if not stays_frozen and revision not in self._lineage:
            self._frozen.discard(revision)
        self._progress = _Progress.CLOSED if is_stable or stays_frozen else _Progress.RUNNING
        self._revision = revision

    def _read(self, entry: Entry, is_undo: bool, had_live_traffic: bool) -> AttemptOutcome | None:
        """Return the outcome that an entry of the attempt causes, if any."""
        match entry.kind:
            case EntryKind.COMPLETED:
                return self._complete(entry, is_undo)
            case EntryKind.ABORTED | EntryKind.FROZEN:
                return self._fail(entry, had_live_traffic)
            case EntryKind.ROLLED_BACK:
                self._make_stable(entry.stable)
                if entry.stable == self._revision:  # this was the attempt's own purpose
                    self._progress = _Progress.CLOSED
                return AttemptOutcome.UNDONE
            case EntryKind.ACCEPTED:
                self._make_stable(entry.revision)
            case EntryKind.ADOPTED if entry.stable:
                self._make_stable(entry.stable)
            case EntryKind.ADOPTED:
                self._take_over(entry)
            case EntryKind.PROMOTING if entry.stable and not self._lineage:
                self._lineage.append(entry.stable)
            case _:
                pass
        return None

    def _make_stable(self, revision: RevisionId | None) -> None:
        if revision in self._lineage:
            del self._lineage[self._lineage.index(revision) :]
        self._lineage.append(revision)

    def _take_over(self, entry: Entry) -> None:
        """Continue the attempt that Argo's controller started."""
        self._revision = entry.revision
        if entry.argo_phase == "Healthy":
            self._progress = _Progress.COMPLETED
            self._make_stable(entry.revision)
        else:
            self._progress = _Progress.CLOSED if entry.argo_phase == "Degraded" else _Progress.RUNNING

    def _complete(self, entry: Entry, is_undo: bool) -> AttemptOutcome | None:
        changes_nothing = self._progress is _Progress.CLOSED or entry.stable == entry.revision
        replaces_failure = bool(self._frozen.intersection(self._lineage[-1:]))
        self._make_stable(entry.revision)
        self._progress = _Progress.COMPLETED
        if changes_nothing or (is_undo and replaces_failure):
            return None
        return AttemptOutcome.UNDONE if is_undo else AttemptOutcome.COMPLETED

    def _fail(self, entry: Entry, had_live_traffic: bool) -> AttemptOutcome | None:
        progress = self._progress
        was_frozen = entry.revision in self._frozen
        self._progress = _Progress.CLOSED
        self._revision = entry.revision
        if entry.kind is EntryKind.FROZEN:
            self._frozen.add(entry.revision)
        else:
            self._frozen.discard(entry.revision)
        if progress is _Progress.COMPLETED:
            self._lineage.pop()
            return None if was_frozen else AttemptOutcome.UNDONE
        if progress is _Progress.CLOSED:
            return None
        return AttemptOutcome.ROLLED_BACK if had_live_traffic else AttemptOutcome.ABORTED
