"""Renders the result of a backtest as one HTML file, with no script and no external resource."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final
from xml.etree.ElementTree import Element

from bluegreen.core.units import plural
from bluegreen.errors import CommandError
from bluegreen.io.paths import exists
from bluegreen.reports.backtest import summary
from bluegreen.reports.backtest.content import AnalysisBacktest, BacktestContent, MetricBacktest
from bluegreen.reports.backtest.timeline import draw_timeline
from bluegreen.reports.gates import Grade
from bluegreen.reports.html import add_icon, add_table, new_page, page_text
from bluegreen.reports.markup import add, tone_of
from bluegreen.reports.outline import Grid

PERIODS_MAX: Final = 100
"""The number of failed periods that the report lists for one analysis. The charts show all of them."""


def check_path(path: str | os.PathLike[str]) -> None:
    """Raise `CommandError` unless a report can be written to `path`. Nothing is changed."""
    target = _html_path(path)
    try:
        if exists(target):
            target.open("a").close()
        else:
            directory = next(parent for parent in target.absolute().parents if exists(parent))
            tempfile.TemporaryFile(dir=directory).close()
    except OSError as error:
        raise CommandError(f"cannot write the report {target}: {error.strerror}; choose another path") from error


def write(result: BacktestContent, path: str | os.PathLike[str], checks: Sequence[summary.LimitCheck] = ()) -> None:
    """Write the report to `path` in UTF-8, and create missing parent directories.

    Raises `CommandError` if the name does not end with `.html` or `.htm`, and `OSError` if writing fails.
    """
    target = _html_path(path)
    text = render(result, checks)
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_text(text, encoding="utf-8", newline="\n")


def _html_path(path: str | os.PathLike[str]) -> Path:
    name = os.fspath(path)
    if not name.lower().endswith((".html", ".htm")):
        raise CommandError(f"a backtest report is an HTML file: use a name such as backtest.html, not {name!r}")
    return Path(name)


def render(result: BacktestContent, checks: Sequence[summary.LimitCheck] = ()) -> str:
    """Return the report as an HTML document."""
    title = f"{result.rollout}: backtest" if result.rollout else "Backtest"
    root, main = new_page(title)
    _header(main, title, result, checks)
    for analysis in result.analyses:
        add(main, "h2", analysis.name)
        _analysis(main, result, analysis)
    excluded = [f"Excluded: {summary.period_text(start, end)}" for start, end in result.excluded]
    if notes := [*excluded, *result.notes]:
        add(main, "h2", "Notes")
        items = add(add(main, "section", css="card"), "ul")
        for note in notes:
            add(items, "li", note)
    return page_text(root)


def _header(main: Element, title: str, result: BacktestContent, checks: Sequence[summary.LimitCheck]) -> None:
    tone = "quiet" if not checks else "good" if all(check.passed for check in checks) else "bad"
    header = add(main, "header", css=f"card verdict {tone}")
    add(header, "h1", title)
    for analysis in result.analyses:
        rate = summary.percent(analysis.false_rollback_rate)
        share = summary.percent(analysis.inconclusive / analysis.runs)
        pauses = f", {share} inconclusive" if analysis.inconclusive else ""
        add(header, "p", f"{analysis.name}: {rate} false rollbacks{pauses}", "traffic")
    for check in checks:
        grade = Grade.PASSED if check.passed else Grade.FAILED
        _remark(header, grade, str(grade), check.message)
    for metric in result.left_out:
        _remark(header, Grade.IGNORED, "Left out", f"{metric.name} in {metric.analysis}: {metric.reason}")
    for warning in result.warnings:
        _remark(header, Grade.IGNORED, "Warning", warning)


def _remark(parent: Element, grade: Grade, label: str, message: str) -> None:
    remark = add(parent, "p", css="remark")
    add_icon(add(remark, "span", css=f"badge {tone_of(grade)}"), grade).tail = label
    add(remark, "span", message)


def _analysis(main: Element, result: BacktestContent, analysis: AnalysisBacktest) -> None:
    section = add(main, "section", css="card")
    facts = add(section, "dl", css="figures")
    for label, value, detail in (
        ("False rollbacks", summary.percent(analysis.false_rollback_rate), summary.confidence(analysis)),
        (
            "Inconclusive",
            summary.percent(analysis.inconclusive / analysis.runs),
            plural(analysis.inconclusive, "run", ","),
        ),
        ("Replayed", plural(analysis.runs, "run", ","), summary.schedule(analysis)),
    ):
        fact = add(facts, "div")
        add(fact, "dt", label)
        add(fact, "dd", value, "figure")
        add(fact, "dd", detail)
    for metric in analysis.metrics:
        _metric(add(section, "div", css="metric"), result, analysis, metric)
    if injected := [entry for entry in analysis.injected if entry.applies]:
        rows = tuple((entry.injection, summary.detection(entry), summary.detection_time(entry)) for entry in injected)
        add_table(add(main, "section", css="card"), Grid(("Injection", "Detected", "After"), rows))
    if analysis.failed:
        details = add(add(main, "section", css="card"), "details")
        add(details, "summary", f"Failed: {summary.periods_heading(analysis, PERIODS_MAX)}")
        periods = summary.largest_periods(analysis, PERIODS_MAX)
        rows = tuple(
            (summary.period_text(one.start, one.end), f"{one.runs:,}", ", ".join(one.metrics)) for one in periods
        )
        add_table(details, Grid(("Period", "Runs", "Metrics"), rows))


def _metric(section: Element, result: BacktestContent, analysis: AnalysisBacktest, metric: MetricBacktest) -> None:
    heading = add(section, "div", css="heading")
    add(heading, "h3", metric.name)
    add(heading, "span", f"{metric.source} · {summary.covered(analysis)}", "note")
    failed = plural(metric.failed, "run", ",")
    if metric.dry_run:
        add(section, "p", f"Dry run. It would fail {failed} as recorded.", "why")
    else:
        caught = summary.smallest_regressions(analysis, metric)
        add(section, "p", f"Fails {failed} as recorded. Smallest regression caught in 95% of runs: {caught}", "why")
    periods = [period for period in analysis.failed_periods if metric.name in period.metrics]
    for limits in dict.fromkeys(metric.series_thresholds):  # series with other thresholds usually have other units
        draw_timeline(
            section,
            f"{metric.name} from {summary.covered(analysis)}",
            [series for series, own in zip(metric.series, metric.series_thresholds, strict=True) if own == limits],
            limits,
            period=(analysis.start.timestamp(), analysis.end.timestamp()),
            failed=[(period.start.timestamp(), period.end.timestamp()) for period in periods],
            excluded=[(start.timestamp(), end.timestamp()) for start, end in result.excluded],
        )
