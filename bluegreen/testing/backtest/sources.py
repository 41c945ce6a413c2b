"""Reads the history of each metric, from its file or from its Prometheus."""

from __future__ import annotations

import asyncio
import math
import os
import re
from collections.abc import Coroutine, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import tzinfo
from typing import Any, Final

from attrs import evolve, field, frozen

from bluegreen.backends.local.secrets import DirectorySecrets
from bluegreen.core.analysis.run import RunContext, resolve_args
from bluegreen.core.placeholders import filled, secret_refs, unfilled
from bluegreen.core.spec import JSON, Analysis, Metric, RevisionId, Rollout
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.metrics.context import Context
from bluegreen.testing.backtest.periods import Period, invalid, time_text
from bluegreen.testing.backtest.policy import REVISION
from bluegreen.testing.backtest.progress import ProgressReporter
from bluegreen.testing.backtest.recording import SECOND, Recording, microseconds, wanted_columns
from bluegreen.testing.history.csv_file import read_csv
from bluegreen.testing.history.prometheus import HistoryUnavailable, read_prometheus
from bluegreen.testing.history.series import MetricHistory

ALL_REVISIONS: Final = "*"
_MATCHER: Final = re.compile(r"""(!?)=~?(\s*)("(?>\\.|[^"\\])*+"|'(?>\\.|[^'\\])*+'|`[^`]*`)""")
_QUERY_STEP_MIN: Final = 5 * SECOND
"""Queries are not evaluated more often than this merely to hit the exact time of each measurement."""
_DEFAULT_INTERVAL: Final = 60 * SECOND


class NoHistory(Exception):
    """A metric cannot be replayed. The message says why, and what to do."""


@frozen
class HistoryReader:
    """Reads the histories of one backtest. Without a `period`, no server is contacted.

    `step` is the time between runs, if the user set it. `notes` collects the notes about the data.
    """

    rollout: Rollout | None
    args: Mapping[str, str]
    period: Period | None
    step: int | None
    zone: tzinfo | None
    secrets_dir: str | os.PathLike[str] | None
    progress: ProgressReporter
    notes: list[str] = field(factory=list[str])
    _files: dict[tuple[str, ...], MetricHistory] = field(factory=dict[tuple[str, ...], MetricHistory])

    def from_file(self, metric: Metric, path: str | os.PathLike[str]) -> Recording:
        """Return the metric's recording in a CSV file. Raises `SpecError`."""
        wanted = wanted_columns(metric)
        key = (os.fspath(path), *wanted)
        if key not in self._files:
            self._files[key] = read_csv(path, timezone=self.zone, wanted=wanted)
        if metric.query.get("rangeQuery"):
            self.notes.append(
                f"metric {metric.name}: each measurement reads one sample, and not its rangeQuery's range"
            )
        return self._recording(metric, self._files[key])

    def from_server(self, name: str, analysis: Analysis, metric: Metric) -> Recording:
        """Return the metric's recording in its Prometheus. Raises `NoHistory`, `SpecError` or `BackendError`."""
        use_file = f"--data {metric.name}=FILE.csv"
        if metric.provider != "prometheus":
            raise NoHistory(f"a {metric.provider} metric is never run by a backtest; pass its history as {use_file}")
        if self.period is None:
            raise NoHistory(f"no history was given; pass --last 14d to read it from Prometheus, or {use_file}")
        queried, values = self._with_values(analysis, metric)
        self._check_secrets(analysis, metric)
        step = _query_step(analysis, metric, self.step)
        start, end = self.period
        reading = read_prometheus(
            queried,
            start / SECOND,
            end / SECOND,
            step_s=step / SECOND,
            values=values,
            context=self._context(),
            args=analysis.args,
            on_progress=self.progress.report,
        )
        try:
            history = _completed(reading)
        except HistoryUnavailable as error:
            raise NoHistory(error.reason) from None
        if all(math.isnan(value) for series in history.series for value in series.values):
            returned = "only NaN" if history.series else "nothing"
            remedy = f"check the query and its arguments (--arg), or pass {use_file}"
            if name == PRE_ANALYSIS:
                remedy = "a preview has no history, so --arg NAME=VALUE must point the query at the live service"
            raise NoHistory(f"the query returned {returned} from {time_text(start)} to {time_text(end)}; {remedy}")
        return self._recording(metric, history if history.is_list or history.queries else _trimmed(history))

    def _recording(self, metric: Metric, history: MetricHistory) -> Recording:
        self.notes.extend(f"{history.source}: {note}" for note in history.notes)
        try:
            return Recording(metric, history)
        except ValueError as error:
            raise invalid(history.source, str(error), "") from None

    def _with_values(self, analysis: Analysis, metric: Metric) -> tuple[Metric, dict[str, str]]:
        """Return the metric to query, and the values of its placeholders. Raises `NoHistory` if one has no value."""
        context = RunContext(RevisionId(""), template=self.rollout.template if self.rollout else None)
        values = resolve_args(tuple(arg for arg in analysis.args if arg.field), context)
        values |= {f"args.{name}": value for name, value in self.args.items()}
        if REVISION in self.args:
            values[REVISION] = self.args[REVISION]
        revisions = [REVISION, *(f"args.{arg.name}" for arg in analysis.args if arg.pod_template_hash)]
        secrets = [f"args.{arg.name}" for arg in analysis.args if arg.secret]
        if missing := unfilled(filled(metric.query, dict.fromkeys([*values, *secrets], ""))):
            name = missing.removeprefix("args.")
            remedy = f"pass --arg {name}=VALUE"
            if missing in revisions:
                remedy = f"point it at the live service with --arg '{name}=*' (all revisions) or --arg {name}=HASH"
            raise NoHistory(f"the query needs {{{{{missing}}}}}, which has a value only during a release; {remedy}")
        widened = {name: ".+" for name in revisions if values.get(name) == ALL_REVISIONS}
        query = {
            key: _as_patterns(value, widened) if key in ("query", "queries") else value
            for key, value in metric.query.items()
        }
        return evolve(metric, query=query), values | widened

    def _check_secrets(self, analysis: Analysis, metric: Metric) -> None:
        plain = filled(metric.query, {})
        used = [arg.secret for arg in analysis.args if filled(metric.query, {f"args.{arg.name}": ""}) != plain]
        for ref in filter(None, (*used, *secret_refs(metric.query))) if self.secrets_dir is None else ():
            message = f"it needs the secret {ref.name}/{ref.key}, but no secrets directory is set"
            raise invalid(f"metric {metric.name}", message, "pass --secrets DIRECTORY, or secrets_dir= in Python")

    def _context(self) -> Context:
        secrets = None if self.secrets_dir is None else DirectorySecrets(os.fspath(self.secrets_dir))
        if self.rollout is None:
            return Context("", secrets=secrets)
        local = self.rollout.policy.local
        return Context(
            self.rollout.name, self.rollout.namespace, hosts=local.hosts, secrets=secrets, folder=local.folder
        )


