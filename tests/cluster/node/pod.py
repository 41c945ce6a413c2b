"""One pod of this node: what the API server last said of it, and what it is told."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from attrs import Factory, define, field

from tests.cluster.node.client import JSON, PATCH, Client, Object, Refusal
from tests.cluster.node.status import Container, closed_gates, status

PREFIX: Final = "test.bluegreen.dev/"
_UNITS_S: Final = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


@define(eq=False)
class Pod:
    """A pod that is bound to this node."""

    client: Client
    seen: Object
    """As the watch had it last."""
    node: str
    host: str
    """The node's own address."""
    address: str = ""
    bound: asyncio.Event = field(factory=asyncio.Event)
    """The watch has shown it with a node."""
    deleted: asyncio.Event = field(factory=asyncio.Event)
    """Somebody wants it gone, and its grace period runs."""
    _bell: asyncio.Event = field(factory=asyncio.Event)
    _status: Object = Factory(lambda self: self.seen.get("status", {}), takes_self=True)
    _writing: asyncio.Lock = field(factory=asyncio.Lock)

    @property
    def path(self) -> str:
        """Where the API server has it."""
        meta = self.seen["metadata"]
        return f"/api/v1/namespaces/{meta['namespace']}/pods/{meta['name']}"

    @property
    def policy(self) -> str:
        """Its restartPolicy."""
        return str(self.seen["spec"].get("restartPolicy", "Always"))

    @property
    def grace_s(self) -> float:
        """How long it has to end, once it shall."""
        default = self.seen["spec"].get("terminationGracePeriodSeconds", 30)
        return float(self.seen["metadata"].get("deletionGracePeriodSeconds", default))

    @property
    def restarts(self) -> int:
        """How often its container was started again."""
        return max((one["restartCount"] for one in self._status.get("containerStatuses", ())), default=0)

    @property
    def over(self) -> bool:
        """It has ended for good."""
        return self._status.get("phase") in ("Succeeded", "Failed")

    @property
    def script(self) -> Mapping[str, str]:
        """Its annotations for this node, without their prefix."""
        return script(self.seen)

    def see(self, seen: Object) -> None:
        """Takes a newer version of the object."""
        before = self.script, closed_gates(self.seen)
        self.seen = seen
        if seen["spec"].get("nodeName"):
            self.bound.set()
        if seen["metadata"].get("deletionTimestamp"):
            self.deleted.set()
        if self.deleted.is_set() or before != (self.script, closed_gates(seen)):
            self._bell.set()

    async def changed(self, within_s: float | None) -> None:
        """Returns when its script has changed, or it is to go, or the time is up."""
        with suppress(TimeoutError):
            async with asyncio.timeout(within_s):
                await self._bell.wait()
        self._bell.clear()

    async def report(self, container: Container, *, over: bool = False) -> None:
        """Tells the API server what the containers do, unless it knows. `over`: none will be started again."""
        async with self._writing:
            new = status(self.seen, self._status, container, self.address, self.host, over=over)
            if new == self._status or self.over:
                return
            await self.patch(new)
            self._status = new

    async def patch(self, status: Object) -> None:
        """Changes a part of its status."""
        body = {"metadata": {"uid": self.seen["metadata"]["uid"]}, "status": status}
        await self.call("PATCH", "/status", body, content=PATCH)

    async def remove(self) -> None:
        """Lets the API server forget it: nothing of it runs any more."""
        await self.call("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.seen["metadata"]["uid"]}})

    async def call(self, method: str, part: str, body: Object, *, content: str = JSON) -> None:
        """Asks for something about it; nothing happens when it is gone by now, and the watch will say so."""
        try:
            await self.client.call(method, self.path + part, body, content=content)
        except Refusal as refusal:
            if refusal.status not in (404, 409):
                raise


def script(pod: Object) -> Mapping[str, str]:
    """What a pod's annotations tell this node, without their prefix."""
    annotations = pod["metadata"].get("annotations") or {}
    return {key.removeprefix(PREFIX): value for key, value in annotations.items() if key.startswith(PREFIX)}


def duration_s(text: str) -> float:
    """Seconds in a duration as Go writes it: `1m30s`, `500ms`. (The package's own reader takes a second to import.)"""
    return sum(float(number) * _UNITS_S[unit] for number, unit in re.findall(r"([\d.]+)(ms|s|m|h)", text))
