"""What the tests of the local backend do again and again, and a client that forgives nothing."""

import os
import signal
from collections.abc import Callable
from pathlib import Path

from bluegreen.backends import local
from bluegreen.backends.local.state.store import ReplicaRow, StateStore
from bluegreen.core.snapshot import Nothing, RevisionState, Slot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.io.processes import Process, alive
from bluegreen.ports import Backend
from tests.support.waiting import until

APP = str(Path(__file__).with_name("app.py"))

MakeRollout = Callable[..., Rollout]


def rows(state_dir: Path) -> list[ReplicaRow]:
    """The replicas as the database has them."""
    store = StateStore(local.place(state_dir, "shop"))
    try:
        return store.replicas()
    finally:
        store.close()


async def end(victim: Process | None) -> None:
    """Kills it, and returns once it has let go of its sockets."""
    assert victim is not None
    os.kill(victim.pid, signal.SIGKILL)
    await until(lambda: not alive(victim))


async def available(backend: Backend, rollout: Rollout, replicas: int) -> RevisionState:
    """Waits until the rollout's revision has exactly so many available replicas, and returns it."""
    seen: list[RevisionState] = []

    async def there() -> bool:
        state = await backend.workloads.observe(rollout)
        seen[:] = [one for one in state.revisions if one.id == state.template]
        return bool(seen) and seen[0].available == replicas

    await until(there)
    return seen[0]


async def start(backend: Backend, rollout: Rollout, replicas: int = 1) -> RevisionState:
    """The rollout's revision, with so many available replicas."""
    revision = (await backend.workloads.observe(rollout)).template
    await backend.workloads.ensure(rollout, revision, replicas)
    return await available(backend, rollout, replicas)


async def point(backend: Backend, revision: RevisionId | Nothing, slot: Slot = Slot.ACTIVE) -> None:
    """Points the slot at the revision (or at nothing), whatever it shows now."""
    state = await backend.routers[0].observe()
    await backend.routers[0].point(slot, revision, if_version=state.token(slot))


def active_url(rollout: Rollout, path: str = "/") -> str:
    """Where live traffic goes."""
    return f"http://{rollout.policy.local.listen['shop']}{path}"
