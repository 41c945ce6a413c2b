"""Validates a Job as written in a manifest, and builds the object that is sent to the API server."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.core.release_variables import expand_variables, image_variables
from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError, Problem

TTL_S: Final = 7 * 86400
"""Default seconds until a finished Job is deleted. It is long because the engine may be down over a weekend."""
TTL_MIN_S: Final = 3600
"""Minimum seconds to keep a finished Job, so that an engine that was down can still read the result."""
_GROUPS: Final = ("initContainers", "containers")


def problems(job: Mapping[str, JSON]) -> Iterator[Problem]:
    """Yield the problems in the structure of a Job (`metadata`, `spec`). The API server validates the rest."""
    for key in job.keys() - {"metadata", "spec"}:
        yield Problem((str(key)[:40],), "unknown field", "valid fields: metadata, spec")
    for path in (("metadata",), ("spec",), ("spec", "template"), ("spec", "template", "metadata")):
        if (value := _value_at(job, *path)) is not None and not isinstance(value, Mapping):
            yield Problem(path, "expected a mapping")
    for path in (("metadata",), ("spec", "template", "metadata")):
        for key in ("labels", "annotations"):
            if (value := _value_at(job, *path, key)) is not None and not isinstance(value, Mapping):
                yield Problem((*path, key), "expected a mapping")
    pod = ("spec", "template", "spec")
    if not _value_at(job, *pod, "containers"):
        yield Problem(
            (*pod, "containers"), "the Job needs at least one container", "add a container with name, image and command"
        )
    for group in _GROUPS:
        yield from _container_problems(_value_at(job, *pod, group), (*pod, group))


def _container_problems(containers: Any, path: tuple[str, ...]) -> Iterator[Problem]:
    if containers is None:
        return
    if not isinstance(containers, list):
        yield Problem(path, "expected a list of containers")
        return
    for number, container in enumerate(containers):
        if not isinstance(container, Mapping):
            yield Problem(
                (*path, number), "a container must be a mapping", "give the container a name, image and command"
            )
            continue
        env = container.get("env") or []
        if not isinstance(env, list) or not all(isinstance(pair, Mapping) for pair in env):
            remedy = "write each variable as - {name: NAME, value: TEXT}"
            yield Problem((*path, number, "env"), "expected a list of environment variables", remedy)


def _value_at(value: JSON, *path: str) -> JSON:
    for key in path:
        value = value.get(key) if isinstance(value, Mapping) else None
    return value


def check_job(job: Mapping[str, JSON]) -> None:
    """Raise `PermanentBackendError` with all of a Job's problems, if it has any."""
    if summary := "; ".join(str(problem) for problem in problems(job)):
        remedy = "write the Job with `metadata` and `spec`, as for the job provider of Argo Rollouts"
        raise PermanentBackendError(f"invalid Job: {summary}", remedy=remedy)


def with_images(job: Mapping[str, JSON], release: Mapping[str, JSON]) -> dict[str, JSON]:
    """Return a validated Job in which each container that has no image has one of the revision being released.

    That is the image of the revision's container or init container with the same name, or else of its first container.
    `$(BLUEGREEN_IMAGE)` and `$(BLUEGREEN_STABLE_IMAGE)` are expanded in `image`, which Kubernetes does not do. Raises
    `PermanentBackendError` if a container is left without an image.
    """
    template = job["spec"]["template"]
    groups = {
        group: [_with_image(container, release) for container in containers]
        for group in _GROUPS
        if (containers := template["spec"].get(group))
    }
    return {**job, "spec": {**job["spec"], "template": {**template, "spec": {**template["spec"], **groups}}}}


def _with_image(container: Mapping[str, JSON], release: Mapping[str, JSON]) -> JSON:
    name = str(container.get("name") or "")
    own = container.get("image")
    inherited = (release.get("images") or {}).get(name) or release.get("image")
    image = expand_variables(own, image_variables(release)) if own else inherited
    if not image:
        cause = f"{own} is empty in this release" if own else "there is no revision to take one from"
        raise PermanentBackendError(
            f"the Job's container {name} has no image: {cause}", remedy="set the container's image"
        )
    return {**container, "image": image}


def job_object(job: Mapping[str, JSON], name: str, about: Mapping[str, str], env: Mapping[str, str]) -> Object:
    """Build the Kubernetes Job object `name` from `job`, a validated Job definition from a manifest.

    Each entry of `about` becomes a label on the Job and its pods: `{"rollout": "shop"}` gives `bluegreen.dev/rollout:
    shop`. `env` is put before each container's own variables. `backoffLimit` defaults to 0, because Kubernetes would
    retry a failed Job six times.
    """
    labels = {
        "app.kubernetes.io/managed-by": "bluegreen",
        **{f"bluegreen.dev/{key}": _label_value(value) for key, value in about.items()},
    }
    spec = job["spec"]
    template = job["spec"]["template"]
    pod: dict[str, Any] = {"restartPolicy": "Never", **template["spec"]}
    for group in _GROUPS:
        if group in pod:
            pod[group] = [_with_env(container, env) for container in pod[group] or ()]
    ttl_s = spec.get("ttlSecondsAfterFinished", TTL_S)
    return {
        "metadata": {**_with_labels(job.get("metadata"), labels), "name": name},
        "spec": {
            "backoffLimit": 0,
            **spec,
            "ttlSecondsAfterFinished": max(ttl_s, TTL_MIN_S) if isinstance(ttl_s, int) else ttl_s,
            "template": {"metadata": _with_labels(template.get("metadata"), labels), "spec": pod},
        },
    }


def _with_labels(metadata: JSON, labels: Mapping[str, str]) -> dict[str, JSON]:
    given = metadata or {}
    return {**given, "labels": {**(given.get("labels") or {}), **labels}}


def _with_env(container: Mapping[str, JSON], env: Mapping[str, str]) -> JSON:
    """Return the container with the variables in `env` added before its own, which can then use them as `$(NAME)`.

    Their values are escaped, because the kubelet would expand a `$(NAME)` in an image to one of the Job's secrets.
    """
    own = [variable for variable in container.get("env") or () if variable.get("name") not in env]
    literal = [{"name": name, "value": value.replace("$", "$$")} for name, value in env.items()]
    return {**container, "env": [*literal, *own]}


def _label_value(text: str) -> str:
    return re.sub(r"[^A-Za-z0-9_.-]+", "-", text)[:63].strip("-_.")


def name_part(text: str, most: int) -> str:
    """Convert a string to part of an object name, of at most `most` characters. It is empty if nothing is usable."""
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")[:most].strip("-")
