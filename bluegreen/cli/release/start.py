"""Releases the rollouts of a manifest, and prints the progress and the result of each."""

from __future__ import annotations

from collections.abc import Sequence

from bluegreen.cli.exit_codes import worst
from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions, error_text
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.report_files import ReportFiles
from bluegreen.cli.release.result import print_result
from bluegreen.client.job.job import JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.manifest import objects_for
from bluegreen.client.order import PlannedRelease, plan_releases, release_in_order
from bluegreen.client.run import FinishedRelease, is_unchanged, release_manifest
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit, code_of
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError
from bluegreen.manifests import Loaded


async def release(
    common: CommonOptions,
    screen: Screen,
    rollouts: Sequence[Rollout],
    loaded: Loaded,
    options: JobOptions,
    stop: StopSignal,
    reports: ReportFiles,
) -> Exit:
    """Release the rollouts and return the most severe exit code. A failure stops only the rollouts that wait for it.

    A failed `afterRetirement` hook stops no other rollout.
    """
    store = store_of(common)
    several = len(rollouts) > 1
    codes = list[Exit]()

    async def release_one(planned: PlannedRelease, output: Screen, files: ReportFiles) -> Exit:
        with files.on_error(planned.rollout.name, planned.rollout.namespace), output:
            rollout = await store.with_namespace(planned.rollout)
            finished = await release_manifest(
                store, rollout, planned.objects, planned.options, output, stop, several=several
            )
        files.write(finished.report)
        await _conclude(common, output, finished)
        codes.append(Exit(finished.report.exit_code))
        return finished.code_for_dependents

    plan = [PlannedRelease(rollout, objects_for(store, rollout, loaded), options) for rollout in rollouts]
    if not several:
        await release_one(plan[0], screen, reports)
        screen.result(screen.last)
        return codes[0]

    if any(rollout.policy.after for rollout in rollouts):  # otherwise a refusal stops only its own rollout
        with reports.on_error(", ".join(rollout.name for rollout in rollouts), common.namespace):
            plan = await plan_releases(store, rollouts, loaded, [options] * len(rollouts))
    screens = {planned: Screen(common.output, about=planned.rollout.name, brief=screen.brief) for planned in plan}
    files = {planned: reports.for_one_of_several(rollout) for planned, rollout in zip(plan, rollouts, strict=True)}

    async def guarded(planned: PlannedRelease) -> Exit:
        try:
            return await release_one(planned, screens[planned], files[planned])
        except Exception as error:
            screens[planned].echo(error_text(error))
            return code_of(error) if isinstance(error, BluegreenError) else Exit.INTERNAL

    def skip(planned: PlannedRelease, report: ReleaseReport) -> None:
        screens[planned].echo(f"Not started: {report.why}")
        files[planned].write(report)

    for planned in plan:
        if planned.after:
            screens[planned].echo(f"Starts after {', '.join(name for _, name in planned.after)}")
    in_order = await release_in_order(plan, guarded, skip, stop)
    if common.output is not OutputFormat.TEXT:
        screen.data([output.last.data() if output.last else None for output in screens.values()])
    return worst([*codes, *in_order])


async def _conclude(common: CommonOptions, screen: Screen, finished: FinishedRelease) -> None:
    job = finished.job
    if is_unchanged(job) and finished.ending.code is Exit.OK:
        screen.echo("Up to date")
    screen.attempt = job.applied.before.attempt if job.applied and job.applied.before else 0
    await print_result(common, screen, finished.client, job, finished.ending)
