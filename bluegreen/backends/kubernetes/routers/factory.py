"""Creates the routers that a rollout's policy names, both built-in ones and plugins."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers import gateway_api, ingress_weights, istio
from bluegreen.backends.kubernetes.routers.marks import WITHOUT_CONTROLLER, Marker
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter, services_of
from bluegreen.backends.kubernetes.workloads.pod_ports import address_port
from bluegreen.backends.router_context import RouterContext, RouterFactory
from bluegreen.backends.router_plugins import make_all, plugin, with_probe
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError
from bluegreen.plugins import ROUTERS, installed
from bluegreen.ports import Router, Secrets

_BUILT_IN: Final[Mapping[str, Callable[[Api, Informers, RouterContext, Marker], Router]]] = {
    "service": ServiceRouter,
    "istio": istio.IstioRouter,
    "gatewayApi": gateway_api.GatewayApiRouter,
    "ingressWeights": ingress_weights.IngressWeightsRouter,
}
_OPTIONS: Final[Mapping[str, Callable[[RouterContext], object]]] = {
    "service": services_of,
    "istio": istio.read,
    "gatewayApi": gateway_api.read,
    "ingressWeights": ingress_weights.read,
}


def routers_of(
    rollout: Rollout,
    api: Api,
    caches: Informers,
    secrets: Secrets | None = None,
    services: list[ServiceRouter] | None = None,
    marker: Marker = WITHOUT_CONTROLLER,
) -> tuple[Router, ...]:
    """Create the routers that the rollout's policy lists, in the order in which a promotion switches them.

    The `service` routers are also added to `services`, without their probes. Raises one `SpecError` that lists every
    problem in the routers' options.
    """
    built_in = {kind: lambda context, new=new: new(api, caches, context, marker) for kind, new in _BUILT_IN.items()}
    routers, problems = _make_all(rollout, built_in, secrets)
    if problems:
        raise SpecError(problems)
    if services is not None:
        services += [router for router in routers if isinstance(router, ServiceRouter)]
    return tuple(with_probe(router, rollout) for router in routers)


def problems_of(rollout: Rollout) -> list[Problem]:
    """Return every problem in the routers' options. This needs no cluster."""
    return _make_all(rollout, _OPTIONS, None)[1]


def _make_all(
    rollout: Rollout, built_in: Mapping[str, Callable[[RouterContext], Any]], secrets: Secrets | None
) -> tuple[list[Any], list[Problem]]:
    return make_all(rollout, lambda kind, context: (built_in.get(kind) or _plugin(kind, rollout))(context), secrets)


def _plugin(kind: str, rollout: Rollout) -> RouterFactory:
    factory = plugin(kind, {*_BUILT_IN, *installed(ROUTERS)})
    if rollout.workload_ref is None and address_port(rollout, rollout.template) is None:
        remedy = "add ports: [{containerPort: ...}] to a container in the pod template"
        raise SpecError([Problem((), "this router connects directly to pods, but the pods declare no port", remedy)])
    return factory
