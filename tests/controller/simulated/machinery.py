"""What else runs in a cluster: pods that come and go with their ReplicaSets, and the addresses behind the Services."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, POD, REPLICA_SET, SERVICE, SERVICE_LABEL, Object
from bluegreen.backends.kubernetes.routers.service_selector import SLICE_CONTROLLER, SLICE_MANAGER
from tests.controller.simulated.server import Change, Refusal, Server

SOON_S: Final = 0.02
"""So long its controllers take to see something."""


class Machinery:
    """Drives a server's ReplicaSets, pods and EndpointSlices. An image says what its pods do: `shop:v7-ready-after-20`,
    `shop:v8-broken`."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._due = set[tuple[str, str, str]]()
        self._number = 0
        server.heard.append(self._heard)

    def _heard(self, change: Change) -> None:
        metadata = change.body["metadata"]
        namespace, name = metadata["namespace"], metadata["name"]
        if change.kind is REPLICA_SET and change.what != "DELETED":
            self._soon("replicas", namespace, name)
        elif change.kind is POD:
            for owner in metadata["ownerReferences"]:
                self._soon("replicas", namespace, owner["name"])
            for service in self._server.select(SERVICE, namespace):
                self._soon("addresses", namespace, service["metadata"]["name"])
        elif change.kind is SERVICE and change.what != "DELETED":
            self._soon("addresses", namespace, name)

    def _soon(self, what: str, namespace: str, name: str) -> None:
        """Once for however many changes."""
        if (what, namespace, name) in self._due:
            return
        self._due.add((what, namespace, name))
        act = self._mind_replicas if what == "replicas" else self._mind_addresses

        def now() -> None:
            self._due.discard((what, namespace, name))
            _unless_gone(lambda: act(namespace, name))

        asyncio.get_running_loop().call_later(SOON_S, now)

    def _mind_replicas(self, namespace: str, name: str) -> None:
        replica_set = self._server.get(REPLICA_SET, namespace, name)
        pods = list(self._pods(replica_set))
        wanted: int = replica_set["spec"]["replicas"]
        for _ in range(wanted - len(pods)):
            self._start(replica_set)
        for pod in sorted(pods, key=is_ready)[: max(len(pods) - wanted, 0)]:
            self._server.delete(POD, namespace, pod["metadata"]["name"])
        pods = list(self._pods(replica_set))
        ready, generation = sum(map(is_ready, pods)), replica_set["metadata"]["generation"]
        counts = {"readyReplicas": ready, "availableReplicas": ready, "fullyLabeledReplicas": len(pods)}
        status = {"replicas": len(pods), "observedGeneration": generation, **counts}
        self._server.patch(REPLICA_SET, namespace, name, {"status": status}, part="status")

    def _pods(self, replica_set: Object) -> Iterator[Object]:
        uid = replica_set["metadata"]["uid"]
        for pod in self._server.select(POD, replica_set["metadata"]["namespace"]):
            if pod["metadata"]["ownerReferences"][0]["uid"] == uid:
                yield pod

    def _start(self, replica_set: Object) -> None:
        self._number += 1
        metadata, template = replica_set["metadata"], replica_set["spec"]["template"]
        name, namespace = f"{metadata['name']}-{self._number}", metadata["namespace"]
        owner = {"kind": "ReplicaSet", "name": metadata["name"], "uid": metadata["uid"], "controller": True}
        about = {**template["metadata"], "name": name, "ownerReferences": [owner]}
        self._server.create(POD, namespace, {"metadata": about, "spec": template["spec"], "status": {}})
        self._run(namespace, name, template["spec"]["containers"][0]["image"])

    def _run(self, namespace: str, name: str, image: str) -> None:
        """Do the kubelet's work for a new pod."""
        if "broken" in image:
            return
        after = re.search(r"ready-after-(\d+)", image)

        def ready() -> None:
            said = {"type": "Ready", "status": "True", "lastTransitionTime": self._server.now().isoformat()}
            status = {"podIP": f"10.0.0.{self._number % 250}", "phase": "Running", "conditions": [said]}
            _unless_gone(lambda: self._server.patch(POD, namespace, name, {"status": status}, part="status"))

        asyncio.get_running_loop().call_later(float(after[1]) if after else 1.0, ready)

    def _mind_addresses(self, namespace: str, name: str) -> None:
        selector: dict[str, str] = self._server.get(SERVICE, namespace, name)["spec"].get("selector") or {}
        if not selector:  # then the addresses are somebody else's business, and stay as they are
            return
        labels = ",".join(f"{key}={value}" for key, value in selector.items())
        ready = sorted(one["metadata"]["uid"] for one in self._server.select(POD, namespace, labels) if is_ready(one))
        endpoints = [{"targetRef": {"uid": uid}, "conditions": {"ready": True}} for uid in ready]
        try:
            self._server.patch(ENDPOINT_SLICE, namespace, name, {"endpoints": endpoints})
        except Refusal:
            labelled = {SERVICE_LABEL: name, SLICE_MANAGER: SLICE_CONTROLLER}
            body = {"metadata": {"name": name, "labels": labelled}, "endpoints": endpoints}
            self._server.create(ENDPOINT_SLICE, namespace, body)


def is_ready(pod: Object) -> bool:
    """Whether the pod answers."""
    conditions = pod.get("status", {}).get("conditions", ())
    return any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)


def _unless_gone(act: Callable[[], Any]) -> None:
    """Something may have been deleted since it was seen."""
    try:
        act()
    except Refusal as no:
        if no.status != 404:
            raise
