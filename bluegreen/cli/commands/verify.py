"""`verify`: simulate releases to find faults in a rollout policy before they affect a real release."""

from __future__ import annotations

import asyncio
import shlex
import threading
import time
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING

import click
from rich.text import Text

from bluegreen.cli.commands.preflight import read_for_simulation
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import JSON, Rollout
from bluegreen.core.units import plural
from bluegreen.errors import CommandError

if TYPE_CHECKING:
    from bluegreen.testing.verification import Answer, Assumptions, Report, Scenario

_MARKS = {"fault": ("FAULT  ", "bold red"), "warning": ("WARNING", "bold yellow"), "ok": ("ok     ", "green")}
_INDENT = " " * 9
_PROGRESS_INTERVAL_S = 5.0


@click.command("verify")
@manifest_option
@click.option(
    "--assume", "assume", multiple=True, metavar="NAME=VALUE,...", help="Override a value that the simulations assume."
)
@click.option("--good", multiple=True, metavar="METRIC=VALUE", help="What a metric measures for a good revision.")
@click.option("--bad", multiple=True, metavar="METRIC=VALUE", help="What a metric measures for a bad revision.")
@click.option("-v", "--verbose", is_flag=True, help="Also print examples, the checks that passed, and assumed timings.")
@click.option("--scenario", metavar="NAME", help="Print only the timeline of this scenario.")
@click.option("--strict", is_flag=True, help="Exit with code 3 for warnings too, not only for faults.")
@click.option(
    "--processes",
    type=click.IntRange(1, 64),
    default=2,
    show_default=True,
    help="Number of processes that run simulations.",
)
@checking_command
async def verify(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    assume: tuple[str, ...],
    good: tuple[str, ...],
    bad: tuple[str, ...],
    verbose: bool,
    scenario: str | None,
    strict: bool,
    processes: int,
) -> Exit:
    """Find faults in a rollout policy by simulating releases.

    The simulations include bad revisions, slow operators and lost machines. The command prints its verdict, its
    findings with the most severe first, and the good and bad value that it assumed for each metric. To check the
    thresholds, give real values with --good and --bad. The exit code is 3 if there is a fault, or with --strict if
    there is a warning. See docs/reference/verify.md.

    With real values: `bluegreen verify -f shop.yaml --good errors=0.001 --bad errors=0.08`

    Example: bluegreen verify -f shop.yaml --assume ready=60s,detect=2m
    """
    from bluegreen.testing.verification import Assumptions, Verdict  # The simulator is slow to import.
    from bluegreen.testing.verification.assumptions import parse_values

    try:
        assumptions = Assumptions.of(*assume, good=parse_values("--good", good), bad=parse_values("--bad", bad))
    except ValueError as error:
        raise CommandError(str(error)) from error
    subjects = _with_assumptions(read_for_simulation(common, files), assumptions)
    if scenario is not None:
        await _print_scenarios(screen, subjects, scenario)
        return Exit.OK
    file_flags = " ".join(f"-f {shlex.quote(file)}" for file in files)
    replay = f"bluegreen verify {file_flags}{assumptions.flags} --scenario"
    reports: list[Report] = []
    for rollout, assumed in subjects:
        report = await _run_verification(rollout, assumed, processes)
        screen.draw(Text("\n" if reports else "") + _format_report(report, replay, verbose))
        reports.append(report)
    if not verbose:
        screen.draw(Text("\nUse -v to see examples, the checks that passed, and the assumed timings.", "dim"))
    if screen.output is not OutputFormat.TEXT:
        screen.data({"rollouts": [report.data() for report in reports]})
    failing = {Verdict.FAULT, Verdict.WARNING} if strict else {Verdict.FAULT}
    return Exit.DEGRADED if any(report.worst in failing for report in reports) else Exit.OK


def _with_assumptions(rollouts: Sequence[Rollout], assumptions: Assumptions) -> list[tuple[Rollout, Assumptions]]:
    """Pair each rollout with the assumptions that concern it. Values that do not fit are rejected before any output."""
    from bluegreen.testing.verification.assumed_metrics import assumed_metrics, check_metric_names, concerning

    try:
        check_metric_names(rollouts, assumptions)
    except ValueError as error:
        raise CommandError(str(error)) from error
    subjects = [(rollout, concerning(rollout, assumptions, rollouts)) for rollout in rollouts]
    for rollout, assumed in subjects:
        try:
            assumed_metrics(rollout, assumed)
        except ValueError as error:
            raise CommandError(f"{rollout.name}: {error}") from error
    return subjects


async def _run_verification(rollout: Rollout, assumptions: Assumptions, processes: int) -> Report:
    """Run all scenarios and return the report.

    Simulations run their own event loops, so they need a thread. After Ctrl-C, at most one more scenario completes.
    """
    from bluegreen.testing.verification import verify as verified

    stopped = threading.Event()
    began_s = time.monotonic()
    reported_s = 0.0

    def progress(done: int, total: int, name: str) -> None:
        nonlocal reported_s
        if stopped.is_set():
            raise InterruptedError
        elapsed_s = time.monotonic() - began_s
        if elapsed_s >= reported_s + _PROGRESS_INTERVAL_S:
            reported_s = elapsed_s
            echo(f"{rollout.name}: simulated {done} of {total} scenarios so far (latest: {name})", err=True)

    try:
        return await asyncio.to_thread(verified, rollout, assumptions, processes=processes, progress=progress)
    except ValueError as error:
        raise CommandError(f"{rollout.name} cannot be simulated: {error}") from error
    finally:
        stopped.set()


