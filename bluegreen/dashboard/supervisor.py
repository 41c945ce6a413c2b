"""Runs a rollout that has no supervisor until a button's command is carried out, as the command line does."""

from __future__ import annotations

import asyncio
import logging

from bluegreen.client.job.job import Job, JobOptions
from bluegreen.client.opening import client_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Goal
from bluegreen.dashboard.rows import error_message

log = logging.getLogger("bluegreen")


class FallbackSupervisor:
    """Runs rollouts in the background. A task's result is the error that stopped it, or an empty string."""

    def __init__(self) -> None:
        self._stop = StopSignal(signals=())
        self._tasks: dict[str, asyncio.Task[str]] = {}

    async def run_if_needed(self, handle: RolloutHandle, goal: Goal) -> asyncio.Task[str] | None:
        """Start a task that runs the rollout until `goal`. Return None if another process supervises the rollout."""
        if not self._running_task(handle) and await handle.driver() is not None:
            return None
        task = self._tasks[handle.name] = asyncio.create_task(self._run(handle, goal, self._running_task(handle)))
        return task

    async def close(self) -> None:
        """Stop each task after its current write, and warn about each rollout that is left unfinished."""
        self._stop.receive(Exit.INTERRUPTED)
        await asyncio.gather(*self._tasks.values())

    def _running_task(self, handle: RolloutHandle) -> asyncio.Task[str] | None:
        task = self._tasks.get(handle.name)
        return task if task and not task.done() else None

    async def _run(self, handle: RolloutHandle, goal: Goal, earlier: asyncio.Task[str] | None) -> str:
        if earlier is not None:
            await earlier  # it acts on the new command too, but may reach its own goal first
        try:
            client = client_of(handle)
            options = JobOptions(rollback_timeout_s=None, goal=goal)
            ending = await Job(client, await client.rollout(), options, LoggedProgress()).run(self._stop)
        except Exception as error:
            log.warning("cannot run %s: %s", handle.name, error_message(error))
            return error_message(error)
        if ending.code is Exit.INTERRUPTED:
            log.warning("the release of %s is unfinished; bluegreen serve continues it", handle.name)
        return ""
