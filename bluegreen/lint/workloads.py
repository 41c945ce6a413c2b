"""Lint rules for autoscalers and for other workloads that are deployed with the rollout."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from bluegreen.lint.pods import image_name
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of

_CONTAINER_PATHS: Final[Mapping[str, tuple[str, ...]]] = {
    "CronJob": ("spec", "jobTemplate", "spec", "template", "spec", "containers"),
    "Deployment": ("spec", "template", "spec", "containers"),
    "StatefulSet": ("spec", "template", "spec", "containers"),
}
_SCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
_GROUPS: Final = ("argoproj.io", "bluegreen.dev")
KINDS: Final = (*_CONTAINER_PATHS, *_SCALERS)


def left_behind(context: Surroundings) -> Iterator[Hit]:
    """Find other workloads, such as CronJobs, that run the same image as the rollout.

    They get a new image as soon as their manifest is applied, without waiting for the rollout's promotion.
    """
    reference = context.rollout.workload_ref
    images = {image_name(main.at("image").text)[0] for main in context.containers()[:1]} - {""}
    for kind, path in _CONTAINER_PATHS.items():
        for workload in context.beside(kind):
            if reference is not None and (kind, name_of(workload)) == (reference.kind, reference.name):
                continue
            for container in workload.at(*path).items():
                if image_name(container.at("image").text)[0] in images:
                    yield Hit(container.at("image"), {"object": f"{kind} {name_of(workload)}"})
                    break


def other_autoscaler(context: Surroundings) -> Iterator[Hit]:
    """Find autoscalers that were probably meant for the rollout but target something else.

    An autoscaler is reported if its `scaleTargetRef` has the name of the rollout or of the rollout's `workloadRef`, but
    does not refer to a Rollout. Typically it still says `kind: Deployment` after a migration.
    """
    rollout = context.rollout
    replaced = rollout.workload_ref.name if rollout.workload_ref else ""
    other_deployments = {name_of(deployment) for deployment in context.beside("Deployment")} - {replaced}
    for autoscaler in context.beside(*_SCALERS):
        target = autoscaler.at("spec", "scaleTargetRef")
        kind = target.at("kind").text or "Deployment"
        name = target.at("name").text
        group = target.at("apiVersion").text.partition("/")[0]
        is_rollout = kind == "Rollout" and group in _GROUPS
        if (
            name
            and name in (rollout.name, replaced)
            and not is_rollout
            and not (kind == "Deployment" and name in other_deployments)
        ):
            scaled = (
                f"{kind} {name}"
                if kind != "Rollout"
                else f"a Rollout with apiVersion {target.at('apiVersion').text or 'unset'}"
            )
            owner = f"{autoscaler.at('kind').text} {name_of(autoscaler)}"
            yield Hit(target, {"object": owner, "target": scaled, "name": rollout.name})
