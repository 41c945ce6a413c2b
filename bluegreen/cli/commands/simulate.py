"""`simulate`: simulate a release in virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import click
from attrs import evolve

from bluegreen.cli.commands.preflight import read_for_simulation
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from bluegreen.core.json_values import encoded
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import CommandError

if TYPE_CHECKING:  # The simulator is imported on demand, so that other commands start faster.
    from bluegreen.testing.simulator import SimulatedWorld
    from bluegreen.testing.trace import Trace

LIST = "list"


@click.command("simulate")
@manifest_option
@click.option("--name", help="Name of the rollout, if the file declares several.")
@click.option(
    "--scenario",
    default="good",
    show_default=True,
    help=f"Failure to simulate, such as bad-after-2m, never-ready+crash or random. `{LIST}` prints all scenarios.",
)
@click.option("--seed", type=int, default=0, show_default=True, help="Seed for random choices and values.")
@click.option("--begins", metavar="TIME", help="Simulated start time, such as 2026-12-24T23:30 (UTC).")
@click.option(
    "--value",
    "values",
    multiple=True,
    metavar="METRIC=VALUE",
    help="What a metric measures for the new revision, in its own units: a number, a CSV file, Noise(MEAN, DEVIATION), "
    "Errors(RATE, REQUESTS_PER_S) or StepChange(BEFORE, AFTER, AT_S). Can be repeated.",
)
@click.option(
    "--live-value",
    "live_values",
    multiple=True,
    metavar="METRIC=VALUE",
    help="Like --value, once the new revision has live traffic.",
)
@click.option(
    "--stable-value",
    "stable_values",
    multiple=True,
    metavar="METRIC=VALUE",
    help="Like --value, for the stable revision.",
)
@checking_command
async def simulate(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    name: str | None,
    scenario: str,
    seed: int,
    begins: str | None,
    values: tuple[str, ...],
    live_values: tuple[str, ...],
    stable_values: tuple[str, ...],
) -> Exit:
    """Simulate one release and print a timeline of phases, traffic and replicas.

    Nothing is deployed. Replicas, routers, metrics and user commands are simulated in virtual time. At the start, the
    manifest's template is live under the name `stable`. A revision named `next` is then released. The same seed gives
    the same output. See docs/reference/verify.md.

    With real values: `bluegreen simulate -f shop.yaml --value errors=0.05`

    Example: bluegreen simulate -f shop.yaml --scenario crash --seed 7
    """
    from bluegreen.testing import invariants
    from bluegreen.testing.simulator import NotHealthy, scenarios
    from bluegreen.testing.simulator import simulate as run_simulation
    from bluegreen.testing.trace.timeline import timeline_rows
    from bluegreen.testing.verification.assumptions import moment

    if scenario == LIST:
        for scenario_name, (description, _) in scenarios.SCENARIOS.items():
            screen.echo(f"{scenario_name:24} {description}")
        return Exit.OK
    rollout = _rollout(common, files, name)
    world, faults = scenarios.scenario(scenario, rollout, seed)
    world = _with_values(rollout, evolve(world, seed=seed), values, live_values, stable_values)
    try:
        world = evolve(world, begins_at=moment(begins)) if begins else world
    except ValueError as error:
        raise CommandError(f"--begins: {error}") from error
    try:
        trace = await asyncio.to_thread(run_simulation, rollout, world, faults)  # It runs its own event loop.
    except NotHealthy as error:
        raise CommandError(str(error)) from error
    violations = list(invariants.violations(trace))
    if screen.output is OutputFormat.TEXT:
        for line in (str(trace).removeprefix("\n"), "", *_result_lines(trace, world), *violations):
            echo(line)
    else:
        inputs: dict[str, JSON] = {"rollout": rollout.name, "scenario": scenario, "seed": seed}
        rows = [row.data() for row in timeline_rows(trace.since_release, trace.names)]
        details = {"violations": violations, "rows": rows, "measured": _measured(trace)}
        screen.data({**inputs, **_result(trace, world), **details})
    return Exit.INTERNAL if violations else Exit.OK


def _rollout(common: CommonOptions, files: Sequence[str], name: str | None) -> Rollout:
    """Return the rollout named `name`, or the only rollout in the files. Raises `CommandError` or `ManifestError`."""
    rollouts = read_for_simulation(common, files, name)
    matches = [rollout for rollout in rollouts if name in (None, rollout.name)]
    if len(matches) == 1:
        return matches[0]
    declared = ", ".join(rollout.name for rollout in rollouts)
    raise CommandError(f"select one rollout in {', '.join(files)} with --name; choose from: {declared}")


def _with_values(
    rollout: Rollout, world: SimulatedWorld, values: Sequence[str], live: Sequence[str], stable: Sequence[str]
) -> SimulatedWorld:
    """Return the world with the values from the command line. Raises `CommandError` if they do not fit the rollout."""
    from bluegreen.testing.simulator.value_draws import validate_values
    from bluegreen.testing.simulator.value_syntax import parse_values

    release = world.releases[0]
    try:
        build = evolve(release.build, values=parse_values(values), live_values=parse_values(live))
        stable_build = evolve(world.stable, values=parse_values(stable))
        world = evolve(world, releases=(evolve(release, build=build),), stable=stable_build)
        validate_values(rollout, world)
    except ValueError as error:
        raise CommandError(str(error)) from error
    return world


def _result(trace: Trace, world: SimulatedWorld) -> dict[str, JSON]:
    """Return the result of a simulated release (`trace`) as JSON values, with durations in seconds."""
    from bluegreen.testing.trace.timeline import with_names

    released = world.revision(world.releases[0].build)
    rollback_time = trace.rollback_time
    return {
        "phase": type(trace.phase).__name__,
        "message": with_names(trace.phase.message if trace.phase else "", trace.names),
        "promoted": [trace.names.get(promotion.revision, promotion.revision) for promotion in trace.promotions],
        "live_s": trace.live(released).total_seconds(),
        "bad_live_s": None if trace.unknown_fault else trace.bad_live.total_seconds(),
        "dark_s": trace.downtime.total_seconds(),
        "rollback_s": rollback_time.total_seconds() if rollback_time is not None else None,
    }


def _measured(trace: Trace) -> list[JSON]:
    """Return the measured values as JSON, with times in seconds since the start of the release."""
    began_s = trace.since_release[0].at_s
    return [
        {"at": round(at_s - began_s, 6), "revision": build, "metric": metric, "value": encoded(_plain(value))}
        for at_s, build, metric, value in trace.measured
    ]


def _plain(value: JSON) -> JSON:
    return str(value) if isinstance(value, str) else value  # a `Silence` is a string, which YAML cannot write


def _result_lines(trace: Trace, world: SimulatedWorld) -> Iterator[str]:
    """Yield the result of the simulation as lines of text."""
    from bluegreen.testing.trace.timeline import format_clock

    facts = _result(trace, world)
    yield f"Result: {facts['phase']}" + (f": {facts['message']}" if facts["message"] else "")
    live = f"The new revision (next) had live traffic for {format_clock(facts['live_s'])}"
    rollback_s = facts["rollback_s"]
    yield live + (f"; the rollback took {format_clock(rollback_s)}" if rollback_s is not None else "")
    if facts["bad_live_s"]:
        yield f"A faulty revision had live traffic for {format_clock(facts['bad_live_s'])}"
    if facts["dark_s"]:
        yield f"Downtime: no replica served live traffic for {format_clock(facts['dark_s'])}"
