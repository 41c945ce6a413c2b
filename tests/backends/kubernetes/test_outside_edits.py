"""Others edit what is ours while a release goes on: no gate is skipped, nobody is left without an answer by our
decision, and all is put right at the next look."""

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from attrs import evolve, frozen

from bluegreen import Engine, Healthy, Paused, RevisionId, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, SERVICE
from bluegreen.core.spec import RolloutPolicy, RouterSpec
from bluegreen.errors import RolloutDegraded
from bluegreen.ports import Backend
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop
from tests.backends.kubernetes.witness import REPLICAS, SOON_S, Witness, expose, version, witness
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


@frozen
class Release:
    """A shop whose revision `stable` has the traffic, while `other` runs beside it. An engine sees to both."""

    api: Api
    engine: Engine
    looking: Backend
    """Not the engine's own, which would believe that it has seen what somebody else looks at."""
    stable: RevisionId
    other: RevisionId
    seen: Witness

    @property
    def namespace(self) -> str:
        """Where it is."""
        return self.engine.rollout.namespace

    async def edit(self, name: str, spec: Any) -> None:
        """Somebody changes a Service."""
        await self.api.patch(SERVICE, self.namespace, name, {"spec": spec})

    async def leads(self) -> bool:
        """Live traffic is led to the stable revision, and all of that is there."""
        shown = {(await router.observe()).active for router in self.looking.routers}
        return shown == {self.stable} and await self.replicas(self.stable) == REPLICAS

    async def replicas(self, revision: RevisionId) -> int:
        """How many replicas of the revision are available."""
        try:
            body = await self.api.get(REPLICA_SET, self.namespace, f"shop-{revision}")
        except NotFound:
            return 0
        return int(body.get("status", {}).get("availableReplicas", 0))


@asynccontextmanager
async def released(
    cluster: Cluster, api: Api, caches: Informers, rollout: Rollout, *, waits: bool
) -> AsyncGenerator[Release]:
    """Two releases of the shop: the second one `waits` for a person, or else is live, and the first one kept."""
    strategy = {"scale_down_delay_seconds": 600, "auto_promotion_enabled": not waits}
    first, second = (
        evolve(rollout, strategy=version(rollout.namespace, 1, **strategy).strategy, template=one.template)
        for one in (rollout, version(rollout.namespace, 2))
    )
    async with (
        witness(cluster.kubeconfig, rollout.namespace) as seen,
        kubernetes.backend_for(first, Connection(api, caches)) as backend,
        kubernetes.backend_for(first, Connection(api, caches)) as looking,
        Engine(first, backend) as engine,
    ):
        old = await engine.apply(first)
        await engine.wait_for(Healthy, timeout_s=SOON_S)
        new = await engine.apply(second)
        await engine.wait_for(Paused if waits else Healthy, timeout_s=SOON_S)
        stable, other = (old, new) if waits else (new, old)
        yield Release(api, engine, looking, stable, other, seen)


async def point_it_by_hand(release: Release) -> None:
    """At the other revision, which is whole."""
    await release.edit("shop", {"selector": {HASH_LABEL: release.other}})


async def remove_the_hash(release: Release) -> None:
    """So that both revisions are selected."""
    await release.edit("shop", {"selector": {HASH_LABEL: None}})


async def empty_the_selector(release: Release) -> None:
    """So that nothing is selected."""
    await release.edit("shop", {"selector": None})


async def make_the_service_anew(release: Release) -> None:
    """As the manifest has it."""
    await release.api.delete(SERVICE, release.namespace, "shop")
    await shop.expose(release.api, release.namespace, "shop")


async def scale_the_live_revision_down(release: Release) -> None:
    """To nothing."""
    name = f"shop-{release.stable}"
    await release.api.patch(REPLICA_SET, release.namespace, name, {"spec": {"replicas": 0}})


EDITS: tuple[Callable[[Release], Awaitable[None]], ...] = (
    point_it_by_hand,
    remove_the_hash,
    empty_the_selector,
    make_the_service_anew,
    scale_the_live_revision_down,
)


