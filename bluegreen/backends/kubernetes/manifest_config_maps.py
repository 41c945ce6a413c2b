"""Writes the ConfigMaps of a rollout's manifest that its pod template names, when the rollout is applied."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, Object, annotations_of, labels_of
from bluegreen.backends.kubernetes.workloads.config_maps import (
    CONTENT,
    VERSIONED,
    as_written,
    digest_of,
    manifest_config_maps,
    read_existing,
    versioned_choice,
)
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.backends.kubernetes.workloads.template_match import as_applied
from bluegreen.backends.kubernetes.workloads.workload_ref import ReferencedWorkload
from bluegreen.core.spec import Rollout
from bluegreen.errors import PermanentBackendError, Problem, SpecError

COPY_S: Final = 30.0
"""Seconds that the rollout's engine has to copy a ConfigMap before it is changed."""
POLL_S: Final = 0.2


@frozen
class ConfigMapChange:
    """The ConfigMaps of a manifest, and those of them that the cluster has, by name."""

    api: Api
    namespace: str
    declared: Mapping[str, Object]
    live: Mapping[str, Object]

    @staticmethod
    async def read(api: Api, rollout: Rollout) -> ConfigMapChange:
        """Compare the manifest with the cluster. Raises `SpecError` for a change that cannot be made safely."""
        declared = manifest_config_maps(rollout, await _template_of(api, rollout)) if rollout._config_maps else {}
        live = await read_existing(api, rollout.namespace, declared)
        change = ConfigMapChange(api, rollout.namespace, as_written(declared, live), live)
        if problems := [problem for name, obj in change.declared.items() for problem in _problems(name, obj)]:
            raise SpecError(problems)
        if problems := list(change._conflicts(rollout)):
            raise SpecError(problems)
        return change

    def _conflicts(self, rollout: Rollout) -> Iterator[Problem]:
        for name in self.replaced:
            path = ("ConfigMap", name)
            if self.live[name].get("immutable"):
                yield Problem(path, "it is immutable in the cluster", "give it a new name, in the pod template too")
            elif (other := rollout._later_readers.get(name)) and versioned_choice(self.declared[name]):
                message = f"its change would also release {other}, which is not applied together with {rollout.name}"
                remedy = "release them together and without after, or give it a new name, in the pod templates too"
                yield Problem(path, message, remedy)

    @property
    def replaced(self) -> list[str]:
        """The ConfigMaps that have other values in the cluster."""
        return [name for name, live in self.live.items() if digest_of(live) != digest_of(self.declared[name])]

    async def write(self, lacking_copies: Callable[[], Awaitable[Collection[str]]]) -> None:
        """Write what differs. `lacking_copies` returns the revisions whose pods would still read the new values."""
        patches = {name: patch for name in self.live if (patch := self._patch(name))}
        for name, patch in patches.items():  # a refusal must not leave half of the commit applied
            await self.api.patch(CONFIG_MAP, self.namespace, name, patch, dry_run=True)
        for name in sorted(self.declared.keys() - self.live.keys()):
            metadata = {"name": name, **self._metadata(name)}
            await self.api.create(CONFIG_MAP, self.namespace, {**self.declared[name], "metadata": metadata})
        if versioned := [name for name in self.replaced if versioned_choice(self.declared[name])]:
            await self._keep_values(versioned, lacking_copies)
        for name, patch in patches.items():
            await self.api.patch(CONFIG_MAP, self.namespace, name, patch)

    async def _keep_values(self, names: list[str], lacking_copies: Callable[[], Awaitable[Collection[str]]]) -> None:
        """Make the ConfigMaps versioned with the values that they have, and wait until the revisions have copies."""
        if shared := [name for name in names if not versioned_choice(self.live[name])]:
            await self._await_engine(names, lacking_copies)  # it must know the values that the pods read now
            for name in shared:
                mark = {"metadata": {"annotations": {VERSIONED: "true"}}}
                await self.api.patch(CONFIG_MAP, self.namespace, name, mark)
        await self._await_engine(names, lacking_copies)

    async def _await_engine(self, names: list[str], lacking_copies: Callable[[], Awaitable[Collection[str]]]) -> None:
        now_s = asyncio.get_running_loop().time
        deadline_s = now_s() + COPY_S
        while revisions := ", ".join(await lacking_copies()):
            if now_s() > deadline_s:
                raise PermanentBackendError(
                    f"ConfigMap {', '.join(names)} was not changed, because revision {revisions} has no copy of it",
                    remedy="see the rollout's status for the cause, and check that its controller is running",
                )
            await asyncio.sleep(POLL_S)

    def _metadata(self, name: str) -> dict[str, Mapping[str, str]]:
        return {"labels": labels_of(self.declared[name]), "annotations": annotations_of(self.declared[name])}

    def _patch(self, name: str) -> dict[str, Any]:
        """Return the merge patch that gives a ConfigMap exactly the declared keys, or {} if it needs none."""
        declared = self.declared[name]
        live = self.live[name]
        patch = dict[str, Any]()
        metadata = self._metadata(name)
        if any(not names.items() <= (live["metadata"].get(kind) or {}).items() for kind, names in metadata.items()):
            patch["metadata"] = metadata
        if declared.get("immutable") and not live.get("immutable"):
            patch["immutable"] = True
        for key in CONTENT if name in self.replaced else ():
            values = {entry: value or "" for entry, value in (declared.get(key) or {}).items()}
            patch[key] = dict.fromkeys(live.get(key) or ()) | values
        return patch


@frozen
class ConfigDeclarer:
    """The `RevisionDeclarer` of a rollout without the controller."""

    api: Api
    workloads: ReplicaSets

    async def identify(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Return a rollout whose observation shows the revision that `declare` would lead to."""
        if not rollout._config_maps:
            return rollout
        return rollout.with_template(as_applied(await _template_of(self.api, rollout), rollout))

    async def declare(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Write the manifest's ConfigMaps, and return the rollout without them."""
        if not rollout._config_maps:
            return rollout
        stored = evolve(rollout, _config_maps=())

        async def lacking_copies() -> Collection[str]:
            await self.workloads.observe(previous or stored)  # this makes them, unless another process runs the rollout
            return await self.workloads.lacks_copies()

        change = await ConfigMapChange.read(self.api, rollout)
        await change.write(lacking_copies)
        if change.replaced and previous:  # until the save, an engine in this process must hold the stored template
            await self.workloads.observe(previous)
        return stored


async def _template_of(api: Api, rollout: Rollout) -> Object:
    return (await ReferencedWorkload(api).read(rollout, has_revisions=False))[0]


def _problems(name: str, config_map: Object) -> Iterator[Problem]:
    for key in CONTENT:
        values = config_map.get(key) or {}
        if not isinstance(values, Mapping):
            yield Problem(("ConfigMap", name, key), "expected a mapping")
            continue
        for entry, value in values.items():
            if not isinstance(value, str | None):
                yield Problem(("ConfigMap", name, key, entry), "expected a string", "put the value in quotes")
    if versioned_choice(config_map) is None:
        yield Problem(("ConfigMap", name, "metadata", "annotations", VERSIONED), 'expected "true" or "false" in quotes')
