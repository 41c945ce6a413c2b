"""`backtest`: replay a policy's analyses over recorded metrics."""

from __future__ import annotations

import asyncio
import re
import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager, nullcontext
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

import click
from attrs import asdict
from rich.text import Text

from bluegreen.cli.options import CommonOptions, checking_command, manifest_option, secrets_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from bluegreen.core.units import plural
from bluegreen.errors import BluegreenError
from bluegreen.reports.backtest import summary
from bluegreen.reports.text import cleaned

if TYPE_CHECKING:  # The library is imported on demand, so that --help starts quickly.
    from bluegreen.manifests import Loaded
    from bluegreen.reports.backtest.content import MetricBacktest
    from bluegreen.testing.backtest import AnalysisBacktest, Backtest

_PERIODS_MAX: Final = 5
"""The number of failed periods that the text output lists for one analysis."""
_RATE: Final = re.compile(r"([0-9]{1,9}(?:\.[0-9]{0,20})?|\.[0-9]{1,20}) ?(%?)")


def _parse_rate(ctx: click.Context, option: click.Parameter, text: str | None) -> float | None:
    if text is None:
        return None
    match = _RATE.fullmatch(text.strip())
    if not match or (rate := Decimal(match[1]) / (100 if match[2] else 1)) > 1:
        raise click.BadParameter(f"{text!r} is not a rate between 0% and 100%; write it as 2% or as 0.02")
    return float(rate)


def _parse_pairs(ctx: click.Context, option: click.Parameter, pairs: Sequence[str]) -> dict[str, str]:
    values = dict[str, str]()
    for pair in pairs:
        name, equals, value = pair.partition("=")
        if not name or not equals or (option.name == "data" and not value):
            raise click.BadParameter(f"expected {option.metavar}, got {pair!r}")
        if name in values:
            raise click.BadParameter(f"{name} is given twice")
        values[name] = value
    return values


@click.command("backtest")
@manifest_option
@click.option("--name", help="Name of the rollout, if the files declare several.")
@click.option("--last", metavar="DURATION", help="Read this much history from the policy's Prometheus, such as 14d.")
@click.option("--end", metavar="TIME", help="End of the history. Default: the end of the CSV files, or else now.")
@click.option(
    "--data",
    metavar="NAME=FILE",
    multiple=True,
    callback=_parse_pairs,
    help="CSV file with the history of the metric NAME. Can be repeated.",
)
@click.option(
    "--inject",
    metavar="NAME=CHANGE",
    multiple=True,
    help="Regression to detect, such as `latency=*1.2` or `errors=+0.05`. Can be repeated.",
)
@click.option(
    "--arg",
    "args",
    metavar="NAME=VALUE",
    multiple=True,
    callback=_parse_pairs,
    help="Replace an argument of the analysis, for example to query the live service. Can be repeated.",
)
@click.option(
    "--exclude",
    metavar="START/END",
    multiple=True,
    help="Period to leave out, such as an incident: 2026-03-10T14:00/2026-03-10T16:00. Can be repeated.",
)
@click.option("--step", metavar="DURATION", help="Time between the starts of two runs. Default: the interval.")
@click.option("--timezone", metavar="ZONE", help="Zone of times that have none, such as Europe/Berlin. Default: UTC.")
@click.option("--report", metavar="FILE.html", help="Also write an HTML report with a chart of each metric.")
@click.option(
    "--max-false-rollbacks",
    metavar="RATE",
    callback=_parse_rate,
    help="Exit with code 3 if an analysis fails a larger share of its runs as recorded, such as 2% or 0.02.",
)
@click.option(
    "--min-detection",
    metavar="RATE",
    callback=_parse_rate,
    help="Exit with code 3 if an injected regression is detected in a smaller share of the runs, such as 95%.",
)
@secrets_option
@checking_command
async def backtest(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    report: str | None,
    max_false_rollbacks: float | None,
    min_detection: float | None,
    **options: Any,
) -> Exit:
    """Measure a policy's false rollbacks and detection on recorded metrics.

    Each analysis is run at many different times in the history, which comes from Prometheus (--last) or from CSV files
    (--data). The share of runs that fail is the false rollback rate. The command never runs a Job, a command or a load
    generator, and names the metrics that it leaves out. See docs/reference/backtest.md.

    With Prometheus: `bluegreen backtest -f policy.yaml --last 14d --report backtest.html`

    In CI: `bluegreen backtest --max-false-rollbacks 2% -f policy.yaml --last 14d`

    Example: bluegreen backtest -f policy.yaml --data latency=latency.csv --inject 'latency=*1.2'
    """
    from bluegreen.reports.backtest import page
    from bluegreen.testing.backtest import backtest as replay

    if min_detection is not None and not options["inject"]:
        raise click.UsageError("--min-detection needs a regression to detect: add one, such as --inject 'latency=*1.2'")
    if report is not None:
        page.check_path(report)
    loaded = _read(common, files, options["name"])
    with _progress_bar() as show:
        result = await _in_background(lambda: replay(loaded, secrets_dir=common.secrets, on_progress=show, **options))
    checks = summary.checks_of(result, max_false_rollbacks, min_detection)
    if screen.output is OutputFormat.TEXT:
        screen.draw(Text("\n\n").join(_format_analysis(result, analysis) for analysis in result.analyses))
    else:
        screen.data({**result.to_json(), "checks": [asdict(check) for check in checks]})
    if remarks := list(_remarks(result, checks)):
        screen.draw(Text("\n").join([Text(), *remarks] if screen.output is OutputFormat.TEXT else remarks))
    if report is not None:
        try:
            page.write(result, report, checks)
        except OSError as error:
            raise BluegreenError(f"cannot write {report}: {error.strerror or error}") from error
        screen.echo(f"Wrote {cleaned(report)}")
    return Exit.OK if all(check.passed for check in checks) else Exit.DEGRADED


