"""A hundred switches on one machine: this version, the one before with its three proxies, and a bare Caddy.

Each has 300 POST requests a second on kept connections, and nothing sends one twice: what a switch loses is counted.
"""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import ClientSession
from attrs import asdict, define, field

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import binary
from bluegreen.core.spec import JSON, BlueGreen, LocalSpec, RolloutPolicy
from tests.backends.local.support import APP
from tests.metrics.servers.running import free_port
from tests.support.load import Load, load

SWITCHES = 100
PER_S = 300
CONNECTIONS = 16
BEFORE = "e6d8419"
"""The last commit that ran three proxies. Its own sources are measured, where the repository has them."""
ROOT = Path(__file__).parents[1]


@define
class Figures:
    """What one arrangement needs: seconds to the first new answer, megabytes, and microseconds for each request."""

    times_s: list[float] = field(factory=list[float])
    memory_mb: float = 0.0
    cpu_us: float = 0.0
    requests: int = 0
    lost: int = 0

    def line(self, name: str) -> str:
        """The figures for people."""
        first = statistics.median(self.times_s) * 1000
        return (
            f"{name:<24}{first:5.0f} ms to the first new answer (p50), {self.memory_mb:4.0f} MB and "
            f"{self.cpu_us:4.0f} us of processor time a request in the proxy, "
            f"{self.lost} of {self.requests} requests lost"
        )


def _rollout(version: str, listen: Mapping[str, str]) -> Rollout:
    container = {
        "name": "shop",
        "image": f"shop:{version}",
        "env": [{"name": "VERSION", "value": version}],
        "readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 1},
        "ports": [{"containerPort": 8080}],
    }
    return Rollout(
        "shop",
        BlueGreen("shop", scale_down_delay_seconds=3600),
        template={"spec": {"containers": [container]}},
        policy=RolloutPolicy(drain_min_seconds=0, local=LocalSpec((sys.executable, "-S", APP), listen)),
    )


async def _first(seen: Load, body: str, since: float) -> float:
    while True:
        for one in reversed(seen.answers):
            if one.at < since:
                break
            if one.body == body:
                return seen.first(body, since=since)
        await asyncio.sleep(0.001)


def _proxies(folder: str) -> list[int]:
    """The pids of the Caddys that were started below this folder."""
    found: list[int] = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            program = os.readlink(f"/proc/{pid}/exe")
            where = os.readlink(f"/proc/{pid}/cwd")
        except OSError:
            continue
        if Path(program).name == "caddy" and where.startswith(os.path.realpath(folder)):
            found.append(int(pid))
    return found


