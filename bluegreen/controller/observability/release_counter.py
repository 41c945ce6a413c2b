"""Counts the releases of one rollout by outcome, for `bluegreen_releases_total`."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.attempts import AttemptOutcome
from bluegreen.core.events import AttemptEnded, events, new_entries, without_commands
from bluegreen.core.record import Record
from bluegreen.engine.events import Event, Saved, SnapshotTaken


class ReleaseCounter:
    """Counts each outcome once, after it has been saved.

    The first record that this process reads is the baseline: an earlier controller has counted its outcomes. Later
    outcomes count whether this process saved them or only read them, as it does if the reply to a write was lost.
    """

    __slots__ = ("_counted", "_counts", "_has_baseline", "_is_exported")

    def __init__(self) -> None:
        self._counts: dict[AttemptOutcome, int] = {}
        self._is_exported = False
        self._has_baseline = False
        self._counted: Record | None = None
        """The newest record whose outcomes have been counted."""

    def on_event(self, event: Event) -> None:
        """Count the outcomes that are new in the record of an engine event."""
        match event:
            case SnapshotTaken(None):
                self._has_baseline = True
            case SnapshotTaken(Record() as record):
                saved = without_commands(record)
                if not self._has_baseline or new_entries(self._counted, saved):  # a cache can return an older record
                    self._count(saved)
            case Saved(record):
                self._count(record)
            case _:
                pass

    def _count(self, record: Record) -> None:
        if self._has_baseline:
            for event in events(self._counted, record):
                if isinstance(event, AttemptEnded):
                    self._counts[event.outcome] = self._counts.get(event.outcome, 0) + 1
        self._has_baseline = True
        self._counted = record

    def samples(self, labels: str) -> Iterator[str]:
        """Yield a sample for each outcome, without the metric's name. `labels` identify the rollout.

        The first scrape gets zeros, because PromQL's `increase` does not count the value that a series starts with.
        """
        counts = self._counts if self._is_exported else {}
        self._is_exported = True
        return (f'{{{labels},outcome="{outcome}"}} {counts.get(outcome, 0)}' for outcome in AttemptOutcome)
