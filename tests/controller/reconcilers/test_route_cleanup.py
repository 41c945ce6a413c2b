"""Istio's routes that no Rollout switches any more lead nobody to a revision that was never live."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    DESTINATION_RULE,
    HASH_LABEL,
    INSTANCE,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_LABEL,
    VIRTUAL_SERVICE,
)
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK, OWN_MARK, ROUTE_OWNERS, route_owners
from tests.controller.reconcilers.test_service_cleanup import NAME, Cluster, play


def pointed(cluster: Cluster, owner: str) -> dict[str, Any]:
    """A VirtualService that this Rollout has led to the live revision; the destination of its route."""
    revision = cluster.service()["spec"]["selector"][HASH_LABEL]
    subsets = [{"name": revision, "labels": {HASH_LABEL: revision}}]
    cluster.server.create(
        DESTINATION_RULE, NAME, {"metadata": {"name": "edge"}, "spec": {"host": "all", "subsets": subsets}}
    )
    led = {"host": "all", "subset": revision}
    metadata = {"name": "edge", "annotations": {ROUTE_OWNERS: f"all={owner}"}}
    cluster.server.create(
        VIRTUAL_SERVICE, NAME, {"metadata": metadata, "spec": {"http": [{"route": [{"destination": led}]}]}}
    )
    return led


def seen(cluster: Cluster) -> tuple[Any, str]:
    """Where the route leads, and who manages it."""
    one = cluster.server.get(VIRTUAL_SERVICE, NAME, "edge")
    return one["spec"]["http"][0]["route"][0]["destination"], route_owners(one).get("all", "")


def declare(cluster: Cluster, name: str, rule: str) -> None:
    """Create a Rollout that uses the VirtualService, and that this controller does not release."""
    router = {"istio": {"virtualService": {"name": "edge"}, "destinationRule": {"name": rule}}}
    spec = {"strategy": {"canary": {}}, "policy": {"routers": [router]}}
    cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": name, "labels": {INSTANCE: "other"}}, "spec": spec})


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
        declare(cluster, "heir", rule="edge")
        await asyncio.sleep(5)
        led = pointed(cluster, "gone")
        await asyncio.sleep(60)
        assert seen(cluster) == (led, "heir")

    play(scene)


def test_routes_to_a_rollout_that_runs_without_the_controller_keep_their_revision() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.server.create(CONFIG_MAP, NAME, {"metadata": {"name": record_name(NAME)}})
        destination = pointed(cluster, "gone")
        await asyncio.sleep(900)
        assert seen(cluster) == (destination, f"standalone/{NAME}")

    play(scene)


REVISIONS = {"cart": "aaaaaaaaaa", "till": "bbbbbbbbbb"}


def share(cluster: Cluster, annotations: dict[str, str]) -> None:
    """Create a VirtualService with one route that is split between the revisions of `cart` and `till`."""
    for name, revision in REVISIONS.items():
        labels = {ROLLOUT_LABEL: name, HASH_LABEL: revision}
        spec = {"host": f"{name}-all", "subsets": [{"name": revision, "labels": {HASH_LABEL: revision}}]}
        cluster.server.create(DESTINATION_RULE, NAME, {"metadata": {"name": name}, "spec": spec})
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": name, "image": name}]}}
        spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
        metadata = {"name": f"{name}-{revision}", "labels": labels}
        cluster.server.create(REPLICA_SET, NAME, {"metadata": metadata, "spec": spec})
    route = [{"destination": {"host": f"{name}-all", "subset": it}, "weight": 50} for name, it in REVISIONS.items()]
    metadata = {"name": "edge", "annotations": annotations}
    cluster.server.create(VIRTUAL_SERVICE, NAME, {"metadata": metadata, "spec": {"http": [{"route": route}]}})


async def pinned_after_deleting(cluster: Cluster, *names: str) -> list[str]:
    """Delete these Rollouts, and return the hosts whose destinations still have a subset."""
    await asyncio.sleep(5)
    for name in names:
        cluster.server.delete(ROLLOUT, NAME, name)
    await asyncio.sleep(5)
    route = cluster.server.get(VIRTUAL_SERVICE, NAME, "edge")["spec"]["http"][0]["route"]
    return [entry["destination"]["host"] for entry in route if "subset" in entry["destination"]]


@pytest.mark.parametrize(("deleted", "left"), [(["cart"], ["till-all"]), (["cart", "till"], [])])
@pytest.mark.parametrize(
    "annotations",
    [
        {ROUTE_OWNERS: "cart-all=cart,till-all=till"},
        {ROUTE_OWNERS: "cart-all=standalone/cart,till-all=till"},  # it has moved to the controller
        {ROUTE_OWNERS: "till-all=till", OWN_MARK: "till"},
        {OWN_MARK: "cart"},
        {ARGO_MARK: "till"},
    ],
)
def test_each_rollout_of_a_shared_virtual_service_has_its_own_routes_reset(annotations, deleted, left) -> None:
    async def scene(cluster: Cluster) -> None:
        for name in REVISIONS:
            declare(cluster, name, rule=name)
        share(cluster, annotations)
        assert await pinned_after_deleting(cluster, *deleted) == left

    play(scene)


@pytest.mark.parametrize(
    "annotations",
    [
        {ROUTE_OWNERS: "cart-all=cart,till-all=standalone/till"},
        {OWN_MARK: "standalone/till"},
        {ARGO_MARK: "cart"},
        {ROUTE_OWNERS: "cart-all=cart,till-all=cart", OWN_MARK: "standalone/till"},
    ],
)
def test_the_routes_of_a_program_with_its_own_record_store_are_never_reset(annotations) -> None:
    async def scene(cluster: Cluster) -> None:
        declare(cluster, "cart", rule="cart")
        share(cluster, annotations)
        assert await pinned_after_deleting(cluster, "cart") == ["till-all"]
        await asyncio.sleep(900)
        assert await pinned_after_deleting(cluster) == ["till-all"]

    play(scene)


@pytest.mark.parametrize("destination", [{"host": "cart-all", "subset": "aaaaaaaaaa"}, {"host": "cart-all-aaaaaaaaaa"}])
def test_a_route_is_reset_although_its_subset_or_service_is_already_deleted(destination) -> None:
    async def scene(cluster: Cluster) -> None:
        declare(cluster, "cart", rule="deleted")
        cluster.server.create(DESTINATION_RULE, NAME, {"metadata": {"name": "tls"}, "spec": {"host": "cart-all"}})
        metadata = {"name": "edge", "annotations": {ROUTE_OWNERS: "cart-all=cart"}}
        spec = {"http": [{"route": [{"destination": destination}]}]}
        cluster.server.create(VIRTUAL_SERVICE, NAME, {"metadata": metadata, "spec": spec})
        await pinned_after_deleting(cluster, "cart")
        assert seen(cluster)[0] == {"host": "cart-all"}

    play(scene)


@pytest.mark.parametrize("left", [None, "till-all=till"])
def test_an_owner_that_was_removed_by_hand_is_restored_so_that_its_routes_are_reset(left) -> None:
    async def scene(cluster: Cluster) -> None:
        for name in REVISIONS:
            declare(cluster, name, rule=name)
        share(cluster, {ROUTE_OWNERS: "cart-all=cart,till-all=till"})
        await asyncio.sleep(60)
        cluster.server.patch(VIRTUAL_SERVICE, NAME, "edge", {"metadata": {"annotations": {ROUTE_OWNERS: left}}})
        assert await pinned_after_deleting(cluster, "cart") == ["till-all"]

    play(scene)