def _cpu_s(pids: list[int]) -> float:
    ticks = 0
    for pid in pids:
        ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def _memory_mb(pids: list[int]) -> float:
    """Their memory; of what several share, such as the program itself, each has its part."""
    lines = [line for pid in pids for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()]
    return sum(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


@asynccontextmanager
async def _measured(url: str, folder: str) -> AsyncGenerator[tuple[Load, Figures]]:
    """Load for as long as the block lasts, and the figures, which are whole after it but for the times."""
    pids = _proxies(folder)
    figures = Figures()
    before_s = _cpu_s(pids)
    async with load(url, per_s=PER_S, connections=CONNECTIONS) as seen:
        yield seen, figures
        figures.memory_mb = _memory_mb(pids)
    figures.requests = len(seen.answers)
    figures.lost = len(seen.failed)
    figures.cpu_us = (_cpu_s(pids) - before_s) * 1e6 / figures.requests


async def ours() -> Figures:
    """From `apply` of a revision that still runs to the sending of the first request that it answered."""
    listen = {"shop": f"127.0.0.1:{free_port()}"}
    colours = [_rollout("v1", listen), _rollout("v2", listen)]
    with tempfile.TemporaryDirectory() as state_dir:
        async with local.connect(colours[0], state_dir=state_dir) as backend, Engine(colours[0], backend) as engine:
            await engine.wait_for(Healthy, timeout_s=30)
            await engine.apply(colours[1])
            await engine.wait_for(Healthy, timeout_s=30)
            async with _measured(f"http://{listen['shop']}/", state_dir) as (seen, figures):
                for number in range(SWITCHES):
                    asked_at = time.monotonic()
                    await engine.apply(colours[number % 2])
                    figures.times_s.append(await _first(seen, f"v{1 + number % 2}", asked_at))
                    await engine.wait_for(Healthy, timeout_s=30)
        await local.delete(state_dir, "shop")
    return figures


def print_ours() -> None:
    """Prints our figures as JSON, for another process."""
    print(json.dumps(asdict(asyncio.run(ours()))))


def before() -> Figures | None:
    """The same of the version before, with its own sources; None where the repository does not go back so far."""
    with tempfile.TemporaryDirectory() as folder:
        stored = subprocess.run(["git", "-C", ROOT, "archive", BEFORE], capture_output=True, check=False)
        if stored.returncode:
            return None
        subprocess.run(["tar", "-x", "-C", folder], input=stored.stdout, check=True)
        Path(folder, "benchmarks", "switches.py").write_text(Path(__file__).read_text())
        measure = "from benchmarks import switches; switches.print_ours()"
        run = subprocess.run([sys.executable, "-c", measure], cwd=folder, stdout=subprocess.PIPE, check=True)
        return Figures(**json.loads(run.stdout))


@asynccontextmanager
async def _apps(ports: tuple[int, int]) -> AsyncGenerator[None]:
    running = [
        subprocess.Popen(
            [sys.executable, "-S", APP], env={"PORT": str(port), "VERSION": f"v{number}"}, stdout=subprocess.DEVNULL
        )
        for number, port in enumerate(ports, 1)
    ]
    try:
        await asyncio.sleep(1)
        yield
    finally:
        for one in running:
            one.terminate()
            one.wait()


def _bare_config(listen: int, admin: int, upstream: int) -> JSON:
    handler = {"handler": "reverse_proxy", "upstreams": [{"@id": "pool", "dial": f"127.0.0.1:{upstream}"}]}
    server = {
        "listen": [f"127.0.0.1:{listen}"],
        "automatic_https": {"disable": True},
        "routes": [{"handle": [handler]}],
    }
    return {"admin": {"listen": f"127.0.0.1:{admin}"}, "apps": {"http": {"servers": {"shop": server}}}}


async def bare() -> Figures:
    """The same through one Caddy and nothing else, which is told by its admin API."""
    listen, admin, *ports = (free_port() for _ in range(4))
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "caddy.json")
        file.write_text(json.dumps(_bare_config(listen, admin, ports[0])))
        async with _apps((ports[0], ports[1])), ClientSession() as session:
            caddy = subprocess.Popen([binary(), "run", "--config", file], cwd=folder, stderr=subprocess.DEVNULL)
            try:
                await asyncio.sleep(1)
                async with _measured(f"http://127.0.0.1:{listen}/", folder) as (seen, figures):
                    for number in range(1, SWITCHES + 1):
                        asked_at = time.monotonic()
                        change = {"@id": "pool", "dial": f"127.0.0.1:{ports[number % 2]}"}
                        async with session.patch(f"http://127.0.0.1:{admin}/id/pool", json=change) as reply:
                            reply.raise_for_status()
                        figures.times_s.append(await _first(seen, f"v{1 + number % 2}", asked_at))
                        await asyncio.sleep(0.2)
            finally:
                caddy.terminate()
                caddy.wait()
    return figures


def main() -> None:
    """Prints a line for each."""
    print(f"{SWITCHES} switches at {PER_S} requests a second", flush=True)
    print(asyncio.run(ours()).line("bluegreen"), flush=True)
    old = before()
    print(old.line("three proxies (0.1)") if old else f"three proxies (0.1): commit {BEFORE} is not there", flush=True)
    print(asyncio.run(bare()).line("a bare Caddy, reloaded"), flush=True)
