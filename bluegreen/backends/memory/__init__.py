"""The memory backend: exact, scriptable, and fast. For tests, benchmarks and first steps."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.backends.memory.objects import NEVER, revision_of
from bluegreen.backends.memory.ports import MemoryRecords, MemoryRouter, MemoryWorkloads
from bluegreen.backends.memory.world import World
from bluegreen.core.spec import Rollout
from bluegreen.ports import Backend, Hooks, MetricProvider, Secrets

__all__ = ["NEVER", "MemoryRecords", "MemoryRouter", "MemoryWorkloads", "World", "connect", "revision_of"]


@asynccontextmanager
async def connect(
    rollout: Rollout,
    *,
    world: World | None = None,
    metrics: Mapping[str, MetricProvider] | None = None,
    hooks: Hooks | None = None,
    secrets: Secrets | None = None,
) -> AsyncGenerator[Backend]:
    """A backend over a world in memory: a new one, or one that a script holds and other engines share."""
    yield backend_for(world or World(rollout), metrics=metrics, hooks=hooks, secrets=secrets)


def backend_for(
    world: World,
    *,
    metrics: Mapping[str, MetricProvider] | None = None,
    hooks: Hooks | None = None,
    secrets: Secrets | None = None,
) -> Backend:
    """The backend over this world, outside of any `async with`: it holds nothing that needs closing."""
    routers = tuple(MemoryRouter(world, name) for name in world.layers)
    return Backend(MemoryWorkloads(world), routers, MemoryRecords(world), metrics or {}, hooks, secrets)


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
