"""`create analysisrun`: run an analysis without a release."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from datetime import datetime
from pathlib import Path

import click
from rich.console import RenderableType
from rich.text import Text
from rich.tree import Tree

from bluegreen.backends import memory
from bluegreen.cli.options import KUBERNETES, CommonOptions, manifest_option, reconciling_command, timeout_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.render import add_measurements
from bluegreen.cli.output.screen import Screen
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.secrets import check_secrets, secrets_in
from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.analysis.run import RunContext, advance, definition_of
from bluegreen.core.exit_code import Exit
from bluegreen.core.json_values import printable
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import Analysis, BlueGreen, RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import CommandError
from bluegreen.metrics import Context, Providers
from bluegreen.ports import MetricProvider, Secrets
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

    With --backend kubernetes, Job metrics run in that cluster. Secrets are then read from the cluster too, unless
    --secrets is given.

    Some analyses work only during a release: those that use `podTemplateHashValue`, or compare two revisions.

    Example: bluegreen create analysisrun -f template.yaml --arg app=shop
    """
    from bluegreen.manifests.assemble import assemble_templates
    from bluegreen.manifests.syntax.files import from_paths
    from bluegreen.manifests.syntax.problems import ProblemList

    problems = ProblemList()
    sources = from_paths(files, problems)
    declared, namespaces = assemble_templates(", ".join(files), sources, _parse_arguments(args), problems)
    name = "-".join(declared.templates) or Path(files[0]).stem
    with StopSignal(timeout_s) as stop:
        run = await run_analysis(declared, name, common, screen, stop, namespaces)
    if screen.output is OutputFormat.TEXT:
        screen.draw(_render_run(run))
    else:
        screen.data(run_data(run))
    return stop.received or _CODES[run.phase]


async def run_analysis(
    declared: Analysis,
    name: str,
    common: CommonOptions,
    screen: Screen,
    stop: StopSignal,
    namespaces: Collection[str] = (),
) -> AnalysisRun:
    """Take measurements until the analysis has a verdict. A stop signal ends the run without a verdict.

    `namespaces` are those that the templates name. Raises `CommandError` if the analysis needs data that only a
    release provides, or needs a cluster and has none.
    """
    _check_needs_no_release(declared)
    own, secrets = await _connect(declared, name, common, namespaces)
    providers = Providers(Context(rollout=name), own)
    outcome_ready = asyncio.Event()
    clock = Clock()
    # Nothing is released, so the workloads and routers are in-memory fakes.
    backend = memory.backend_for(memory.World(Rollout(name, BlueGreen(name))), metrics=providers, secrets=secrets)
    run = AnalysisRun(name, NO_REVISION, 0, clock.now(), definition=definition_of(declared))
    try:
        async with Tasks(backend, clock, lambda _outcome: outcome_ready.set()) as tasks:
            tasks.on_obstacle = lambda: _print_obstacles(tasks, screen)
            while True:
                outcome_ready.clear()
                outcomes = tasks.outcomes()
                before = run
                progress = advance(declared, run, outcomes, RunContext(NO_REVISION), clock.now())
                tasks.acknowledge(outcomes)
                run = progress.run
                for line in new_measurements(before, run):
                    _print_line(line, screen)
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


async def _connect(
    declared: Analysis, name: str, common: CommonOptions, namespaces: Collection[str]
) -> tuple[dict[str, MetricProvider], Secrets | None]:
    """Return the metric providers that need a cluster, and the reader for secrets. Check that the secrets exist.

    The cluster is contacted only if the analysis needs it. `common.closing` closes the connection.
    """
    refs = [arg.secret for arg in declared.args if arg.secret]
    jobs = [metric for metric in declared.metrics if metric.provider == JOB]
    if common.backend != KUBERNETES or not (jobs or (refs and not common.secrets)):
        if required := [metric.name for metric in jobs if not metric.dry_run]:
            raise CommandError(f"metric {required[0]} runs a Job, which needs a cluster: add --backend kubernetes")
        await check_secrets(refs, common.secrets, name)
        return {}, secrets_in(common.secrets)
    from bluegreen.backends.kubernetes.jobs import JobMetric  # The Kubernetes client takes 0.5 s to import.
    from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
    from bluegreen.client.stores.cluster import DEFAULT, ClusterRolloutStore

    namespace, *others = sorted(set(namespaces) - {"", DEFAULT}) or [DEFAULT]
    if others:
        raise CommandError(f"the templates are in namespaces {namespace} and {others[0]}: run them separately")
    store = ClusterRolloutStore(common.closing, common.context, common.namespace)
    rollout = await store.with_namespace(Rollout(name, BlueGreen(name), namespace=namespace))
    connection = await store.connection()
    secrets = secrets_in(common.secrets) or KubernetesSecrets(connection.api, rollout.namespace)
    for ref in refs:
        await secrets.read(ref.name, ref.key)
    return {JOB: JobMetric(connection.api, connection.caches, rollout)}, secrets


def _print_obstacles(tasks: Tasks, screen: Screen) -> None:
    """Print why measurements are blocked. A Job whose pod cannot start would otherwise be silent for minutes."""
    for obstacle in tasks.obstacles():
        _print_line(printable(obstacle.error), screen)


def _print_line(line: str, screen: Screen) -> None:
    screen.echo(f"{datetime.now().astimezone():%H:%M:%S} {line}")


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
