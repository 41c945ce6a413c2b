"""Restarts the replicas of a rollout on this machine, and waits for the result."""

from __future__ import annotations

import textwrap
import time
from contextlib import closing

from bluegreen.backends.local.state import restarts
from bluegreen.backends.local.state.store import StateStore
from bluegreen.client.client import Reading
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.supervise import CommandSession
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.local import LocalRollout
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import Rollout
from bluegreen.core.verdict import NOT_DONE, Ending
from bluegreen.errors import CommandError, driver_words


class RestartGoal:
    """Ends a wait when the rollout's latest restart has ended, and its extra replicas have stopped."""

    def __init__(self, store: StateStore) -> None:
        self._store = store

    async def ending(self, reading: Reading) -> Ending:
        """Return the exit code and its reason. The code is None while the restart is in progress."""
        assert reading.state is not None  # this process observes a local rollout
        restart = restarts.load(self._store)
        due = _due_restart_at(reading.state.observation.rollout)
        if (restart.pending and not restart.accepted) or due not in ("", restart.restart_at):
            return NOT_DONE
        replicas = self._store.replicas()
        old = sum(map(restart.is_old, replicas))
        if restart.pending:
            return Ending(None, f"{len(restart.old) - old} of {len(restart.old)} replicas replaced")
        if not restart.failure:
            return Ending(Exit.OK)
        if any(replica.leaving for replica in replicas):
            return NOT_DONE
        cause, _, output = restart.failure.partition("\n")
        lines = [f"the restart failed: {cause}", textwrap.indent(output, "    ")]
        lines.append(f"{old} old {'replica keeps' if old == 1 else 'replicas keep'} running" if old else "")
        return Ending(Exit.DEGRADED, "\n".join(filter(None, lines)))


async def restart_replicas(handle: LocalRollout, progress: ProgressOutput, stop: StopSignal) -> Ending:
    """Replace every replica, and return how that ended. If no supervisor is running, this process does the work."""
    rollout = await handle.declared()
    with closing(StateStore(handle.place)) as store:
        if not any(revision.wanted and revision.was_ready for revision in store.revisions()):
            if not rollout.replicas:
                return Ending(Exit.OK, f"{handle.name} has no replicas")
            raise CommandError(
                f"cannot restart {handle.name}: no revision has been ready yet; use bluegreen run or retry"
            )
        await handle.warn_of_changes(rollout)
        restarts.request(store)
        if driver := await handle.driver():
            progress.echo(f"Restart requested. The supervisor ({driver_words(driver)}) will act on it within a second.")
        else:
            progress.echo("Restart requested. No supervisor is running, so this command runs the rollout.")
        return await _follow(handle, store, progress, stop)


async def await_restart_at(handle: RolloutHandle, progress: ProgressOutput, stop: StopSignal) -> None:
    """After a release on this machine, wait for the restart that a past `spec.restartAt` asks for.

    Otherwise a command that is the only supervisor would leave the restart unfinished. The release has succeeded, so a
    restart that fails is only a warning.
    """
    if not isinstance(handle, LocalRollout) or not (due := _due_restart_at(await handle.declared())):
        return
    with closing(StateStore(handle.place)) as store:
        restart = restarts.load(store)
        if restart.restart_at != due or restart.pending or any(map(restart.is_old, store.replicas())):
            ending = await _follow(handle, store, progress, stop)
            if ending.code is not Exit.OK:
                progress.echo(f"warning: spec.restartAt: {ending.reason}")


async def _follow(handle: LocalRollout, store: StateStore, progress: ProgressOutput, stop: StopSignal) -> Ending:
    ending = await CommandSession(handle, progress, stop, RestartGoal(store).ending).run(await handle.declared())
    if stop.received is None or not await handle.exists() or not restarts.load(store).pending:
        return ending
    revision = restarts.load(store).pending[:1]
    reasons = [
        f"replica {row.number} {row.reason}" for row in store.replicas() if row.revision in revision and row.reason
    ]
    state = f" ({reasons[0]})" if reasons else ""
    return Ending(stop.received, f"the restart has not finished{state}. It continues while a supervisor is running")


def _due_restart_at(rollout: Rollout) -> str:
    """Return `spec.restartAt` as the supervisor stores it, or "" if it is not set or is in the future."""
    due = rollout.restart_at
    return due.isoformat() if due is not None and due.timestamp() <= time.time() else ""
