"""The rule about load balancers that send requests to the pods' own addresses."""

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

_BOUND: Final = "switch the load balancer itself: write the layer alb in place of service into the policy's routers"
_INSTANCES: Final = f"write {_NLB}nlb-target-type: instance, which follows the Service as kube-proxy does"
_MANAGED: Final = "switch the load balancer itself: write the layer gatewayApi, with pools, in place of service"
"""For load balancers whose controller takes back what others write there."""


def ip_targets(around: Surroundings) -> Iterator[Hit]:
    """What takes the old pods out before the new ones are healthy, once the active Service selects others."""
    active = around.rollout.strategy.active_service
    if not any(router.kind == "service" for router in around.rollout.policy.routers):
        return
    services = [one for one in around.beside("Service") if name_of(one) == active]
    types = [one.at("metadata", "annotations", _ALB_TYPE) for one in services]
    for at, remedy in (
        *((at, _MANAGED) for at in _of_ingresses(around, active, any(one.text == "ip" for one in types))),
        *((at, _BOUND) for at in _of_bindings(around, active)),
        *((at, _INSTANCES) for one in services for at in _of_nlb(one)),
        *((at, _MANAGED) for one in services for at in _of_google(one)),
    ):
        owner = Part(at.owner)
        yield Hit(at, {"who": f"{owner.at('kind').text} {name_of(owner)}", "layer": remedy})


def _of_ingresses(around: Surroundings, active: str, by_service: bool) -> Iterator[Part]:
    """Ingresses of the AWS Load Balancer Controller; whether the pods are its targets may be said by the Service."""
    leading = {id(way.at.owner): Part(way.at.owner, (), way.at.owner) for way in paths_to(around, active)}
    for one in leading.values():
        annotations = one.at("metadata", "annotations")
        kind = one.at("kind").text
        said = annotations.at(_ALB_TYPE)
        classes = one.at("spec", "ingressClassName").text, annotations.at("kubernetes.io/ingress.class").text
        if kind == "Ingress" and said.text == "ip":
            yield said
        elif kind == "Ingress" and not said.text and by_service and "alb" in classes:
            yield one.at("spec")


def _of_bindings(around: Surroundings, active: str) -> Iterator[Part]:
    """Target groups that the same controller fills. Without a type, the target group has the say."""
    for one in around.beside(BINDING):
        reference = one.at("spec", "serviceRef", "name")
        if reference.text == active and one.at("spec", "targetType").text != "instance":
            yield reference


def _of_nlb(service: Part) -> Iterator[Part]:
    annotations = service.at("metadata", "annotations")
    kind = annotations.at(f"{_NLB}type")
    targets = annotations.at(f"{_NLB}nlb-target-type")
    if service.at("spec", "type").text == "LoadBalancer":
        if kind.text == "nlb-ip":
            yield kind
        elif targets.text == "ip":
            yield targets


def _of_google(service: Part) -> Iterator[Part]:
    """GKE's network endpoint groups, for an Ingress or of their own."""
    said = service.at("metadata", "annotations", _NEG)
    try:
        wanted = Part(json.loads(said.text or "null"))
    except ValueError:
        return
    if wanted.at("ingress").value is True or wanted.at("exposed_ports").value:
        yield said
