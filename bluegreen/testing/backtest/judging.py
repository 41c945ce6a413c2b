"""Judges the samples of a recording with the real `judge`, and caches the verdicts."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Hashable
from datetime import UTC, datetime
from typing import Final

from bluegreen.core.analysis.counts import Counts, counts_of
from bluegreen.core.analysis.measurement import Judged, join_outcomes, judge, numbers
from bluegreen.core.json_values import encoded
from bluegreen.core.runs import AnalysisPhase, ResultKind
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.testing.backtest.injection import Regression
from bluegreen.testing.backtest.recording import Recording, Row
from bluegreen.testing.backtest.signatures import NoSignature, is_monotonic, signature_function

# What a measurement adds to the counters of a `MetricResult`, as bits.
COUNTED: Final = 1
SUCCESSFUL: Final = 2
FAILED: Final = 4
INCONCLUSIVE: Final = 8
SAMPLE: Final = 16
PASSED: Final = 32
AWAITED: Final = 64
ERROR: Final = 128

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_KEY: Final = Key(RevisionId(""), 0, "")
_CACHE_MAX: Final = 20_000
"""Maximum number of cached verdicts for one metric."""


class Judge:
    """Judges rows of one recording. Rows that the conditions cannot tell apart are judged only once."""

    def __init__(self, recording: Recording) -> None:
        self.recording = recording
        self.explanations = dict[AnalysisPhase, str]()
        """The explanation of the first measurement with each verdict, except those without data."""
        metric = recording.metric
        self._signature = signature_function(metric)
        self._cache: dict[Hashable, tuple[int, bool]] = {}
        is_plain = len(recording.series) == 1 and not recording.both and metric.sequential_test is None
        self.values = recording.values_at_changes() if is_plain and self._signature and is_monotonic(metric) else None
        """The only value of each sample, if `judge_value` can be used."""
        self._ranges: dict[Hashable, tuple[float, float, int]] = {}
        self._lows = list[float]()
        self._sorted_ranges = list[tuple[float, float, int]]()

    def judge_value(self, value: float) -> int:
        """Return the bits of a measurement with one value. Most values lie between two with the same signature."""
        if index := bisect_right(self._lows, value):
            _, high, bits = self._sorted_ranges[index - 1]
            if value <= high:
                return bits
        bits = self([value], [value])[0]
        if (key := self._key([value], self.recording.result([value])) if math.isfinite(value) else None) is not None:
            low, high, _ = self._ranges.get(key, (value, value, bits))
            self._ranges[key] = (min(low, value), max(high, value), bits)
            self._sorted_ranges = sorted(self._ranges.values())
            self._lows = [entry[0] for entry in self._sorted_ranges]
        return bits

    def _key(self, row: Row, value: JSON) -> Hashable:
        """Return the cache key of a finite result, or None if it has no signature."""
        if self._signature is None:
            return None
        try:
            return None in row and tuple([item is None for item in row]), self._signature(value)
        except NoSignature:
            return None

    def __call__(self, row: Row, active: Row) -> tuple[int, JSON]:
        """Return a measurement's bits, and its `Counts` or the values of both revisions if the metric needs them.

        `row` has the values of the new revision, and `active` has them as recorded.
        """
        recording = self.recording
        if not recording.has_data(row):
            return self._cached(None, row, active)[0], None
        value = recording.result(row)
        if recording.both:
            value = {"preview": value, "active": recording.result(active)}
        is_finite = math.isfinite(sum(filter(None, row)) + sum(filter(None, active)))
        key = self._key(row, value) if is_finite else None
        counts = None
        if recording.metric.sequential_test is not None:
            counts = _counts(value)
            key = key if counts else None
        bits, is_value = self._cached(repr((row, active)) if key is None else key, row, active)
        if recording.metric.comparison is not None and is_value:
            sides = (numbers(value["preview"]), numbers(value["active"]))
            return bits, None if None in sides else sides
        return bits, None if bits & ERROR else counts

    def _cached(self, key: Hashable, row: Row, active: Row) -> tuple[int, bool]:
        entry = self._cache.get(key)
        if entry is None:
            outcome = self._outcome(row)
            if self.recording.both:
                outcome = join_outcomes(outcome, self._outcome(active))
            judged = judge(self.recording.metric, outcome)
            if judged.phase is AnalysisPhase.ERROR or judged.came is not ResultKind.NO_DATA:
                self.explanations.setdefault(judged.phase, judged.why)
            if len(self._cache) >= _CACHE_MAX:
                self._cache.clear()
            entry = self._cache[key] = (_bits(judged), judged.came is ResultKind.VALUE)
        return entry

    def _outcome(self, row: Row) -> Outcome:
        recording = self.recording
        if not recording.has_data(row):
            return Outcome(_KEY, EPOCH, EPOCH, recording.empty_result(), no_data=True)
        return Outcome(_KEY, EPOCH, EPOCH, encoded(recording.result(row)), labels=recording.labels(row))


class Verdicts:
    """The verdicts on the samples of one recording with one regression, or none. Each is computed on first use."""

    def __init__(self, judge_row: Judge, regression: Regression | None) -> None:
        self.recording = judge_row.recording
        self._judge = judge_row
        self._regression = regression
        self._changed = regression.row_function(self.recording) if regression else None
        self._bits = bytearray(len(self.recording.changes))  # a judged sample always has a bit set
        self._details: dict[int, JSON] = {}

    def at(self, times: range) -> tuple[bytes, list[JSON]]:
        """Return the bits of the measurements at these times, and the details that `Judge` gives for each."""
        changes = self.recording.changes
        bits = self._bits
        values = self._judge.values
        indexes = [bisect_right(changes, time) - 1 for time in times]
        for index in indexes:
            if bits[index]:
                continue
            if values is not None and (value := values[index]) is not None:
                bits[index] = self._judge.judge_value(self._regression.changed(value) if self._regression else value)
                continue
            recorded = self.recording.row(changes[index])
            bits[index], details = self._judge(self._changed(recorded) if self._changed else recorded, recorded)
            if details is not None:
                self._details[index] = details
        return bytes([bits[index] for index in indexes]), list(map(self._details.get, indexes))


def _counts(value: JSON) -> Counts | None:
    """Return what `judge` gives as `Judged.counts`, unless the conditions end in an error."""
    try:
        counts = counts_of(value)
    except ValueError:
        return None
    return counts if counts.requests else None


def _bits(judged: Judged) -> int:
    if judged.phase is AnalysisPhase.ERROR:
        return ERROR
    if judged.awaited:
        return AWAITED
    if judged.phase is AnalysisPhase.SUCCESSFUL:
        return COUNTED | SUCCESSFUL | (SAMPLE | PASSED) * judged.sample
    phase = 0 if judged.skipped else FAILED if judged.phase is AnalysisPhase.FAILED else INCONCLUSIVE
    return COUNTED | phase | SAMPLE * judged.sample
