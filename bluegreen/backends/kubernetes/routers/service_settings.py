"""Chooses the settings that a per-revision Service takes from the root Service, and finds those that it cannot take.

Gateways read logins, backend protocols and health checks from a Service's annotations and labels. So everything is
copied, except for the keys that would be harmful on a second Service.
"""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    HASH_LABEL,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.workloads.live_services import service_of
from bluegreen.errors import Problem

log = logging.getLogger("bluegreen")

_OWNERSHIP: Final = (
    r"heritage",
    r"(.*\.)?(argoproj\.io|helm\.sh|fluxcd\.io|k14s\.io|kluctl\.io|cattle\.io|bluegreen\.dev)/.*",
    r"(kubectl|applyset|config)\.(kubernetes|k8s)\.io/.*",
    r"(configmanagement|configsync)\.gke\.io/.*",
    HASH_LABEL,
)
"""Keys by which a deployment tool recognizes its objects. It would prune a copy, or report it as out of sync."""
_IDENTITY: Final = (r"app\.kubernetes\.io/.*", r"app|k8s-app|name|component|release")
"""Labels that name the application. Deployment tools track objects by them, and ServiceMonitors select by them."""
_LOAD_BALANCER: Final = (
    r"service\.(alpha|beta)\.(kubernetes|openshift)\.io/(?!app-protocols).*",
    r"service\.kubernetes\.io/(?!topology-|service-proxy-name).*",
    r"(metallb\.io|metallb\.universe\.tf|lbipam\.cilium\.io|kube-vip\.io|tailscale\.com)/.*",
    r"(.*\.)?cloud\.google\.com/(.*neg.*|load-balancer-type|l4-rbs)",
    r"networking\.gke\.io/.*load-balancer.*",
    r"controller\.autoneg\.dev/.*|anthos\.cft\.dev/autoneg.*",
)
"""Keys that request or report an address, a load balancer or a certificate for one Service."""
_PUBLICATION: Final = (
    r"external-dns\..*",
    r"consul\.hashicorp\.com/service-(sync|name)",
    r"getambassador\.io/config",
    r"prometheus\.io/(scrape|probe)",
    r"ad\.datadoghq\.com/.*",
)
"""Keys that would publish a DNS name or a route twice, or have the same pods scraped twice."""
_NOT_COPIED: Final = re.compile("|".join((*_OWNERSHIP, *_IDENTITY, *_LOAD_BALANCER, *_PUBLICATION)))
_NEVER_PRUNED: Final = {
    "argocd.argoproj.io/sync-options": "Prune=false",
    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
}
"""Annotations for a Service with copied labels, because Argo CD can be configured to track objects by any label."""
_AUTOMATIC_TLS: Final = {"tls": {"mode": "ISTIO_MUTUAL"}}
"""The traffic policy that Istio applies by default between the pods of its mesh."""
_NEG: Final = "cloud.google.com/neg"
_SPEC_FIELDS: Final = (
    *("sessionAffinity", "sessionAffinityConfig"),
    *("internalTrafficPolicy", "trafficDistribution", "publishNotReadyAddresses"),
)
POLICY_KINDS: Final = (
    Kind("gateway.networking.k8s.io/v1", "BackendTLSPolicy", "backendtlspolicies"),
    Kind("gateway.networking.k8s.io/v1alpha3", "BackendTLSPolicy", "backendtlspolicies"),
    Kind("gateway.networking.x-k8s.io/v1alpha1", "XBackendTrafficPolicy", "xbackendtrafficpolicies"),
    Kind("networking.gke.io/v1", "GCPBackendPolicy", "gcpbackendpolicies"),
    Kind("networking.gke.io/v1", "GCPClientTLSPolicy", "gcpclienttlspolicies"),
    Kind("networking.gke.io/v1", "GCPSessionAffinityPolicy", "gcpsessionaffinitypolicies"),
    Kind("networking.gke.io/v1", "GCPTrafficDistributionPolicy", "gcptrafficdistributionpolicies"),
    Kind("networking.gke.io/v1", "HealthCheckPolicy", "healthcheckpolicies"),
    DESTINATION_RULE,
)
"""The kinds of policy that apply to a Service by its name."""


def copied_metadata(root: Object) -> dict[str, dict[str, str]]:
    """Return the `labels` and `annotations` of the root Service that a per-revision Service gets too."""
    annotations = _copied(annotations_of(root))
    with suppress(ValueError, AttributeError):
        # A standalone endpoint group has a name that only one Service can own. An Ingress creates its own groups.
        if json.loads(annotations_of(root).get(_NEG, "{}")).get("ingress"):
            annotations[_NEG] = '{"ingress":true}'
    labels = _copied(labels_of(root))
    return {"labels": labels, "annotations": {**annotations, **(_NEVER_PRUNED if labels else {})}}


def _copied(values: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in values.items() if not _NOT_COPIED.fullmatch(key)}


def copied_spec(root: Object) -> dict[str, Any]:
    """Return the fields of the root Service's spec that a per-revision Service gets too, except for the selector."""
    spec = root["spec"]
    ports = [{key: value for key, value in port.items() if key != "nodePort"} for port in spec["ports"]]
    # A headless Service without a selector gets both IP families by default, even in a cluster that has only one.
    has_families = spec.get("selector") or spec.get("clusterIP") != "None"
    keys = (*_SPEC_FIELDS, *(("ipFamilies", "ipFamilyPolicy") if has_families else ()))
    return {"ports": ports, **{key: spec[key] for key in keys if key in spec}}


async def policy_problems(
    api: Api, namespace: str, kinds: Collection[Kind], *, root: str = "", pools: Collection[str] = (), remedy: str
) -> list[Problem]:
    """Return a problem for each policy that would stop applying when traffic moves to another Service.

    That is a policy for the Service `root`, or for one of the `pools` if another one has no policy of that kind.
    """
    problems = list[Problem]()
    for kind in kinds:
        policies = await list_if_allowed(api, kind, namespace)
        targets = {policy["metadata"]["name"]: set(_services_in(policy, namespace)) for policy in policies}
        missing = ", ".join(sorted(set(pools).difference(*targets.values())))
        for name, services in targets.items():
            for service in sorted(services & {root, *(pools if missing else ())} - {""}):
                others = missing or "the Services that the router creates for each revision"
                problems.append(
                    Problem((), f"{kind.name} {name} applies to Service {service}, but not to {others}", remedy)
                )
    return list(dict.fromkeys(problems))


def _services_in(policy: Object, namespace: str) -> Iterator[str]:
    spec = policy.get("spec") or {}
    if spec.get("trafficPolicy") and spec["trafficPolicy"] != _AUTOMATIC_TLS:
        yield service_of(spec.get("host", ""), namespace)
    for target in (*(spec.get("targetRefs") or ()), spec.get("targetRef") or {}):
        if target.get("kind") == "Service":
            yield target["name"]


async def list_if_allowed(api: Api, kind: Kind, namespace: str) -> list[Object]:
    """Return the objects of a kind, or none if the cluster lacks the kind or the account may not list it."""
    try:
        return (await api.list(kind, namespace))[0]
    except (Forbidden, NotInstalled) as error:
        log.debug("not checking the %s objects in %s: %s", kind.name, namespace, error)
        return []
