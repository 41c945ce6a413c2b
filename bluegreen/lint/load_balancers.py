"""The lint rule for load balancers that send requests directly to pod IPs."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Final

from bluegreen.lint.ingress_paths import paths_to
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of

BINDING: Final = "TargetGroupBinding"
_ALB_TYPE: Final = "alb.ingress.kubernetes.io/target-type"
_NLB: Final = "service.beta.kubernetes.io/aws-load-balancer-"
_NEG: Final = "cloud.google.com/neg"

_BINDING_REMEDY: Final = (
    "switch traffic at the load balancer: in the policy, replace the service router with the alb router"
)
_NLB_REMEDY: Final = f"set {_NLB}nlb-target-type: instance, so that traffic follows the Service through kube-proxy"
_MANAGED_REMEDY: Final = (
    "switch traffic at the load balancer: in the policy, replace the service router with the gatewayApi router, "
    "and set its pools option (a fixed set of Services that revisions reuse)"
)
"""The remedy for load balancers whose controller reverts changes made by others."""


def ip_targets(context: Surroundings) -> Iterator[Hit]:
    """Find load balancers that send the active Service's traffic directly to pod IPs.

    When the Service is switched, they remove the old pods before the new ones pass health checks, so requests fail.
    """
    active = context.rollout.strategy.active_service
    if not any(router.kind == "service" for router in context.rollout.policy.routers):
        return
    services = [service for service in context.beside("Service") if name_of(service) == active]
    types = [service.at("metadata", "annotations", _ALB_TYPE) for service in services]
    for at, remedy in (
        *(
            (at, _MANAGED_REMEDY)
            for at in _ingress_targets(context, active, any(service.text == "ip" for service in types))
        ),
        *((at, _BINDING_REMEDY) for at in _binding_targets(context, active)),
        *((at, _NLB_REMEDY) for service in services for at in _nlb_targets(service)),
        *((at, _MANAGED_REMEDY) for service in services for at in _neg_targets(service)),
    ):
        owner = Part(at.owner)
        yield Hit(at, {"object": f"{owner.at('kind').text} {name_of(owner)}", "remedy": remedy})


def _ingress_targets(context: Surroundings, active: str, by_service: bool) -> Iterator[Part]:
    """Yield the ALB Ingresses that send the active Service's traffic directly to pod IPs (target type `ip`).

    `by_service` is true if the Service itself is annotated with target type `ip`. ALB Ingresses that specify no target
    type inherit the Service's, so they are then yielded too.
    """
    owners = {id(path.at.owner): Part(path.at.owner, (), path.at.owner) for path in paths_to(context, active)}
    for owner in owners.values():
        annotations = owner.at("metadata", "annotations")
        kind = owner.at("kind").text
        annotation = annotations.at(_ALB_TYPE)
        classes = owner.at("spec", "ingressClassName").text, annotations.at("kubernetes.io/ingress.class").text
        if kind == "Ingress" and annotation.text == "ip":
            yield annotation
        elif kind == "Ingress" and not annotation.text and by_service and "alb" in classes:
            yield owner.at("spec")


def _binding_targets(context: Surroundings, active: str) -> Iterator[Part]:
    """Yield the active Service's TargetGroupBindings that may send traffic directly to pod IPs.

    A binding without a `targetType` is included, because the type is then set in AWS and cannot be seen here.
    """
    for binding in context.beside(BINDING):
        reference = binding.at("spec", "serviceRef", "name")
        if reference.text == active and binding.at("spec", "targetType").text != "instance":
            yield reference


def _nlb_targets(service: Part) -> Iterator[Part]:
    annotations = service.at("metadata", "annotations")
    kind = annotations.at(f"{_NLB}type")
    targets = annotations.at(f"{_NLB}nlb-target-type")
    if service.at("spec", "type").text == "LoadBalancer":
        if kind.text == "nlb-ip":
            yield kind
        elif targets.text == "ip":
            yield targets


def _neg_targets(service: Part) -> Iterator[Part]:
    """Yield the Service's `cloud.google.com/neg` annotation if it makes GKE send traffic directly to pod IPs."""
    annotation = service.at("metadata", "annotations", _NEG)
    try:
        config = Part(json.loads(annotation.text or "null"))
    except ValueError:
        return
    if config.at("ingress").value is True or config.at("exposed_ports").value:
        yield annotation
