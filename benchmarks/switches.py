"""Benchmark 100 local traffic switches with bluegreen and with a bare Caddy.

Each setup receives 300 POST requests per second on keep-alive connections, without retries. Lost requests are counted.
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
from attrs import define, field

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import local
from bluegreen.backends.local.proxy import executable
from bluegreen.core.spec import JSON, BlueGreen, LocalSpec, RolloutPolicy
from tests.backends.local.support import APP
from tests.metrics.servers.running import free_port
from tests.support.load import Load, load

SWITCHES = 100
PER_S = 300
CONNECTIONS = 16


@define
class Figures:
    """The results for one setup: seconds to the first new response, proxy memory in MB, and CPU µs per request."""

    times_s: list[float] = field(factory=list[float])
    memory_mb: float = 0.0
    cpu_us: float = 0.0
    requests: int = 0
    lost: int = 0

    def line(self, name: str) -> str:
        """Format the results as one line."""
        first = statistics.median(self.times_s) * 1000
        return (
            f"{name:<24}{first:5.0f} ms to the first new response (p50), {self.memory_mb:4.0f} MB and "
            f"{self.cpu_us:4.0f} us of CPU time per request in the proxy, "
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


async def _time_to_first_response(traffic: Load, body: str, since: float) -> float:
    while True:
        for answer in reversed(traffic.answers):
            if answer.at < since:
                break
            if answer.body == body:
                return traffic.first(body, since=since)
        await asyncio.sleep(0.001)


def _proxies(folder: str) -> list[int]:
    """Return the pids of the Caddy processes whose working directory is inside this folder."""
    pids: list[int] = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            program = os.readlink(f"/proc/{pid}/exe")
            cwd = os.readlink(f"/proc/{pid}/cwd")
        except OSError:
            continue
        if Path(program).name == "caddy" and cwd.startswith(os.path.realpath(folder)):
            pids.append(int(pid))
    return pids


def _cpu_s(pids: list[int]) -> float:
    ticks = 0
    for pid in pids:
        ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def _memory_mb(pids: list[int]) -> float:
    """Return the total memory of the processes in MB, dividing shared pages among their users (PSS)."""
    lines = [line for pid in pids for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()]
    return sum(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


@asynccontextmanager
async def _measured(url: str, folder: str) -> AsyncGenerator[tuple[Load, Figures]]:
    """Send load for the duration of the block. The caller adds the switch times, and the rest is filled in on exit."""
    pids = _proxies(folder)
    figures = Figures()
    before_s = _cpu_s(pids)
    async with load(url, per_s=PER_S, connections=CONNECTIONS) as traffic:
        yield traffic, figures
        figures.memory_mb = _memory_mb(pids)
    figures.requests = len(traffic.answers)
    figures.lost = len(traffic.failed)
    figures.cpu_us = (_cpu_s(pids) - before_s) * 1e6 / figures.requests


async def measure_bluegreen() -> Figures:
    """Measure the time from `apply` of a still-running revision until the first request that it serves is sent."""
    listen = {"shop": f"127.0.0.1:{free_port()}"}
    versions = [_rollout("v1", listen), _rollout("v2", listen)]
    with tempfile.TemporaryDirectory() as state_dir:
        async with local.connect(versions[0], state_dir=state_dir) as backend, Engine(versions[0], backend) as engine:
            await engine.wait_for(Healthy, timeout_s=30)
            await engine.apply(versions[1])
            await engine.wait_for(Healthy, timeout_s=30)
            async with _measured(f"http://{listen['shop']}/", state_dir) as (traffic, figures):
                for number in range(SWITCHES):
                    requested_at = time.monotonic()
                    await engine.apply(versions[number % 2])
                    figures.times_s.append(await _time_to_first_response(traffic, f"v{1 + number % 2}", requested_at))
                    await engine.wait_for(Healthy, timeout_s=30)
        await local.delete(state_dir, "shop")
    return figures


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
        for process in running:
            process.terminate()
            process.wait()


def _bare_config(listen: int, admin: int, upstream: int) -> JSON:
    handler = {"handler": "reverse_proxy", "upstreams": [{"@id": "pool", "dial": f"127.0.0.1:{upstream}"}]}
    server = {
        "listen": [f"127.0.0.1:{listen}"],
        "automatic_https": {"disable": True},
        "routes": [{"handle": [handler]}],
    }
    return {"admin": {"listen": f"127.0.0.1:{admin}"}, "apps": {"http": {"servers": {"shop": server}}}}


async def measure_caddy() -> Figures:
    """Measure the same switches with a single bare Caddy, reconfigured through its admin API."""
    listen, admin, *ports = (free_port() for _ in range(4))
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "caddy.json")
        file.write_text(json.dumps(_bare_config(listen, admin, ports[0])))
        async with _apps((ports[0], ports[1])), ClientSession() as session:
            caddy = subprocess.Popen(
                [executable.choose(), "run", "--config", file], cwd=folder, stderr=subprocess.DEVNULL
            )
            try:
                await asyncio.sleep(1)
                async with _measured(f"http://127.0.0.1:{listen}/", folder) as (traffic, figures):
                    for number in range(1, SWITCHES + 1):
                        requested_at = time.monotonic()
                        change = {"@id": "pool", "dial": f"127.0.0.1:{ports[number % 2]}"}
                        async with session.patch(f"http://127.0.0.1:{admin}/id/pool", json=change) as reply:
                            reply.raise_for_status()
                        figures.times_s.append(
                            await _time_to_first_response(traffic, f"v{1 + number % 2}", requested_at)
                        )
                        await asyncio.sleep(0.2)
            finally:
                caddy.terminate()
                caddy.wait()
    return figures


def main() -> None:
    """Print one line of results for each setup."""
    print(f"{SWITCHES} switches at {PER_S} requests a second", flush=True)
    print(asyncio.run(measure_bluegreen()).line("bluegreen"), flush=True)
    print(asyncio.run(measure_caddy()).line("a bare Caddy, reloaded"), flush=True)
