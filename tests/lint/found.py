"""What the rules find in manifests that are written as YAML."""

from typing import Any

import yaml

from bluegreen.core.spec import BlueGreen, Rollout, Service, ServicePort
from bluegreen.lint import Finding, Surroundings, warnings_of

CONTAINER = """{name: shop, image: "shop:v1", ports: [{containerPort: 8080}], readinessProbe: {httpGet: {port: 8080}},
                lifecycle: {preStop: {sleep: {seconds: 5}}}}"""
"""A container that no rule warns of."""


def rollout(*containers: str, pod: str = "{}", **changes: Any) -> Rollout:
    """A rollout of the Services shop and shop-preview with these containers."""
    strategy = changes.pop("strategy", BlueGreen("shop", preview_service="shop-preview"))
    spec = {"containers": [yaml.safe_load(one) for one in containers or (CONTAINER,)], **yaml.safe_load(pod)}
    services = tuple(Service(name, (ServicePort(80, 8080),)) for name in ("shop", "shop-preview"))
    template = {"metadata": {"labels": {"app": "shop"}}, "spec": spec}
    return Rollout(**{"name": "shop", "strategy": strategy, "template": template, "services": services, **changes})


def found(one: Rollout, objects: str = "", *, cluster: bool = True, complete: bool = True) -> list[tuple[str, str]]:
    """The rules that warn, each with the place: the object's kind, unless it is the rollout, and the path in it."""
    around = Surroundings(one, list(yaml.safe_load_all(objects)), complete=complete, cluster=cluster)
    return [(each.problem.rule, _place(each)) for each in warnings_of(around)]


def _place(one: Finding) -> str:
    path = ".".join(map(str, one.problem.path))
    return f"{one.owner['kind']} {path}" if one.owner else path


def rules(one: Rollout, objects: str = "") -> list[str]:
    """The names of the rules that warn."""
    return [rule for rule, _ in found(one, objects)]
