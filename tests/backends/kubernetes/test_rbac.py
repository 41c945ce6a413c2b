"""The printed manifest names what the rollouts need, and an account with exactly that can do it, and nothing else."""

import asyncio
import json
import re
from collections.abc import Collection
from contextlib import AsyncExitStack, suppress
from pathlib import Path

import pytest
import yaml
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, JOB, POD, ROLLOUTS, SECRET, SERVICE, Kind
from bluegreen.backends.kubernetes.rbac_manifest import manifest
from bluegreen.backends.kubernetes.rollout_client import RolloutClient
from bluegreen.backends.kubernetes.routers.service_settings import POLICY_KINDS
from bluegreen.client.stores.cluster import ClusterRolloutStore
from bluegreen.controller.install import bluegreen_crds
from bluegreen.core.spec import (
    Analysis,
    Arg,
    BlueGreen,
    Hook,
    HookPoint,
    Metric,
    Rollout,
    RolloutPolicy,
    RouterSpec,
    SecretKeyRef,
    WorkloadRef,
)
from bluegreen.engine.events import Event, Failed
from bluegreen.errors import Conflict
from bluegreen.ports import Watched
from tests.backends.kubernetes.replicasets import rollout_of
from tests.backends.kubernetes.shop import expose
from tests.cluster.cluster import Cluster

QUICK = RolloutPolicy(settle_seconds=0.1, drain_min_seconds=0)
TEMPLATE = {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
PLAIN = Rollout("shop", BlueGreen("shop"), TEMPLATE)
SIGNED = {"url": "https://edge", "secret": {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "key"}}}}
RICH = Rollout(
    "till",
    BlueGreen(
        "till",
        pre_promotion_analysis=Analysis(
            (Metric("smoke", "job", success_condition="true"),),
            (Arg("token", secret=SecretKeyRef("metrics", "token")),),
        ),
    ),
    workload_ref=WorkloadRef("till"),
    policy=RolloutPolicy(
        routers=(RouterSpec(), RouterSpec("istio", "mesh"), RouterSpec("webhook", "edge", SIGNED)),
        hooks=(Hook("tell", HookPoint.ON_ABORT, "webhook", secrets={"x": SecretKeyRef("chat", "token")}),),
    ),
)


def rules(*rollouts: Rollout) -> dict[str, set[str]]:
    """The verbs of each resource in the printed Role; of Secrets, their names."""
    _, role, _ = yaml.safe_load_all(manifest(rollouts, "shop"))
    return {one["resources"][0]: set(one.get("resourceNames") or one["verbs"]) for one in role["rules"]}


def test_it_lists_only_what_the_rollouts_need() -> None:
    kept = {"configmaps", "leases", "rollouts", "rollouts/status", "analysistemplates", "rolloutpolicies", "namespaces"}
    assert set(rules(PLAIN)) == {"replicasets", "pods", "services", "endpointslices"} | kept
    assert rules(PLAIN)["namespaces"] == {"shop"}
    more = rules(PLAIN, RICH)
    assert set(more) - set(rules(PLAIN)) == {
        *("virtualservices", "destinationrules", "gateways", "jobs", "pods/log", "deployments", "secrets")
    }
    assert more["secrets"] == {"chat", "edge", "metrics"}
    assert more["services"] - rules(PLAIN)["services"] == {"delete"}


def test_a_gateway_s_objects_are_allowed_only_where_a_layer_switches_them() -> None:
    names = {"kind": "TraefikService", "name": "shop", "preview": {"kind": "IngressRoute", "name": "shop"}}
    routes = {"httproutes", "grpcroutes", "serviceprofiles", "gateways", "gatewayclasses"}
    layers = [(RouterSpec("gatewayApi"), routes | {kind.plural for kind in POLICY_KINDS})]
    layers += [(RouterSpec("ingressWeights", "edge", names), {"traefikservices", "ingressroutes"})]
    for router, more in layers:
        one = evolve(PLAIN, policy=RolloutPolicy(routers=(router,)))
        assert set(rules(one)) - set(rules(PLAIN)) == more
        assert rules(one)["services"] - rules(PLAIN)["services"] == {"delete"}


def test_the_other_traefik_kind_may_only_be_listed() -> None:
    router = RouterSpec("ingressWeights", "edge", {"kind": "TraefikService", "name": "shop"})
    assert rules(evolve(PLAIN, policy=RolloutPolicy(routers=(router,))))["ingressroutes"] == {"list"}


