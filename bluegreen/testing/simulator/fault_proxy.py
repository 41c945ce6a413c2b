"""A proxy between a simulated bluegreen process and its backend. It can stall or fail calls, or kill the process."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, cast

from attrs import define, evolve, field

from bluegreen.backends.memory import NEVER
from bluegreen.core.actions import Action
from bluegreen.errors import BackendError, BluegreenError
from bluegreen.ports import Backend

_WRITES = (" point", " prepare", " ensure", " retire", " forget")


@define
class FaultProxy:
    """Injects faults into the backend calls of one engine process. Any field may be changed at any time.

    Each call is named after a component and an operation, such as `records save`, or `layer edge point` for a routing
    change on the router `edge`. Most faults are listed as `(substring, number)`, and apply to the next calls whose name
    contains the substring. For example, `refused=[("save", 3)]` refuses the next three saves.

    - `stalls`: the call waits for the given number of seconds, or until `released` is set.
    - `kills_before`, `kills_after`: the n-th matching call kills the process.
    - `unreachable`: the backend components whose calls fail.
    - `refused`: the given number of calls are refused.
    - `lost_replies`: the given number of calls take effect but still raise an error.
    - `scheduler`: decides when each call is made. None means immediately.

    Once `dead` is set, the process counts as killed and makes no more calls.

    If the engine gives up on a stalled write or dies, the write still takes effect when the stall ends, like a delayed
    request. The callback `on_late_action` then receives the engine action that the write belonged to. The proxy gets
    that action from the callback `current_action` when the stall begins.
    """

    note: Callable[[str], None]
    kill: Callable[[], None]
    stalls: list[tuple[str, float]] = field(factory=list[tuple[str, float]])
    kills_before: list[tuple[str, int]] = field(factory=list[tuple[str, int]])
    kills_after: list[tuple[str, int]] = field(factory=list[tuple[str, int]])
    lost_replies: list[tuple[str, int]] = field(factory=list[tuple[str, int]])
    refused: list[tuple[str, int]] = field(factory=list[tuple[str, int]])
    unreachable: set[str] = field(factory=set[str])
    released: asyncio.Event = field(factory=asyncio.Event)
    scheduler: Callable[[str, Callable[[], Awaitable[Any]]], Awaitable[Any]] | None = None
    dead: bool = False
    current_action: Callable[[], Action | None] = lambda: None
    on_late_action: Callable[[Action], None] = lambda _: None
    _late: set[asyncio.Task[None]] = field(factory=set[asyncio.Task[None]])

    async def call[T](self, name: str, operation: Callable[[], Awaitable[T]]) -> T:
        """Run the backend call `operation`, applying any faults that match its `name`, and return its result.

        Raises the call's own error, or `BackendError` for an injected fault.
        """
        if self.dead:  # a killed process makes no calls, even if it has not reached an await since it was killed
            await asyncio.sleep(NEVER)
        if self.scheduler is not None:
            scheduled: T = await self.scheduler(name, lambda: self._with_faults(name, operation))
            return scheduled
        return await self._with_faults(name, operation)

    async def _with_faults[T](self, name: str, operation: Callable[[], Awaitable[T]]) -> T:
        faults = self.kills_before or self.stalls or self.unreachable or self.refused
        if not (faults or self.kills_after or self.lost_replies):
            return await operation()  # the common case
        if is_nth(self.kills_before, name):
            await self._die()
        await self._stall(name, operation)
        if any(name.startswith(f"{part} ") for part in self.unreachable):
            raise BackendError(f"{name}: connection refused")
        if _consume_match(self.refused, name):
            self.note(f"has a call refused: {name}")
            raise BackendError(f"{name}: refused")
        result = await operation()
        if is_nth(self.kills_after, name):
            await self._die()
        if _consume_match(self.lost_replies, name):
            self.note(f"loses the reply to {name}")
            raise BackendError(f"{name}: the connection broke before an answer came")
        return result

    def mend(self) -> None:
        """Release stalled calls, and clear all faults except `refused`, a list that several proxies may share."""
        for faults in (self.stalls, self.kills_before, self.kills_after, self.lost_replies):
            faults.clear()
        self.unreachable.clear()
        self.released.set()

    async def _die(self) -> None:
        self.kill()
        await asyncio.sleep(NEVER)

    async def _stall(self, name: str, operation: Callable[[], Awaitable[Any]]) -> None:
        for stall in [entry for entry in self.stalls if entry[0] in name][:1]:
            self.stalls.remove(stall)
            self.note(f"stalls before {name} for {stall[1]:g} s")
            action = self.current_action()
            stalled = asyncio.create_task(self._released_after(stall[1]))
            try:
                await asyncio.shield(stalled)
            except asyncio.CancelledError:
                if name.endswith(_WRITES):
                    late = asyncio.create_task(self._land_late(stalled, name, operation, action))
                    self._late.add(late)
                    late.add_done_callback(self._late.discard)
                else:
                    stalled.cancel()
                raise

    async def _released_after(self, seconds: float) -> None:
        try:
            async with asyncio.timeout(seconds):
                await self.released.wait()
        except TimeoutError:
            pass

    async def _land_late(
        self, stalled: asyncio.Task[None], name: str, operation: Callable[[], Awaitable[Any]], action: Action | None
    ) -> None:
        await stalled
        try:
            await operation()
        except BluegreenError as error:
            self.note(f"comes too late with {name}: {error}")
            return
        if action is not None:
            self.on_late_action(action)  # before the note, or the trace would count the change as an external one
        self.note(f"completes {name} late")


def is_nth(countdowns: list[tuple[str, int]], name: str) -> bool:
    """Count one occurrence of the call or event `name`, and return True if a fault is due on this occurrence.

    Each entry of `countdowns` is `(substring, n)`. For example, `("save", 3)` is due on the third name that contains
    "save". The entry is then removed.
    """
    for index, (part, times) in enumerate(countdowns):
        if part in name:
            if times <= 1:
                del countdowns[index]
                return True
            countdowns[index] = (part, times - 1)
    return False


def _consume_match(countdowns: list[tuple[str, int]], name: str) -> bool:
    """Return True if a fault applies to the call `name`, and decrement that fault's remaining count.

    Each entry of `countdowns` is `(substring, n)`. For example, `("save", 3)` applies to the next three calls whose
    name contains "save".
    """
    for index, (part, times) in enumerate(countdowns):
        if part in name:
            countdowns[index : index + 1] = [(part, times - 1)] if times > 1 else []
            return True
    return False


def with_faults(backend: Backend, proxy: FaultProxy) -> Backend:
    """Return a copy of the backend in which every call goes through `proxy`, so that faults can be injected."""

    def port[P](inner: P, name: str) -> P:
        return cast("P", PortProxy(inner, proxy, name))

    return evolve(
        backend,
        workloads=port(backend.workloads, "workloads"),
        routers=tuple(port(router, f"layer {router.name}") for router in backend.routers),
        records=port(backend.records, "records"),
        metrics={name: port(provider, f"metrics {name}") for name, provider in backend.metrics.items()},
        hooks=port(backend.hooks, "hooks") if backend.hooks is not None else None,
    )


class PortProxy:
    """Wraps one backend component, such as a router, so that a `FaultProxy` can inject faults into its method calls.

    Attributes that are not methods, such as `name`, are returned unchanged.
    """

    def __init__(self, port: Any, proxy: FaultProxy, name: str) -> None:
        self.port = port
        self._proxy = proxy
        self._name = name

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self.port, name)
        if not callable(attribute):
            return attribute

        async def call(*arguments: Any, **options: Any) -> Any:
            return await self._proxy.call(f"{self._name} {name}", lambda: attribute(*arguments, **options))

        return call
