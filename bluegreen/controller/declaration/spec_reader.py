"""Reads and validates the spec of a Rollout object, with its AnalysisTemplates and its RolloutPolicy."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from attrs import evolve

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.entry import LAST_APPLIED
from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    ROLLOUT_LABEL,
    ROLLOUT_POLICY,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.runtime.lru_dict import LruDict
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import Problem, SpecError
from bluegreen.manifests import Loaded, ManifestError, read_objects

CACHED_MAX: Final = 2000
"""So many rollouts are cached as they were read: reading one takes milliseconds."""
TEMPLATES_MAX: Final = 100
"""A rollout that needs more is refused when it is read, so that the others need not be fetched."""
_IGNORED: Final = ("resourceVersion", "managedFields", "generation", "uid", "creationTimestamp", "selfLink")


class SpecReader:
    """Reads Rollout objects, and caches the last ones by everything that they were read from."""

    def __init__(self) -> None:
        self._cache: LruDict[str, tuple[str, Loaded | SpecError]] = LruDict(CACHED_MAX)

    async def read(
        self, api: Api, declared: Object, defaults: Sequence[Object] = (), *, own_policy: bool = True
    ) -> Loaded:
        """The one rollout that an object declares, with its templates and its policy from `api`, and the warnings.

        `defaults` are the policies that count where its own says nothing. Without `own_policy`, a RolloutPolicy for it
        is not looked for. Raises `SpecError` with everything that is wrong, and `BackendError` when `api` does not
        answer.
        """
        policies = await _policies(api, declared) if own_policy else []
        objects = [_plain(declared), *await _templates(api, declared), *policies, *defaults]
        return self._parse(objects, declared["metadata"].get("uid", ""))

    def problems_of(self, defaults: Sequence[Object]) -> str:
        """What is wrong with policies that are defaults, in one line; empty if nothing is."""
        try:
            if defaults:
                self._parse(list(defaults))
        except SpecError as error:
            return format_problems(error.problems)
        return ""

    async def read_without_analysis(self, api: Api, declared: Object, routers: Sequence[JSON] = ()) -> Rollout:
        """The rollout that an object declares, without its templates, and with nothing of its policy but the layers,
        which `routers` replaces if it has any. Raises as `read` does."""
        spec = dict(declared["spec"])
        policies = [spec.pop("policy", None), *(one.get("spec") for one in await _policies(api, declared))]
        routers = routers or next((one["routers"] for one in policies if one and one.get("routers")), ())
        policy = {"rolloutRef": {"name": declared["metadata"]["name"]}, "routers": list(routers)}
        head = {"apiVersion": ROLLOUT_POLICY.version, "kind": "RolloutPolicy", "metadata": _plain(declared)["metadata"]}
        beside = [{**head, "spec": policy}] if routers else []
        return self._parse([_plain({**declared, "spec": spec}), *beside]).rollouts[0]

    def _parse(self, objects: list[Object], uid: str = "") -> Loaded:
        """With the `uid` of the object that is read, it takes the place of what that declared before."""
        text = json_text.dumps(objects)
        known = self._cache.get(uid or text)
        _, found = self._cache.keep(uid or text, known if known and known[0] == text else (text, _load(objects)))
        if isinstance(found, SpecError):
            raise found.with_traceback(None)
        return found


def format_problems(found: Iterable[Problem]) -> str:
    """Problems of a rollout in one line, for its status."""
    problems = list[str]()
    for one in found:
        place = ".".join(map(str, one.path))
        file = getattr(one, "file", "")
        where = " ".join(filter(None, (file if not file.startswith("Rollout ") else "", place)))
        name = f" [{one.rule}]" if one.rule else ""
        problems.append(f"{where}: {one.message}{name}" + (f" ({one.remedy})" if one.remedy else ""))
    return "; ".join(problems)


async def _templates(api: Api, declared: Object) -> list[Object]:
    """The templates that it refers to, those that these refer to, and so on; each once, also in a cycle."""
    namespace = declared["metadata"]["namespace"]
    found = dict[tuple[Kind, str], Object]()
    strategy = ((declared.get("spec") or {}).get("strategy") or {}).get("blueGreen") or {}
    left = [*_references(strategy.get("prePromotionAnalysis")), *_references(strategy.get("postPromotionAnalysis"))]
    while left and len(found) <= TEMPLATES_MAX:
        kind, name = left.pop()
        if (kind, name) not in found:
            with suppress(NotFound):  # `read_objects` reports that it is missing, and where
                one = await api.get(kind, "" if kind is CLUSTER_ANALYSIS_TEMPLATE else namespace, name)
                found[kind, name] = {**_plain(one), "apiVersion": kind.version, "kind": kind.name}
                left += _references(one.get("spec"))
    return list(found.values())


async def _policies(api: Api, declared: Object) -> list[Object]:
    metadata = declared["metadata"]
    with suppress(NotInstalled):
        indexed = f"{ROLLOUT_LABEL}={metadata['name']}" if isinstance(api, CachedClient) else ""
        found, _ = await api.list(ROLLOUT_POLICY, metadata["namespace"], labels=indexed)
        policies = (one for one in found if rollout_name(one) == metadata["name"])
        return [{**_plain(one), "apiVersion": ROLLOUT_POLICY.version, "kind": "RolloutPolicy"} for one in policies]
    return []


def _load(objects: list[Object]) -> Loaded | SpecError:
    try:
        loaded = read_objects(objects, check=kubernetes.check, elsewhere=("Rollout",))
        return evolve(loaded, objects=(), notes=())  # the cache need not keep them
    except ManifestError as error:
        return error


def _plain(one: Object) -> dict[str, Any]:
    """The object as its author wrote it, without its status and what the API server has added."""
    metadata = {key: value for key, value in one["metadata"].items() if key not in _IGNORED}
    if notes := metadata.get("annotations"):  # the revision is ours: it changes with each release
        metadata["annotations"] = {key: one for key, one in notes.items() if key not in (ARGO_REVISION, LAST_APPLIED)}
    return {key: value for key, value in {**one, "metadata": metadata}.items() if key != "status"}


def _references(block: Any) -> Iterator[tuple[Kind, str]]:
    """The templates that a part of a manifest refers to. `read_objects` reports what is wrong with it."""
    for one in (block.get("templates") if isinstance(block, dict) else None) or ():
        if isinstance(one, dict) and isinstance(name := one.get("templateName"), str):
            yield CLUSTER_ANALYSIS_TEMPLATE if one.get("clusterScope") else ANALYSIS_TEMPLATE, name


def rollout_name(policy: Object) -> str:
    """The Rollout that a RolloutPolicy is for."""
    return str(((policy.get("spec") or {}).get("rolloutRef") or {}).get("name", ""))
