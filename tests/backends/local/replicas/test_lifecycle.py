"""Startup and liveness probes, and the stopping of all processes of a replica."""

import errno
import os
import subprocess
import sys
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.runtime import probe
from bluegreen.backends.local.runtime.process import MARKER, kill
from bluegreen.backends.local.runtime.replica_processes import ReplicaProcesses
from bluegreen.core.spec import Rollout
from bluegreen.io.processes import Process, adopt, alive, spawn
from bluegreen.ports import Backend
from tests.backends.local.support import APP, MakeRollout, available, end, rows, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]

SERVER = f"exec {sys.executable} -S {APP}"
DAEMONS = {
    "marker": "setsid sh -c 'echo $$$$ >> daemons; exec sleep 300' >/dev/null 2>&1 &",
    "log": "setsid env -i /bin/sh -c 'echo $$$$ >> daemons; exec /bin/sleep 300' &",
}
"""Shell commands that start a daemon, by the only trace that it leaves. A manifest writes `$$` for `$`."""
REDIRECTS_TO_AN_ERROR = """
import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(301 if self.path == "/healthz" else 500)
        self.send_header("Location", "/healthz/")
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""


def lines(path: Path) -> list[str]:
    return path.read_text().splitlines() if path.exists() else []


def command_probe(script: str, **settings: int) -> dict[str, object]:
    return {"exec": {"command": ["sh", "-c", script]}, "periodSeconds": 1, "timeoutSeconds": 60, **settings}


@asynccontextmanager
async def supervising(rollout: Rollout, state_dir: Path) -> AsyncGenerator[Backend]:
    """Supervise one replica, without waiting for it to be ready."""
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await backend.workloads.ensure(rollout, (await backend.workloads.observe(rollout)).template, 1)
        yield backend


@pytest.fixture
def daemons(tmp_path: Path) -> Iterator[Callable[[], list[Process]]]:
    """List the running daemons that a test's replicas have started. They are killed afterwards."""

    def running() -> list[Process]:
        return [daemon for pid in lines(tmp_path / "daemons") if (daemon := adopt(int(pid)))]

    yield running
    for daemon in running():
        kill(daemon)


@pytest.mark.parametrize("trace", DAEMONS)
async def test_a_program_that_daemonizes_is_killed_and_told_to_stay_in_the_foreground(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path, daemons, trace: str
) -> None:
    script = f"test -e daemons && exec sleep 300; {DAEMONS[trace]} until test -s daemons; do sleep 0.05; done"
    rollout = make_rollout(container={"command": ["sh", "-c", script], "workingDir": str(tmp_path)})
    async with supervising(rollout, state_dir):
        await until(lambda: rows(state_dir)[0].crashes)
        assert daemons() == []
        assert rows(state_dir)[0].output.startswith(
            "exited with code 0 (its background processes were killed: the program must stay in the foreground)"
        )


@pytest.mark.sampled("scale-down")
@pytest.mark.parametrize("how", ["scale-down", "delete", "delete after an unsupervised crash"])
async def test_daemons_are_stopped_with_their_replica(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path, daemons, how: str
) -> None:
    script = f"{' '.join(DAEMONS.values())} {SERVER}"
    rollout = make_rollout(container={"command": ["sh", "-c", script], "workingDir": str(tmp_path)})
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await until(lambda: len(daemons()) == 2)
        if how == "scale-down":
            await backend.workloads.retire(state.id, if_version=state.version)
            await until(lambda: not rows(state_dir))
    if "crash" in how:
        await end(rows(state_dir)[0].process)
    if "delete" in how:
        await local.delete(state_dir, "shop")
    assert daemons() == []


async def test_readers_of_the_log_and_other_replicas_are_left_running(tmp_path: Path) -> None:
    log = tmp_path / "a-1.log"
    (tmp_path / "other").mkdir()

    def sleeper(log: Path, **env: str) -> Process:
        return spawn(["sleep", "300"], {"PATH": os.environ["PATH"], **env}, folder="/", log=log)

    main = sleeper(log, **{MARKER: "a"})
    others = [sleeper(log, **{MARKER: "ab"}), sleeper(tmp_path / "other" / log.name)]
    with log.open() as reading, log.open("a") as appending:
        reader = subprocess.Popen(["sleep", "300"], stdin=reading, stdout=reading, start_new_session=True)
        in_older_session = subprocess.Popen(["sleep", "300"], stdout=appending)
    try:
        await until(lambda: Path(f"/proc/{others[0].pid}/environ").read_bytes())
        await ReplicaProcesses(main, "a", log).stop(60)
        assert not alive(main)
        assert all(map(alive, others))
        assert (reader.poll(), in_older_session.poll()) == (None, None)
    finally:
        for child in (reader, in_older_session):
            child.kill()
            child.wait()
        for other in (main, *others):
            await ReplicaProcesses(other, "", tmp_path / "none").stop(0)


@pytest.mark.parametrize("shell", ["exec sh server", "sh server; true"])
async def test_a_server_gets_sigterm_before_its_workers(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path, shell: str
) -> None:
    loop = "while :; do sleep 0.05; done"
    (tmp_path / "worker").write_text(f"trap 'echo worker >> stopped; exit' TERM; touch up; {loop}")
    (tmp_path / "server").write_text(f"trap 'sleep 0.4; echo server >> stopped; exit' TERM; sh worker & {loop}")
    container = {"command": ["sh", "-c", shell], "workingDir": str(tmp_path)}
    async with supervising(make_rollout(container=container, pod={"terminationGracePeriodSeconds": 60}), state_dir):
        await until((tmp_path / "up").exists)
    await local.delete(state_dir, "shop")
    assert lines(tmp_path / "stopped") == ["server", "worker"]


