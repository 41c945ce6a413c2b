"""A per-revision Service has the root Service's settings, and a policy that it cannot have refuses the release."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, HASH_LABEL, HTTP_ROUTE, ROLLOUT_LABEL, SERVICE
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.kubernetes.routers.marks import OWN_MARK
from bluegreen.backends.kubernetes.routers.revision_services import RevisionServices
from bluegreen.backends.kubernetes.routers.service_settings import POLICY_KINDS, copied_metadata, policy_problems
from bluegreen.core.snapshot import Target
from bluegreen.errors import PermanentBackendError
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.releases import NEW, OLD, promote
from tests.backends.kubernetes.virtual_services import SERVICES, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.traefik import Traefik

COPIED = """
konghq.com/plugins traefik.ingress.kubernetes.io/service.serversscheme alb.ingress.kubernetes.io/auth-type
cloud.google.com/backend-config cloud.google.com/app-protocols networking.istio.io/exportTo istio.io/use-waypoint
service.kubernetes.io/topology-mode service.alpha.kubernetes.io/app-protocols consul.hashicorp.com/service-ignore team
"""
NOT_COPIED = """
app.kubernetes.io/instance argocd.argoproj.io/tracking-id argocd.argoproj.io/sync-wave app.kubernetes.io/managed-by
meta.helm.sh/release-name helm.sh/chart kustomize.toolkit.fluxcd.io/name helm.toolkit.fluxcd.io/name
kubectl.kubernetes.io/last-applied-configuration applyset.kubernetes.io/part-of config.k8s.io/owning-inventory
service.beta.kubernetes.io/aws-load-balancer-type cloud.google.com/neg-status metallb.io/loadBalancerIPs
external-dns.alpha.kubernetes.io/hostname getambassador.io/config prometheus.io/scrape bluegreen.dev/write
kluctl.io/discriminator controller.autoneg.dev/neg anthos.cft.dev/autoneg consul.hashicorp.com/service-sync
consul.hashicorp.com/service-name ad.datadoghq.com/endpoints.checks app app.kubernetes.io/name k8s-app release
"""
NEVER_PRUNED = {
    "argocd.argoproj.io/sync-options": "Prune=false",
    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
}


def test_settings_are_copied_but_not_ownership_addresses_or_dns_names() -> None:
    values = dict.fromkeys((COPIED + NOT_COPIED).split(), "x")
    copied = copied_metadata({"metadata": {"labels": values, "annotations": values}})
    assert list(copied["labels"]) == COPIED.split()
    assert copied["annotations"] == {**copied["labels"], **NEVER_PRUNED}


@pytest.mark.parametrize(
    ("value", "copied"),
    [
        ('{"ingress": true, "exposed_ports": {"80": {"name": "shop"}}}', ['{"ingress":true}']),
        ('{"exposed_ports": {"80": {"name": "shop"}}}', []),
        ("[]", []),
        ("not JSON", []),
    ],
)
def test_a_standalone_network_endpoint_group_stays_with_the_root_service(value: str, copied: list[str]) -> None:
    annotations = copied_metadata({"metadata": {"annotations": {"cloud.google.com/neg": value}}})["annotations"]
    assert list(annotations.values()) == copied


@pytest.mark.real
@pytest.mark.cluster
async def test_new_and_existing_services_get_the_root_services_settings(api: Api, namespace: str) -> None:
    await shop.record(api, namespace)
    settings = {"ipFamilyPolicy": "PreferDualStack", "sessionAffinity": "ClientIP", "internalTrafficPolicy": "Local"}
    await shop.expose(api, namespace, "shop-all", type="NodePort", **settings)
    services = RevisionServices(api, namespace, "shop-all", "shop")
    await services.ensure_only([OLD])
    metadata = {"labels": {"team": "a", "helm.sh/chart": "shop"}, "annotations": {"konghq.com/plugins": "key-auth"}}
    root = await api.patch(SERVICE, namespace, "shop-all", {"metadata": metadata})
    await services.ensure_only([OLD, NEW])
    for revision in (OLD, NEW):
        service = await api.get(SERVICE, namespace, f"shop-all-{revision}")
        assert service["metadata"]["labels"] == {"team": "a", ROLLOUT_LABEL: "shop", HASH_LABEL: revision}
        assert service["metadata"]["annotations"] == {
            **metadata["annotations"],
            **NEVER_PRUNED,
            OWN_MARK: "standalone/shop",
        }
        expected = {**settings, "type": "ClusterIP", "ipFamilies": root["spec"]["ipFamilies"]}
        assert {key: service["spec"][key] for key in expected} == expected


@pytest.mark.real
@pytest.mark.cluster
async def test_a_headless_root_service_without_a_selector_needs_no_dual_stack_cluster(api: Api, namespace: str) -> None:
    await shop.record(api, namespace)
    await shop.expose(api, namespace, "shop-all", clusterIP="None", selector=None)
    services = RevisionServices(api, namespace, "shop-all", "shop")
    await services.ensure_only([OLD])
    assert await services.revisions() == {OLD}


@pytest.mark.parametrize(
    ("kind", "field"),
    [
        ("GCPBackendPolicy", "targetRef"),
        ("HealthCheckPolicy", "targetRef"),
        ("GCPSessionAffinityPolicy", "targetRef"),
        ("GCPClientTLSPolicy", "targetRefs"),
        ("GCPTrafficDistributionPolicy", "targetRefs"),
    ],
)
async def test_a_gke_policy_for_the_root_service_is_found(kind: str, field: str) -> None:
    target = {"group": "", "kind": "Service", "name": "shop-all"}
    policy = {"metadata": {"name": "shop"}, "spec": {field: target if field == "targetRef" else [target]}}
    path = f"/apis/networking.gke.io/v1/namespaces/default/{kind.lower().removesuffix('y')}ies"
    api = AsyncMock(spec=Api)
    api.list.side_effect = lambda listed, namespace: ([policy] if listed.path(namespace) == path else [], "1")
    (problem,) = await policy_problems(api, "default", POLICY_KINDS, root="shop-all", remedy="")
    assert problem.message.startswith(f"{kind} shop applies to Service shop-all")


def tls_policy(*services: str) -> dict[str, Any]:
    """Return the spec of a BackendTLSPolicy for these Services."""
    validation = {"hostname": "shop.example", "wellKnownCACertificates": "System"}
    return {
        "targetRefs": [{"group": "", "kind": "Service", "name": name} for name in services],
        "validation": validation,
    }


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.recent
async def test_a_policy_must_apply_to_every_service_that_traffic_moves_to(
    api: Api, namespace: str, caches: Informers
) -> None:
    front = RoutedShop(api, namespace, Traefik())
    await front.expose("shop-all", "shop-x", "shop-y")
    await api.create(HTTP_ROUTE, namespace, front.route(parentRefs=[]))
    await api.create(
        POLICY_KINDS[0], namespace, {"metadata": {"name": "tls"}, "spec": tls_policy("shop-all", "shop-x")}
    )
    with pytest.raises(PermanentBackendError, match=r"BackendTLSPolicy tls applies to Service shop-all.*use `pools`"):
        await GatewayApiRouter(api, caches, front.layer()).prepare([Target(OLD)])
    assert len((await api.list(SERVICE, namespace))[0]) == 3
    await front.edit(("/spec/rules", front.route("shop-x")["spec"]["rules"]))
    pooled = GatewayApiRouter(api, caches, front.layer(reached_by={"pools": ["shop-x", "shop-y"]}))
    with pytest.raises(PermanentBackendError, match="applies to Service shop-x, but not to shop-y"):
        await pooled.prepare([Target(OLD)])
    await api.patch(POLICY_KINDS[0], namespace, "tls", {"spec": tls_policy("shop-x", "shop-y")})
    await pooled.prepare([Target(OLD)])
    assert (await pooled.observe()).prepared == {Target(OLD)}


@pytest.mark.real
@pytest.mark.cluster
async def test_a_traffic_policy_for_istios_root_service_is_refused(
    cluster: Cluster, api: Api, namespace: str, caches: Informers
) -> None:
    front = Shop(cluster, api, namespace)
    await front.open()
    await api.patch(DESTINATION_RULE, namespace, "shop", {"spec": {"trafficPolicy": {"tls": {"mode": "SIMPLE"}}}})
    with pytest.raises(
        PermanentBackendError, match=r"DestinationRule shop applies to Service shop-all.*destinationRule"
    ):
        await IstioRouter(api, caches, front.layer(SERVICES)).prepare([Target(OLD)])


@pytest.mark.real
@pytest.mark.cluster
async def test_another_applications_service_is_no_revision_even_if_its_name_ends_like_a_hash(
    cluster: Cluster, api: Api, namespace: str, caches: Informers
) -> None:
    other = "shop-all-20240101"
    await shop.expose(api, namespace, other)
    mesh = Shop(cluster, api, namespace)
    await mesh.open({"route": to("shop-all")}, {"route": to(other)})
    edge = RoutedShop(api, namespace, Traefik())
    rules = [{"backendRefs": [{"name": name, "port": 80}]} for name in ("shop-all", other)]
    before = await api.create(HTTP_ROUTE, namespace, edge.route(parentRefs=[], rules=rules))
    await promote(IstioRouter(api, caches, mesh.layer(SERVICES, virtualService={"name": "shop"})))
    await promote(GatewayApiRouter(api, caches, edge.layer(httpRoute={"name": "shop"})))
    assert (await mesh.read())["spec"]["http"][1] == {"route": to(other)}
    assert (await edge.read())["spec"]["rules"][1] == before["spec"]["rules"][1]
