"""Pod templates, and the Jobs of hooks and metrics. They are passed on as written, once Kubernetes would take them."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.manifests.schema.fields import Field, Unreadable, fields
from bluegreen.manifests.schema.pod_rules import rows
from bluegreen.manifests.schema.pod_types import check_type


@frozen
class PodTemplate:
    """A pod template as written, and what Services and selectors are checked against."""

    template: Mapping[str, JSON]
    labels: Mapping[str, str]
    ports: frozenset[str]
    """The names of the containers' ports."""


def pod(at: Field) -> PodTemplate:
    """The pod template. Raises `Unreadable` when it is none."""
    if at.value is None:
        at.type_error("a pod template", "write the containers that a revision runs")
    check_type(at, "PodTemplateSpec")
    spec = at.child("spec")
    if spec.value is None:
        spec.type_error("a pod's spec")
    if not spec.is_mapping:
        raise Unreadable
    if spec.child("restartPolicy").value not in (None, "", "Always"):
        spec.child("restartPolicy").error("only Always is possible in a rollout", "remove it")
    if spec.child("activeDeadlineSeconds").value is not None:
        spec.child("activeDeadlineSeconds").error("the pods of a rollout run without a deadline", "remove it", key=True)
    given = [(str(one.path[-1]), one.value or "") for one in at.child("metadata").child("labels").children()]
    labels = {key: value for key, value in given if isinstance(value, str)}
    names = [port.child("name").value for container in rows(spec, "containers") for port in rows(container, "ports")]
    return PodTemplate(at.value, labels, frozenset(name for name in names if isinstance(name, str)))


def job(at: Field) -> dict[str, JSON]:
    """A Kubernetes Job as written, in Argo's form of provider `job`. Raises `Unreadable` when it is none."""
    found = fields(at, {"metadata": _job_metadata, "spec": lambda one: check_type(one, "JobSpec")})
    spec = at.child("spec").child("template").child("spec")
    if spec.value is None:
        at.error("missing: what does the Job run?", "write spec: {template: {spec: {containers: [...]}}}", key=True)
    if "spec" not in found or not spec.is_mapping:
        raise Unreadable
    if spec.child("restartPolicy").value == "Always":
        spec.child("restartPolicy").error("a Job ends, so its pods cannot always be started again", "write Never")
    for container in (*rows(spec, "containers"), *rows(spec, "initContainers")):
        container.require("image", "what does the container run?")
    value: dict[str, JSON] = at.value
    return value


def _job_metadata(at: Field) -> None:
    check_type(at, "ObjectMeta")
    for one in at.children():
        if one.path[-1] not in ("labels", "annotations") and one.value is not None:
            one.error("a Job has its name and its place from the step that it belongs to", "remove it", key=True)