def _read(common: CommonOptions, files: Sequence[str], name: str | None) -> Loaded:
    """Read the manifests, which need no Service and no Rollout, and print their warnings."""
    from bluegreen.cli.commands.preflight import show_skipped_rollouts
    from bluegreen.manifests import read
    from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE
    from bluegreen.manifests.warning_groups import grouped_warnings

    namespace = common.namespace or DEFAULT_NAMESPACE
    loaded = read(*files, namespace=namespace, elsewhere=("Rollout", "Service"), selected=name)
    show_skipped_rollouts(loaded)
    for text in grouped_warnings(warning for warning in loaded.warnings if warning.rule != "not-in-files"):
        echo(f"warning: {text}", err=True)
    return loaded


async def _in_background(replay: Callable[[], Backtest]) -> Backtest:
    """Run the backtest in a daemon thread, so that Ctrl-C does not wait for it or for a slow Prometheus."""
    result = Future["Backtest"]()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(replay())
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return await asyncio.wrap_future(result)


@contextmanager
def _progress_bar() -> Generator[Callable[[int, int, str], None]]:
    """Yield a function that updates a progress bar. The bar is shown only if standard error is a terminal."""
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn

    console = Console(stderr=True)
    columns = (BarColumn(), TaskProgressColumn(), TextColumn("{task.description}", markup=False))
    bar = Progress(*columns, console=console, transient=True, refresh_per_second=4, redirect_stdout=False)
    task = bar.add_task("Reading the history", total=None)
    with bar if console.is_interactive else nullcontext():
        yield lambda done, total, text: bar.update(task, completed=done, total=total, description=cleaned(text))


def _format_analysis(result: Backtest, analysis: AnalysisBacktest) -> Text:
    title = " ".join(filter(None, (result.rollout, analysis.name)))
    text = Text().append(title, "bold").append(f", {summary.covered(analysis)}")
    for label, lines in _figures(analysis):
        for index, line in enumerate(lines):
            text.append(f"\n  {'' if index else label:17}", "bold").append(cleaned(line))
    return text


def _figures(analysis: AnalysisBacktest) -> Iterator[tuple[str, list[str]]]:
    """Yield the label and the lines of each figure of an analysis, the most important first."""
    yield "False rollbacks", [f"{summary.percent(analysis.false_rollback_rate)} ({summary.confidence(analysis)})"]
    yield "Inconclusive", [summary.inconclusive(analysis)]
    yield "Replayed", [f"{plural(analysis.runs, 'run', ',')}, {summary.schedule(analysis)}"]
    if analysis.failed:
        lines = [f"{summary.periods_heading(analysis, _PERIODS_MAX)}:"]
        for period in summary.largest_periods(analysis, _PERIODS_MAX):
            runs = plural(period.runs, "run", ",")
            lines.append(f"{summary.period_text(period.start, period.end)}  {runs}, {', '.join(period.metrics)}")
        yield "Failed", lines
    for injected in analysis.injected:
        if injected.applies:
            time = summary.detection_time(injected)
            lines = [f"{injected.injection}: {summary.detection(injected)}"]
            yield "Detected", [*lines, f"time to detection: {time}"] if time else lines
    deciding = [metric for metric in analysis.metrics if not metric.dry_run]
    yield "Smallest caught", [_smallest(analysis, metric) for metric in deciding]
    dry_runs = [metric for metric in analysis.metrics if metric.dry_run]
    yield "Dry run", [f"{metric.name} would fail {plural(metric.failed, 'run', ',')}" for metric in dry_runs]


def _smallest(analysis: AnalysisBacktest, metric: MetricBacktest) -> str:
    return summary.smallest_regressions(analysis, metric) + " (in 95% of runs)" * bool(metric.smallest_regressions)


def _remarks(result: Backtest, checks: Sequence[summary.LimitCheck]) -> Iterator[Text]:
    def line(label: str, style: str, message: str) -> Text:
        return Text().append(f"{label}:", style).append(f" {cleaned(message)}")

    yield from (line("left out", "yellow", f"{one.name} in {one.analysis}: {one.reason}") for one in result.left_out)
    yield from (line("warning", "yellow", warning) for warning in result.warnings)
    yield from (line("note", "dim", note) for note in result.notes)
    for check in checks:
        yield line("ok", "green", check.message) if check.passed else line("FAILED", "bold red", check.message)
