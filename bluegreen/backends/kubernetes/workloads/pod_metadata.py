"""Labels and annotations of running pods.

Kubernetes gives those of a ReplicaSet's template to new pods only, so running pods are brought up to date here. Some
change during a release: pods have `activeMetadata` or `previewMetadata` (Argo's ephemeral metadata) only as long as
their revision is the active one, or the preview.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, Final, TypeAlias

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET, SERVICE, Object, new_write
from bluegreen.backends.kubernetes.workloads.pod_template import template_text
from bluegreen.backends.kubernetes.workloads.pods import owned_by
from bluegreen.backends.kubernetes.workloads.revisions import (
    EPHEMERAL_METADATA,
    ReplicaSetRevision,
    ephemeral_metadata_in,
)
from bluegreen.core.spec import PodMetadata, RevisionId, Rollout
from bluegreen.errors import BackendError

SEEN_S: Final = 3.0
"""So long a ReplicaSet's controller may take to see what has become of the ReplicaSet or its pods."""
_POLL_S: Final = 0.03
_CONCURRENT_PATCHES: Final = 20
Metadata: TypeAlias = Mapping[str, Mapping[str, str]]
"""`labels` and `annotations`."""
_NOTHING: Final[Metadata] = {}


async def sync_pod_metadata(api: Api, replica_set: Object, removed: Collection[str] = ()) -> None:
    """Gives the pods of a ReplicaSet the labels and annotations of its template, and takes the `removed` names from
    those that the template does not give them. Nothing is restarted.

    Raises `BackendError` when the ReplicaSet's controller does not get to see its template and its pods in time.
    """
    body = await _wait_until(api, replica_set, _is_observed)  # until then new pods may come from the template as it was
    await _patch_pods(api, body, removed)
    await _wait_until(api, body, _has_labelled_pods)


def _is_observed(replica_set: Object) -> bool:
    """Its controller has seen what is asked for now: the status is not about what was before."""
    seen = (replica_set.get("status") or {}).get("observedGeneration", 0)
    return int(seen) >= int(replica_set["metadata"]["generation"])


def _has_labelled_pods(replica_set: Object) -> bool:
    """Its controller sees all its pods with the labels of its template."""
    status = replica_set.get("status") or {}
    return _is_observed(replica_set) and status.get("fullyLabeledReplicas", 0) == status.get("replicas", 0)


async def _wait_until(api: Api, replica_set: Object, holds: Callable[[Object], bool]) -> Object:
    name = replica_set["metadata"]["name"]
    namespace = replica_set["metadata"]["namespace"]
    try:
        async with asyncio.timeout(SEEN_S):
            while not holds(replica_set):
                await asyncio.sleep(_POLL_S)
                replica_set = await api.get(REPLICA_SET, namespace, name)
    except TimeoutError as error:
        message = f"the labels of ReplicaSet {namespace}/{name} and its pods were not seen by its controller in time"
        raise BackendError(message) from error
    return replica_set


async def _patch_pods(api: Api, replica_set: Object, removed: Collection[str]) -> None:
    selector = replica_set["spec"]["selector"].get("matchLabels") or {}
    labels = ",".join(f"{key}={value}" for key, value in sorted(selector.items()))
    pods, _ = await api.list(POD, replica_set["metadata"]["namespace"], labels=labels)
    wanted = replica_set["spec"]["template"].get("metadata") or {}
    limit = asyncio.Semaphore(_CONCURRENT_PATCHES)

    async def patch(pod: Object) -> None:
        changes = {kind: _changes(pod["metadata"], wanted, kind, removed) for kind in ("labels", "annotations")}
        if any(changes.values()):
            async with limit:
                await api.patch(POD, pod["metadata"]["namespace"], pod["metadata"]["name"], {"metadata": changes})

    patches = map(patch, owned_by(replica_set["metadata"]["uid"], pods))
    for error in await asyncio.gather(*patches, return_exceptions=True):
        if isinstance(error, BaseException) and not isinstance(error, NotFound):  # that pod has left meanwhile
            raise error


