"""Hooks: steps of a release that this machine runs. A `command` is a program, a `webhook` a request to a server.

    async with hooks.connect(folder) as steps:
        backend = evolve(backend, hooks=steps)

What always holds
    - A step has a key (revision, attempt, hook). Whoever starts it again under its key starts nothing new.
    - A program begins at most once under its key, wherever the engine or the program is killed. One that was
      interrupted is not run again: nobody knows how far it came.
    - A webhook may be sent again after a crash, under the same idempotency key; its server makes it happen once.
    - Secrets reach a program by its environment and a server by headers, and are in no file or error of ours.

How a step travels
    The engine calls `start`, then `poll` until there is an outcome. `command` writes a folder for the key and starts
    `runner`, a process of its own that outlives the engine: it takes the mark, runs the program and writes down how it
    ended, which `poll` reads. `webhook` asks in a task of this process, until the server has a final answer.

Where to read on: `command`, `command.runner`, `webhook`; `command.process` starts and stops the runner, and reads the
end of an output.
"""

from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError
from bluegreen.hooks.command import CommandHooks
from bluegreen.hooks.webhook import WebhookHooks
from bluegreen.ports import Hooks

__all__ = ["HooksByKind", "LocalHooks", "connect", "with_webhooks"]


class HooksByKind:
    """Hooks of several kinds, each run by its own. Keeps the `Hooks` port.

    The first kind finds its steps by their key alone, whoever started them; others only know those they started.
    """

    def __init__(self, kinds: Mapping[str, Hooks]) -> None:
        self._kinds = dict(kinds)
        self._first = next(iter(self._kinds.values()))
        self._started: dict[Key, Hooks] = {}

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Starts it by its kind. Raises `PermanentBackendError` for one that is not known."""
        kind = hook.get("kind")
        if kind not in self._kinds:
            known = ", ".join(self._kinds)
            raise PermanentBackendError(f"hooks of the kind {kind!r} do not run here", remedy=f"there are: {known}")
        await self._kinds[kind].start(key, hook)
        self._started[key] = self._kinds[kind]

    async def poll(self, key: Key) -> Outcome | None:
        return await self._started.get(key, self._first).poll(key)

    async def cancel(self, key: Key) -> None:
        for one in reversed(self._kinds.values()):
            await one.cancel(key)

    async def close(self) -> None:
        """Ends the calls under way; programs and Jobs go on running."""
        for one in self._kinds.values():
            if isinstance(one, WebhookHooks):
                await one.close()


class LocalHooks(HooksByKind):
    """The hooks of one rollout, run from this machine.

    `folder` is the rollout's own, and has to live as long as its record: it says which programs ran. Nothing secret is
    written there by us, but it holds what the programs wrote.
    """

    def __init__(self, folder: Path | str | os.PathLike[str]) -> None:
        super().__init__({"command": CommandHooks(Path(folder).absolute()), "webhook": WebhookHooks()})


@asynccontextmanager
async def with_webhooks(kind: str, others: Hooks) -> AsyncGenerator[HooksByKind]:
    """Webhooks beside hooks of another kind (the Jobs of a cluster, for instance), closed at the end of the block."""
    steps = HooksByKind({kind: others, "webhook": WebhookHooks()})
    try:
        yield steps
    finally:
        await steps.close()


@asynccontextmanager
async def connect(folder: Path | str | os.PathLike[str]) -> AsyncGenerator[LocalHooks]:
    """The hooks of one rollout, closed at the end of the block; `folder` is as in `LocalHooks`."""
    steps = LocalHooks(folder)
    try:
        yield steps
    finally:
        await steps.close()


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
