"""The local backend: revisions as real processes of this machine, behind a real Caddy. No cluster, no daemon.

Each rollout has a private folder below the state directory, and a proxy of its own: what goes wrong with one touches no
other. Replicas and proxy outlive the process that drives the rollout; the next one adopts them.

    engine -> LocalWorkloads -> state.db (what is wanted) -> Supervisor -> replicas, each a process with a port
    engine -> LocalRouter -> Proxy -> a file for each slot, which Caddy reads -> the ports of a revision's replicas

What checks a pod or runs it is imported where it is used: a command that only looks needs none of that.

Where to read on: `preflight`, `pod` and `pod_support` (can it run here?), `workloads`, `store` and `database` (what is
wanted), `supervision`, `replicas`, `replica`, `replica_ports`, `process` and `probe` (what runs), `logs` and
`log_times` (what it wrote), `router`, `proxy`, `routes` and `caddy` (traffic), `upgrade` (from the proxies of version
0.1), `records`, `state_dir`, `lock` and `secrets`.
"""

from __future__ import annotations

import asyncio
import json
import shutil
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.backends.local.proxy import caddy
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import MARKER_HEADER, REPLICAS_MAX
from bluegreen.backends.local.records import LocalRecords
from bluegreen.backends.local.router import LocalRouter
from bluegreen.backends.local.runtime.process import Process, stop
from bluegreen.backends.local.secrets import DirectorySecrets
from bluegreen.backends.local.state.lock import BeingDeleted, DriverLock, is_doomed, is_half_deleted
from bluegreen.backends.local.state.log_times import LogLine, read_lines
from bluegreen.backends.local.state.logs import ReplicaLog, follow, replica_logs, tail
from bluegreen.backends.local.state.state_dir import Place, default_state_dir, list_rollouts, place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.workloads import LocalWorkloads
from bluegreen.core.spec import JSON, Rollout
from bluegreen.core.spec import revision_name as revision_of
from bluegreen.errors import DriverBusy, Problem, SpecError
from bluegreen.ports import Backend, Hooks, MetricProvider, Secrets

__all__ = [
    "HOOKS",
    "MARKER_HEADER",
    "BeingDeleted",
    "DirectorySecrets",
    "DriverBusy",
    "DriverLock",
    "LocalRecords",
    "LogLine",
    "Place",
    "ReplicaLog",
    "check",
    "check_around",
    "connect",
    "default_state_dir",
    "delete",
    "follow",
    "is_doomed",
    "is_half_deleted",
    "list_rollouts",
    "place",
    "read_lines",
    "replica_logs",
    "revision_of",
    "tail",
]

if TYPE_CHECKING:
    from bluegreen.lint import Finding

HOOKS = "hooks"
"""The folder, in the rollout's own, where those keep their state that run hooks beside this backend."""
_HOOK_GRACE_S = 5.0


def check(rollout: Rollout, *, lowest_port: int | None = None) -> tuple[list[Problem], list[Problem]]:
    """All that forbids running the rollout here, and all that is ignored here. Starts nothing, changes nothing.

    `lowest_port`: the first port that may be listened on; None asks the system.
    """
    from bluegreen.backends.local import preflight

    problems, warnings = preflight.check(rollout, lowest_port=lowest_port)
    return [*problems, *_too_many(rollout)], warnings


def check_around(rollout: Rollout, objects: Sequence[JSON]) -> tuple[list[Finding], list[Finding]]:
    """What is warned of in a rollout on one machine, and in the objects around it. None of these forbids running it."""
    from bluegreen.lint import Surroundings, warnings_of

    return [], list(warnings_of(Surroundings(rollout, objects, complete=True, cluster=False)))


def _too_many(rollout: Rollout) -> list[Problem]:
    if rollout.replicas <= REPLICAS_MAX:
        return []
    message = f"the proxy of one machine leads to {REPLICAS_MAX} replicas at most, not to {rollout.replicas}"
    return [Problem(("spec", "replicas"), message, f"run {REPLICAS_MAX} or fewer")]


