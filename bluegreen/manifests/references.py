"""Finds what a rollout names beside its templates: its Services, and the workload that has its pod template."""

from __future__ import annotations

from contextlib import suppress

from attrs import define, field

from bluegreen.manifests.analysis.templates import DeclaredTemplate
from bluegreen.manifests.kinds.policy import DeclaredPolicy
from bluegreen.manifests.kinds.rollout import DeclaredRollout
from bluegreen.manifests.kinds.service import DeclaredService, check_service
from bluegreen.manifests.schema.fields import TOGETHER, Field, Unreadable, meant_object
from bluegreen.manifests.schema.pod import PodTemplate, pod


@define(eq=False)
class DeclaredObjects:
    """The objects of all files, in their order. `objects` are all of them, those that are not read too, leniently."""

    objects: list[Field] = field(factory=list[Field])
    rollouts: list[DeclaredRollout] = field(factory=list[DeclaredRollout])
    policies: list[DeclaredPolicy] = field(factory=list[DeclaredPolicy])
    services: list[DeclaredService] = field(factory=list[DeclaredService])
    templates: list[DeclaredTemplate] = field(factory=list[DeclaredTemplate])


def service_names(one: DeclaredRollout) -> list[tuple[str, str]]:
    """The Services of a rollout: the names of their fields, and their own."""
    named = (("activeService", one.strategy.active_service), ("previewService", one.strategy.preview_service))
    return [(key, name) for key, name in named if name]


def services_of(
    one: DeclaredRollout, declared: DeclaredObjects, *, incomplete: bool, elsewhere: bool
) -> list[DeclaredService]:
    """The rollout's Services, checked against its pods. What is missing is reported: as a warning if it may be
    `elsewhere`, and not at all while what was read is `incomplete`."""
    found: list[DeclaredService] = []
    template = one.pod or _workload_pod(one, declared, report=elsewhere and not incomplete)
    for key, name in service_names(one):
        here = one.at.descend(("spec", "strategy", "blueGreen", key))
        same = [each for each in declared.services if (each.namespace, each.service.name) == (one.namespace, name)]
        if same:
            found.append(same[0])
            if template is not None:
                role = one.strategy.active_metadata if key == "activeService" else one.strategy.preview_metadata
                check_service(same[0], template, role.labels if role else {})
        elif not incomplete:
            # Without any, a backend looks for them; with some, those that are missing were probably forgotten.
            if elsewhere or not declared.services:
                here.warn(*_missing_service(name, one, declared), rule="not-in-files")
            else:
                here.error(*_missing_service(name, one, declared))
    return found


def _workload_pod(one: DeclaredRollout, declared: DeclaredObjects, *, report: bool) -> PodTemplate | None:
    """The pod template of the workload that the rollout names; None, and a warning, if that is not here."""
    if (wanted := one.values.get("workload_ref")) is None:
        return None
    for at in declared.objects:
        metadata = at.child("metadata")
        place = (at.child("kind").value, metadata.child("name").value, metadata.child("namespace").value)
        if place in [(wanted.kind, wanted.name, namespace) for namespace in (one.namespace, None)]:
            holder = at if wanted.kind == "PodTemplate" else at.child("spec")
            with suppress(Unreadable):
                return pod(holder.child("template"))
            return None
    if report:
        message = f"{wanted.kind} {wanted.name} is not in these files, so its pods were not checked"
        one.at.descend(("spec", "workloadRef", "name")).warn(message, TOGETHER, rule="not-in-files")
    return None


def _missing_service(name: str, one: DeclaredRollout, declared: DeclaredObjects) -> tuple[str, str]:
    """Message and remedy for a Service that is missing. One that a rollout has is not what was meant."""
    for service in declared.services:
        if service.service.name == name:
            message = f"no Service {name} in namespace {one.namespace}"
            return message, _other_namespace(service.at, service.namespace, one.namespace)
    taken = {used for each in declared.rollouts for _, used in service_names(each)}
    here = (each.service.name for each in declared.services if each.namespace == one.namespace)
    remedy = meant_object(name, (each for each in here if each not in taken), TOGETHER)
    return f"Service {name} is not in these files", remedy


def _other_namespace(at: Field, namespace: str, wanted: str) -> str:
    if at.descend(("metadata", "namespace")).value is not None:
        return f"it is in namespace {namespace}"
    return f"it names none, which is {namespace}: write namespace: {wanted} there, or say -n {wanted}"
