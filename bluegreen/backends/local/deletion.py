"""Stops a rollout's processes and removes its folder, whatever condition its state is in."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas.orphans import GRACE_S, stop_members
from bluegreen.backends.local.replicas.replicas import Supervisor
from bluegreen.backends.local.runtime.process import stop
from bluegreen.backends.local.state.access import require_own, stored_processes
from bluegreen.backends.local.state.inventory import is_lost
from bluegreen.backends.local.state.lock import DriverLock
from bluegreen.backends.local.state.members import members_of
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.errors import BluegreenError
from bluegreen.io.paths import exists, is_dir
from bluegreen.io.processes import Process

_HOOK_GRACE_S = 5.0
_PROXY_GRACE_S = 10.0


async def delete(location: Place, hooks: Path, patience_s: float) -> None:
    """Delete the rollout. `hooks` is the folder in which its command hooks keep their state."""
    if not is_dir(location.folder) and not is_lost(location):
        return
    require_own(location)
    if not is_dir(location.folder):
        location.create()  # for the lock
    with ExitStack() as cleanup:
        lock = DriverLock(location, deletes=True)
        cleanup.callback(lock.release)
        try:
            await lock.acquire_to_delete(patience_s)
        except FileNotFoundError:
            return  # another process deleted the rollout in the meantime
        await _stop_hooks(hooks)
        await _stop_proxy_and_replicas(location)
        await asyncio.gather(*(stop(replica, GRACE_S) for replica in stored_processes(location)))
        while members := members_of(location.folder):
            await stop_members(members, GRACE_S)
        _remove(location.folder)


async def _stop_proxy_and_replicas(location: Place) -> None:
    """Stop the proxy, and then the replicas that the database names, with their `preStop` and grace period."""
    with suppress(BluegreenError, OSError):  # the caller stops whatever is left, without the state
        proxy = Proxy(location.folder)
        try:
            await proxy.stop(_PROXY_GRACE_S)
            with suppress(ExceptionGroup):
                if exists(location.database):
                    with closing(StateStore(location)) as store:
                        await Supervisor(location, store, proxy).stop_all()
        finally:
            await proxy.close()


async def _stop_hooks(folder: Path) -> None:
    """Stop the command hooks that are running from `folder`, the rollout's hook state folder.

    Each started hook has a marker file there with its pid and start time. No further hook can start once the folder is
    gone.
    """
    hook_processes: list[Process] = []
    for path in folder.glob("*/begun"):
        with suppress(OSError, ValueError, LookupError, TypeError):  # a damaged file must not prevent the deletion
            mark = json.loads(path.read_text())
            if mark["pid"] and not exists(path.with_name("ended")):  # otherwise the pid may have been reused
                hook_processes.append(Process(int(mark["pid"]), str(mark["started"])))
    await asyncio.gather(*(stop(hook_process, _HOOK_GRACE_S) for hook_process in hook_processes))


def _remove(folder: Path) -> None:
    """Remove the folder. The deletion marker goes last, so that an interrupted removal is not taken for damage."""
    for entry in sorted(folder.iterdir(), key=lambda path: (path.name == "deleted", path.name == "driver.lock")):
        if is_dir(entry) and not entry.is_symlink():
            shutil.rmtree(entry)
        else:
            entry.unlink(missing_ok=True)
    with suppress(OSError):  # a new rollout with this name may have its files there already
        os.rmdir(folder)
