"""Rollout objects as both controllers take them: deploying, releasing and promoting them as a client does."""

from __future__ import annotations

import asyncio
import time
from typing import Any, Final

from attrs import field, frozen

from benchmarks.crowds import all_are, insist
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT, SERVICE, Object

PROMOTIONS: Final = 30
THINKS_S: Final = 0.5
"""Between a pause and its promotion, as when a person or a script has looked at the preview."""


@frozen
class Promotions:
    """How long each took, and how long the client's own write took of that, in seconds."""

    took_s: list[float] = field(factory=list[float])
    own_s: list[float] = field(factory=list[float])


async def deploy(api: Api, namespace: str, name: str, **blue_green: Any) -> None:
    """Creates a rollout of two pods, and its Service."""
    service = {"selector": {"app": name}, "ports": [{"port": 80}]}
    await insist(lambda: api.create(SERVICE, namespace, {"metadata": {"name": name}, "spec": service}))
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": {"app": name}},
        "template": {
            "metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"name": "shop", "image": "shop:v1"}]},
        },
        "strategy": {"blueGreen": {"activeService": name, "scaleDownDelaySeconds": 1, **blue_green}},
    }
    await insist(lambda: api.create(ROLLOUT, namespace, {"metadata": {"name": name}, "spec": spec}))


async def release(api: Api, namespace: str, name: str, version: str) -> None:
    """Declares another image."""
    template = {"spec": {"containers": [{"name": "shop", "image": f"shop:{version}"}]}}
    await insist(lambda: api.patch(ROLLOUT, namespace, name, {"spec": {"template": template}}))


async def all_reach(api: Api, namespace: str, phase: str) -> None:
    """Returns when all rollouts of the namespace have this phase, for what is declared now."""
    await all_are(api, ROLLOUT, namespace, lambda one: _is_in(one, phase))


async def promotions(api: Api, namespace: str) -> Promotions:
    """From the promote of a client to the moment at which the active Service selects the new revision."""
    await deploy(api, namespace, "promoted", autoPromotionEnabled=False)
    await _reaches(api, namespace, "Healthy")
    found = Promotions()
    for number in range(PROMOTIONS):
        await release(api, namespace, "promoted", f"v{number + 2}")
        wanted = (await _reaches(api, namespace, "Paused"))["status"]["currentPodHash"]
        await asyncio.sleep(THINKS_S)
        service = await api.get(SERVICE, namespace, "promoted")
        changes = api.watch(SERVICE, namespace, service["metadata"]["resourceVersion"], fields="metadata.name=promoted")
        began = time.monotonic()
        await api.patch(ROLLOUT, namespace, "promoted", {"status": {"pauseConditions": None}}, part="status")
        found.own_s.append(time.monotonic() - began)
        async for _, one in changes:
            if one["spec"]["selector"].get(HASH_LABEL) == wanted:
                break
        found.took_s.append(time.monotonic() - began)
        await changes.aclose()
        await _reaches(api, namespace, "Healthy")
    return found


async def _reaches(api: Api, namespace: str, phase: str) -> Object:
    while not _is_in(one := await api.get(ROLLOUT, namespace, "promoted"), phase):
        await asyncio.sleep(0.05)
    return one


def _is_in(one: Any, phase: str) -> bool:
    status = one.get("status") or {}
    return bool(status.get("phase") == phase and status["observedGeneration"] == str(one["metadata"]["generation"]))
