"""Counts the releases of one rollout by outcome, for `bluegreen_releases_total`."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from bluegreen.core.record import HISTORY_LIMIT, Entry, Record
from bluegreen.engine.events import Event, Saved, SnapshotTaken
from bluegreen.views.outcomes import ENDING_ENTRIES, AttemptOutcome, outcomes


class ReleaseCounter:
    """Counts each outcome once, after it has been saved.

    The first record that this process reads is the baseline: an earlier controller has counted its outcomes. Later
    outcomes count whether this process saved them or only read them, as it does if the reply to a write was lost.
    """

    __slots__ = ("_counts", "_is_exported", "_latest", "_seen")

    def __init__(self) -> None:
        self._counts: dict[AttemptOutcome, int] = {}
        self._is_exported = False
        self._latest: Entry | None = None
        self._seen: tuple[tuple[datetime, str, str | None], ...] | None = None
        """The recent history entries that have been handled, or None before the baseline."""

    def on_event(self, event: Event) -> None:
        """Count the outcomes that are new in the record of an engine event."""
        match event:
            case SnapshotTaken(None):
                self._seen = self._seen or ()
            case SnapshotTaken(Record() as record):
                self._read(record, all_saved=False)
            case Saved(record):
                self._read(record, all_saved=True)
            case _:
                pass

    def _read(self, record: Record, *, all_saved: bool) -> None:
        if record.history and record.history[-1] == self._latest:
            return
        # Entries that are newer than `saved_at` are user commands whose save may still fail.
        saved = [
            entry
            for entry in record.history[-HISTORY_LIMIT:]
            if all_saved or (record.saved_at and entry.at <= record.saved_at)
        ]
        seen = self._seen or ()
        new = [entry for entry in saved if entry.what in ENDING_ENTRIES and _key(entry) not in seen]
        if new and self._seen is not None:
            for entry, outcome in outcomes(record):
                if entry in new:
                    self._counts[outcome] = self._counts.get(outcome, 0) + 1
        self._seen = (*seen, *map(_key, new))[-HISTORY_LIMIT:]
        self._latest = saved[-1] if saved else None

    def samples(self, labels: str) -> Iterator[str]:
        """Yield a sample for each outcome, without the metric's name. `labels` identify the rollout.

        The first scrape gets zeros, because PromQL's `increase` does not count the value that a series starts with.
        """
        counts = self._counts if self._is_exported else {}
        self._is_exported = True
        return (f'{{{labels},outcome="{outcome}"}} {counts.get(outcome, 0)}' for outcome in AttemptOutcome)


def _key(entry: Entry) -> tuple[datetime, str, str | None]:
    """Return what identifies an entry. Its `why` is shortened when it gets old."""
    return entry.at, entry.what, entry.revision
