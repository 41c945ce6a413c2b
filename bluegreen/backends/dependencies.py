"""Reads the rollouts that a policy's `after` names, given a backend's function that reads one of them."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from attrs import evolve

from bluegreen.backends.last_observed import LastObserved
from bluegreen.core.snapshot import DependencyState
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError, error_text

type ReadDependency = Callable[[str, str], Awaitable[DependencyState]]
"""Returns the state of the rollout with a name and a namespace, without writing anything."""

POLL_S: Final = 3.0
"""Seconds between two reads of dependencies that are not watched."""
READ_TIMEOUT_S: Final = 4.0
"""Seconds after which one dependency counts as unreadable. This is less than the engine waits for all of them."""


def missing(name: str, namespace: str) -> DependencyState:
    """Return the state of a dependency that does not exist."""
    return DependencyState(name, namespace, "does not exist", is_missing=True)


def unreadable(name: str, namespace: str, cause: str) -> DependencyState:
    """Return the state of a dependency that cannot be read."""
    return DependencyState(name, namespace, f"cannot be read: {cause}")


class DependencyReader:
    """The value of `Backend._dependencies`. A dependency that cannot be read does not affect the others."""

    def __init__(self, read: ReadDependency) -> None:
        self._read = read
        self._seen = LastObserved[tuple[DependencyState, ...]](())

    async def __call__(self, rollout: Rollout) -> tuple[DependencyState, ...]:
        """Return the state of each of the rollout's dependencies."""
        keys = [(entry.name, entry.namespace or rollout.namespace) for entry in rollout.policy.after]
        states = await self._read_all(keys)
        self._seen.observe(states)
        return states

    async def changed(self) -> None:
        """Wait until the state of a dependency has changed. Nothing is read for a rollout without dependencies."""
        seen = self._seen.wait()
        self._seen.value = ()  # the next rollout may have none, and then does not call the reader
        if not seen:
            await asyncio.Event().wait()
        while True:
            await asyncio.sleep(POLL_S)
            if await self._read_all([(state.name, state.namespace) for state in seen]) != seen:
                return

    async def _read_all(self, keys: list[tuple[str, str]]) -> tuple[DependencyState, ...]:
        return tuple(await asyncio.gather(*(self._read_one(name, namespace) for name, namespace in keys)))

    async def _read_one(self, name: str, namespace: str) -> DependencyState:
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                return await self._read(name, namespace)
        except TimeoutError as error:  # the next read may succeed, so a command keeps waiting at the gate
            return evolve(unreadable(name, namespace, error_text(error, READ_TIMEOUT_S)), clears_in_s=0.0)
        except (BluegreenError, OSError) as error:
            return unreadable(name, namespace, error_text(error, READ_TIMEOUT_S))
