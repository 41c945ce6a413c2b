"""Benchmark 1,000 concurrent measurements against a real Prometheus, compared with bare aiohttp requests."""

from __future__ import annotations

import asyncio
import shutil
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from aiohttp import ClientSession

from bluegreen.metrics import Context
from bluegreen.metrics.prometheus import Prometheus
from bluegreen.ports import Reading
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.prometheus import prometheus_server

METRICS = 1000
ROUNDS = 7


def _query(address: str, number: int) -> dict[str, str]:
    return {"address": f"http://{address}", "query": f"vector({number})"}


async def _bare(session: ClientSession, address: str, number: int) -> None:
    form = {"query": f"vector({number})"}
    async with session.post(f"http://{address}/api/v1/query", data=form) as response:
        body = await response.json()
    assert float(body["data"]["result"][0]["value"][1]) == number


async def _provided(provider: Prometheus, address: str, number: int) -> None:
    reading = await provider.measure(_query(address, number))
    assert isinstance(reading, Reading)
    assert reading.result == [number]


async def _engine(measuring: Measuring, address: str, number: int) -> None:
    assert await measuring.value("prometheus", _query(address, number)) == [number]


async def _seconds(measure: Callable[[int], Awaitable[None]]) -> float:
    began = time.perf_counter()
    await asyncio.gather(*(measure(number) for number in range(METRICS)))
    return time.perf_counter() - began


async def _rounds() -> dict[str, list[float]]:
    """Time each method once per round, so that load on the machine affects all methods equally."""
    times: dict[str, list[float]] = {"aiohttp alone": [], "the provider": [], "the engine's tasks": []}
    with tempfile.TemporaryDirectory() as folder:
        async with (
            prometheus_server(Path(folder), "127.0.0.1:9") as (address, _),
            ClientSession() as session,
            Measuring({"token": "of no use"}) as measuring,
        ):
            provider = Prometheus(Context("shop"))
            methods: dict[str, Callable[[int], Awaitable[None]]] = {
                "aiohttp alone": lambda number: _bare(session, address, number),
                "the provider": lambda number: _provided(provider, address, number),
                "the engine's tasks": lambda number: _engine(measuring, address, number),
            }
            for number in range(ROUNDS + 1):
                for name, method in methods.items():
                    took_s = await _seconds(method)
                    if number:  # The first round only opens the connections.
                        times[name].append(took_s)
            await provider.close()
    return times


def main() -> None:
    """Print the median time of each method, and its ratio to bare aiohttp requests."""
    if not shutil.which("prometheus"):
        print("prometheus is not installed; on Debian, run: apt-get install prometheus")
        return
    times = {name: statistics.median(took) for name, took in asyncio.run(_rounds()).items()}
    alone = times["aiohttp alone"]
    for name, took_s in times.items():
        each_ms = took_s * 1000 / METRICS
        print(
            f"{METRICS} metrics at once, {name}: {took_s:.2f} s, {each_ms:.2f} ms each, {took_s / alone:.2f} x aiohttp"
        )
