"""A Job as people write it: what is wrong with it, and what is sent to the API server."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError, Problem

TTL_S: Final = 7 * 86400
"""A Job that has ended is deleted after so long, unless it says otherwise: a driver may be away over a weekend."""
TTL_MIN_S: Final = 3600
"""And in any case not before: a driver that was down has to learn how it ended."""
_GROUPS: Final = ("initContainers", "containers")


def problems(job: Mapping[str, JSON]) -> Iterator[Problem]:
    """What is wrong with the shape of a Job (`metadata`, `spec`); the rest is for the API server to say."""
    for key in job.keys() - {"metadata", "spec"}:
        yield Problem((str(key)[:40],), "unknown field", "there are: metadata, spec")
    for path in (("metadata",), ("spec",), ("spec", "template"), ("spec", "template", "metadata")):
        if (value := _value_at(job, *path)) is not None and not isinstance(value, Mapping):
            yield Problem(path, "a mapping is needed")
    for path in (("metadata",), ("spec", "template", "metadata")):
        for key in ("labels", "annotations"):
            if (value := _value_at(job, *path, key)) is not None and not isinstance(value, Mapping):
                yield Problem((*path, key), "a mapping is needed")
    pod = ("spec", "template", "spec")
    if not _value_at(job, *pod, "containers"):
        yield Problem((*pod, "containers"), "at least one container is needed", "write its name, image and command")
    for group in _GROUPS:
        yield from _container_problems(_value_at(job, *pod, group), (*pod, group))


def _container_problems(containers: Any, path: tuple[str, ...]) -> Iterator[Problem]:
    if containers is None:
        return
    if not isinstance(containers, list):
        yield Problem(path, "a list of containers is needed")
        return
    for number, one in enumerate(containers):
        if not isinstance(one, Mapping):
            yield Problem((*path, number), "a container is a mapping", "write its name, image and command")
            continue
        env = one.get("env") or []
        if not isinstance(env, list) or not all(isinstance(pair, Mapping) for pair in env):
            yield Problem((*path, number, "env"), "a list of variables is needed", "write - {name: NAME, value: TEXT}")


def _value_at(value: JSON, *path: str) -> JSON:
    for key in path:
        value = value.get(key) if isinstance(value, Mapping) else None
    return value


def check_job(job: Mapping[str, JSON]) -> None:
    """Raises `PermanentBackendError` with all that is wrong with a Job."""
    if words := "; ".join(str(one) for one in problems(job)):
        raise PermanentBackendError(f"this is no Job: {words}", remedy="write it as Argo's provider job has it")


def job_object(job: Mapping[str, JSON], name: str, about: Mapping[str, str], env: Mapping[str, str]) -> Object:
    """The object for a Job that is sound. `about` becomes labels of it and its pods (`bluegreen.dev/rollout: shop`),
    `env` the first variables of each container.

    It runs once unless it says otherwise: Kubernetes would begin a Job that failed six times more.
    """
    labels = {
        "app.kubernetes.io/managed-by": "bluegreen",
        **{f"bluegreen.dev/{key}": _label_value(one) for key, one in about.items()},
    }
    spec = job["spec"]
    template = job["spec"]["template"]
    pod: dict[str, Any] = {"restartPolicy": "Never", **template["spec"]}
    for group in _GROUPS:
        if group in pod:
            pod[group] = [_with_env(one, env) for one in pod[group] or ()]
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
    """The container with our variables before its own, which may refer to them as `$(NAME)`."""
    own = [one for one in container.get("env") or () if one.get("name") not in env]
    return {**container, "env": [*({"name": name, "value": value} for name, value in env.items()), *own]}


def _label_value(text: str) -> str:
    return re.sub(r"[^A-Za-z0-9_.-]+", "-", text)[:63].strip("-_.")


def name_part(text: str, most: int) -> str:
    """The text as a part of an object's name, of `most` characters at most; empty when there is no letter in it."""
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")[:most].strip("-")
