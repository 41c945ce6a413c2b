"""The reboot drill: a machine goes down in mid-release, its clock is wrong afterwards, and `run -f` alone is called.

    BLUEGREEN_REBOOTS=50 .venv/bin/pytest -s tests/backends/local/test_reboot_drill.py

prints a line for each, which begins with its seed; `BLUEGREEN_SEED=n` begins with that one.
"""

import os
import random
import signal
import sqlite3
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import SlotRoute
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.snapshot import Slot
from bluegreen.io.processes import Process, boot
from tests.cli.conftest import cli, manifest
from tests.cli.support import BLUEGREEN, ROOT, Cli, Manifest, ask, environment
from tests.support.machine_clock import MachineClock

__all__ = ["cli", "manifest"]

REBOOTS = int(os.environ.get("BLUEGREEN_REBOOTS") or 3)
SEED = int(os.environ.get("BLUEGREEN_SEED") or 1)
REPLICAS = 2
WITHIN_S = 120
HOUR = 3600.0
WAITS = 4
"""The exit code of a command that leaves a release waiting for a person."""

pytestmark = [pytest.mark.search, pytest.mark.real, pytest.mark.timeout(WITHIN_S * (REBOOTS + 1))]


def go_down(where: Place, driver: subprocess.Popen[str]) -> None:
    """Ends all that runs of the rollout, the driver first, and lets what is stored be of an earlier boot."""
    driver.kill()
    driver.communicate()
    if (proxy := Caddy(where.folder / "proxy").running()) is not None:
        process.kill(proxy)
    with closing(sqlite3.connect(where.database, timeout=60)) as database:
        for pid, started, marker in database.execute("SELECT pid, started, marker FROM replicas").fetchall():
            found = Process(pid, started) if pid else process.find(marker) if marker else None
            if found is not None:
                process.kill(found)
        with database:
            database.execute("UPDATE replicas SET started = replace(started, ?, 'an earlier boot')", (boot(),))
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG) != (0, 0):
            pass


def answers(where: Place, port: int) -> tuple[int, set[str]]:
    """How many replicas the live Service leads to, and all that twenty requests are answered."""
    route = Proxy(where.folder).route(Slot.ACTIVE)[0]
    assert isinstance(route, SlotRoute)
    return len(route.addresses), {ask(port) for _ in range(20)}


@pytest.mark.nightly
def test_after_a_reboot_run_ends_well_only_if_the_live_service_answers(
    cli: Cli, manifest: Manifest, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    clock = MachineClock(tmp_path / "clock")
    clock.set(0)
    variables = [{"name": name, "value": value} for name, value in clock.variables.items()]
    where = local.place(cli.state_dir, "shop")

    def run() -> subprocess.Popen[str]:
        command = [*BLUEGREEN, "run", "-f", str(manifest.path), "--state-dir", str(cli.state_dir)]
        env = {**environment(), **clock.variables}
        cli.started.append(
            subprocess.Popen(command, cwd=ROOT, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        )
        return cli.started[-1]

    def declare(image: str, *, by_hand: bool) -> None:
        strategy = {"autoPromotionEnabled": not by_hand}
        manifest.write(image, replicas=REPLICAS, minReadySeconds=1, container={"env": variables}, strategy=strategy)

    declare("shop:v0", by_hand=False)
    said = run().communicate(timeout=WITHIN_S)[0]
    assert answers(where, manifest.port) == (REPLICAS, {"shop:v0"}), said
    for seed in range(SEED, SEED + REBOOTS):
        chance = random.Random(seed)
        by_hand, after_s, jump = chance.random() < 0.3, chance.uniform(0.3, 8), chance.choice((-HOUR, HOUR))
        declare(f"shop:v{seed}", by_hand=by_hand)
        driver = run()
        with suppress(subprocess.TimeoutExpired):
            driver.wait(after_s)
        go_down(where, driver)
        clock.set(jump)
        began = time.monotonic()
        driver = run()
        said = driver.communicate(timeout=WITHIN_S)[0]
        code, (replicas, bodies) = driver.returncode, answers(where, manifest.port)
        how = f"{seed}: down after {after_s:.1f} s{' (by hand)' if by_hand else ''}, clock {jump:+.0f} s"
        ended = f"exit code {code} after {time.monotonic() - began:.1f} s, {replicas} replicas answer {sorted(bodies)}"
        last = [line for line in said.splitlines() if line.startswith("shop: ")][-1]
        with capsys.disabled():
            sys.stdout.write(f"{how}: {ended}: {last}\n")
            sys.stdout.flush()
        assert code not in (-signal.SIGKILL, 1), said
        if code in (0, WAITS):
            assert replicas == REPLICAS, said
            assert len(bodies) == 1, said
            assert bodies <= {f"shop:v{number}" for number in range(seed + 1)}, said
        if code == 0:
            assert bodies == {f"shop:v{seed}"}, said