def allowed(cluster: Cluster, namespace: str, rollouts: Collection[Rollout], folder: Path) -> str:
    """A kubeconfig for an account that has what is printed, and nothing else."""
    for one in yaml.safe_load_all(manifest(rollouts, namespace)):
        root = "/api/v1" if one["kind"] == "ServiceAccount" else "/apis/rbac.authorization.k8s.io/v1"
        cluster.ask("POST", f"{root}/namespaces/{namespace}/{one['kind'].lower()}s", json.dumps(one))
    asked = f"/api/v1/namespaces/{namespace}/serviceaccounts/bluegreen/token"
    given = cluster.ask("POST", asked, "{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {}}")
    tree = yaml.safe_load(cluster.kubeconfig.read_text())
    tree["users"][0]["user"] = {"token": given["status"]["token"]}
    (folder / "config").write_text(yaml.safe_dump(tree))
    return str(folder / "config")


@pytest.mark.real
@pytest.mark.cluster
async def test_an_account_with_exactly_that_releases(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    first, second = (rollout_of(namespace, version, policy=QUICK) for version in ("v1", "v2"))
    await expose(api, namespace, "shop")
    await expose(api, namespace, "shop-preview")
    failures: list[Failed] = []

    def note(event: Event) -> None:
        if isinstance(event, Failed) and not isinstance(event.error, Conflict):
            failures.append(event)

    async with (
        kubernetes.connect(first, kubeconfig=allowed(cluster, namespace, [first], tmp_path)) as backend,
        Engine(first, backend, observers=[note]) as engine,
    ):
        await engine.wait_for(Healthy, timeout_s=100)
        revision = await engine.apply(second)
        await engine.wait_for(Healthy, timeout_s=100)
        for port in (backend.workloads, backend.records, *backend.routers):
            assert isinstance(port, Watched)
            with suppress(TimeoutError):
                async with asyncio.timeout(0.5):
                    await port.changed()
    selector = (await api.get(SERVICE, namespace, "shop"))["spec"]["selector"]
    assert selector[HASH_LABEL] == revision
    assert not failures
    assert "forbidden" not in caplog.text


@pytest.mark.real
@pytest.mark.cluster
async def test_whoever_lacks_a_permission_is_told_which(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    for name in ("edge", "other"):
        await api.create(SECRET, namespace, {"metadata": {"name": name}})
    async with connect(kubeconfig=allowed(cluster, namespace, [RICH], tmp_path)) as restricted:
        await restricted.list(JOB, namespace)
        await restricted.get(SECRET, namespace, "edge")
        lacking = 'lacks {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}'
        with pytest.raises(Forbidden, match=re.escape(lacking)):
            await restricted.get(SECRET, namespace, "other")
        with pytest.raises(Forbidden, match='"nodes"'):
            await restricted.list(Kind("v1", "Node", "nodes"), "")


@pytest.mark.real
@pytest.mark.cluster
async def test_a_reader_of_logs_is_not_sent_to_a_role_that_lacks_them(cluster, api, namespace, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", allowed(cluster, namespace, [PLAIN], tmp_path))
    spec = {"serviceAccountName": "bluegreen", "containers": [{"name": "shop", "image": "shop:1"}]}
    await api.create(POD, namespace, {"metadata": {"name": "shop-1", "labels": {HASH_LABEL: "one"}}, "spec": spec})
    async with AsyncExitStack() as closing:
        handle = ClusterRolloutStore(closing, namespace=namespace).handle_for(evolve(PLAIN, namespace=namespace))
        with pytest.raises(Forbidden) as refused:
            await anext(handle.logs(["one"], None, None, follow=False))
    assert "pods/log" in refused.value.remedy
    assert "bluegreen rbac" not in str(refused.value)


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.parametrize("kind", ROLLOUTS, ids=lambda kind: kind.group)
async def test_a_stopped_job_may_abort_the_release_of_a_rollout_object(
    kind: Kind, cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    cluster.define(bluegreen_crds())
    await api.create(kind, namespace, {"metadata": {"name": "shop"}, "spec": {"template": TEMPLATE}})
    async with connect(kubeconfig=allowed(cluster, namespace, [PLAIN], tmp_path)) as restricted:
        client = RolloutClient(restricted, evolve(PLAIN, namespace=namespace))
        assert await client.exists()
        await restricted.patch(client.kind, namespace, "shop", {"status": {"abort": True}}, part="status")
    assert (await api.get(kind, namespace, "shop"))["status"]["abort"] is True
