"""Lint rules for the selectors of Services and PodDisruptionBudgets."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.lint.ambient import mesh_hosts
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of, named_services, switched_services

HELM_LABEL: Final = {"app.kubernetes.io/managed-by": "Helm"}
"""The label that Helm adds to each object that it installs."""


def unswitched_service(context: Surroundings) -> Iterator[Hit]:
    """Find a Service that sends requests for a live port to every revision, because no router uses it."""
    if (routed := _routed_services(context)) is None:
        return
    services = list(context.beside("Service"))
    active = (service for service in services if name_of(service) == context.rollout.strategy.active_service)
    live_ports = {port for service in active for port in _target_ports(service, context)}
    for service in services:
        spec = service.at("spec")
        selector = spec.at("selector")
        if name_of(service) in routed or spec.at("clusterIP").text == "None" or spec.at("type").text == "ExternalName":
            continue
        if (
            selector.value
            and _selects_all_revisions(context, selector)
            and live_ports & _target_ports(service, context)
        ):
            yield Hit(selector, {"name": name_of(service)})


def helm_selector(context: Surroundings) -> Iterator[Hit]:
    """Find a selector that both a Helm chart and a router write."""
    switched = switched_services(context.rollout)
    for service in context.beside("Service") if context.complete else ():
        selector = service.at("spec", "selector")
        if selector.value and name_of(service) in switched and _is_rendered_by_helm(service):
            yield Hit(selector, {"name": name_of(service)})


def _is_rendered_by_helm(obj: Part) -> bool:
    """Return True for an object of a chart, unless it was read from a cluster, where a router may have changed it."""
    if obj.at("metadata", "uid").value:
        return False
    labels = obj.at("metadata", "labels").strings()
    return "helm.sh/chart" in labels or labels.items() >= HELM_LABEL.items()


def min_available(context: Surroundings) -> Iterator[Hit]:
    """Find a PodDisruptionBudget whose minimum the preview's pods can meet in place of the live pods.

    For `maxUnavailable`, Kubernetes expects the sum of the replicas of the pods' ReplicaSets, unless a Deployment owns
    them. It never reads the Rollout's scale subresource, so that limit holds for any number of revisions.
    """
    for budget in context.beside("PodDisruptionBudget"):
        minimum = budget.at("spec", "minAvailable")
        selector = budget.at("spec", "selector")
        if minimum.value in (None, 0, "0%", "100%") or selector.value is None:
            continue
        if _selects_all_revisions(context, selector.at("matchLabels"), *selector.at("matchExpressions").items()):
            yield Hit(minimum, {"name": name_of(budget)})


def _selects_all_revisions(context: Surroundings, required: Part, *expressions: Part) -> bool:
    """Return True if a selector matches the pod template's labels, also after `previewMetadata` is added."""
    template = context.pod.at("metadata", "labels").strings()
    role = context.rollout.strategy.preview_metadata
    return bool(template) and all(
        required.strings().items() <= labels.items() and all(_holds(term, labels) for term in expressions)
        for labels in (template, template | dict(role.labels if role else {}))
    )


def _holds(expression: Part, labels: dict[str, str]) -> bool:
    key = expression.at("key").text
    values = [value.text for value in expression.at("values").items()]
    is_found = labels.get(key) in values if values else key in labels
    return is_found == (expression.at("operator").text in ("In", "Exists"))


def _target_ports(service: Part, context: Surroundings) -> set[tuple[JSON, str]]:
    """Return the number and the protocol of each port that a Service targets. An unknown name stays a name."""
    declared = (port for container in context.containers() for port in container.at("ports").items())
    numbers = {port.at("name").text: port.at("containerPort").number for port in declared}
    ports = set[tuple[JSON, str]]()
    for port in service.at("spec", "ports").items():
        target = port.at("targetPort")
        number = numbers.get(target.text, target.text) if target.text else target.number or port.at("port").number
        ports.add((number, port.at("protocol").text or "TCP"))
    return ports


def _routed_services(context: Surroundings) -> set[str] | None:
    """Return the Services that the routers use, or None if a missing DestinationRule may name any Service as root."""
    names = named_services(context.rollout) | {name for _, name in mesh_hosts(context)}
    hosts = {name_of(rule): rule.at("spec", "host").text for rule in context.beside("DestinationRule")}
    for options in (Part(router.options) for router in context.rollout.policy.routers):
        if rule := options.at("destinationRule", "name").text:
            if rule not in hosts:
                return None
            names.add(context.service(hosts[rule]))
        for route in context.beside("HTTPRoute", "GRPCRoute"):
            if name_of(route) in (options.at("httpRoute", "name").text, options.at("grpcRoute", "name").text):
                parents = route.at("spec", "parentRefs").items()
                names.update(parent.at("name").text for parent in parents if parent.at("kind").text == "Service")
    return names
