"""Releases several rollouts, each after those of them that its `after` list names, and otherwise concurrently."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from typing import Final

from attrs import evolve, frozen

from bluegreen.client.job.evidence import JobEvidence
from bluegreen.client.job.job import JobOptions
from bluegreen.client.job.outcome import JobOutcome
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.manifest import objects_for
from bluegreen.client.run import prepare_release
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import ManifestObject, RolloutStore
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import Rollout
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import CommandError
from bluegreen.manifests import Loaded
from bluegreen.manifests.dependency_check import (
    RolloutKey,
    cycle_text,
    dependencies_of,
    find_cycle,
    key_of,
)
from bluegreen.views.report_content import NOT_STARTED
from bluegreen.views.results import ReleaseResult

_STOPPED: Final = (ReleaseResult.LATE, "the command was stopped before its turn")
_NOT_STARTED: Final = {
    Exit.PAUSED: (
        ReleaseResult.WAITING,
        "its dependency {name} is waiting; run this command again when it is released",
    ),
    Exit.TIMED_OUT: (ReleaseResult.LATE, "the command timed out before its turn"),
    Exit.INTERRUPTED: _STOPPED,
    Exit.TERMINATED: _STOPPED,
}
_FAILED: Final = (ReleaseResult.REFUSED, "its dependency {name} was not released")


@frozen(eq=False)
class PlannedRelease:
    """The arguments for the release of one rollout, and the other rollouts of the plan that it waits for."""

    rollout: Rollout
    objects: Sequence[ManifestObject]
    options: JobOptions
    after: tuple[RolloutKey, ...] = ()


async def plan_releases(
    store: RolloutStore,
    rollouts: Sequence[Rollout],
    loaded: Loaded,
    job_options: Sequence[JobOptions],
) -> list[PlannedRelease]:
    """Return a planned release for each rollout. This changes nothing.

    All are checked against the store now, so that a missing secret does not end the sequence halfway. Raises
    `CommandError` for a cycle or a repeated rollout, and the errors of those checks.
    """
    rollouts = [await store.with_namespace(rollout) for rollout in rollouts]
    if cycle := find_cycle(rollouts):  # the manifests alone do not show a cycle through the context's namespace
        raise CommandError(f"{cycle_text(cycle)}; remove one of these after entries")
    by_key = {key_of(rollout): rollout for rollout in rollouts}
    counts = Counter(map(key_of, rollouts))
    awaited = {key for rollout in rollouts for key in dependencies_of(rollout)}
    plan = list[PlannedRelease]()
    for rollout, options in zip(rollouts, job_options, strict=True):
        if counts[key_of(rollout)] > 1:
            raise CommandError(f"rollout {rollout.namespace}/{rollout.name} is declared twice: remove one of them")
        after = tuple(key for key in dependencies_of(rollout) if key in by_key)
        goal = Goal(Until.RETIRED, has_dependents=True) if key_of(rollout) in awaited else options.goal
        planned = PlannedRelease(rollout, objects_for(store, rollout, loaded), evolve(options, goal=goal), after)
        await prepare_release(store, rollout, planned.objects, options, lambda _: None)  # the release shows warnings
        plan.append(planned)
    return plan


async def release_in_order(
    plan: Sequence[PlannedRelease],
    release: Callable[[PlannedRelease], Awaitable[Exit]],
    skip: Callable[[PlannedRelease, ReleaseReport], None],
    stop: StopSignal,
) -> list[Exit]:
    """Call `release` for each planned release once its dependencies have succeeded, and return the exit codes.

    If a dependency ends in another way, or `stop` comes first, call `skip` with a report instead. The exit code is then
    that of the dependency or the stop.
    """

    async def run(planned: PlannedRelease) -> Exit:
        for key in planned.after:
            code = await by_key[key]
            if code is Exit.OK and stop.received is not None:
                code = stop.received
            if code is not Exit.OK:
                skip(planned, _not_started(planned.rollout, key[1], code))
                return code
        return await release(planned)

    tasks = [asyncio.create_task(run(planned)) for planned in plan]
    by_key = {key_of(planned.rollout): task for planned, task in zip(plan, tasks, strict=True)}
    return await asyncio.gather(*tasks)


def _not_started(rollout: Rollout, dependency: str, code: Exit) -> ReleaseReport:
    result, why = _NOT_STARTED.get(code, _FAILED)
    outcome = JobOutcome(result, NOT_STARTED, why.format(name=dependency), code)
    now = datetime.now(UTC)
    return JobEvidence(rollout, now).report_of(outcome, now)
