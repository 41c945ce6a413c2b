"""What the rules of `bluegreen.lint` warn of in a Rollout object and the objects around it, for the object's status."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    SERVICE,
    WRITE,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.preflight import object_warnings
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS as WORKLOADS
from bluegreen.controller.declaration.spec_reader import format_problems
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError
from bluegreen.lint import ALLOW
from bluegreen.manifests import Loaded
from bluegreen.manifests.syntax.problems import shortened

_OF_FILES: Final = ("", "ignored", "not-in-files")
"""Rules that say something to whoever has the manifest's files, or types a command."""
LENGTH_MAX: Final = 4000
"""In characters: it is stored in each object."""


class RolloutWarnings:
    """Reads the warnings about one rollout. What is warned of in the objects around it is kept until one changes."""

    def __init__(self) -> None:
        self._read_from: tuple[str, ...] = ()
        self._around = ""

    async def read(self, api: Api, declared: Object, loaded: Loaded) -> str | None:
        """All of them in one line, empty if there are none; None when `api` does not know the objects around it."""
        rollout = loaded.rollouts[0]
        around = list[Object]()
        for kind, name in _objects_around(rollout):
            try:
                around.append({**await api.get(kind, rollout.namespace, name), "kind": kind.name})
            except NotFound:
                continue  # the layer tells of it, or whoever reads the template
            except BackendError:
                return None
        read_from = tuple(map(_version, (declared, *around)))
        if self._read_from != read_from:
            found = object_warnings(rollout, declared, around)
            self._read_from = read_from
            self._around = format_problems(one.problem for one in found)
        own = format_problems(one for one in loaded.warnings if one.rule not in _OF_FILES)
        return shortened("; ".join(filter(None, (own, self._around))), LENGTH_MAX)


def _objects_around(rollout: Rollout) -> Iterator[tuple[Kind, str]]:
    """The rollout's Services, and the workload that has its template."""
    for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
        yield SERVICE, name
    if (reference := rollout.workload_ref) is not None:
        yield WORKLOADS[reference.kind], reference.name


def _version(one: Object) -> str:
    """Changes with what is declared or allowed. A Service has no generation, and a switch must not count."""
    if generation := one["metadata"].get("generation"):
        return f"{generation} {annotations_of(one).get(ALLOW)}"
    spec = one.get("spec") or {}
    selector = {**(spec.get("selector") or {}), HASH_LABEL: ""}
    declared = {**spec, "selector": selector}, labels_of(one), {**annotations_of(one), WRITE: ""}
    return str(hash(json_text.dumps(declared)))
