"""The router `service` keeps every rule, and says what outsiders have done to its Services."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager, suppress
from uuid import uuid4

import pytest
from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, HASH_LABEL, POD, SERVICE, SERVICE_LABEL
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.kubernetes.routers.service_selector import NO_PODS, SLICE_MANAGER, UnusableService
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId, Service
from bluegreen.errors import BackendError, Conflict
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.backends.kubernetes.sample_requests import OTHER_RULES
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B, C = (RevisionId(letter * 10) for letter in "abc")
NAMES = {Slot.ACTIVE: "shop", Slot.PREVIEW: "shop-preview"}
SETTLE_S = 2.0
"""As `settleSeconds`: kube-proxy takes up to a second to follow, for it rests so long after each change."""


@pytest.fixture
async def case(api: Api, caches: Informers, namespace: str) -> AsyncIterator[router.RouterCase]:
    """Two Services before a pod of each revision."""

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        urls = {slot: await shop.expose(api, namespace, name) for slot, name in NAMES.items()}
        layer = RouterContext("service", shop.rollout(namespace))

        async def elsewhere(slot: Slot, revision: RevisionId) -> None:
            mark = {"annotations": {"kubernetes.io/change-cause": uuid4().hex}}  # or the same value would be no edit
            body = {"metadata": mark, "spec": {"selector": {HASH_LABEL: revision}}}
            await api.patch(SERVICE, namespace, NAMES[slot], body)

        async def answers(slot: Slot) -> RevisionId | None:
            service = await api.get(SERVICE, namespace, NAMES[slot])
            return await answered(urls[slot], service["spec"]["selector"].get(HASH_LABEL))

        @asynccontextmanager
        async def cut() -> AsyncGenerator[None]:
            with changed_access(api, server="https://127.0.0.1:1"):
                yield

        async with Informers(api) as others:
            trial, another = ServiceRouter(api, caches, layer), ServiceRouter(api, others, layer)
            yield router.RouterStage(trial, another, elsewhere, answers, cut)

    await shop.record(api, namespace)
    async with shop.answering(api, namespace, A, B, C):
        yield router.RouterCase(make, (Target(A), Target(B), Target(C)), shop.WITHIN_S, unknown_version="1")


async def answered(url: str, wanted: str | None) -> RevisionId | None:
    """Who answers a new connection: as soon as that is who should, or once the data plane has had its time.

    That nobody answers counts only after `SETTLE_S`: it is also so before kube-proxy has heard of a Service.
    """
    clock, due = asyncio.get_running_loop().time, None if wanted == NO_PODS else wanted
    early, late, found = clock() + (0 if due else SETTLE_S), clock() + shop.WITHIN_S, None
    async with ClientSession(connector=TCPConnector(force_close=True), timeout=ClientTimeout(total=1)) as http:
        while (found != due or clock() < early) and clock() < late:
            found = None
            with suppress(ClientError, TimeoutError):
                async with http.get(url) as reply:
                    found = reply.headers["X-Revision"]
            await asyncio.sleep(0.02)
    return RevisionId(found) if found else None


@pytest.mark.parametrize("rule", OTHER_RULES)
async def test_a_service_keeps_the_rule(rule: str, case: router.RouterCase) -> None:
    await router.check(rule, case)


@pytest.fixture
async def pointed(api: Api, caches: Informers, namespace: str) -> ServiceRouter:
    """A router whose two Services show the first revision, and are declared in its manifest."""
    await shop.record(api, namespace)
    for name in NAMES.values():
        await shop.expose(api, namespace, name, A)
    declared = tuple(Service(name, selector=shop.LABELS) for name in NAMES.values())
    return ServiceRouter(api, caches, RouterContext("service", shop.rollout(namespace, services=declared)))


async def edit(api: Api, namespace: str, name: str, selector: dict[str, str | None] | None) -> None:
    """Changes a selector as somebody with kubectl does."""
    await api.patch(SERVICE, namespace, name, {"spec": {"selector": selector}})


async def converged(router: ServiceRouter) -> bool:
    """What a look says of it."""
    return (await router.observe()).converged


async def point_back(router: ServiceRouter) -> RouterState:
    """What a look shows once the active slot was pointed at the first revision again."""
    await router.point(Slot.ACTIVE, A, if_version=(await router.observe()).version)
    return await router.observe()


async def test_a_revision_has_the_traffic_only_once_its_pods_are_behind_the_service(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    state = await pointed.observe()
    assert (state.active, state.converged) == (A, False)
    assert (state.note, state._reaches_nothing) == ("Service shop: no endpoint is ready yet", True)
    noticed = asyncio.create_task(pointed.changed())
    async with shop.answering(api, namespace, A):
        await asyncio.wait_for(noticed, 60)
        await until(lambda: converged(pointed))
    await api.delete(POD, namespace, f"shop-{A}")
    await shop.whole(api, namespace, A, 0)
    assert await converged(pointed), "pods come and go, and the selector stays in force"


async def test_addresses_that_a_mesh_of_clusters_adds_to_the_service_hold_nothing_up(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    labels = {SERVICE_LABEL: "shop", SLICE_MANAGER: "endpointslice-mesh-controller.cilium.io"}
    endpoints = [{"addresses": ["10.9.0.1"], "conditions": {"ready": True}}]
    body = {"metadata": {"name": "elsewhere", "labels": labels}, "addressType": "IPv4", "endpoints": endpoints}
    await api.create(ENDPOINT_SLICE, namespace, body)
    await until(pointed.observe, holds=lambda state: state.note.startswith("Service shop: no endpoint is ready yet ("))
    async with shop.answering(api, namespace, A):
        await until(lambda: converged(pointed))


async def test_a_service_with_a_stale_endpoint_does_not_count_as_reaching_nothing(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    uid = (await api.get(SERVICE, namespace, "shop"))["metadata"]["uid"]
    owners = [{"apiVersion": "v1", "kind": "Service", "name": "shop", "uid": uid}]
    # Without a manager's label, the slice counts as the Service's own, but Kubernetes does not correct it.
    metadata = {"name": "stale", "labels": {SERVICE_LABEL: "shop"}, "ownerReferences": owners}
    endpoints = [{"addresses": ["10.9.0.1"]}]
    await api.create(ENDPOINT_SLICE, namespace, {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints})
    await until(pointed.observe, holds=lambda state: "1 of 1 ready" in state.note)
    state = await pointed.observe()
    assert (state.converged, state._reaches_nothing) == (False, False)


async def test_a_preview_that_shows_nothing_has_no_pod_behind_it(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    async with shop.answering(api, namespace, A):
        await until(lambda: converged(pointed))
        preview = await api.get(SERVICE, namespace, "shop-preview")
        url = f"http://{preview['spec']['clusterIP']}:{preview['spec']['ports'][0]['port']}/"
        assert await answered(url, A) == A
        await pointed.point(Slot.PREVIEW, NOTHING, if_version=(await pointed.observe()).token(Slot.PREVIEW))
        assert await answered(url, None) is None
        state = await pointed.observe()
        assert (state.active, state.converged, state.preview) == (A, True, NOTHING)


@pytest.mark.parametrize(
    ("selector", "shown"),
    [
        ({HASH_LABEL: None}, EVERYTHING),
        (None, NOTHING),
        ({"app": "sorry"}, Foreign("pods with app: sorry")),
    ],
    ids=["without its hash it selects everything", "emptied it selects nothing", "it selects the pods of another"],
)
async def test_a_selector_that_somebody_broke_is_seen_and_mended(
    api: Api, namespace: str, pointed: ServiceRouter, selector: dict[str, str | None] | None, shown: Shown
) -> None:
    before = await pointed.observe()
    noticed = asyncio.create_task(pointed.changed())
    await edit(api, namespace, "shop", selector)
    await asyncio.wait_for(noticed, 60)
    state = await pointed.observe()
    assert (state.active, state.preview) == (shown, A)
    assert state.version != before.version
    assert (await point_back(pointed)).active == A
    mended = await api.get(SERVICE, namespace, "shop")
    assert mended["spec"]["selector"] == {**shop.LABELS, HASH_LABEL: A}


async def test_a_live_service_that_is_deleted_is_told_and_pointed_again_once_it_is_back(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    await pointed.observe()
    await api.delete(SERVICE, namespace, "shop")
    await asyncio.wait_for(pointed.changed(), 60)
    with pytest.raises(NotFound, match=f"the active Service {namespace}/shop does not exist: create it") as told:
        await pointed.observe()
    assert told.value.permanent, "a person has to act"
    noticed = asyncio.create_task(pointed.changed())
    await shop.expose(api, namespace, "shop")
    await asyncio.wait_for(noticed, 60)
    assert (await pointed.observe()).active == EVERYTHING
    assert (await point_back(pointed)).active == A


async def test_a_preview_service_that_is_deleted_holds_nothing_up(
    api: Api, namespace: str, pointed: ServiceRouter
) -> None:
    await api.delete(SERVICE, namespace, "shop-preview")
    state = await pointed.observe()
    assert (state.active, state.preview) == (A, NOTHING)
    assert "the preview Service" in state.note
    assert "the preview Service" in state._warning
    await pointed.point(Slot.ACTIVE, B, if_version=state.version)
    assert (await pointed.observe()).active == B
    with pytest.raises(BackendError, match="shop-preview does not exist: create it without a selector") as told:
        await pointed.point(Slot.PREVIEW, B, if_version=state.token(Slot.PREVIEW))
    assert not told.value.permanent
    noticed = asyncio.create_task(pointed.changed())
    await shop.expose(api, namespace, "shop-preview")
    await asyncio.wait_for(noticed, 60)
    with pytest.raises(Conflict):
        await pointed.point(Slot.PREVIEW, B, if_version=state.token(Slot.PREVIEW))
    await pointed.point(Slot.PREVIEW, B, if_version=(await pointed.observe()).token(Slot.PREVIEW))
    assert (await pointed.observe()).preview == B


async def test_a_service_that_cannot_be_this_rollouts_is_an_error_in_words(
    api: Api, caches: Informers, namespace: str
) -> None:
    await shop.expose(api, namespace, "shop", selector={"app": "sorry"})
    await shop.expose(api, namespace, "shop-preview")
    await shop.record(api, namespace, "cart")
    marks = {"metadata": {"annotations": {ARGO_MARK: "cart"}}}
    await api.patch(SERVICE, namespace, "shop-preview", marks)

    def watching(**options: str) -> ServiceRouter:
        return ServiceRouter(api, caches, RouterContext("service", shop.rollout(namespace), options))

    with pytest.raises(UnusableService, match="shop selects app: sorry, but the rollout's pods have app: shop"):
        await watching(active="shop").observe()
    with pytest.raises(UnusableService, match="shop-preview is managed by another Rollout, cart"):
        await watching(active="shop-preview").observe()