def _changes(
    has: Mapping[str, Any], wanted: Mapping[str, Any], kind: str, removed: Collection[str]
) -> dict[str, str | None]:
    there: Mapping[str, str] = has.get(kind) or {}
    given: Mapping[str, str] = wanted.get(kind) or {}
    changes: dict[str, str | None] = {key: value for key, value in given.items() if there.get(key) != value}
    return {**dict.fromkeys(name for name in removed if name in there and name not in given), **changes}


async def sync_ephemeral_metadata(
    api: Api, rollout: Rollout, found: Collection[ReplicaSetRevision], declared: RevisionId, *, thorough: bool
) -> bool:
    """Gives the pods of each revision the metadata of its role; whether any lacked it.

    `thorough` looks at the pods even where their ReplicaSet is right: a process may have crashed between the two.
    """
    others = any(one.replicas for one in found if one.id != declared)
    by_revision = await ephemeral_metadata(api, rollout, declared, first=not others)
    wrote = False
    for one in found:
        wanted = by_revision.get(one.id, _NOTHING)
        had = ephemeral_metadata_in(one.body)
        if wanted == had and not (thorough and wanted and one.replicas):
            continue
        body = one.body if wanted == had else await _patch_template(api, one, had, wanted)
        removed = {name for some in (had, *by_revision.values()) for names in some.values() for name in names}
        await sync_pod_metadata(api, body, removed)
        wrote = True
    return wrote


async def ephemeral_metadata(
    api: Api, rollout: Rollout, declared: RevisionId, *, first: bool
) -> Mapping[RevisionId, Metadata]:
    """What the pods of each revision should have. The active one is what the active Service selects; the declared one
    is the preview, with or without a Service for that, unless it is the `first` that runs, and will be active."""
    strategy = rollout.strategy
    if not (strategy.preview_metadata or strategy.active_metadata):
        return {}
    active = await _selected_hash(api, rollout.namespace, strategy.active_service) or (declared if first else None)
    shown = await _selected_hash(api, rollout.namespace, strategy.preview_service) if strategy.preview_service else None
    wanted = {one: _parts(strategy.preview_metadata) for one in (shown, declared) if one}
    return wanted | ({active: _parts(strategy.active_metadata)} if active else {})


def _parts(metadata: PodMetadata | None) -> Metadata:
    parts = {"labels": metadata.labels, "annotations": metadata.annotations} if metadata else _NOTHING
    return {kind: dict(names) for kind, names in parts.items() if names}


async def _selected_hash(api: Api, namespace: str, service: str) -> RevisionId | None:
    with suppress(NotFound):
        body = await api.get(SERVICE, namespace, service)
        if found := (body["spec"].get("selector") or {}).get(HASH_LABEL):
            return RevisionId(found)
    return None


def ephemeral_note(metadata: Metadata) -> dict[str, str | None]:
    """The annotation that says what of a ReplicaSet's template is ephemeral."""
    return {EPHEMERAL_METADATA: template_text(metadata) if metadata else None}


async def _patch_template(api: Api, one: ReplicaSetRevision, had: Metadata, wanted: Metadata) -> Object:
    """Puts it into the ReplicaSet's template, in the place of what it had."""
    declared = one.template.get("metadata") or {}
    changes: dict[str, Any] = {}
    for kind in ("labels", "annotations"):
        own = declared.get(kind) or {}
        changes[kind] = {**{name: own.get(name) for name in had.get(kind, ())}, **wanted.get(kind, {})}
    notes = {**ephemeral_note(wanted), **new_write()}
    version = one.body["metadata"]["resourceVersion"]
    body = {"metadata": {"resourceVersion": version, "annotations": notes}, "spec": {"template": {"metadata": changes}}}
    return await api.patch(REPLICA_SET, one.body["metadata"]["namespace"], one.name, body)