@pytest.mark.parametrize("waits", [False, True], ids=["idle", "in mid-update"])
async def test_edits_of_live_traffic_are_undone_and_promote_nothing(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, waits: bool
) -> None:
    await expose(api, namespace)
    async with released(cluster, api, caches, version(namespace, 1), waits=waits) as release:
        for edit in EDITS:
            what = edit.__name__.replace("_", " ")
            release.seen.note(f"somebody's idea: {what}")
            await edit(release)
            await until(release.leads, f"live traffic is back after: {what}")
        phase = await release.engine.wait_for(Paused if waits else Healthy, timeout_s=SOON_S)
        assert phase.revision == (release.other if waits else release.stable)
        if waits:
            release.seen.note("a person promotes it")
            await release.engine.promote(release.other, by="ann")
            await release.engine.wait_for(Healthy, timeout_s=SOON_S)
    led = release.seen.led
    assert {*(led[:-1] if waits else led[1:])} == {release.stable}, str(release.seen)


async def test_without_the_preview_service_all_else_goes_on(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    async with released(cluster, api, caches, version(namespace, 1), waits=True) as release:
        await api.delete(SERVICE, namespace, "shop-preview")
        await release.engine.change(lambda rollout: evolve(rollout, replicas=REPLICAS + 1))

        async def grown() -> bool:
            return {await release.replicas(one) for one in (release.stable, release.other)} == {REPLICAS + 1}

        await until(grown, "both revisions have the replicas that are wanted now")
        await shop.expose(api, namespace, "shop-preview")

        async def previewed() -> bool:
            return (await release.looking.routers[0].observe()).preview == release.other

        await until(previewed, "the new preview Service shows the preview")
        await api.delete(SERVICE, namespace, "shop-preview")
        await release.engine.abort(release.other, by="ann")
        with pytest.raises(RolloutDegraded):
            await release.engine.wait_for(Healthy, timeout_s=SOON_S)
    assert release.seen.led == [release.stable]


async def test_a_revision_that_was_deleted_is_made_again_where_its_template_is_known(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    async with released(cluster, api, caches, version(namespace, 1), waits=False) as release:
        await api.delete(REPLICA_SET, namespace, f"shop-{release.stable}")
        await until(release.leads, "the live revision is there again")
    assert release.seen.led == [release.other, release.stable]


async def test_a_live_revision_that_is_deleted_during_a_pause_is_recreated(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    async with released(cluster, api, caches, version(namespace, 1), waits=True) as release:
        await api.delete(REPLICA_SET, namespace, f"shop-{release.stable}")
        await until(release.leads, "the live revision is there again")
        view = await release.engine.status()
    assert (view.phase, view.revision_numbers) == ("Paused", {release.stable: 1, release.other: 2})
    assert release.seen.led == [release.stable]


async def test_a_deleted_revision_that_no_process_has_seen_is_degraded_and_promotes_no_other(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    first = version(namespace, 1)
    async with released(cluster, api, caches, first, waits=True) as release:
        pass
    await api.delete(REPLICA_SET, namespace, f"shop-{release.stable}")
    async with kubernetes.backend_for(first, Connection(api, caches)) as backend, Engine(first, backend) as engine:

        async def told() -> bool:
            return "was deleted" in (await engine.wait_for(Paused, timeout_s=SOON_S)).message

        await until(told, "the record says that the live revision was deleted")
        view = await engine.status()
        assert (view.phase, view.layers[0].active) == ("Degraded", release.stable)
        await engine.promote(release.other, by="ann")
        await engine.wait_for(Healthy, timeout_s=SOON_S)


async def test_a_virtual_service_that_a_gitops_tool_overwrites_is_led_back(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    front = Shop(cluster, api, namespace, has_record=True)
    await front.open()
    options = {"virtualService": {"name": "shop", "previewRoutes": ["preview"]}, **SUBSETS}
    policy = RolloutPolicy((RouterSpec("istio", "mesh", options),), settle_seconds=0, drain_min_seconds=0)
    rollout = evolve(version(namespace, 1), policy=policy)
    async with released(cluster, api, caches, rollout, waits=True) as release:
        for _ in range(2):
            front.apply(front.virtual_service(), force=True)
            await until(release.leads, "live traffic is led to its revision again")
        paused = await release.engine.wait_for(Paused, timeout_s=SOON_S)
        assert paused.revision == release.other
    assert {*release.seen.led} == {release.stable}