async def test_a_refused_readiness_probe_gives_the_hint_about_port(state_dir: Path, make_rollout: MakeRollout) -> None:
    async with supervising(make_rollout(container={"command": ["sleep", "300"]}), state_dir):
        await until(lambda: rows(state_dir)[0].reason.startswith("is not ready"))
        assert "/healthz: Connection refused" in rows(state_dir)[0].reason
        assert "PORT environment variable" in rows(state_dir)[0].reason


async def test_a_replica_whose_probe_redirects_to_an_error_is_not_ready(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    rollout = make_rollout(container={"command": [sys.executable, "-S", "-c", REDIRECTS_TO_AN_ERROR]})
    async with supervising(rollout, state_dir):
        await until(lambda: rows(state_dir)[0].reason.endswith("another path, which returned HTTP 500"))


async def test_a_revision_from_an_earlier_version_keeps_its_probes(
    state_dir: Path, make_rollout: MakeRollout, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Launcher, "is_declared", lambda _self, _revision: False)
    container = {"command": [sys.executable, "-S", "-c", REDIRECTS_TO_AN_ERROR], "startupProbe": command_probe("false")}
    rollout = make_rollout(container=container)
    async with supervising(rollout, state_dir) as backend:
        await available(backend, rollout, 1)


async def test_an_adopted_replica_that_fails_its_liveness_probe_is_unready_and_then_restarted(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    hold = "touch stopping; until test -e go; do sleep 0.05; done"
    container = {
        "workingDir": str(tmp_path),
        "startupProbe": command_probe("echo >> startups"),
        "livenessProbe": command_probe("test ! -e hung || { echo >> failures; false; }", failureThreshold=2),
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", hold]}}},
    }
    rollout = make_rollout(container=container, pod={"terminationGracePeriodSeconds": 60})
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout)
    [before] = rows(state_dir)
    (tmp_path / "hung").touch()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await until((tmp_path / "stopping").exists)
        assert (before.runs, rows(state_dir)[0].ready_since) == (True, None)
        assert len(lines(tmp_path / "startups")) == 1
        assert len(lines(tmp_path / "failures")) >= 2
        (tmp_path / "hung").unlink()
        (tmp_path / "go").touch()
        await available(backend, rollout, 1)
    [after] = rows(state_dir)
    assert (before.runs, after.crashes) == (False, 1)
    assert after.output.startswith("failed its liveness probe (running sh: exit code 1)")


async def test_the_other_probes_wait_for_the_startup_probe(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    container = {
        "workingDir": str(tmp_path),
        "startupProbe": command_probe("echo >> startups; test -e started", failureThreshold=300),
        "livenessProbe": command_probe("touch probed"),
        "readinessProbe": command_probe("touch probed"),
    }
    rollout = make_rollout(container=container)
    async with supervising(rollout, state_dir) as backend:
        await until(lambda: len(lines(tmp_path / "startups")) > 6)
        assert rows(state_dir)[0].reason == "has not passed its startup probe: running sh: exit code 1"
        assert not (tmp_path / "probed").exists()
        (tmp_path / "started").touch()
        await available(backend, rollout, 1)


async def test_a_failed_startup_probe_stops_the_replica_within_the_probe_s_grace_period(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    script = "until test -e deaf; do sleep 0.05; done; false"
    container = {
        "command": ["sh", "-c", "trap '' TERM; touch deaf; exec sleep 300"],
        "workingDir": str(tmp_path),
        "startupProbe": command_probe(script, failureThreshold=1, terminationGracePeriodSeconds=1),
    }
    async with supervising(make_rollout(container=container, pod={"terminationGracePeriodSeconds": 600}), state_dir):
        await until(lambda: rows(state_dir)[0].output.startswith("failed its startup probe (running sh: exit code 1)"))


async def test_a_supervisor_without_free_descriptors_does_not_restart_replicas(
    state_dir: Path, make_rollout: MakeRollout, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts: list[int] = []

    async def exhausted(port: int) -> str:
        attempts.append(port)
        raise OSError(errno.EMFILE, "")

    monkeypatch.setattr(probe, "_connect", exhausted)
    liveness = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 1}
    async with supervising(make_rollout(container={"livenessProbe": liveness}), state_dir):
        await until(lambda: len(attempts) >= 2)
        assert rows(state_dir)[0].crashes == 0


async def test_a_supervisor_without_free_descriptors_leaves_replicas_ready(
    state_dir: Path, make_rollout: MakeRollout, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts: list[int] = []

    async def exhausted(port: int) -> str:
        attempts.append(port)
        raise OSError(errno.EMFILE, "")

    readiness = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 1}
    rollout = make_rollout(container={"readinessProbe": readiness})
    async with supervising(rollout, state_dir) as backend:
        await available(backend, rollout, 1)
        monkeypatch.setattr(probe, "_connect", exhausted)
        await until(lambda: attempts)
        assert rows(state_dir)[0].ready_since is not None
