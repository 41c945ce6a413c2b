"""`verify`: simulate releases to find faults of a rollout policy before a release does."""

from __future__ import annotations

import asyncio
import shlex
import threading
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import click
from rich.text import Text

from bluegreen.cli.commands.preflight import read_for_simulation
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError

if TYPE_CHECKING:
    from bluegreen.testing.verification import Answer, Assumptions, Report

_MARKS = {"fault": ("FAULT  ", "bold red"), "warning": ("WARNING", "bold yellow"), "ok": ("ok     ", "green")}
_INDENT = " " * 9
_TELL_AFTER_S = 1.0
_TELL_EVERY_S = 5.0


@click.command("verify")
@manifest_option
@click.option("--assume", "assume", multiple=True, metavar="NAME=VALUE,...", help="Override an assumption.")
@click.option("--scenario", metavar="NAME", help="Print the time line of one scenario, and nothing else.")
@click.option("--strict", is_flag=True, help="Treat warnings as faults.")
@click.option("--processes", type=click.IntRange(1, 64), default=2, show_default=True, help="Processes that simulate.")
@checking_command
async def verify(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    assume: tuple[str, ...],
    scenario: str | None,
    strict: bool,
    processes: int,
) -> Exit:
    """Find faults of a rollout policy by simulating releases.

    It simulates bad builds, late people and lost machines, and prints its assumptions, then the findings, the worst
    first, each with a scenario that shows it. The exit code is 3 if there is a fault, with --strict also for a warning.

    Example: bluegreen verify -f shop.yaml --assume ready=60s,detect=2m
    """
    from bluegreen.testing.verification import Assumptions, Verdict  # simulating takes a while to import

    try:
        assumptions = Assumptions.of(*assume)
    except ValueError as error:
        raise CommandError(str(error)) from error
    rollouts = read_for_simulation(common, files)
    if scenario is not None:
        for rollout in rollouts:
            await _print_scenario(screen, rollout, scenario, assumptions)
        return Exit.OK
    screen.draw(_format_assumptions(assumptions))
    reports: list[Report] = []
    for rollout in rollouts:
        reports.append(await _run_verification(rollout, assumptions, processes))
        named = " ".join(f"-f {shlex.quote(one)}" for one in files)
        replay = f"bluegreen verify {named}{assumptions.flags} --scenario"
        screen.draw(_format_report(reports[-1], replay))
    if screen.output is not OutputFormat.TEXT:
        screen.data({"rollouts": [one.data() for one in reports]})
    bad = {Verdict.FAULT, Verdict.WARNING} if strict else {Verdict.FAULT}
    return Exit.DEGRADED if any(one.worst in bad for one in reports) else Exit.OK


async def _run_verification(rollout: Rollout, assumptions: Assumptions, processes: int) -> Report:
    """The report. Simulations have event loops of their own, and so need a thread. Ctrl-C ends it after one more."""
    from bluegreen.testing.verification import verify as verified

    stopped = threading.Event()
    began_s = time.monotonic()
    told_s = 0.0

    def progress(done: int, of: int, name: str) -> None:
        nonlocal told_s
        if stopped.is_set():
            raise InterruptedError
        passed_s = time.monotonic() - began_s
        if passed_s >= told_s + (_TELL_EVERY_S if told_s else _TELL_AFTER_S):
            told_s = passed_s
            click.echo(f"{rollout.name}: {done} of {of} scenarios so far ({name})", err=True)

    try:
        return await asyncio.to_thread(verified, rollout, assumptions, processes=processes, progress=progress)
    except ValueError as error:
        raise CommandError(f"{rollout.name} cannot be simulated: {error}") from error
    finally:
        stopped.set()


async def _print_scenario(screen: Screen, rollout: Rollout, name: str, assumptions: Assumptions) -> None:
    from bluegreen.testing.trace.timeline import timeline_lines, timeline_rows
    from bluegreen.testing.verification import scenario

    try:
        found = await asyncio.to_thread(scenario, rollout, name, assumptions)
        trace = await asyncio.to_thread(found.play, rollout, assumptions)
    except ValueError as error:
        raise CommandError(str(error)) from error
    if screen.output is not OutputFormat.TEXT:
        rows = [one.data() for one in timeline_rows(trace.since_release, trace.names)]
        screen.data({"rollout": rollout.name, "scenario": name, "story": found.story, "rows": rows})
        return
    screen.say(f"{rollout.name}, {name}: the new build {found.story}")
    for line in timeline_lines(trace.since_release, trace.names, trace.begins_at):
        screen.say(line)


def _format_assumptions(assumptions: Assumptions) -> Text:
    lines = [f"  {f'{name}={value}':23} {says}" for name, value, says in assumptions.rows()]
    return Text("\n".join(["It is assumed (--assume NAME=VALUE,... says otherwise) that", *lines]))


def _format_report(report: Report, replay: str) -> Text:
    """The answers, a block each, and a line that sums them up."""
    text = Text(f"\n{report.rollout}: {report.scenarios} scenarios in {report.took_s:.0f} s\n")
    for answer in report.answers:
        mark, style = _MARKS[answer.verdict]
        text.append("\n").append(mark, style).append(f"  {answer.question}\n", "bold")
        text.append("\n".join(f"{_INDENT}{line}" for line in _answer_lines(answer, replay)) + "\n")
    counts = {
        mark.strip().lower(): sum(one.verdict == key for one in report.answers) for key, (mark, _) in _MARKS.items()
    }
    text.append(f"\n{report.rollout}: {', '.join(f'{count} {name}' for name, count in counts.items())}")
    return text


def _answer_lines(answer: Answer, replay: str) -> Iterator[str]:
    yield answer.says
    if answer.remedy:
        yield f"remedy: {answer.remedy}"
    if answer.shown:
        yield f"seen: {answer.shown.story}"
        yield f"      {answer.shown.course}"
        yield f"replay: {replay} {answer.shown.name}"
    if not answer.shown or answer.rests_on != "one simulation":
        yield f"rests on: {answer.rests_on}"
