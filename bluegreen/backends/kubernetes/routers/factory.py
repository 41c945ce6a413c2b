"""Makes the routers that a rollout's policy names: `service`, `istio`, and those of plugins."""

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


def routers_of(rollout: Rollout, api: Api, caches: Informers, secrets: Secrets | None = None) -> tuple[Router, ...]:
    """The routers, in the order of promotion. Raises `SpecError` with all that is wrong with their options."""
    ours = {kind: lambda layer, maker=maker: maker(api, caches, layer) for kind, maker in _BUILT_IN.items()}
    found, problems = _make_all(rollout, ours, secrets)
    if problems:
        raise SpecError(problems)
    probes = [spec.probe for spec in rollout.policy.routers]
    return tuple(Probed.of(router, probe) if probe else router for router, probe in zip(found, probes, strict=True))


def problems_of(rollout: Rollout) -> list[Problem]:
    """All that is wrong with the options of its routers, without a cluster."""
    return _make_all(rollout, _OPTIONS, None)[1]


def _make_all(
    rollout: Rollout, ours: Mapping[str, Callable[[RouterContext], Any]], secrets: Secrets | None
) -> tuple[list[Any], list[Problem]]:
    found = list[Any]()
    problems = list[Problem]()
    for index, spec in enumerate(rollout.policy.routers):
        try:
            make = ours.get(spec.kind) or _plugin(spec.kind, rollout)
            found.append(make(RouterContext(spec.name, rollout, spec.options, secrets)))
        except SpecError as error:
            place = ("spec", "policy", "routers", index, spec.kind)
            problems += [evolve(one, path=(*place, *one.path)) for one in error.problems]
    return found, problems


def _plugin(kind: str, rollout: Rollout) -> RouterFactory:
    if kind not in installed(ROUTERS):
        known = ", ".join(sorted({*_BUILT_IN, *installed(ROUTERS)}))
        raise SpecError([Problem((), f"no router is called {kind}", f"there are: {known}")])
    if rollout.workload_ref is None and container_port(rollout, rollout.template) is None:
        remedy = "write ports: [{containerPort: ...}] into the template"
        raise SpecError([Problem((), "it is told the pods' addresses, and they have no port", remedy)])
    try:
        maker: RouterFactory = find(ROUTERS, kind)
    except NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install what it needs")]) from error
    return maker
