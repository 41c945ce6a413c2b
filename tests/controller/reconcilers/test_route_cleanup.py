"""Istio's routes that no Rollout switches any more lead nobody to a revision that was never live."""

from __future__ import annotations

import asyncio
from typing import Any

from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    DESTINATION_RULE,
    HASH_LABEL,
    INSTANCE,
    ROLLOUT,
    VIRTUAL_SERVICE,
    annotations_of,
)
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from tests.controller.reconcilers.test_service_cleanup import NAME, Cluster, play


def pointed(cluster: Cluster, owner: str) -> dict[str, Any]:
    """A VirtualService that this Rollout has led to the live revision; the destination of its route."""
    revision = cluster.service()["spec"]["selector"][HASH_LABEL]
    subsets = [{"name": revision, "labels": {HASH_LABEL: revision}}]
    cluster.server.create(
        DESTINATION_RULE, NAME, {"metadata": {"name": "edge"}, "spec": {"host": "all", "subsets": subsets}}
    )
    led = {"host": "all", "subset": revision}
    metadata = {"name": "edge", "annotations": {ARGO_MARK: owner}}
    cluster.server.create(
        VIRTUAL_SERVICE, NAME, {"metadata": metadata, "spec": {"http": [{"route": [{"destination": led}]}]}}
    )
    return led


def seen(cluster: Cluster) -> tuple[Any, str]:
    """Where the route leads, and who manages it."""
    one = cluster.server.get(VIRTUAL_SERVICE, NAME, "edge")
    return one["spec"]["http"][0]["route"][0]["destination"], annotations_of(one).get(ARGO_MARK, "")


def test_routes_that_a_policy_names_no_more_wait_until_no_preview_runs() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        led = pointed(cluster, NAME)
        await asyncio.sleep(60)
        assert seen(cluster) == (led, NAME)
        cluster.team.promote(NAME)
        await asyncio.sleep(60)
        assert cluster.replicas() == {"shop:v0": 0, "shop:v1": 2}
        assert seen(cluster) == ({"host": "all"}, "")

    play(scene)


def test_another_rollout_gets_the_routes_with_the_revision_in_them() -> None:
    async def scene(cluster: Cluster) -> None:
        layer = {"istio": {"virtualService": {"name": "edge"}}}
        spec = {"strategy": {"canary": {}}, "policy": {"routers": [layer]}}
        cluster.server.create(
            ROLLOUT, NAME, {"metadata": {"name": "heir", "labels": {INSTANCE: "other"}}, "spec": spec}
        )
        await asyncio.sleep(5)
        led = pointed(cluster, "gone")
        await asyncio.sleep(60)
        assert seen(cluster) == (led, "")

    play(scene)


def test_routes_to_a_rollout_that_runs_without_the_controller_keep_their_revision() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.server.create(CONFIG_MAP, NAME, {"metadata": {"name": record_name(NAME)}})
        destination = pointed(cluster, "gone")
        await asyncio.sleep(900)
        assert seen(cluster) == (destination, "")

    play(scene)
