"""The proxy between one engine process and its backend: calls stall, are refused, or kill the process."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar, cast

from attrs import define, evolve, field

from bluegreen.backends.memory import NEVER
from bluegreen.core.actions import Action
from bluegreen.errors import BackendError, BluegreenError
from bluegreen.ports import Backend

T = TypeVar("T")
P = TypeVar("P")

_WRITES = (" point", " prepare", " ensure", " retire", " forget")


@define
class FaultProxy:
    """The faults of one engine process's calls; each field may be changed at any moment.

    Calls are named `layer edge point`, `workloads observe`, `records save`; a fault is for the next calls whose name
    contains its text. `stalls`: a call waits so many seconds, or until `released`. `kills_before`, `kills_after`: the
    n-th such call kills the process. `unreachable`: parts of the backend. `refused`: so many calls are refused.
    `lost_replies`: so many calls are carried out and fail all the same. `scheduler` decides when each call is made;
    None: at once.

    After `dead` no call is made. A write that is stalled when the engine gives it up, or dies, still lands, late: then
    `on_late_action` gets the action that `current_action` returned when the call began.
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

    async def call(self, name: str, do: Callable[[], Awaitable[T]]) -> T:
        """Makes one call. Raises what the call raises, and `BackendError` for one that a fault stops."""
        if self.dead:  # a process that was killed makes no call, even if nothing made it wait since
            await asyncio.sleep(NEVER)
        if self.scheduler is not None:
            scheduled: T = await self.scheduler(name, lambda: self._with_faults(name, do))
            return scheduled
        return await self._with_faults(name, do)

    async def _with_faults(self, name: str, do: Callable[[], Awaitable[T]]) -> T:
        faults = self.kills_before or self.stalls or self.unreachable or self.refused
        if not (faults or self.kills_after or self.lost_replies):
            return await do()  # as nearly always
        if is_nth(self.kills_before, name):
            await self._die()
        await self._stall(name, do)
        if any(name.startswith(f"{part} ") for part in self.unreachable):
            raise BackendError(f"{name}: connection refused")
        if _is_counted(self.refused, name):
            self.note(f"is refused {name}")
            raise BackendError(f"{name}: refused")
        result = await do()
        if is_nth(self.kills_after, name):
            await self._die()
        if _is_counted(self.lost_replies, name):
            self.note(f"hears nothing of {name}")
            raise BackendError(f"{name}: the connection broke before an answer came")
        return result

    def mend(self) -> None:
        """Ends all faults; stalled calls go on."""
        for one in (self.stalls, self.kills_before, self.kills_after, self.lost_replies):
            one.clear()
        self.unreachable.clear()
        self.released.set()

    async def _die(self) -> None:
        self.kill()
        await asyncio.sleep(NEVER)

    async def _stall(self, name: str, do: Callable[[], Awaitable[Any]]) -> None:
        for stall in [one for one in self.stalls if one[0] in name][:1]:
            self.stalls.remove(stall)
            self.note(f"stalls before {name} for {stall[1]:g} s")
            action = self.current_action()
            stalled = asyncio.create_task(self._released_after(stall[1]))
            try:
                await asyncio.shield(stalled)
            except asyncio.CancelledError:
                if name.endswith(_WRITES):
                    late = asyncio.create_task(self._land_late(stalled, name, do, action))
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
        self, stalled: asyncio.Task[None], name: str, do: Callable[[], Awaitable[Any]], action: Action | None
    ) -> None:
        await stalled
        try:
            await do()
        except BluegreenError as error:
            self.note(f"comes too late with {name}: {error}")
            return
        if action is not None:
            self.on_late_action(action)  # first: whatever is noted before it counts as somebody else's doing
        self.note(f"has made {name}, late")


def is_nth(waiting: list[tuple[str, int]], name: str) -> bool:
    """Counts the first entry down whose text is in the name. True when it was the last one; then the entry is gone."""
    for index, (part, times) in enumerate(waiting):
        if part in name:
            if times <= 1:
                del waiting[index]
                return True
            waiting[index] = (part, times - 1)
    return False


def _is_counted(left: list[tuple[str, int]], name: str) -> bool:
    """Whether an entry is for this call; it is then for one call less."""
    for index, (part, times) in enumerate(left):
        if part in name:
            left[index : index + 1] = [(part, times - 1)] if times > 1 else []
            return True
    return False


def with_faults(backend: Backend, proxy: FaultProxy) -> Backend:
    """The backend, with each call of each port passing through the proxy."""

    def port(inner: P, name: str) -> P:
        return cast("P", PortProxy(inner, proxy, name))

    return evolve(
        backend,
        workloads=port(backend.workloads, "workloads"),
        routers=tuple(port(one, f"layer {one.name}") for one in backend.routers),
        records=port(backend.records, "records"),
        metrics={name: port(one, f"metrics {name}") for name, one in backend.metrics.items()},
        hooks=port(backend.hooks, "hooks") if backend.hooks is not None else None,
    )


class PortProxy:
    """Any port, with its methods behind the proxy; what is no method, such as a router's name, is the port's own."""

    def __init__(self, port: Any, proxy: FaultProxy, name: str) -> None:
        self.port = port
        self._proxy = proxy
        self._name = name

    def __getattr__(self, name: str) -> Any:
        found = getattr(self.port, name)
        if not callable(found):
            return found

        async def call(*arguments: Any, **options: Any) -> Any:
            return await self._proxy.call(f"{self._name} {name}", lambda: found(*arguments, **options))

        return call

    async def changed(self) -> None:
        """As the port's own. It stands here because engines look in the class for it."""
        await self._proxy.call(f"{self._name} changed", self.port.changed)
