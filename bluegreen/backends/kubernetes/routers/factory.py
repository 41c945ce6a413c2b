"""Creates the routers that a rollout's policy names, both built-in ones and plugins."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers import gateway_api, ingress_weights, istio
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter, services_of
from bluegreen.backends.kubernetes.workloads.pods import container_port
from bluegreen.backends.probed import Probed
from bluegreen.backends.router_context import RouterContext, RouterFactory
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError
from bluegreen.plugins import ROUTERS, NoSuchPlugin, find, installed
from bluegreen.ports import Router, Secrets

_BUILT_IN: Final[Mapping[str, Callable[[Api, Informers, RouterContext], Router]]] = {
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
) -> tuple[Router, ...]:
    """Create the routers that the rollout's policy lists, in the order in which a promotion switches them.

    The `service` routers are also added to `services`, without their probes. Raises one `SpecError` that lists every
    problem in the routers' options.
    """
    built_in = {kind: lambda context, maker=maker: maker(api, caches, context) for kind, maker in _BUILT_IN.items()}
    routers, problems = _make_all(rollout, built_in, secrets)
    if problems:
        raise SpecError(problems)
    if services is not None:
        services += [router for router in routers if isinstance(router, ServiceRouter)]
    probes = [spec.probe for spec in rollout.policy.routers]
    return tuple(Probed.of(router, probe) if probe else router for router, probe in zip(routers, probes, strict=True))


def problems_of(rollout: Rollout) -> list[Problem]:
    """Return every problem in the routers' options. This needs no cluster."""
    return _make_all(rollout, _OPTIONS, None)[1]


def _make_all(
    rollout: Rollout, built_in: Mapping[str, Callable[[RouterContext], Any]], secrets: Secrets | None
) -> tuple[list[Any], list[Problem]]:
    routers = list[Any]()
    problems = list[Problem]()
    for index, spec in enumerate(rollout.policy.routers):
        try:
            make = built_in.get(spec.kind) or _plugin(spec.kind, rollout)
            routers.append(make(RouterContext(spec.name, rollout, spec.options, secrets)))
        except SpecError as error:
            place = ("spec", "policy", "routers", index, spec.kind)
            problems += [evolve(problem, path=(*place, *problem.path)) for problem in error.problems]
    return routers, problems


def _plugin(kind: str, rollout: Rollout) -> RouterFactory:
    if kind not in installed(ROUTERS):
        known = ", ".join(sorted({*_BUILT_IN, *installed(ROUTERS)}))
        raise SpecError([Problem((), f"unknown router {kind}", f"available: {known}")])
    if rollout.workload_ref is None and container_port(rollout, rollout.template) is None:
        remedy = "add ports: [{containerPort: ...}] to a container in the pod template"
        raise SpecError([Problem((), "this router connects directly to pods, but the pods declare no port", remedy)])
    try:
        maker: RouterFactory = find(ROUTERS, kind)
    except NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install the plugin's dependencies")]) from error
    return maker
