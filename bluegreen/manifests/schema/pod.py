"""Validate pod templates and the Jobs of hooks and metrics. Valid ones are passed on unchanged."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress

from attrs import field, frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.pod_rules import rows
from bluegreen.manifests.schema.pod_types import check_type
from bluegreen.manifests.schema.table import FieldRow, Table, reads, reads_table, reference
from bluegreen.manifests.syntax.nodes import MapNode
from bluegreen.manifests.syntax.problems import Path, ProblemList
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.values import Document


@frozen
class PodTemplate:
    """A pod template from a manifest, with its labels and port names extracted to validate selectors and Services."""

    template: Mapping[str, JSON] = field(repr=False)
    labels: Mapping[str, str]
    ports: frozenset[str]
    """The names of the containers' ports."""


@reads(reference("PodTemplateSpec"))
def pod(at: Field) -> PodTemplate:
    """Read and validate a rollout's pod template. Raises `Unreadable` if it is missing or malformed."""
    if at.value is None:
        at.type_error("a pod template", "add a template with the containers to run")
    check_type(at, "PodTemplateSpec")
    spec = at.child("spec")
    if spec.value is None:
        spec.type_error("a pod spec")
    if not spec.is_mapping:
        raise Unreadable
    if spec.child("restartPolicy").value not in (None, "", "Always"):
        spec.child("restartPolicy").error("a rollout supports only Always", "remove restartPolicy, or set it to Always")
    if spec.child("activeDeadlineSeconds").value is not None:
        message = "not supported in a rollout's pod template"
        spec.child("activeDeadlineSeconds").error(message, "remove activeDeadlineSeconds", key=True)
    given = [(str(label.path[-1]), label.value or "") for label in at.child("metadata").child("labels").children()]
    labels = {key: value for key, value in given if isinstance(value, str)}
    names = [port.child("name").value for container in rows(spec, "containers") for port in rows(container, "ports")]
    return PodTemplate(at.value, labels, frozenset(name for name in names if isinstance(name, str)))


def template_problems(template: Mapping[str, JSON], path: Path) -> list[Problem]:
    """Return the errors of a pod template that was built in Python. `path` is its place in the rollout.

    Missing fields are not errors here, because only some backends need them.
    """
    problems = ProblemList()
    problems.from_python = True
    document = Document(Source("", ""), MapNode(Mark(0, 0), None, []), {}, set())
    with suppress(Unreadable):
        pod(Field(document, path, json.loads(json.dumps(template, default=dict)), problems))
    return [Problem(problem.path, problem.message, problem.remedy) for problem in problems.errors()]


@reads(reference("ObjectMeta"))
def _job_metadata(at: Field) -> None:
    check_type(at, "ObjectMeta")
    for child in at.children():
        if child.path[-1] not in ("labels", "annotations") and child.value is not None:
            child.error(
                "only labels and annotations can be set: the Job's name and namespace are generated",
                "remove this field",
                key=True,
            )


@reads(reference("JobSpec"))
def _job_spec(at: Field) -> None:
    check_type(at, "JobSpec")


@reads_table(
    FieldRow("metadata", _job_metadata, "Labels and annotations for the Job. Its name is generated."),
    FieldRow("spec", _job_spec, "The spec of the Kubernetes Job.", required=True),
)
def job(at: Field, table: Table) -> dict[str, JSON]:
    """Validate a Job in the format of Argo's `job` provider and return it. Raises `Unreadable` if it is malformed."""
    values = table(at)
    spec = at.child("spec").child("template").child("spec")
    if spec.value is None:
        at.error("missing: a Job needs a pod template", "write spec: {template: {spec: {containers: [...]}}}", key=True)
    if "spec" not in values or not spec.is_mapping:
        raise Unreadable
    if spec.child("restartPolicy").value == "Always":
        spec.child("restartPolicy").error("a Job does not support restartPolicy Always", "use Never")
    value: dict[str, JSON] = at.value
    return value
