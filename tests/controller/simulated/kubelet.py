"""Runs simulated pods with the code of the test cluster's node, so that they crash and back off in the same way."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from bluegreen.backends.kubernetes.client.kinds import JOB, POD, Object
from bluegreen.controller.status.writer import merge_patch
from tests.cluster.node import scripted
from tests.cluster.node.pod import script
from tests.cluster.node.status import Container, status
from tests.controller.simulated.machinery import Machinery
from tests.controller.simulated.server import Change, Server

JOB_S = 1.0
"""The seconds after which every Job is complete."""


class Kubelet(Machinery):
    """Machinery whose pods obey the annotations that `tests.cluster.node` describes, and report their containers.

    The node reads `datetime.now`, so its timestamps follow virtual time only under `wall_clock.simulated`.
    """

    def __init__(self, server: Server) -> None:
        super().__init__(server)
        self._running: dict[tuple[str, str], tuple[_Pod, asyncio.Task[None]]] = {}

    def _run(self, namespace: str, name: str, image: str) -> None:
        pod = _Pod(self._server, self._server.get(POD, namespace, name), f"10.0.0.{self._number % 250}")
        self._running[namespace, name] = pod, asyncio.create_task(scripted.play(pod), name=f"pod {name}")

    def _heard(self, change: Change) -> None:
        super()._heard(change)
        key = change.body["metadata"]["namespace"], change.body["metadata"]["name"]
        if change.kind is JOB and change.what == "ADDED":
            asyncio.get_running_loop().call_later(JOB_S, self._complete, *key)
        elif change.kind is POD and change.what == "DELETED":
            self._running.pop(key)[1].cancel()
        elif change.kind is POD and key in self._running:
            self._running[key][0].see(change.body)

    def _complete(self, namespace: str, name: str) -> None:
        for job in list(self._server.select(JOB, namespace, name=name)):
            fails = script({"metadata": {}, **job["spec"]["template"]}).get("result") == "failure"
            at = self._server.now().isoformat()
            end = {"type": "Failed" if fails else "Complete", "status": "True", "lastTransitionTime": at}
            status = {"failed" if fails else "succeeded": 1, "conditions": [end]}
            self._server.patch(JOB, namespace, name, {"status": status})


class _Pod:
    """The part of the node's `Pod` that `scripted.play` uses."""

    restarts = 0
    policy = "Always"
    over = False

    def __init__(self, server: Server, seen: Object, address: str) -> None:
        self._server = server
        self._address = address
        self._edited = asyncio.Event()
        self.seen = seen
        self.deleted = asyncio.Event()

    @property
    def script(self) -> Mapping[str, str]:
        return script(self.seen)

    def see(self, seen: Object) -> None:
        if script(seen) != self.script:
            self._edited.set()
        self.seen = seen

    async def changed(self, within_s: float | None) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(within_s):
                await self._edited.wait()
        self._edited.clear()

    async def report(self, container: Container) -> None:
        before = self.seen["status"]
        after = status(self.seen, before, container, self._address, "10.0.1.1")
        # A merge patch replaces a list whole, so it would store the None that stands for a removed field.
        after["conditions"] = [{key: value for key, value in one.items() if value} for one in after["conditions"]]
        metadata = self.seen["metadata"]
        change = {"status": merge_patch(before, after)}
        self._server.patch(POD, metadata["namespace"], metadata["name"], change, "status")
