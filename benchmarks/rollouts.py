"""Benchmark releasing 10,000 in-memory rollouts in one event loop, and the memory that each uses when idle."""

from __future__ import annotations

import asyncio
import time
import tracemalloc

from bluegreen import Backend, Engine, Rollout
from bluegreen.backends import memory
from bluegreen.core.spec import BlueGreen

COUNT = 10_000
CONCURRENCY = 100
MEMORY_SAMPLE = 1_000


async def _release(rollout: Rollout) -> tuple[Engine, Backend]:
    backend = memory.backend_for(memory.World(rollout))
    engine = Engine(rollout, backend)
    while not (await engine.step()).settled:
        pass
    return engine, backend


async def _release_all(rollouts: list[Rollout]) -> list[tuple[Engine, Backend]]:
    done: list[tuple[Engine, Backend]] = []
    for first in range(0, len(rollouts), CONCURRENCY):
        done += await asyncio.gather(*(_release(rollout) for rollout in rollouts[first : first + CONCURRENCY]))
    return done


async def _bare(count: int) -> None:
    """Run `count` empty tasks, as a baseline for the overhead of the event loop."""
    for _ in range(count):
        await asyncio.create_task(asyncio.sleep(0))


def _rollouts(count: int) -> list[Rollout]:
    return [Rollout(f"shop-{number}", BlueGreen("shop")) for number in range(count)]


def main() -> None:
    """Print rollouts per second compared with empty tasks, and the memory per rollout in KB."""
    began = time.perf_counter()
    asyncio.run(_release_all(_rollouts(COUNT)))
    releases = COUNT / (time.perf_counter() - began)
    began = time.perf_counter()
    asyncio.run(_bare(COUNT))
    bare = COUNT / (time.perf_counter() - began)
    print(f"{COUNT:,} rollouts to Healthy: {releases:,.0f}/s; one costs as much as {bare / releases:.0f} bare tasks")
    rollouts = _rollouts(MEMORY_SAMPLE)
    tracemalloc.start()
    held = asyncio.run(_release_all(rollouts))
    size_kb = tracemalloc.get_traced_memory()[0] / len(held) / 1024
    tracemalloc.stop()
    print(f"memory per idle rollout, with its engine and in-memory world: {size_kb:.1f} KB")
