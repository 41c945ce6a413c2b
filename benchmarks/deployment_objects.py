"""The baseline of the cluster benchmarks: built-in Deployments, with a Service each."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Mapping
from functools import partial
from typing import Any, Final

from benchmarks.bulk import run_limited, wait_until_all, with_retries
from benchmarks.rollout_objects import create_service, workload_spec
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT

SURGE: Final = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}}
"""The strategy that is closest to a blue-green release: all new pods start before an old one stops."""
CLEANUP_S: Final = 5.0
"""Seconds to wait after an update, so that old pods terminate and Events are written before the next measurement."""


async def create_deployments(api: Api, names: Mapping[str, Collection[str]]) -> None:
    """Create a Deployment and a Service for each name in each namespace, and wait until all pods are available."""

    async def create(namespace: str, name: str) -> None:
        await create_service(api, namespace, name, app=name)
        body = {"metadata": {"name": name}, "spec": {**workload_spec(name, "v1"), "strategy": SURGE}}
        await with_retries(partial(api.create, DEPLOYMENT, namespace, body))

    await run_limited(create(namespace, name) for namespace in names for name in names[namespace])
    for namespace in names:
        await wait_until_all(api, DEPLOYMENT, namespace, _is_updated)
    await asyncio.sleep(CLEANUP_S)


async def update_deployments(api: Api, names: Mapping[str, Collection[str]], version: str) -> float:
    """Set a new image in all Deployments, and return the seconds until all their pods are replaced."""
    began = time.monotonic()
    await run_limited(
        with_retries(partial(api.patch, DEPLOYMENT, namespace, name, {"spec": workload_spec(name, version)}))
        for namespace in names
        for name in names[namespace]
    )
    for namespace in names:
        await wait_until_all(api, DEPLOYMENT, namespace, _is_updated)
    took_s = time.monotonic() - began
    await asyncio.sleep(CLEANUP_S)
    return took_s


def _is_updated(deployment: Any) -> bool:
    status = deployment.get("status", {})
    counts = {status.get(field) for field in ("replicas", "updatedReplicas", "availableReplicas")}
    observed = status.get("observedGeneration") == deployment["metadata"]["generation"]
    return bool(observed and counts == {deployment["spec"]["replicas"]})
