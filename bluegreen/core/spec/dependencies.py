"""The rollouts that must be released first (`after` in a policy), their validation, and the order of versions."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from attrs import frozen

from bluegreen.errors import Problem

VERSION_LABEL: Final = "app.kubernetes.io/version"
"""The label of a pod template that holds its version."""
DEPENDENCIES_MAX: Final = 20

_NAME: Final = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")
_VERSION: Final = re.compile(r"(?=.{1,63}$)[vV]?([0-9]+(?:\.[0-9]+)*)(?:-([0-9A-Za-z.-]+))?(?:[+_][0-9A-Za-z._-]+)?")
"""At most 63 characters, like a label. Helm writes the `+` of build metadata as `_`."""
type _VersionKey = tuple[tuple[int, ...], bool, tuple[tuple[bool, int, str], ...]]


@frozen
class Dependency:
    """A rollout that must finish its release, and lose its old revision, before this one is promoted.

    `namespace` defaults to that of the dependent rollout. `version` is the lowest acceptable value of the label
    `app.kubernetes.io/version` in the pod template of the dependency's stable revision.
    """

    name: str
    namespace: str = ""
    version: str = ""


def _version_key(text: str) -> _VersionKey | None:
    """Return a key that sorts versions as Semantic Versioning does, or None if the text is not a version."""
    match = _VERSION.fullmatch(text)
    if match is None:
        return None
    numbers = [int(number) for number in match[1].split(".")]
    while numbers and not numbers[-1]:  # 2.1 equals 2.1.0
        numbers.pop()
    parts = re.findall("[0-9]+|[A-Za-z]+", match[2] or "")
    pre_release = tuple((False, int(part), "") if part.isdecimal() else (True, 0, part) for part in parts)
    return tuple(numbers), not match[2], pre_release


def is_at_least(version: str, minimum: str) -> bool | None:
    """Return whether `version` is `minimum` or later, or None if either is not a version such as `v2.1.0-rc.1`."""
    actual = _version_key(version)
    needed = _version_key(minimum)
    return None if actual is None or needed is None else actual >= needed


def dependency_problems(
    dependencies: Sequence[Dependency], name: str, namespace: str, path: Sequence[str | int]
) -> list[Problem]:
    """Return all validation problems of the `after` list of the rollout `name`. `path` is its place in the manifest."""
    if len(dependencies) > DEPENDENCIES_MAX:
        message = f"{len(dependencies)} dependencies are too many"
        return [Problem(tuple(path), message, f"the maximum is {DEPENDENCIES_MAX}")]
    keys = [(dependency.namespace or namespace, dependency.name) for dependency in dependencies]
    problems = list[Problem]()
    for index, dependency in enumerate(dependencies):
        faults = list(_faults(dependency))
        if keys[index] == (namespace, name):
            faults.append(("name", "a rollout cannot wait for itself", "name the rollout that this one calls"))
        elif keys[index] in keys[:index]:
            faults.append(("name", f"{dependency.name} is listed twice", "keep the entry with the higher version"))
        problems += [Problem((*path, index, key), message, remedy) for key, message, remedy in faults]
    return problems


def _faults(dependency: Dependency) -> Iterator[tuple[str, str, str]]:
    """Yield the field, the message and the remedy of each invalid value."""
    remedy = "use only lower-case letters, digits, - and ., and start and end with a letter or digit"
    if not _matches(_NAME, dependency.name):
        yield "name", f"invalid rollout name {dependency.name!r}", remedy
    if not (dependency.namespace == "" or _matches(_NAME, dependency.namespace)):
        yield "namespace", f"invalid namespace {dependency.namespace!r}", remedy
    if not (dependency.version == "" or _matches(_VERSION, dependency.version)):
        remedy = 'use a string of numbers and dots, such as "2.1" or "v2.1.0-rc.1"'
        yield "version", f"{dependency.version!r} is not a version that can be compared", remedy


def _matches(pattern: re.Pattern[str], value: object) -> bool:
    return isinstance(value, str) and pattern.fullmatch(value) is not None
