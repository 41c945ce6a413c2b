"""`connect` gives a program everything that `bluegreen run` has, also on the program's own API client."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web
from aiohttp.test_utils import TestServer
from attrs import evolve
from kubernetes_asyncio import client, config

from bluegreen import Engine, Healthy, Paused, load
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, LEASE, REPLICA_SET, SERVICE
from bluegreen.backends.kubernetes.rbac_manifest import RIGHTS, rules_of
from bluegreen.core.spec import Analysis, Hook, HookPoint, Metric, RouterSpec
from bluegreen.errors import SpecError
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.embedding import QUICK, allow, declared, names_of
from tests.backends.kubernetes.jobs.support import job
from tests.cluster.cluster import Cluster, token

pytestmark = [pytest.mark.real, pytest.mark.cluster]


class One:
    async def measure(self, query: Mapping[str, Any]) -> int:
        return 1


async def test_a_later_rollout_uses_providers_hooks_and_a_service_that_the_first_did_not(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    requests: list[str] = []

    async def answer(request: web.Request) -> web.Response:
        requests.append(request.path)
        return web.json_response(1)

    app = web.Application()
    app.router.add_route("*", "/{name}", answer)
    first = declared(namespace)
    own: dict[str, Any] = {}
    async with (
        TestServer(app) as server,
        kubernetes.connect(first, kubeconfig=str(cluster.kubeconfig), metrics=own) as backend,
    ):
        assert [await names_of(api, kind, namespace) for kind in (SERVICE, CONFIG_MAP, LEASE)] == [[], [], []]
        own["mine"] = One()
        metrics = (
            Metric("built-in", "web", {"url": str(server.make_url("/metric"))}, "result == 1"),
            Metric("own", "mine", {}, "result == 1"),
            Metric("job", "job", job("true"), "result.succeeded"),
        )
        webhook = Hook("tell", HookPoint.BEFORE_PROMOTION, "webhook", {"url": str(server.make_url("/hook"))})
        second = declared(
            namespace,
            "shop:v2",
            policy=evolve(QUICK, hooks=(webhook,)),
            preview_service="shop-preview",
            pre_promotion_analysis=Analysis(metrics),
            auto_promotion_enabled=False,
        )
        async with Engine(first, backend) as engine:
            await engine.apply(first)
            await engine.wait_for(Healthy, timeout_s=60)
            revision = await engine.apply(second)
            await engine.wait(lambda record: getattr(record.phase, "gate", "") == "promotion" or None, "analysed", 60)
            preview = await api.get(SERVICE, namespace, "shop-preview")
            assert preview["spec"]["selector"] == {**shop.LABELS, HASH_LABEL: revision}
            load_test: Any = backend.metrics["load"]
            assert load_test._context.services["shop-preview"] == f"http://{preview['spec']['clusterIP']}:80"
            await engine.promote(revision, by="test")
            await engine.wait_for(Healthy, timeout_s=60)
    assert requests == ["/metric", "/hook"]


async def test_a_service_is_created_as_its_manifest_declares_it_and_is_not_changed_later(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    documents = list(yaml.safe_load_all((Path(__file__).parents[3] / "examples" / "minimal.yaml").read_text()))
    for document in documents:
        document["metadata"]["namespace"] = namespace
        if document["kind"] == "Service":
            document["metadata"]["annotations"] = {"team": "shop"}
            document["spec"]["sessionAffinity"] = "ClientIP"
    (tmp_path / "shop.yaml").write_text(yaml.safe_dump_all(documents))
    rollout = load(tmp_path / "shop.yaml").with_image("shop:v1")
    await shop.expose(api, namespace, "shop-preview")
    existing = await api.get(SERVICE, namespace, "shop-preview")
    async with kubernetes.connect(rollout, kubeconfig=str(cluster.kubeconfig)) as backend:
        await Engine(rollout, backend).apply(rollout)
    created = await api.get(SERVICE, namespace, "shop")
    del created["metadata"]["annotations"]["bluegreen.dev/declared"]
    assert (created["spec"]["sessionAffinity"], created["metadata"]["annotations"]) == ("ClientIP", {"team": "shop"})
    assert await api.get(SERVICE, namespace, "shop-preview") == existing


async def test_an_active_service_that_is_recreated_during_a_release_selects_only_the_stable_revision(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    first = declared(namespace)
    second = declared(namespace, "shop:v2", auto_promotion_enabled=False)
    async with kubernetes.connect(first, kubeconfig=str(cluster.kubeconfig)) as backend:
        async with Engine(first, backend) as engine:
            stable = await engine.apply(first)
            await engine.wait_for(Healthy, timeout_s=60)
            await engine.apply(second)
            await engine.wait_for(Paused, timeout_s=60)
        await api.delete(SERVICE, namespace, "shop")
        await Engine(second, backend).apply(second)
    assert (await api.get(SERVICE, namespace, "shop"))["spec"]["selector"][HASH_LABEL] == stable


async def test_a_rollout_that_the_backend_cannot_run_is_refused_before_anything_is_created(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    first = declared(namespace)
    refused = {
        "has no image": first.with_image(""),
        "routers differ": declared(namespace, policy=evolve(QUICK, routers=(RouterSpec(name="other"),))),
        "opened for namespace": evolve(first, namespace="other"),
    }
    async with kubernetes.connect(first, kubeconfig=str(cluster.kubeconfig)) as backend:
        for message, rollout in refused.items():
            with pytest.raises(SpecError, match=message):
                await Engine(first, backend).apply(rollout)
    assert [await names_of(api, kind, namespace) for kind in (SERVICE, CONFIG_MAP, REPLICA_SET)] == [[], [], []]


async def test_a_program_that_may_create_neither_services_nor_leases_still_releases(
    cluster: Cluster, api: Api, namespace: str, caplog: pytest.LogCaptureFixture
) -> None:
    kubeconfig = await allow(cluster, namespace, rules_of(RIGHTS[""], {CONFIG_MAP: RIGHTS["alone"][CONFIG_MAP]}))
    rollout = declared(namespace)
    async with kubernetes.connect(rollout, kubeconfig=kubeconfig) as backend, Engine(rollout, backend) as engine:
        await engine.apply(rollout)
        assert f"cannot make sure that Service {namespace}/shop exists" in caplog.text
        await shop.expose(api, namespace, "shop")
        await engine.wait_for(Healthy, timeout_s=60)
    assert await names_of(api, LEASE, namespace) == []


async def test_the_callers_client_is_used_with_its_token_refresh_and_is_left_as_it_was(
    cluster: Cluster, namespace: str
) -> None:
    configuration = client.Configuration()
    await config.load_kube_config(str(cluster.kubeconfig), client_configuration=configuration)
    configuration.api_key["BearerToken"] = "Bearer expired"
    configuration.refresh_api_key_hook = lambda own: own.api_key.update(BearerToken=f"Bearer {token('outsider')}")
    rollout = declared(namespace)
    async with client.ApiClient(configuration, "Content-Type", "application/merge-patch+json") as own:
        headers = dict(own.default_headers)
        async with kubernetes.connect(rollout, client=own) as backend, Engine(rollout, backend) as engine:
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)
        assert own.default_headers == headers
        service = await client.CoreV1Api(own).read_namespaced_service("shop", namespace)
        assert HASH_LABEL in service.spec.selector
        with pytest.raises(TypeError, match="either client, or context and kubeconfig"):
            async with kubernetes.connection(client=own, context="other"):
                pass
        with pytest.raises(TypeError, match=r"must be a kubernetes_asyncio\.client\.ApiClient, got .*CoreV1Api"):
            async with kubernetes.connection(client=client.CoreV1Api(own)):
                pass
    assert cluster.writes("outsider", namespace)
