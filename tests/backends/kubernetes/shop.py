"""A shop in a namespace: its rollout, its two Services, and pods of some revisions that say which one they are."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    ENDPOINT_SLICE,
    HASH_LABEL,
    POD,
    REPLICA_SET,
    SERVICE,
    SERVICE_LABEL,
    Object,
)
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from tests.backends.kubernetes import server
from tests.support.waiting import until

LABELS = {"app": "shop"}
WITHIN_S = 60.0
"""So long a busy machine may take for anything. When all is well nobody waits for it."""


def rollout(namespace: str, **changes: Any) -> Rollout:
    """The rollout whose pods these are."""
    given: dict[str, Any] = {
        "name": "shop",
        "namespace": namespace,
        "strategy": BlueGreen(active_service="shop", preview_service="shop-preview"),
        "template": {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}},
    }
    return Rollout(**{**given, **changes})


async def expose(api: Api, namespace: str, name: str, revision: str = "", **spec: Any) -> str:
    """A Service in front of the shop's pods, or those of one revision; its address."""
    selector = {**LABELS, HASH_LABEL: revision} if revision else LABELS
    ports = [{"port": 80, "targetPort": server.PORT}]
    body = {"metadata": {"name": name}, "spec": {"selector": selector, "ports": ports, **spec}}
    made = await api.create(SERVICE, namespace, body)
    return f"http://{made['spec']['clusterIP']}/"


async def with_addresses(api: Api, namespace: str, *services: str) -> None:
    """Waits until each of these Services has a ready address: until then a gateway that leads there has nobody."""

    async def there() -> bool:
        slices, _ = await api.list(ENDPOINT_SLICE, namespace)
        ready = [one for one in slices if any(each["conditions"]["ready"] for each in one.get("endpoints") or ())]
        return {one["metadata"]["labels"][SERVICE_LABEL] for one in ready} >= set(services)

    await until(there)


async def pods_of(api: Api, namespace: str, revision: str) -> list[Object]:
    """The pods of a revision that are ready and not about to go."""
    found, _ = await api.list(POD, namespace, labels=f"{HASH_LABEL}={revision}")
    return [one for one in found if not one["metadata"].get("deletionTimestamp") and _ready(one)]


def _ready(pod: Object) -> bool:
    conditions = pod.get("status", {}).get("conditions", ())
    return any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)


async def record(api: Api, namespace: str, name: str = "shop") -> None:
    """The record of a rollout that is driven without a Rollout object: a controller would release its Services else."""
    await api.create(CONFIG_MAP, namespace, {"metadata": {"name": record_name(name)}})


@asynccontextmanager
async def answering(api: Api, namespace: str, *revisions: RevisionId) -> AsyncGenerator[None]:
    """A pod for each revision, in whose name this process answers."""
    for revision in revisions:
        labels = {**LABELS, HASH_LABEL: revision}
        container = {"name": "shop", "image": "shop:v1"}
        body = {"metadata": {"name": f"shop-{revision}", "labels": labels}, "spec": {"containers": [container]}}
        await api.create(POD, namespace, body)
    async with AsyncExitStack() as stack:
        for revision in revisions:
            await whole(api, namespace, revision, 1)
            pod = (await pods_of(api, namespace, revision))[0]
            serving = server.Server(revision).serve
            listening = await asyncio.start_server(serving, pod["status"]["podIP"], server.PORT)
            stack.callback(listening.close)
        yield


def template(*how: str, image: str = "shop:v1") -> dict[str, Any]:
    """Of pods that are processes of their own, and answer in the name of their revision. `how`: see `server`."""
    field = {"fieldPath": f"metadata.labels['{HASH_LABEL}']"}
    container = {
        "name": "shop",
        "image": image,
        "command": [sys.executable, "-S", str(Path(server.__file__)), "$(REVISION)", *how],
        "ports": [{"containerPort": server.PORT}],
        "env": [{"name": "REVISION", "valueFrom": {"fieldRef": field}}],
        "readinessProbe": {"tcpSocket": {"port": server.PORT}, "periodSeconds": 1},
    }
    return {
        "metadata": {"labels": LABELS, "annotations": {"test.bluegreen.dev/run": "true"}},
        "spec": {"containers": [container], "terminationGracePeriodSeconds": 5},
    }


async def run(api: Api, namespace: str, revision: RevisionId, replicas: int, *how: str) -> None:
    """A ReplicaSet of such pods; returns once all of them are ready."""
    made = template(*how)
    labels = made["metadata"]["labels"] = {**LABELS, HASH_LABEL: revision}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": made}
    await api.create(REPLICA_SET, namespace, {"metadata": {"name": f"shop-{revision}"}, "spec": spec})
    await whole(api, namespace, revision, replicas)


async def whole(api: Api, namespace: str, revision: RevisionId, replicas: int) -> None:
    """Waits until the revision has so many ready pods."""
    await until(lambda: pods_of(api, namespace, revision), holds=lambda pods: len(pods) == replicas)