def _trimmed(history: MetricHistory) -> MetricHistory:
    """Remove NaN from both ends of a scalar's history. `scalar()` gives NaN for times at which a server has no data."""
    (series,) = history.series
    numbers = [index for index, value in enumerate(series.values) if not math.isnan(value)]
    kept = slice(numbers[0], numbers[-1] + 1)
    return evolve(history, series=(evolve(series, times=series.times[kept], values=series.values[kept]),))


def _as_patterns(query: JSON, placeholders: Mapping[str, str]) -> JSON:
    """Turn each PromQL label matcher whose value has one of these placeholders into a matcher for its pattern."""
    if isinstance(query, Mapping):
        return {name: _as_patterns(text, placeholders) for name, text in query.items()}

    def as_pattern(match: re.Match[str]) -> str:
        pattern = filled(match[3], placeholders)
        return f"{match[1] or '='}~{match[2]}{pattern}" if pattern != match[3] else match[0]

    return _MATCHER.sub(as_pattern, query) if isinstance(query, str) else query


def _query_step(analysis: Analysis, metric: Metric, step: int | None) -> int:
    """Return the step of a range query, which should have a point at each measurement of each run."""
    intervals = [microseconds(other.interval_seconds) for other in analysis.metrics if other.interval_seconds]
    step = step or min(intervals, default=_DEFAULT_INTERVAL)
    interval = microseconds(metric.interval_seconds) or min(step, _DEFAULT_INTERVAL)
    exact = math.gcd(step, interval, microseconds(metric.initial_delay_seconds))
    return exact if exact >= _QUERY_STEP_MIN else max(min(interval, _QUERY_STEP_MIN), 1000)


def _completed(reading: Coroutine[Any, Any, MetricHistory]) -> MetricHistory:
    """Run a coroutine to its end, also if the caller is inside an event loop, as in a notebook."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        pass
    else:
        with ThreadPoolExecutor(1) as thread:
            return thread.submit(asyncio.run, reading).result()
    return asyncio.run(reading)
