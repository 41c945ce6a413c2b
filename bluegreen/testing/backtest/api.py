"""The `backtest` function: validates its arguments, reads the histories, and replays each analysis."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta, tzinfo

from attrs import evolve, frozen

from bluegreen.core.spec import Analysis, Rollout
from bluegreen.core.units import duration_text
from bluegreen.errors import Problem, SpecError, did_you_mean
from bluegreen.manifests import Loaded
from bluegreen.reports.backtest.content import AnalysisBacktest, LeftOutMetric
from bluegreen.testing.backtest.injection import FORMS, Regression, injected_field, parse_change
from bluegreen.testing.backtest.periods import (
    Period,
    as_datetime,
    invalid,
    read_duration,
    read_period,
    read_time,
    read_zone,
    time_text,
)
from bluegreen.testing.backtest.policy import select_analyses
from bluegreen.testing.backtest.progress import ProgressReporter
from bluegreen.testing.backtest.recording import SECOND, Recording, microseconds
from bluegreen.testing.backtest.replay import AnalysisReplay
from bluegreen.testing.backtest.results import Backtest
from bluegreen.testing.backtest.sources import HistoryReader, NoHistory

type _Place = tuple[str, str]
"""The names of an analysis and of one of its metrics."""


def backtest(
    policy: Rollout | Analysis | Loaded | str | os.PathLike[str],
    *,
    name: str | None = None,
    data: Mapping[str, str | os.PathLike[str]] | None = None,
    last: str | timedelta | None = None,
    end: str | datetime | None = None,
    args: Mapping[str, str] | None = None,
    inject: Iterable[str] = (),
    exclude: Iterable[str | tuple[str | datetime, str | datetime]] = (),
    step: str | timedelta | None = None,
    timezone: str | tzinfo | None = None,
    secrets_dir: str | os.PathLike[str] | None = None,
    on_progress: Callable[[int, int, str], None] | None = None,
) -> Backtest:
    """Replay the analyses of a policy over recorded metrics, starting at many different times.

    - `policy`: a manifest's path, the result of `manifests.read`, a rollout, or one analysis. `name` selects one of
      several rollouts in a manifest.
    - `data`: a CSV file for each metric, by the metric's name. A name applies to both analyses, unless it is written
      as `prePromotionAnalysis/NAME` or `postPromotionAnalysis/NAME`.
    - `last`, `end`: the period to replay, such as `14d`. Only with `last` are Prometheus metrics without a file read
      from their server. The period ends with the files, or now if there are none.
    - `args`: new values for the analyses' arguments. An argument with a literal value is substituted when the manifest
      is loaded, so to change it, pass a path or the result of `manifests.read`. The name `revision` sets
      `{{revision}}`. For a revision's hash, the value `*` selects all revisions.
    - `inject`: regressions, such as `latency=*1.2`, `errors=+0.05`, `success=-0.02` or `smoke.p99=*2`.
    - `exclude`: periods to leave out, each as `START/END` or as a pair of times.
    - `step`: the time between the starts of two runs. The default is the shortest interval of the analysis.
    - `timezone`: the zone of times that have none, such as `Europe/Berlin`. The default is UTC.
    - `secrets_dir`: the directory with the secrets that a Prometheus query needs, as files `NAME/KEY`.
    - `on_progress`: called with the work done, the total, and a description. Its exceptions stop the backtest.

    Only Prometheus is ever contacted. No Job, command, web check or load generator is run.

    Raises `SpecError` if an argument or a file is invalid, or if no metric has history. Raises `BackendError` if
    Prometheus cannot be read.
    """
    selected = select_analyses(policy, name, args or {})
    analyses = selected.analyses
    zone = read_zone(timezone)
    length = None if last is None else read_duration("--last", last)
    until = None if end is None else read_time("--end", end, zone)
    spacing = None if step is None else read_duration("--step", step)
    excluded = [read_period(period, zone) for period in ([exclude] if isinstance(exclude, str) else exclude)]
    injections = [_parse_injection(text, analyses) for text in ([inject] if isinstance(inject, str) else inject)]
    files = _files(data or {}, analyses)
    steps = sum(3 * len(analysis.metrics) + len(injections) for analysis in analyses.values())
    progress = ProgressReporter(on_progress, steps)
    reader = HistoryReader(selected.rollout, args or {}, None, spacing, zone, secrets_dir, progress)
    recordings, left_out, period = _read(reader, analyses, files, length, until)
    replays = [AnalysisReplay(key, metrics, period, spacing, excluded) for key, metrics in recordings.items()]
    results = _results(replays, [(entry.text, entry.targets(recordings, left_out)) for entry in injections], progress)
    rollout = selected.rollout.name if selected.rollout else ""
    periods = tuple((as_datetime(start), as_datetime(stop)) for start, stop in excluded)
    notes = tuple(dict.fromkeys([*reader.notes, *_notes(replays)]))
    warnings = tuple(dict.fromkeys(_warnings(replays, results, length)))
    return Backtest(rollout, results, tuple(left_out), periods, warnings, notes)


@frozen
class _Injection:
    """An injection as the user wrote it, for the metrics at `places`. `regression.field` is not validated yet."""

    text: str
    places: Sequence[_Place]
    regression: Regression

    def targets(
        self, recordings: Mapping[str, Sequence[Recording]], left_out: Sequence[LeftOutMetric]
    ) -> dict[str, tuple[str, Regression]]:
        """Return the metric and the regression in each analysis that it applies to. Raises `SpecError` for none."""
        targets = dict[str, tuple[str, Regression]]()
        for analysis, metrics in recordings.items():
            for recording in metrics:
                if (analysis, recording.metric.name) in self.places:
                    try:
                        field = injected_field(recording, self.regression.field)
                    except ValueError as error:
                        raise invalid(f"--inject {self.text}", str(error), "") from None
                    targets[analysis] = (recording.metric.name, evolve(self.regression, field=field))
        if not targets:
            metric = next(metric for metric in left_out if (metric.analysis, metric.name) in self.places)
            raise invalid(f"--inject {self.text}", f"metric {metric.name} has no history", metric.reason)
        return targets


def _places(name: str, analyses: Mapping[str, Analysis]) -> list[_Place]:
    return [
        (key, metric.name)
        for key, analysis in analyses.items()
        for metric in analysis.metrics
        if name in (metric.name, f"{key}/{metric.name}")
    ]


def _unknown_metric(place: str, name: str, analyses: Mapping[str, Analysis]) -> SpecError:
    known = {metric.name: metric for analysis in analyses.values() for metric in analysis.metrics}
    return invalid(
        place, f"no metric {name} in the policy", did_you_mean(name, known, f"available: {', '.join(known)}")
    )


def _parse_injection(text: str, analyses: Mapping[str, Analysis]) -> _Injection:
    place = f"--inject {text}"
    target, _, change = (part.strip() for part in text.rpartition("="))
    if not target:
        raise invalid(place, "expected a metric's name and a change", FORMS)
    try:
        operator, amount = parse_change(change)
    except ValueError as error:
        raise invalid(place, str(error), "") from None
    name = target
    while not (places := _places(name, analyses)):  # both a metric's name and a field may contain dots
        name, dot, _ = name.rpartition(".")
        if not dot:
            raise _unknown_metric(place, target, analyses)
    return _Injection(text, places, Regression(target[len(name) + 1 :], operator, amount))


def _files(
    data: Mapping[str, str | os.PathLike[str]], analyses: Mapping[str, Analysis]
) -> dict[_Place, str | os.PathLike[str]]:
    """Return the file of each metric that has one. A name with its analysis takes precedence."""
    files = dict[_Place, str | os.PathLike[str]]()
    for name, path in data.items():
        places = _places(name, analyses)
        if not places:
            raise _unknown_metric("--data", name, analyses)
        files |= {place: path for place in places if place not in files or name != place[1]}
    return files


def _read(
    reader: HistoryReader,
    analyses: Mapping[str, Analysis],
    files: Mapping[_Place, str | os.PathLike[str]],
    length: int | None,
    end: int | None,
) -> tuple[dict[str, list[Recording]], list[LeftOutMetric], Period | None]:
    """Return the recordings by analysis, the metrics without history, and the period that the user selected."""
    metrics = {(key, metric.name): metric for key, analysis in analyses.items() for metric in analysis.metrics}
    recordings = dict[_Place, Recording]()
    for place, path in files.items():
        reader.progress.begin(f"Reading {os.fspath(path)}")
        recordings[place] = reader.from_file(metrics[place], path)
    period = None if end is None else (0, end)
    if length is not None:
        if end is None:
            now = int(time.time()) // 60 * 60 * SECOND
            end = max((recording.last for recording in recordings.values()), default=now)
        period = (max(end - length, 0), end)
        reader = evolve(reader, period=period)
    left_out = list[LeftOutMetric]()
    for place in (place for place in metrics if place not in files):
        reader.progress.begin(f"Reading the history of {place[1]}")
        try:
            recordings[place] = reader.from_server(place[0], analyses[place[0]], metrics[place])
        except NoHistory as error:
            left_out.append(LeftOutMetric(*place, str(error)))
    if not recordings:
        reasons = [Problem((f"{entry.analysis}, metric {entry.name}",), entry.reason) for entry in left_out]
        raise SpecError([Problem(("backtest",), "no metric has history"), *reasons])
    by_analysis = dict[str, list[Recording]]()
    for place in (place for place in metrics if place in recordings):
        by_analysis.setdefault(place[0], []).append(recordings[place])
    return by_analysis, left_out, period


def _results(
    replays: Sequence[AnalysisReplay],
    injections: Sequence[tuple[str, Mapping[str, tuple[str, Regression]]]],
    progress: ProgressReporter,
) -> tuple[AnalysisBacktest, ...]:
    """Replay all analyses. Each injection has its text, and its metric and regression by analysis."""
    results = tuple(
        replay.result([(text, targets.get(replay.name)) for text, targets in injections], progress)
        for replay in replays
    )
    progress.finish()
    return results


def _warnings(
    replays: Sequence[AnalysisReplay], results: Sequence[AnalysisBacktest], length: int | None
) -> Iterator[str]:
    for replay, result in zip(replays, results, strict=True):
        yield from replay.warnings
        covered = microseconds((result.end - result.start).total_seconds())
        if length is not None and covered < 0.9 * length:
            yield (
                f"{result.name}: the history covers only {duration_text(covered / SECOND)} "
                f"of the {duration_text(length / SECOND)} that --last selects"
            )
        if all(metric.dry_run for metric in result.metrics):
            yield f"{result.name}: all replayed metrics are dry runs, so no run can fail"


def _notes(replays: Sequence[AnalysisReplay]) -> Iterator[str]:
    for replay in replays:
        for start, end in replay.idle_exclusions:
            yield f"{replay.name}: no run overlaps the excluded period {time_text(start)}/{time_text(end)}"
        for name, judge in replay.judges.items():
            if judge.recording.both:
                yield (
                    f"metric {name}: both revisions read the same history, and only the new one gets an injection. "
                    "Two real revisions also differ by chance, so false rollbacks are understated, and the detection "
                    "rates are approximate"
                )
