"""Decides when the calls of one engine are made: for an engine that is stepped, and for one that stalls."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from attrs import define, field

from bluegreen.core.actions import Action
from bluegreen.errors import BackendError, Conflict
from bluegreen.testing.scripts.transcript import Transcript, action_text
from bluegreen.testing.simulator.fault_proxy import FaultProxy

Do = Callable[[], Awaitable[Any]]

TURNS: Final = 100
"""So many turns of the loop are enough for all that takes no time."""


async def settle() -> None:
    """Lets everything happen that takes no time."""
    for _ in range(TURNS):
        await asyncio.sleep(0)


def call_named(words: str) -> str:
    """A part of the name of a call (as `backends.memory` names them) for the words of a script: `point edge`."""
    verb, _, about = words.partition(" ")
    match verb:
        case "point" | "prepare":
            return f"layer {about} {verb}" if about else verb
        case "look":
            what = about.removeprefix("at ")
            return f"{what} observe" if what in ("workloads", "") else f"layer {what} observe"
        case "ensure" | "forget":
            return f"workloads {verb}"
        case "scale":
            return "workloads retire"
        case "measure":
            return f"metrics {about} measure" if about else "measure"
        case "load" | "save":
            return f"records {verb}"
        case _:
            raise ValueError(
                f"no call {words!r}; there are: look at LAYER, look at workloads, load, save, point LAYER, "
                "prepare LAYER, ensure, scale down, forget, measure METRIC"
            )


def _call_text(call: str, action: Action | None) -> str:
    """A call as scripts name it."""
    if action is not None:
        return action_text(action)
    what, _, verb = call.rpartition(" ")
    what = what.removeprefix("layer ").removeprefix("metrics ")
    match verb:
        case "observe":
            return f"look at {what}"
        case "load" | "save":
            return f"{verb} the record"
        case "start":
            return "run the hook"
        case _:
            return f"{verb} {what}"


@define
class PendingCall:
    """A call that waits for its permit. `awaited`: the engine still waits for the answer; a write may land later."""

    name: str
    words: str
    do: Do
    action: Action | None = None
    permit: asyncio.Event = field(factory=asyncio.Event)
    unanswered: bool = False
    awaited: bool = True

    @property
    def is_read(self) -> bool:
        """It changes nothing."""
        return self.name.endswith((" observe", " load"))

    @property
    def is_action(self) -> bool:
        """It carries out what was decided."""
        return not self.is_read and self.name != "records save"


class CallScheduler:
    """Makes the calls that pass through the proxy of the engine `who`: at once, or when a script permits them.

    `stepped`: every call waits for a permit. `stall_before` (part of a call's name): every call does from the next such
    one on, until `release`. Polls and cancellations of hooks never wait.
    """

    def __init__(self, who: str, transcript: Transcript, proxy: FaultProxy, *, stepped: bool) -> None:
        self.pending: list[PendingCall] = []
        self.stepped = stepped
        self.stall_before = ""
        self._who = who
        self._transcript = transcript
        self._proxy = proxy
        proxy.scheduler = self.call

    async def call(self, name: str, do: Do) -> Any:
        """Makes the call: at once, or once it is permitted."""
        action = None
        if name.endswith((" point", " prepare", " ensure", " retire", " forget")):
            action = self._transcript.actions.get(self._who)
        words = self._transcript.translate(_call_text(name, action))
        if self.stall_before and self.stall_before in name:
            self._note(f"stalls before it can {words}")
            self.stepped = True
            self.stall_before = ""
        if not self.stepped or name.startswith(("hooks poll", "hooks cancel")):
            return await do()
        if name.endswith(" changed"):  # it notices nothing by itself
            await asyncio.Event().wait()
        one = PendingCall(name, words, do, action)
        self.pending.append(one)
        try:
            await one.permit.wait()
        except asyncio.CancelledError:
            one.awaited = False
            if one.is_read:
                self.pending.remove(one)
            raise
        if one.unanswered:
            raise BackendError("no answer came")
        return await do()

    def _note(self, what: str) -> None:
        self._transcript.note(what, self._who)

    async def permit(self, one: PendingCall) -> None:
        """Makes the call now; one that its engine has given up lands late, and nobody gets its answer."""
        self.pending.remove(one)
        if one.awaited:
            one.permit.set()
        else:
            try:
                await one.do()
                if one.action is not None:
                    self._proxy.on_late_action(one.action)  # first: what is noted before it counts as somebody else's
                self._note(f"does {one.words}, late")
            except (Conflict, BackendError) as error:
                self._note(f"comes too late to {one.words}: {error}")
        await settle()

    async def time_out(self) -> None:
        """The engine stops waiting for its writes; they may land later."""
        for one in [one for one in self.pending if one.awaited and one.action is not None]:
            one.unanswered = True
            one.awaited = False
            one.permit.set()
        await settle()

    async def release(self) -> None:
        """Makes the calls that wait, in the order in which they came; from now on none waits."""
        self.stepped = False
        self.stall_before = ""
        while self.pending:
            await self.permit(self.pending[0])
