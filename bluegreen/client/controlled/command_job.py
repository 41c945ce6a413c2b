"""Follows a command that `promote()` or `undo()` has sent to a controller, and reports the release."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from attrs import evolve

from bluegreen.backends.kubernetes.rollout_client import RolloutClient
from bluegreen.client.controlled.follow import until_recorded
from bluegreen.client.controlled.receipt import Receipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.hand_over import HandOver
from bluegreen.client.job.job import JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import Ending
from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.client.stores.cluster import ClusterRolloutStore
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.views.results import ReleaseResult


async def follow_command(
    store: RolloutStore,
    handle: RolloutHandle,
    rollout: Rollout,
    revision: RevisionId,
    send: Callable[[], Awaitable[Receipt | None]] | None,
    options: JobOptions,
    stop: StopSignal,
) -> tuple[Ending, ReleaseReport]:
    """Send a command, wait until the controller has recorded it, and follow `revision` as `deploy()` does.

    `send` is None if no command is needed.
    """
    assert isinstance(store, ClusterRolloutStore)
    progress = LoggedProgress()
    before = await RolloutObject.read(handle)
    answer = Ending(Exit.OK)
    if send and (receipt := await send()):
        answer, _ = await until_recorded(handle, await RolloutObject.read(handle), receipt, progress, stop)
    if answer.code is Exit.TIMED_OUT:
        stop.receive(answer.code)
    client = RolloutClient(before.api, rollout, before.kind)
    release = HandOver(client, before.body, rollout, options, partial(store.observe_object, rollout))
    ending, report = await release.follow_command(revision, progress, stop)
    if answer.code is not Exit.OK and report.result is ReleaseResult.LATE:
        report = evolve(report, why=f"{report.why}. {answer.reason}" if options.abort_on_stop else answer.reason)
    return ending, report