@asynccontextmanager
async def connect(
    rollout: Rollout,
    *,
    state_dir: Path | str | None = None,
    drive: bool = True,
    metrics: Mapping[str, MetricProvider] | None = None,
    hooks: Hooks | None = None,
    secrets: Secrets | None = None,
) -> AsyncGenerator[Backend]:
    """A backend over this machine; `state_dir` None is `default_state_dir()`. The rest are handed on as they are.

    With `drive` it is the one driver of the rollout: it starts the proxy, supervises the replicas for as long as the
    block lasts, and leaves all of them running. Without, it looks and keeps records, and starts nothing.

    Raises, before anything is started: `SpecError` with all that forbids running the rollout here, `DriverBusy` when
    somebody else drives it, `PermanentBackendError` when Caddy is not installed or an address is taken.
    """
    where = place(state_dir, rollout.name, rollout.namespace)
    with ExitStack() as closing:
        if not drive:
            where.create()
            workloads, records, proxy = _open(where, rollout, closing)
            router = _router(rollout, workloads.store, proxy, drives=False)
            try:
                yield Backend(workloads, (router,), records, metrics or {}, hooks, secrets)
            finally:
                await proxy.close()
            return
        from bluegreen.backends.local import preflight, supervision

        planned, found = preflight.plan(rollout)
        if planned is None or _too_many(rollout):
            raise SpecError([*found.problems, *_too_many(rollout)])
        caddy.binary()
        where.create()
        closing.enter_context(DriverLock(where))
        workloads, records, proxy = _open(where, rollout, closing)
        try:
            listen = supervision.listen_addresses(rollout, planned)
            trusted = rollout.policy.local.trusted_proxies
            async with supervision.supervised(where, workloads.store, proxy, listen, trusted):
                router = _router(rollout, workloads.store, proxy, drives=True)
                probed = supervision.probed(router, rollout, planned)
                yield Backend(workloads, (probed,), records, metrics or {}, hooks, secrets)
        finally:
            await proxy.close()


async def delete(
    state_dir: Path | str | None, name: str, namespace: str = "default", *, patience_s: float = 0.0
) -> None:
    """Stops everything of a rollout, each replica within its grace period, and removes all that is known of it.

    That includes the programs that run as its hooks, which leave their marks below the folder `hooks`. Deleting what is
    not there is no error, and a deletion that was cut off is finished.

    Whoever drives it is asked to let go for so many seconds, which `bluegreen serve` and `run` do within one. Raises
    `DriverBusy` while somebody drives it after that.
    """
    from bluegreen.backends.local.replicas.replicas import Supervisor

    where = place(state_dir, name, namespace)
    if not where.folder.is_dir():
        return
    with ExitStack() as closing:
        lock = DriverLock(where, deletes=True)
        closing.callback(lock.release)
        try:
            await lock.acquire_to_delete(patience_s)
        except FileNotFoundError:
            return  # somebody else has deleted it meanwhile
        store = StateStore(where)
        closing.callback(store.close)
        proxy = Proxy(where.folder, store.pools)
        try:
            await _stop_hooks(where.folder / HOOKS)
            await proxy.stop(grace_s=10.0)
            await Supervisor(where, store, proxy).stop_all()
        finally:
            await proxy.close()
        where.database.unlink(missing_ok=True)  # without it there is no rollout, whatever else is left
        shutil.rmtree(where.folder)


async def _stop_hooks(folder: Path) -> None:
    """Stops every program that has left a mark (`{"pid": ..., "started": ...}`); without a folder none begins."""
    marked: list[Process] = []
    for path in folder.glob("*/begun"):
        mark = json.loads(path.read_text())
        if mark["pid"]:
            marked.append(Process(int(mark["pid"]), str(mark["started"])))
    await asyncio.gather(*(stop(one, _HOOK_GRACE_S) for one in marked))


def _open(where: Place, rollout: Rollout, closing: ExitStack) -> tuple[LocalWorkloads, LocalRecords, Proxy]:
    store = StateStore(where)
    closing.callback(store.close)
    workloads = LocalWorkloads(where, store)
    closing.callback(workloads.close)
    records = LocalRecords(where, rollout.gates)
    closing.callback(records.close)
    return workloads, records, Proxy(where.folder, store.pools)


def _router(rollout: Rollout, store: StateStore, proxy: Proxy, *, drives: bool) -> LocalRouter:
    name = rollout.policy.routers[0].name
    has_preview = bool(rollout.strategy.preview_service)
    return LocalRouter(name, proxy, store.revisions_by_address, has_preview=has_preview, drives=drives)


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
