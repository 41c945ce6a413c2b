"""`simulate`: play a release in virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import click
from attrs import evolve

from bluegreen.cli.commands.preflight import read_for_simulation
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import CommandError

if TYPE_CHECKING:  # the simulator is imported when it is needed: the other verbs begin sooner without it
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
    help=f"What goes wrong: bad-after-2m, never-ready+crash, random ... ({LIST}: print all).",
)
@click.option("--seed", type=int, default=0, show_default=True, help="Seed for what the scenario leaves open.")
@click.option("--begins", metavar="TIME", help="What clocks show in the beginning: 2026-12-24T23:30 (UTC).")
@checking_command
async def simulate(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    name: str | None,
    scenario: str,
    seed: int,
    begins: str | None,
) -> Exit:
    """Simulate one release, and print a time line of phases, traffic and replicas.

    Nothing is started: builds, layers, metrics and people are simulated, in virtual time. The manifest's own template
    is live at the beginning, as `stable`; then `next` is released. The same seed gives the same output.

    Example: bluegreen simulate -f shop.yaml --scenario bad-after-2m --seed 7
    """
    from bluegreen.testing import invariants
    from bluegreen.testing.simulator import NotHealthy, scenarios
    from bluegreen.testing.simulator import simulate as played
    from bluegreen.testing.trace.timeline import timeline_lines, timeline_rows
    from bluegreen.testing.verification.assumptions import moment

    if scenario == LIST:
        for one, (words, _) in scenarios.SCENARIOS.items():
            screen.say(f"{one:24} {words}")
        return Exit.OK
    rollout = _rollout(common, files, name)
    world, faults = scenarios.scenario(scenario, rollout, seed)
    try:
        world = evolve(world, begins_at=moment(begins)) if begins else world
    except ValueError as error:
        raise CommandError(f"--begins: {error}") from error
    try:
        trace = await asyncio.to_thread(played, rollout, world, faults)  # it has a loop of its own
    except NotHealthy as error:
        raise CommandError(str(error)) from error
    violations = list(invariants.violations(trace))
    if screen.output is OutputFormat.TEXT:
        lines = timeline_lines(trace.since_release, trace.names, trace.begins_at)
        for line in (*lines, "", *_result_lines(trace, world), *violations):
            click.echo(line)
    else:
        asked: dict[str, JSON] = {"rollout": rollout.name, "scenario": scenario, "seed": seed}
        rows = [one.data() for one in timeline_rows(trace.since_release, trace.names)]
        screen.data({**asked, **_result(trace, world), "violations": violations, "rows": rows})
    return Exit.INTERNAL if violations else Exit.OK


def _rollout(common: CommonOptions, files: Sequence[str], name: str | None) -> Rollout:
    """The rollout of this name in the files, or the only one. Raises `CommandError`, and what loading raises."""
    rollouts = read_for_simulation(common, files)
    found = [one for one in rollouts if name in (None, one.name)]
    if len(found) == 1:
        return found[0]
    there = ", ".join(one.name for one in rollouts)
    raise CommandError(f"which rollout? {', '.join(files)} declares {there}: name one of them with --name")


def _result(trace: Trace, world: SimulatedWorld) -> dict[str, JSON]:
    """The result, with times in seconds."""
    from bluegreen.testing.trace.timeline import with_names

    released = world.revision(world.releases[0].build)
    back = trace.rollback_time
    return {
        "phase": type(trace.phase).__name__,
        "message": with_names(trace.phase.message if trace.phase else "", trace.names),
        "promoted": [trace.names.get(one.revision, one.revision) for one in trace.promotions],
        "live_s": trace.live(released).total_seconds(),
        "bad_live_s": trace.bad_live.total_seconds(),
        "dark_s": trace.downtime.total_seconds(),
        "rollback_s": back.total_seconds() if back is not None else None,
    }


def _result_lines(trace: Trace, world: SimulatedWorld) -> Iterator[str]:
    """The same as text."""
    from bluegreen.testing.trace.timeline import format_clock

    facts = _result(trace, world)
    yield f"in the end: {facts['phase']}" + (f": {facts['message']}" if facts["message"] else "")
    live = f"next had live traffic for {format_clock(facts['live_s'])}"
    back_s = facts["rollback_s"]
    yield live + (f"; taking it back took {format_clock(back_s)}" if back_s is not None else "")
    if facts["bad_live_s"]:
        yield f"a bad build was live for {format_clock(facts['bad_live_s'])}"
    if facts["dark_s"]:
        yield f"live traffic had nothing behind it for {format_clock(facts['dark_s'])}"
