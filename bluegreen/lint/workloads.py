"""Rules about other workloads beside the rollout, and about what scales it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from bluegreen.lint.pods import image_name
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of

_PODS: Final[Mapping[str, tuple[str, ...]]] = {
    "CronJob": ("spec", "jobTemplate", "spec", "template", "spec", "containers"),
    "Deployment": ("spec", "template", "spec", "containers"),
    "StatefulSet": ("spec", "template", "spec", "containers"),
}
_SCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
_GROUPS: Final = ("argoproj.io", "bluegreen.dev")
KINDS: Final = (*_PODS, *_SCALERS)


def left_behind(around: Surroundings) -> Iterator[Hit]:
    """Another workload of the program that is released, which changes when it is applied."""
    reference = around.rollout.workload_ref
    own = {image_name(one.at("image").text)[0] for one in around.containers()[:1]} - {""}
    for kind, path in _PODS.items():
        for one in around.beside(kind):
            if reference is not None and (kind, name_of(one)) == (reference.kind, reference.name):
                continue
            for container in one.at(*path).items():
                if image_name(container.at("image").text)[0] in own:
                    yield Hit(container.at("image"), {"who": f"{kind} {name_of(one)}"})
                    break


def other_autoscaler(around: Surroundings) -> Iterator[Hit]:
    """An autoscaler for a workload of the rollout's name that is not the rollout."""
    rollout = around.rollout
    replaced = rollout.workload_ref.name if rollout.workload_ref else ""
    theirs = {name_of(one) for one in around.beside("Deployment")} - {replaced}
    for one in around.beside(*_SCALERS):
        target = one.at("spec", "scaleTargetRef")
        kind = target.at("kind").text or "Deployment"
        name = target.at("name").text
        group = target.at("apiVersion").text.partition("/")[0]
        is_rollout = kind == "Rollout" and group in _GROUPS
        if (
            name
            and name in (rollout.name, replaced)
            and not is_rollout
            and not (kind == "Deployment" and name in theirs)
        ):
            what = (
                f"{kind} {name}" if kind != "Rollout" else f"a Rollout of {target.at('apiVersion').text or 'no group'}"
            )
            yield Hit(target, {"who": f"{one.at('kind').text} {name_of(one)}", "what": what, "name": rollout.name})
