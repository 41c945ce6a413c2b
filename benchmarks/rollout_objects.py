"""Deploy, release and promote Rollout objects as a client would, in a way that works with both controllers."""

from __future__ import annotations

import asyncio
import time
from functools import partial
from typing import Any, Final

from attrs import field, frozen

from benchmarks.bulk import wait_until_all, with_retries
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT, SERVICE, Object
from tests.support.waiting import until

PROMOTIONS: Final = 30
PROMOTE_DELAY_S: Final = 0.5
"""The seconds between a pause and its promotion, in which an operator or a script would check the preview."""


@frozen
class Promotions:
    """The duration of each promotion (`took_s`) and of the client's own write within it (`own_s`), in seconds."""

    took_s: list[float] = field(factory=list[float])
    own_s: list[float] = field(factory=list[float])


async def create_service(api: Api, namespace: str, name: str, *, app: str) -> None:
    """Create a Service that selects the pods of `app`."""
    spec = {"selector": {"app": app}, "ports": [{"port": 80}]}
    await with_retries(lambda: api.create(SERVICE, namespace, {"metadata": {"name": name}, "spec": spec}))


def workload_spec(name: str, version: str) -> dict[str, Any]:
    """Return the fields that a Rollout and a Deployment of two pods have in common."""
    return {
        "replicas": 2,
        "selector": {"matchLabels": {"app": name}},
        "template": {
            "metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"name": "shop", "image": f"shop:{version}"}]},
        },
    }


async def deploy(api: Api, namespace: str, name: str, **blue_green: Any) -> None:
    """Create a rollout with two pods, and its active and preview Services."""
    services = {"activeService": name, "previewService": f"{name}-preview"}
    for service in services.values():
        await create_service(api, namespace, service, app=name)
    strategy = {"blueGreen": {**services, "scaleDownDelaySeconds": 1, **blue_green}}
    spec = {**workload_spec(name, "v1"), "strategy": strategy}
    await with_retries(lambda: api.create(ROLLOUT, namespace, {"metadata": {"name": name}, "spec": spec}))


async def release(api: Api, namespace: str, name: str, version: str) -> None:
    """Start a release by setting a new image."""
    template = {"spec": {"containers": [{"name": "shop", "image": f"shop:{version}"}]}}
    await with_retries(lambda: api.patch(ROLLOUT, namespace, name, {"spec": {"template": template}}))


async def all_reach(api: Api, namespace: str, phase: str) -> None:
    """Wait until every rollout in the namespace has reached this phase for its current generation."""
    await wait_until_all(api, ROLLOUT, namespace, lambda rollout: _is_in(rollout, phase))


async def promotions(api: Api, namespace: str) -> Promotions:
    """Measure the time from a client's promote until the active Service selects the new revision, repeatedly."""
    await deploy(api, namespace, "promoted", autoPromotionEnabled=False)
    await _reaches(api, namespace, "Healthy")
    timings = Promotions()
    for number in range(PROMOTIONS):
        await release(api, namespace, "promoted", f"v{number + 2}")
        new_hash = (await _reaches(api, namespace, "Paused"))["status"]["currentPodHash"]
        await asyncio.sleep(PROMOTE_DELAY_S)
        service = await api.get(SERVICE, namespace, "promoted")
        changes = api.watch(SERVICE, namespace, service["metadata"]["resourceVersion"], fields="metadata.name=promoted")
        began = time.monotonic()
        await api.patch(ROLLOUT, namespace, "promoted", {"status": {"pauseConditions": None}}, part="status")
        timings.own_s.append(time.monotonic() - began)
        async for _, changed in changes:
            if changed["spec"]["selector"].get(HASH_LABEL) == new_hash:
                break
        timings.took_s.append(time.monotonic() - began)
        await changes.aclose()
        await _reaches(api, namespace, "Healthy")
    return timings


async def _reaches(api: Api, namespace: str, phase: str) -> Object:
    look = partial(api.get, ROLLOUT, namespace, "promoted")
    return await until(look, within_s=600, holds=lambda rollout: _is_in(rollout, phase), every_s=0.05)


def _is_in(rollout: Any, phase: str) -> bool:
    status = rollout.get("status") or {}
    return bool(status.get("phase") == phase and status["observedGeneration"] == str(rollout["metadata"]["generation"]))