async def _print_scenarios(screen: Screen, subjects: list[tuple[Rollout, Assumptions]], name: str) -> None:
    """Print the timeline of a scenario for each rollout to which it applies."""
    from bluegreen.testing.verification import scenario

    errors: list[ValueError] = []
    for rollout, assumptions in subjects:
        try:
            selected = await asyncio.to_thread(scenario, rollout, name, assumptions)
        except ValueError as error:
            errors.append(error)
        else:
            await _print_scenario(screen, rollout, selected, assumptions)
    if errors and len(errors) == len(subjects):
        raise CommandError(str(errors[0])) from errors[0]


async def _print_scenario(screen: Screen, rollout: Rollout, selected: Scenario, assumptions: Assumptions) -> None:
    from bluegreen.testing.trace.timeline import timeline_lines, timeline_rows

    name = selected.name
    try:
        trace = await asyncio.to_thread(selected.play, rollout, assumptions)
    except ValueError as error:
        raise CommandError(str(error)) from error
    if screen.output is not OutputFormat.TEXT:
        rows = [row.data() for row in timeline_rows(trace.since_release, trace.names)]
        screen.data({"rollout": rollout.name, "scenario": name, "story": selected.story, "rows": rows})
        return
    screen.echo(f"{rollout.name}, {name}: the new revision {selected.story}")
    for line in timeline_lines(trace.since_release, trace.names, trace.begins_at):
        screen.echo(line)


def _format_report(report: Report, replay: str, verbose: bool) -> Text:
    """Format the verdict, the faults and warnings, and the values of the metrics. `verbose` adds everything else.

    `replay` is the command line that a finding suggests for replaying its scenario, without the scenario's name.
    """
    faults, warnings, passed = ([answer for answer in report.answers if answer.verdict == name] for name in _MARKS)
    counts = f"{plural(len(faults), 'fault')}, {plural(len(warnings), 'warning')}, {len(passed)} ok"
    text = Text().append(f"{report.rollout}: {counts}", _MARKS[report.worst][1])
    blocks = [(answer.fault, [answer]) for answer in (*faults, *warnings)]
    if verbose:
        blocks += [(title, list(answers)) for title, answers in groupby(passed, lambda answer: answer.title)]
    for heading, answers in blocks:
        text.append("\n\n").append(*_MARKS[answers[0].verdict]).append(f"  {heading}", "bold")
        text.append("".join(f"\n{_INDENT}{line}" for answer in answers for line in _lines(answer, replay, verbose)))
    if report.metrics:
        text.append("\n\n" + "\n".join(_metric_lines(report)))
    if verbose:
        text.append("\n\nAssumptions (override with --assume NAME=VALUE,...):")
        for name, value, description in report.assumptions.rows():
            text.append(f"\n  {f'{name}={value}':23} {description}")
        text.append(f"\n\nSimulated {plural(report.scenarios, 'scenario')} in {report.took_s:.0f} s.")
    return text


def _lines(answer: Answer, replay: str, verbose: bool) -> Iterator[str]:
    yield answer.says
    if answer.remedy:
        yield f"remedy: {answer.remedy}"
    if answer.shown and verbose:
        yield f"example: {answer.shown.story}"
        yield f"         {answer.shown.course}"
    if answer.shown and (verbose or answer.verdict == "fault"):
        yield f"replay: {replay} {shlex.quote(answer.shown.name)}"
    if verbose and (not answer.shown or answer.rests_on != "one simulation"):
        yield f"based on: {answer.rests_on}"


def _metric_lines(report: Report) -> Iterator[str]:
    """Yield a line for each metric. A metric that is in both analyses gets two only if its values differ."""
    from bluegreen.testing.verification.assumed_metrics import written_value

    def written(value: JSON, given: bool) -> str:
        return "none found" if value is None else f"{written_value(value)} ({'given' if given else 'assumed'})"

    rows = dict[str, dict[str, str]]()
    for values in report.metrics:
        row = f"good {written(values.good, values.good_given)}, bad {written(values.bad, values.bad_given)}"
        rows.setdefault(values.metric, {}).setdefault(row, values.analysis)
    yield "Metric values:"
    for name, analyses in rows.items():
        for row, analysis in analyses.items():
            yield f"  {name}{f' in {analysis}' if len(analyses) > 1 else ''}: {row}"
    if not all(values.good_given and values.bad_given for values in report.metrics):
        yield "Assumed values come from the policy itself, so they cannot reveal a wrong threshold."
        yield "Give real ones with --good METRIC=VALUE and --bad METRIC=VALUE."
