"""An idle `serve` sleeps, and events wake it. Its periodic safety checks are turned off, so they cannot help."""

import asyncio
import os
import resource
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.state.log_times import times_path
from bluegreen.backends.local.state.logs import replica_logs
from bluegreen.backends.local.state.state_dir import Place
from tests.backends.local.support import rows
from tests.cli.support import PATIENCE_S, ROOT, Cli, Manifest, environment, read_until
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search]

PROGRAM = """
import resource, runpy
from bluegreen.backends.local import router
from bluegreen.backends.local.proxy import proxy
from bluegreen.backends.local.state import watch
from bluegreen.engine import driver
from bluegreen.io import file_watch

router.RESYNC_S = proxy.SAFETY_CHECK_S = file_watch.SAFETY_CHECK_S = 3600
driver.POLL_SETTLED_S = 1  # would keep the process awake, if the engine used it while it is idle
watch.COMMIT_S = 0.2
resource.setrlimit(resource.RLIMIT_NOFILE, {limits})
runpy.run_module("bluegreen", run_name="__main__")
"""
RARE_PROBE = {"readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 3600}}


def start_serve(cli: Cli, limits: tuple[int, int] | None = None) -> subprocess.Popen[str]:
    """Start `serve` without its safety checks, with the given soft and hard limit of open files."""
    program = PROGRAM.format(limits=limits or resource.getrlimit(resource.RLIMIT_NOFILE))
    command = [sys.executable, "-c", program, "serve", "--state-dir", str(cli.state_dir)]
    cli.started.append(
        subprocess.Popen(
            command, cwd=ROOT, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
    )
    return cli.started[-1]


def wait_until_asleep(serve: subprocess.Popen[str], quiet_s: float = 0.6) -> None:
    """Wait until the process has read and written nothing in `quiet_s` seconds. Polling metadata is not a read."""

    def is_asleep() -> bool:
        counters = Path(f"/proc/{serve.pid}/io")
        before = counters.read_text()
        time.sleep(quiet_s)
        return counters.read_text() == before

    until_blocking(is_asleep)


def proxy_pid(place: Place) -> int:
    """Return the pid of the rollout's Caddy."""
    caddy = Caddy(place.folder / "proxy")
    pid = caddy.must_run().pid
    asyncio.run(caddy.close())
    return pid


@pytest.mark.nightly
@pytest.mark.skipif(not hasattr(os, "pidfd_open"), reason="without pidfd, as in conda's Python, exits are polled")
def test_an_idle_serve_reads_no_file_but_reacts_to_every_event(cli: Cli, manifest: Manifest) -> None:
    place = local.place(cli.state_dir, "shop")
    cli.state_dir.mkdir(mode=0o700)
    serve = start_serve(cli)
    read_until(serve, "Waiting for a rollout")
    cli.state_dir.rmdir()  # `run` creates another one
    wait_until_asleep(serve, 1.2)

    cli("run", "-f", manifest.write(container=RARE_PROBE))
    until_blocking(lambda: local.DriverLock(place).holder() == serve.pid)
    wait_until_asleep(serve, 1.2)
    assert len(os.listdir(f"/proc/{serve.pid}/fd")) <= 24

    log = replica_logs(place)[0].path
    with log.open("a") as file:
        file.write("a line\n")
    times = times_path(log)
    until_blocking(lambda: times.exists() and f"{log.stat().st_size} " in times.read_text())

    route = place.folder / "proxy" / "active"
    address = rows(cli.state_dir)[0].address
    route.write_text(route.read_text().replace(address, f"127.0.0.1:{manifest.preview_port}"))
    until_blocking(lambda: address in route.read_text())

    wait_until_asleep(serve)
    crashed = rows(cli.state_dir)[0].pid
    os.kill(crashed, signal.SIGKILL)
    until_blocking(lambda: rows(cli.state_dir)[0].pid != crashed and manifest.live() == "shop:v1")

    wait_until_asleep(serve)
    os.kill(proxy_pid(place), signal.SIGKILL)
    read_until(serve, "restarting it")
    until_blocking(lambda: manifest.live() == "shop:v1")

    wait_until_asleep(serve)
    cli("set", "image", "shop", "shop:v2")
    until_blocking(lambda: manifest.live() == "shop:v2" and len(rows(cli.state_dir)) == 1)

    wait_until_asleep(serve)
    cli("delete", "shop", "--yes")
    read_until(serve, "was deleted")
    serve.terminate()
    assert serve.wait(PATIENCE_S) == 0


def test_serve_raises_its_limit_of_open_files_and_warns_if_that_is_not_enough(cli: Cli) -> None:
    serve = start_serve(cli, (64, 128))
    assert "this process is limited to 128" in read_until(serve, "LimitNOFILE")
    assert resource.prlimit(serve.pid, resource.RLIMIT_NOFILE) == (128, 128)
