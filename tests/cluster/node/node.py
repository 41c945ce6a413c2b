"""The node: it takes every pod of the cluster that has none, and attends to it until it is gone."""

from __future__ import annotations

import asyncio
import itertools
import logging
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import define, field

from tests.cluster.node.client import PATCH, Client, Object, Refusal
from tests.cluster.node.logs import log_name, logs_served
from tests.cluster.node.pod import Pod, script
from tests.cluster.node.real import Program
from tests.cluster.node.scripted import play
from tests.cluster.node.status import now

HOST: Final = "10.244.255.254"
"""The node's own address."""
_LOG: Final = logging.getLogger(__name__)


@define(eq=False)
class Node:
    """Scheduler and kubelet of a cluster with one node."""

    client: Client
    name: str
    logs: Path
    """The folder where the output of real pods goes."""
    _pods: dict[str, Pod] = field(factory=dict[str, Pod])
    _tasks: dict[str, asyncio.Task[None]] = field(factory=dict[str, asyncio.Task[None]])
    _taken: dict[str, str] = field(factory=dict[str, str])
    """Whose address each is, by the pod's uid."""
    _numbers: itertools.cycle[int] = field(factory=lambda: itertools.cycle(range(1, 0xFF00)))
    """Of the addresses to give next; the last 256 are for others."""

    async def run(self) -> None:
        """Attends to pods for ever; cancelled, it ends every process that it has started."""
        try:
            async with logs_served(HOST, self.logs, self._is_running) as port:
                await self._register(port)
                async for what, pod in self.client.follow("/api/v1/pods"):
                    self._take(what, pod)
        finally:
            tasks = list(self._tasks.values())
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _is_running(self, namespace: str, name: str) -> bool:
        path = f"/api/v1/namespaces/{namespace}/pods/{name}"
        return any(pod.path == path and not pod.over for pod in self._pods.values())

    async def _register(self, port: int) -> None:
        with suppress(Refusal):  # it is there
            await self.client.call("POST", "/api/v1/nodes", {"metadata": {"name": self.name}})
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "lastTransitionTime": now()}
        room = {"cpu": "1000", "memory": "4Ti", "pods": "60000"}
        status: Object = {
            "addresses": [{"type": "InternalIP", "address": HOST}],
            "conditions": [ready],
            "capacity": room,
            "allocatable": room,
            "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
        }
        await self.client.call("PATCH", f"/api/v1/nodes/{self.name}/status", {"status": status}, content=PATCH)

    def _take(self, what: str, seen: Object) -> None:
        uid = seen["metadata"]["uid"]
        if what == "DELETED":
            self._forget(uid)
            return
        if address := seen.get("status", {}).get("podIP"):
            self._taken[address] = uid
        if seen["spec"].get("nodeName", self.name) != self.name:
            return
        pod = self._pods.get(uid)
        if pod is None:
            pod = self._pods[uid] = Pod(self.client, seen, self.name, HOST)
            self._begin(uid, pod)
        elif _runs(script(seen)) != _runs(pod.script):
            self._tasks[uid].cancel()
            self._begin(uid, pod)
        pod.see(seen)

    def _begin(self, uid: str, pod: Pod) -> None:
        self._tasks[uid] = asyncio.create_task(self._attend(uid, pod), name=pod.path)

    def _forget(self, uid: str) -> None:
        pod = self._pods.pop(uid, None)
        if pod is None:
            return
        self._tasks.pop(uid).cancel()
        self._log_of(pod).unlink(missing_ok=True)
        if self._taken.get(pod.address) == uid:
            del self._taken[pod.address]

    async def _attend(self, uid: str, pod: Pod) -> None:
        try:
            if not pod.bound.is_set():
                await self._schedule(pod)
            # A kubelet also learns of its pods from the watch. Until then, the API server's cache may have the pod
            # without a node, and such a pod is deleted without a grace period, while its process would still run.
            await pod.bound.wait()
            pod.address = pod.address or pod.seen.get("status", {}).get("podIP") or self._free_address(uid)
            await (Program(pod, self._log_of(pod)).run() if _runs(pod.script) else play(pod))
        except Exception:
            _LOG.exception("%s is left alone", pod.path)

    async def _schedule(self, pod: Pod) -> None:
        """Binds the pod to this node, once its script lets it be scheduled."""
        while pod.script.get("fate") == "unschedulable":
            message = "0/1 nodes are available: 1 Insufficient cpu."
            condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
            status = {"conditions": [condition | {"lastTransitionTime": now()}]}
            await pod.patch(status)
            await pod.changed(None)
        target = {"apiVersion": "v1", "kind": "Node", "name": self.name}
        binding = {"metadata": {"name": pod.seen["metadata"]["name"]}, "target": target}
        await pod.call("POST", "/binding", binding)

    def _free_address(self, uid: str) -> str:
        for number in self._numbers:
            address = f"10.244.{number >> 8}.{number & 255}"
            if self._taken.setdefault(address, uid) == uid:
                return address
        raise AssertionError("a cycle has no end")

    def _log_of(self, pod: Pod) -> Path:
        meta = pod.seen["metadata"]
        return self.logs / log_name(meta["namespace"], meta["name"])


def _runs(script: Mapping[str, str]) -> bool:
    """Whether the pod's command runs now: a fate befalls a real pod, too, and ends its process."""
    return script.get("run") == "true" and not script.get("fate")
