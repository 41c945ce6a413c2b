"""Which replicas count as exited, and how often."""

import sys
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.core.spec import Rollout
from bluegreen.ports import Backend
from tests.backends.local.support import APP, MakeRollout, available, end, rows, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]


def container(folder: Path, **more: object) -> dict[str, object]:
    """Return a server that exits at its start while the file `broken` exists, and is unready while `unready` does."""
    return {
        "command": ["sh", "-c", f"test -e broken && exit 3; exec {sys.executable} -S {APP}"],
        "workingDir": str(folder),
        "readinessProbe": probe("unready"),
        **more,
    }


def probe(file: str) -> dict[str, object]:
    command = ["test", "!", "-e", file]
    return {"exec": {"command": command}, "periodSeconds": 1, "timeoutSeconds": 60, "failureThreshold": 1}


async def exits(backend: Backend, rollout: Rollout) -> tuple[int, int]:
    [state] = (await backend.workloads.observe(rollout)).revisions
    return state.exited, state.exits


async def test_a_replica_has_exited_from_its_crash_until_it_is_ready_again(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    rollout = make_rollout(container=container(tmp_path))
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout)
        assert await exits(backend, rollout) == (0, 0)
        (tmp_path / "unready").touch()
        for count in (1, 2):
            victim = rows(state_dir)[0]
            await end(victim.process)
            await until(lambda victim=victim: rows(state_dir)[0].pid not in (0, victim.pid))
            assert await exits(backend, rollout) == (1, count)
        (tmp_path / "unready").unlink()
        await available(backend, rollout, 1)
        assert await exits(backend, rollout) == (0, 0)
        (tmp_path / "unready").touch()
        await available(backend, rollout, 0)
        assert await exits(backend, rollout) == (0, 0)


async def test_each_crash_of_replicas_that_never_become_ready_ends_the_wait_and_counts(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    (tmp_path / "broken").touch()
    rollout = make_rollout(container=container(tmp_path), replicas=2)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await backend.workloads.ensure(rollout, (await backend.workloads.observe(rollout)).template, 2)
        while (await exits(backend, rollout))[1] < 6:
            await backend.workloads.changed()
        [state] = (await backend.workloads.observe(rollout)).revisions
        assert state.exited == 2
        await backend.workloads.retire(state.id, if_version=state.version)
        assert await exits(backend, rollout) == (0, 0)


@pytest.mark.parametrize("kind", ["livenessProbe", "startupProbe"])
async def test_a_replica_that_is_stopped_for_a_failed_probe_has_not_exited(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path, kind: str
) -> None:
    (tmp_path / "unready").touch()
    rollout = make_rollout(container=container(tmp_path, **{kind: probe("unready")}))
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await backend.workloads.ensure(rollout, (await backend.workloads.observe(rollout)).template, 1)
        await until(lambda: rows(state_dir)[0].crashes)
        assert await exits(backend, rollout) == (0, 0)
