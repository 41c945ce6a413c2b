"""Prints the closing lines of a command that has followed a release."""

from __future__ import annotations

from attrs import evolve

from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import print_next_steps
from bluegreen.client.client import Client
from bluegreen.client.job.job import Job
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Ending
from bluegreen.views.results import ReleaseResult


async def print_result(common: CommonOptions, screen: Screen, client: Client, job: Job, ending: Ending) -> None:
    """Print where the release stands and what to do next. Afterwards, `screen.last` is the status for `-o json`."""
    if job.evidence.has_aborted and job.report().result is ReleaseResult.REFUSED:
        ending = evolve(ending, code=Exit.DEGRADED)  # the release is over, so there is nothing to continue
    if client.published is not None:
        from bluegreen.cli.release.published import print_published  # slow to import

        left = None if job.evidence.has_aborted or job.evidence.is_withdrawn else job.evidence.stopped
        await print_published(common, screen, client.handle, client.published, ending, left)
    else:
        await print_next_steps(common, client.handle, screen, ending, has_dependents=job.goal.has_dependents)
