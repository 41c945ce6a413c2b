"""Holds back an engine's backend calls, so that a test script can stall the engine or run it one call at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from attrs import define, field

from bluegreen.core.actions import Action
from bluegreen.errors import BackendError, Conflict
from bluegreen.testing.scripts.transcript import Transcript, action_text
from bluegreen.testing.simulator.fault_proxy import FaultProxy

Operation = Callable[[], Awaitable[Any]]

SETTLE_ITERATIONS: Final = 100
"""The number of event loop iterations that is enough to finish all work that takes no virtual time."""


async def settle() -> None:
    """Yield to the event loop repeatedly, so that other tasks run as far as they can without the clock advancing."""
    for _ in range(SETTLE_ITERATIONS):
        await asyncio.sleep(0)


def call_named(text: str) -> str:
    """Translate the name that test scripts use for a backend call into the call's internal name.

    For example, scripts write `save` for saving the record, and the internal name is `records save`. Injected faults
    select calls by internal name. Raises `ValueError` for an unknown call.
    """
    verb, _, argument = text.partition(" ")
    match verb:
        case "point" | "prepare":
            return f"layer {argument} {verb}" if argument else verb
        case "look":
            target = argument.removeprefix("at ")
            return f"{target} observe" if target in ("workloads", "") else f"layer {target} observe"
        case "ensure" | "forget":
            return f"workloads {verb}"
        case "scale":
            return "workloads retire"
        case "measure":
            return f"metrics {argument} measure" if argument else "measure"
        case "load" | "save":
            return f"records {verb}"
        case _:
            raise ValueError(
                f"unknown call {text!r}; choose from: look at LAYER, look at workloads, load, save, point LAYER, "
                "prepare LAYER, ensure, scale down, forget, measure METRIC"
            )


def _call_text(call: str, action: Action | None) -> str:
    """Return the name that test scripts use for the backend call whose internal name is `call`.

    For example, a read of the router `edge` is `layer edge observe` internally, and `look at edge` in a script.
    """
    if action is not None:
        return action_text(action)
    target, _, verb = call.rpartition(" ")
    target = target.removeprefix("layer ").removeprefix("metrics ")
    match verb:
        case "observe":
            return f"look at {target}"
        case "load" | "save":
            return f"{verb} the record"
        case "start":
            return "run the hook"
        case _:
            return f"{verb} {target}"


@define
class PendingCall:
    """A backend call that is waiting for permission to run.

    `awaited` becomes False when the engine stops waiting for the reply, for example after a timeout. The test script
    can still let such a write take effect later.
    """

    name: str
    description: str
    operation: Operation
    action: Action | None = None
    permit: asyncio.Event = field(factory=asyncio.Event)
    timed_out: bool = False
    awaited: bool = True

    @property
    def is_read(self) -> bool:
        """Whether the call only reads."""
        return self.name.endswith((" observe", " load"))

    @property
    def is_action(self) -> bool:
        """Whether the call performs an action, such as scaling or routing, rather than a read or a record save."""
        return not self.is_read and self.name != "records save"


class CallScheduler:
    """Controls when the backend calls of the engine `who` run, so that a test script can reproduce a race.

    By default, calls run immediately. If `stepped` is set, each call waits until the script permits it. If
    `stall_before` is set, the engine stalls at the next call whose name contains that text, until `release` is called.
    Calls that poll or cancel a hook never wait.
    """

    def __init__(self, who: str, transcript: Transcript, proxy: FaultProxy, *, stepped: bool) -> None:
        self.pending: list[PendingCall] = []
        self.stepped = stepped
        self.stall_before = ""
        self._who = who
        self._transcript = transcript
        self._proxy = proxy
        proxy.scheduler = self.call

    async def call(self, name: str, operation: Operation) -> Any:
        """Run the backend call `operation`. If the test script has paused the engine, first wait for permission."""
        action = None
        if name.endswith((" point", " prepare", " ensure", " retire", " forget")):
            action = self._transcript.actions.get(self._who)
        description = self._transcript.translate(_call_text(name, action))
        if self.stall_before and self.stall_before in name:
            self._note(f"stalls before it can {description}")
            self.stepped = True
            self.stall_before = ""
        if not self.stepped or name.startswith(("hooks poll", "hooks cancel")):
            return await operation()
        if name.endswith(" changed"):  # a stepped engine gets no change notifications
            await asyncio.Event().wait()
        call = PendingCall(name, description, operation, action)
        self.pending.append(call)
        try:
            await call.permit.wait()
        except asyncio.CancelledError:
            call.awaited = False
            if call.is_read:
                self.pending.remove(call)
            raise
        if call.timed_out:
            raise BackendError("the call timed out")
        return await operation()

    def _note(self, text: str) -> None:
        self._transcript.note(text, self._who)

    async def permit(self, call: PendingCall) -> None:
        """Run a backend call that has been waiting for the test script's permission.

        If the engine has stopped waiting for the call, it still takes effect, but the engine never sees the reply.
        """
        self.pending.remove(call)
        if call.awaited:
            call.permit.set()
        else:
            try:
                await call.operation()
                if call.action is not None:
                    self._proxy.on_late_action(call.action)  # before the note, or it would count as an external change
                self._note(f"does {call.description}, late")
            except (Conflict, BackendError) as error:
                self._note(f"comes too late to {call.description}: {error}")
        await settle()

    async def time_out(self) -> None:
        """Report a timeout to the engine for each of its actions that is waiting for permission to run.

        The calls stay pending, so the test script can still let them take effect later.
        """
        for call in [call for call in self.pending if call.awaited and call.action is not None]:
            call.timed_out = True
            call.awaited = False
            call.permit.set()
        await settle()

    async def release(self) -> None:
        """Run all pending calls in order, and stop holding back new ones."""
        self.stepped = False
        self.stall_before = ""
        while self.pending:
            await self.permit(self.pending[0])
