"""Checks before a release: what cannot run in a cluster, and what the rules of `bluegreen.lint` warn of there."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, TypeAlias

from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    GRPC_ROUTE,
    HTTP_ROUTE,
    SERVICE_PROFILE,
    VIRTUAL_SERVICE,
    Object,
)
from bluegreen.backends.kubernetes.routers import gateway_api, ingress_weights, istio
from bluegreen.backends.kubernetes.routers.factory import problems_of
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import Problem
from bluegreen.lint import Finding, Part, Surroundings, allowed_rules, name_of, warnings_of

_Named: TypeAlias = Mapping[tuple[str | None, str], Object]
_LAYERS: Final = (
    *(VIRTUAL_SERVICE.name, DESTINATION_RULE.name, HTTP_ROUTE.name, GRPC_ROUTE.name, SERVICE_PROFILE.name),
    *ingress_weights.KINDS,
)
LABEL_MAX: Final = 63
"""The value of a label has so many letters at most."""


def in_series(rollout: Rollout, documents: Collection[Object]) -> list[Problem]:
    """What keeps the routes among these documents from being layers of the rollout: that they lead to a Service which
    another layer switches, for one. Paths begin with the object's kind and name."""
    found = list[Problem]()
    objects = {(one.get("kind"), one["metadata"]["name"]): one for one in documents if one.get("metadata")}
    for spec in rollout.policy.routers:
        if look := _ROUTES.get(spec.kind):
            found += look(RouterContext(spec.name, rollout, spec.options), objects)
    return found


def _virtual_service(layer: RouterContext, objects: _Named) -> list[Problem]:
    options = istio.read(layer)
    rule = objects.get((DESTINATION_RULE.name, options.destination_rule))
    root = istio.root_of(rule, layer.rollout.namespace) if rule else None
    there = objects.get(place := (VIRTUAL_SERVICE.name, options.virtual_service))
    wrong = istio.problems(there, layer.rollout, options, root) if there else []
    return [evolve(one, path=(*place, *one.path)) for one in wrong]


def _gateway_route(layer: RouterContext, objects: _Named) -> list[Problem]:
    options = gateway_api.read(layer)
    profiles = [one for (kind, _), one in objects.items() if kind == SERVICE_PROFILE.name]
    there = objects.get(place := (options.kind.name, options.route))
    wrong = gateway_api.problems(there, layer.rollout, options, profiles) if there else []
    return [evolve(one, path=(*place, *one.path)) for one in wrong]


def _service_fields(layer: RouterContext, objects: _Named) -> list[Problem]:
    places = {one.where for one in ingress_weights.read(layer).fields.values()}
    return [
        evolve(wrong, path=(*place, *wrong.path))
        for place in sorted(places & objects.keys())
        for wrong in ingress_weights.problems(objects[place], layer)
    ]


_ROUTES: Final[Mapping[str, Callable[[RouterContext, _Named], list[Problem]]]] = {
    "istio": _virtual_service,
    "gatewayApi": _gateway_route,
    "ingressWeights": _service_fields,
}
"""Looks at the object that a layer of this kind switches."""


def check(rollout: Rollout) -> tuple[list[Problem], list[Problem]]:
    """All that forbids running the rollout in a cluster, and all that is well known to lose requests there."""
    problems = problems_of(rollout)
    if len(rollout.name) > LABEL_MAX:
        message = f"a name of {len(rollout.name)} letters: {LABEL_MAX} are the most for a rollout in a cluster"
        remedy = "write a shorter one: what belongs to the rollout has it as a label"
        problems.append(Problem(("metadata", "name"), message, remedy))
    for index, hook in enumerate(rollout.policy.hooks):
        if hook.kind == "command":
            message = f"hook {hook.name} runs a program of whatever machine drives the rollout"
            remedy = "write job: {spec: ...}, which runs in the cluster, or webhook"
            problems.append(Problem(("spec", "policy", "hooks", index), message, remedy))
    problems += _without_image(rollout.template.get("spec") or {})
    warnings = [one.problem for one in warnings_of(Surroundings(rollout))]
    if rollout.restart_at is not None:
        message = "only the controller restarts pods: a command ignores it"
        warnings.append(Problem(("spec", "restartAt"), message, rule="ignored"))
    return problems, warnings


def check_around(rollout: Rollout, objects: Sequence[JSON]) -> tuple[list[Finding], list[Finding]]:
    """What the objects around a rollout do to it: all that forbids running it, and all that is warned of."""
    around = Surroundings(rollout, objects, complete=True)
    layers = [one.value for one in around.beside(*_LAYERS)]
    named = {(one["kind"], name_of(Part(one))): one for one in layers}
    found = list[Problem]()
    with suppress(LookupError, TypeError, AttributeError):  # of no known shape: the layer tells of it when it looks
        found = in_series(rollout, layers)
    wrong = [Finding(evolve(one, path=one.path[2:]), named[str(one.path[0]), str(one.path[1])]) for one in found]
    return wrong, list(warnings_of(around))


def _without_image(spec: Mapping[str, Any]) -> list[Problem]:
    """The containers that only one machine could run, where a command is enough."""
    found = [(key, at, one) for key in ("containers", "initContainers") for at, one in enumerate(spec.get(key) or ())]
    message = "missing: a cluster runs images"
    remedy = "write image: NAME:TAG"
    place = ("spec", "template", "spec")
    return [Problem((*place, key, at, "image"), message, remedy) for key, at, one in found if not one.get("image")]


def object_warnings(rollout: Rollout, declared: JSON, objects: Sequence[Object]) -> list[Finding]:
    """What is warned of in these objects, unless they or `declared`, the Rollout object, allow it."""
    found = warnings_of(Surroundings(rollout, objects))
    return [one for one in found if one.owner and one.problem.rule not in allowed_rules(declared, one.owner)]
