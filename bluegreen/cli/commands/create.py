"""`create analysisrun`: run an analysis without a release."""

from __future__ import annotations

import asyncio
from datetime import datetime
from pathlib import Path

import click
from rich.console import RenderableType
from rich.text import Text
from rich.tree import Tree

from bluegreen.backends import memory
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, manifest_option, reconciling_command, timeout_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.render import add_measurements
from bluegreen.cli.output.screen import Screen
from bluegreen.core import analysis
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import Analysis, BlueGreen, RevisionId, Rollout
from bluegreen.deployment.stores.secrets import check_secrets, secrets_in
from bluegreen.engine.clock import Clock
from bluegreen.engine.job.signals import StopSignal
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import CommandError
from bluegreen.metrics import Context, Providers
from bluegreen.ports import Backend
from bluegreen.views.analysis import new_measurements, run_data

NO_REVISION = RevisionId("")
_CODES = {
    AnalysisPhase.SUCCESSFUL: Exit.OK,
    AnalysisPhase.FAILED: Exit.DEGRADED,
    AnalysisPhase.ERROR: Exit.DEGRADED,
    AnalysisPhase.INCONCLUSIVE: Exit.PAUSED,
}


@click.group("create")
def create() -> None:
    """Run an analysis without a release."""


@create.command("analysisrun")
@manifest_option
@click.option("--arg", "args", metavar="NAME=VALUE", multiple=True, help="Template argument. Can be repeated.")
@timeout_option
@reconciling_command
async def analysisrun(
    common: CommonOptions, screen: Screen, files: tuple[str, ...], args: tuple[str, ...], timeout_s: float | None
) -> Exit:
    """Run an AnalysisTemplate now, without a release.

    The exit code is 0 if the result is Successful, 3 if it is Failed or Error, and 4 if it is Inconclusive.

    Some analyses work only during a release: those that use `podTemplateHashValue`, compare two revisions, or run a
    Kubernetes Job.

    Example: bluegreen create analysisrun -f template.yaml --arg app=shop
    """
    from bluegreen.manifests import read_analysis

    declared = read_analysis(files[0], _parse_arguments(args), *files[1:])
    name = "-".join(declared.templates) or Path(files[0]).stem
    await check_secrets((arg.secret for arg in declared.args), common.secrets, name)
    with StopSignal(timeout_s) as stop:
        run = await run_analysis(declared, name, common, screen, stop)
    if screen.output is OutputFormat.TEXT:
        screen.draw(_render_run(run))
    else:
        screen.data(run_data(run))
    return stop.received or _CODES[run.phase]


async def run_analysis(
    declared: Analysis, name: str, common: CommonOptions, screen: Screen, stop: StopSignal
) -> AnalysisRun:
    """Take measurements until the analysis has a verdict. A stop signal ends the run without a verdict.

    Raises `CommandError` if the analysis needs data that only a release provides.
    """
    _check_needs_no_release(declared)
    providers = Providers(Context(rollout=name))
    outcome_ready = asyncio.Event()
    clock = Clock()
    backend = _backend(name, providers, common)
    run = AnalysisRun(name, NO_REVISION, 0, clock.now(), definition=analysis.definition_of(declared))
    try:
        async with Tasks(backend, clock, lambda _outcome: outcome_ready.set()) as tasks:
            while True:
                outcome_ready.clear()
                outcomes = tasks.outcomes()
                before = run
                progress = analysis.advance(declared, run, outcomes, analysis.RunContext(NO_REVISION), clock.now())
                tasks.acknowledge(outcomes)
                run = progress.run
                for line in new_measurements(before, run):
                    screen.echo(f"{datetime.now().astimezone():%H:%M:%S} {line}")
                if run.phase.is_terminal:
                    return run
                if stop.received is not None:
                    timed_out = stop.received is Exit.TIMED_OUT
                    return run.ended(clock.now(), "the command timed out" if timed_out else "the command was stopped")
                for task in progress.tasks:
                    tasks.start(task)
                due_s = (progress.when - clock.now()).total_seconds() if progress.when else None
                waiting = asyncio.ensure_future(outcome_ready.wait())
                try:
                    await stop.or_(waiting, max(due_s, 0) if due_s is not None else None)
                finally:
                    waiting.cancel()
    finally:
        await providers.close()


def _backend(name: str, providers: Providers, common: CommonOptions) -> Backend:
    """Return a backend for running an analysis on its own, without a release.

    Its metric providers and secrets are real. Its workloads and routers are in-memory fakes, because nothing is
    released.
    """
    world = memory.World(Rollout(name, BlueGreen(name)))
    return memory.backend_for(world, metrics=providers, secrets=secrets_in(common.secrets))


def _check_needs_no_release(declared: Analysis) -> None:
    for arg in declared.args:
        if arg.pod_template_hash or arg.field:
            raise CommandError(
                f"argument {arg.name} takes its value from a Rollout, but this command runs without one: "
                f"pass --arg {arg.name}=VALUE"
            )
    for metric in declared.metrics:
        if metric.both:
            raise CommandError(
                f"metric {metric.name} measures both the stable and the new revision, "
                "so it can run only during a release"
            )


def _parse_arguments(pairs: tuple[str, ...]) -> dict[str, str]:
    arguments: dict[str, str] = {}
    for pair in pairs:
        name, equals, value = pair.partition("=")
        if not name or not equals:
            raise click.UsageError(f"--arg {pair}: expected NAME=VALUE")
        if name in arguments:
            raise click.UsageError(f"--arg {name} is given twice")
        arguments[name] = value
    return arguments


def _render_run(run: AnalysisRun) -> RenderableType:
    """Render an analysis run as a tree of its metrics and their latest measurements."""
    title = Text(f"analysis {run.name}  ", style="bold").append(str(run.phase))
    return add_measurements(Tree(title.append(f"  {run.message}" if run.message else "", style="not bold")), run)
