"""Releases the rollouts of a manifest, and prints the progress and the result of each."""

from __future__ import annotations

from collections.abc import Sequence

from bluegreen.cli.exit_codes import Exit, code_of, worst
from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions, error_text
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import print_next_steps
from bluegreen.cli.release.report_files import ReportFiles
from bluegreen.cli.release.retirement_notices import failure_notices
from bluegreen.client.job.job import JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.manifest import objects_for
from bluegreen.client.order import PlannedRelease, plan_releases, release_in_order
from bluegreen.client.run import FinishedRelease, await_hooks, is_unchanged, release_manifest
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import Ending
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError
from bluegreen.manifests import Loaded
from bluegreen.views.results import ReleaseResult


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
    hook_codes = list[Exit]()

    async def release_one(planned: PlannedRelease, output: Screen, files: ReportFiles) -> Exit:
        with files.on_error(planned.rollout.name, planned.rollout.namespace), output:
            rollout = await store.with_namespace(planned.rollout)
            finished = await release_manifest(
                store, rollout, planned.objects, planned.options, output, stop, several=several
            )
        files.write(finished.report)
        code = await _conclude(common, output, finished)
        if options.requires_hooks and code is Exit.OK:
            hook_codes.append(await _hooks_code(common, output, finished, stop))
        return code

    plan = [PlannedRelease(rollout, objects_for(store, rollout, loaded), options) for rollout in rollouts]
    if not several:
        code = await release_one(plan[0], screen, reports)
        screen.result(screen.last)
        return worst([code, *hook_codes])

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
    codes = await release_in_order(plan, guarded, skip, stop)
    if common.output is not OutputFormat.TEXT:
        screen.data([output.last.data() if output.last else None for output in screens.values()])
    return worst([*codes, *hook_codes])


async def _hooks_code(common: CommonOptions, screen: Screen, finished: FinishedRelease, stop: StopSignal) -> Exit:
    code, record = await await_hooks(store_of(common), finished, screen, stop)
    if record and finished.job is None:  # otherwise the closing lines have named the failure
        for notice in failure_notices(common, finished.handle.name, record):
            screen.echo(notice)
    return code


async def _conclude(common: CommonOptions, screen: Screen, finished: FinishedRelease) -> Exit:
    """Print the closing lines, and return the exit code."""
    job = finished.job
    report = finished.report
    ending = finished.ending
    if job is None:
        screen.last = report.status if report.status and report.status.current else None  # Argo keeps no record
        if report.result is not ReleaseResult.RELEASED:
            from bluegreen.cli.release.controlled import print_run_hints  # slow to import

            await print_run_hints(common, screen, f"{finished.handle.namespace}/{finished.handle.plain}")
        return ending.code or Exit.OK
    if job.evidence.stopped is not None and job.options.abort_on_stop:
        ending = Ending(Exit(report.exit_code), report.why if report.result is ReleaseResult.LATE else "")
    if is_unchanged(job) and ending.code is Exit.OK:
        screen.echo("Up to date")
    screen.attempt = job.before.record.attempt if job.before and job.before.record else 0
    aborted = report.result is ReleaseResult.REFUSED and ending.code is not Exit.DEGRADED and job.options.abort_on_stop
    shown = Ending(Exit.DEGRADED) if aborted else ending
    await print_next_steps(common, finished.handle, screen, shown, has_dependents=job.options.order.has_dependents)
    return ending.code or Exit.OK
