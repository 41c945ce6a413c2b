"""Waits for the result of a release without ever becoming its supervisor, as `bluegreen status` does."""

from __future__ import annotations

from functools import partial
from typing import Final

from bluegreen.client.client import Follower, Judge, Request
from bluegreen.client.output import ProgressOutput, show_retry
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.reading import StoredReading
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Ending, Goal
from bluegreen.engine.follow import Countdown, PolledSource, follow

UNSUPERVISED_S: Final = 0.5
"""Without a supervisor, the rollout is read once more after `settleSeconds` plus this many seconds."""


class StoredWatcher(Follower):
    """Polls a rollout. It needs no engine, which is slow to import."""

    def __init__(self, handle: RolloutHandle) -> None:
        self._handle = handle

    async def follow(
        self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal, request: Request | None
    ) -> Ending:
        rollout = await self._handle.declared()
        unsupervised = Countdown(rollout.policy.settle_seconds + UNSUPERVISED_S)
        is_last = False

        async def judge_state(state: RolloutState) -> Ending | None:
            nonlocal is_last
            if ending := (await judge(StoredReading.of(state, only_reads=True))).if_final():
                return ending
            if state.driver is not None:
                unsupervised.restart()
            elif is_last:
                return Ending(Exit.TIMED_OUT)
            is_last = unsupervised.is_over  # only a read that begins after the limit shows a settled router
            return None

        try:
            async with self._handle.connect(rollout) as backend:
                reader = RolloutReader(self._handle, rollout, backend)
                source = PolledSource(reader.read, await reader.read())
                unsupervised.restart()
                return await follow(source, judge_state, stop, partial(show_retry, output)) or Ending(stop.received)
        except NoSuchRollout as deleted:
            return Ending(Exit.DEGRADED, str(deleted), is_deleted=True)
