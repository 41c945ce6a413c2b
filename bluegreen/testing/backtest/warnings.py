"""Finds the reasons to distrust the figures of one metric."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Final

from bluegreen.core.analysis.verdict import SAME_QUERY
from bluegreen.core.json_values import printable
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.core.units import duration_text
from bluegreen.testing.backtest.judging import Judge
from bluegreen.testing.backtest.recording import SECOND, Recording, microseconds

_NOTABLE: Final = 0.1
"""The share of runs from which missing data or inconclusive verdicts get a warning."""
_SAMPLE_MAX: Final = 2000


def metric_warnings(judge: Judge, starts: Sequence[int], phases: Sequence[AnalysisPhase]) -> Iterator[str]:
    """Yield the warnings about a metric whose runs had these verdicts. `judge` must not have seen an injection yet."""
    recording = judge.recording
    for message in (*_about_data(recording, starts), *_about_verdicts(judge, phases)):
        yield f"metric {recording.metric.name}: {message}"


def _about_data(recording: Recording, starts: Sequence[int]) -> Iterator[str]:
    interval = microseconds(recording.metric.interval_seconds)
    if 0 < interval * 1.01 < recording.step:  # recorded times jitter
        yield (
            f"the data's step ({duration_text(recording.step / SECOND)}) is longer than the interval "
            f"({duration_text(interval / SECOND)}), so one sample is counted several times"
        )
    delay = microseconds(recording.metric.initial_delay_seconds)
    rows = [recording.row(start + delay) for start in starts[:: math.ceil(len(starts) / _SAMPLE_MAX)]]
    counts = {
        "has no data": sum(not recording.has_data(row) for row in rows),
        "is NaN or infinite": sum(not all(map(math.isfinite, filter(None, row))) for row in rows),
    }
    for fault, count in counts.items():
        if count >= _NOTABLE * len(rows):
            yield (
                f"the history {fault} for about {count / len(rows):.0%} of the runs, which changes the rates; "
                "if a release would have numbers at those times, leave them out with --exclude"
            )


def _about_verdicts(judge: Judge, phases: Sequence[AnalysisPhase]) -> Iterator[str]:
    if error := judge.explanations.get(AnalysisPhase.ERROR):
        yield f"some measurements ended in an error: {printable(error)}"
    inconclusive = phases.count(AnalysisPhase.INCONCLUSIVE)
    if inconclusive >= _NOTABLE * len(phases):
        metric = judge.recording.metric
        reason = f"they had too few {'requests' if metric.sequential_test else 'measurements with data'}"
        if metric.consecutive_success_limit:
            reason += ", or too few successes in a row"
        if example := judge.explanations.get(AnalysisPhase.INCONCLUSIVE):
            reason = printable(example)
        if ignores_revision(metric):
            reason = SAME_QUERY
        yield f"it made {inconclusive:,} of {len(phases):,} runs inconclusive: {reason}"
