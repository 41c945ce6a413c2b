"""Updates the labels and annotations of running pods.

Kubernetes applies a ReplicaSet's template only to new pods, so running pods are patched here. Some metadata changes
during a release: pods have `activeMetadata` or `previewMetadata` (Argo's ephemeral metadata) only while their revision
has that role.

A change of role marks the ReplicaSet until its pods have followed, so that any process can finish a failed update.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    POD,
    REPLICA_SET,
    SERVICE,
    Object,
    annotations_of,
    new_write,
)
from bluegreen.backends.kubernetes.workloads.pod_template import template_text
from bluegreen.backends.kubernetes.workloads.pods import owned_by
from bluegreen.backends.kubernetes.workloads.revisions import (
    EPHEMERAL_METADATA,
    ReplicaSetRevision,
    ephemeral_metadata_in,
)
from bluegreen.core.spec import PodMetadata, RevisionId, Rollout
from bluegreen.errors import BackendError

PODS_BEHIND: Final = "bluegreen.dev/pod-metadata-pending"
"""Marks a ReplicaSet whose pods may lack its template's metadata. It lists the keys to remove from them, as JSON."""
PODS_ERROR: Final = "bluegreen.dev/pod-metadata-error"
"""Why the pods of a marked ReplicaSet could not be updated."""
_ERROR_LENGTH: Final = 300
SEEN_S: Final = 3.0
"""Seconds to wait for the ReplicaSet controller to observe a change to a ReplicaSet or its pods."""
_POLL_S: Final = 0.03
_CONCURRENT_PATCHES: Final = 20
type Metadata = Mapping[str, Mapping[str, str]]
"""A mapping with the keys `labels` and `annotations`."""
_NOTHING: Final[Metadata] = {}


async def sync_pod_metadata(api: Api, replica_set: Object, removed: Collection[str] = ()) -> None:
    """Give a ReplicaSet's pods the labels and annotations of its template, without restarting them.

    The keys in `removed` are deleted from the pods, unless the template has them. Raises `BackendError` if the
    ReplicaSet controller does not observe the template and the pods in time.
    """
    body = await _wait_until(api, replica_set, _is_observed)  # until then, new pods may still use the old template
    await _patch_pods(api, body, removed)
    await _wait_until(api, body, _has_labelled_pods)


def _is_observed(replica_set: Object) -> bool:
    """Return True if the ReplicaSet's status describes its current generation."""
    seen = (replica_set.get("status") or {}).get("observedGeneration", 0)
    return int(seen) >= int(replica_set["metadata"]["generation"])


def _has_labelled_pods(replica_set: Object) -> bool:
    """Return True if the ReplicaSet controller reports that all pods have the template's labels."""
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
        message = f"timed out waiting for the status of ReplicaSet {namespace}/{name} to confirm the new pod labels"
        raise BackendError(message) from error
    return replica_set


async def _patch_pods(api: Api, replica_set: Object, removed: Collection[str]) -> None:
    selector = replica_set["spec"]["selector"].get("matchLabels") or {}
    labels = ",".join(f"{key}={value}" for key, value in sorted(selector.items()))
    pods, _ = await api.list(POD, replica_set["metadata"]["namespace"], labels=labels)
    wanted = replica_set["spec"]["template"].get("metadata") or {}
    limit = asyncio.Semaphore(_CONCURRENT_PATCHES)
    errors = list[BackendError]()

    async def patch(pod: Object) -> None:
        changes = {kind: _changes(pod["metadata"], wanted, kind, removed) for kind in ("labels", "annotations")}
        async with limit:
            if errors or not any(changes.values()):  # each further patch might wait for the same webhook's timeout
                return
            try:
                await api.patch(POD, pod["metadata"]["namespace"], pod["metadata"]["name"], {"metadata": changes})
            except NotFound:
                pass  # the pod was deleted meanwhile
            except BackendError as error:
                errors.append(error)

    await asyncio.gather(*map(patch, owned_by(replica_set["metadata"]["uid"], pods)))
    if errors:
        raise errors[0]


def _changes(
    metadata: Mapping[str, Any], wanted: Mapping[str, Any], kind: str, removed: Collection[str]
) -> dict[str, str | None]:
    current: Mapping[str, str] = metadata.get(kind) or {}
    desired: Mapping[str, str] = wanted.get(kind) or {}
    changes: dict[str, str | None] = {key: value for key, value in desired.items() if current.get(key) != value}
    return {**dict.fromkeys(name for name in removed if name in current and name not in desired), **changes}


async def sync_ephemeral_metadata(
    api: Api,
    rollout: Rollout,
    replica_sets: Collection[ReplicaSetRevision],
    declared: RevisionId,
    *,
    thorough: bool = False,
    retries: bool = True,
) -> bool:
    """Apply `activeMetadata` and `previewMetadata` to the right revisions' pods. Return True if anything changed.

    Each ReplicaSet's template is updated first, then its pods. With `thorough`, the pods are checked even if the
    template is up to date. Without `retries`, only a change of role leads to an update.

    Raises the first `BackendError` after all ReplicaSets have been tried.
    """
    by_revision = await _roles(api, rollout, replica_sets, declared)
    wrote = False
    errors = list[BackendError]()
    for replica_set in replica_sets:
        wanted = by_revision.get(replica_set.id, _NOTHING)
        had = ephemeral_metadata_in(replica_set.body)
        notes = annotations_of(replica_set.body)
        is_due = PODS_BEHIND in notes or (thorough and wanted and replica_set.replicas)
        if wanted == had and not (is_due and retries):
            continue
        removed = {name for metadata in (had, *by_revision.values()) for names in metadata.values() for name in names}
        removed.update(json.loads(notes.get(PODS_BEHIND, "[]")))
        try:
            body = replica_set.body if wanted == had else await _patch_template(api, replica_set, had, wanted, removed)
            await _sync_and_note(api, body, removed)
        except BackendError as error:
            errors.append(error)
        wrote = True
    if errors:
        raise errors[0]
    return wrote


async def is_behind(
    api: Api, rollout: Rollout, replica_sets: Collection[ReplicaSetRevision], declared: RevisionId
) -> bool:
    """Return True if a ReplicaSet or its pods may lack the metadata of their role."""
    by_revision = await _roles(api, rollout, replica_sets, declared)
    return any(
        PODS_BEHIND in annotations_of(replica_set.body)
        or ephemeral_metadata_in(replica_set.body) != by_revision.get(replica_set.id, _NOTHING)
        for replica_set in replica_sets
    )


def pod_metadata_problem(replica_sets: Collection[ReplicaSetRevision]) -> str:
    """Return a status message if pods still lack the metadata of their role because an update failed, otherwise ""."""
    errors = {
        replica_set.id: error
        for replica_set in replica_sets
        if replica_set.replicas and (error := annotations_of(replica_set.body).get(PODS_ERROR))
    }
    if not errors:
        return ""
    revisions = f"revision{'s' if len(errors) > 1 else ''} {', '.join(errors)}"
    return f"retrying the update of pod labels and annotations for {revisions}: {[*errors.values()][-1]}"


async def _roles(
    api: Api, rollout: Rollout, replica_sets: Collection[ReplicaSetRevision], declared: RevisionId
) -> Mapping[RevisionId, Metadata]:
    others = any(replica_set.replicas for replica_set in replica_sets if replica_set.id != declared)
    return await ephemeral_metadata(api, rollout, declared, first=not others)


async def _sync_and_note(api: Api, replica_set: Object, removed: Collection[str]) -> None:
    """Update a ReplicaSet's pods, and then remove its mark. Store the error in the ReplicaSet if the update fails."""
    notes = annotations_of(replica_set)

    async def annotate(annotations: Mapping[str, str | None]) -> None:
        body = {"metadata": {"annotations": annotations}}
        await api.patch(REPLICA_SET, replica_set["metadata"]["namespace"], replica_set["metadata"]["name"], body)

    try:
        await sync_pod_metadata(api, replica_set, removed)
    except BackendError as error:
        if PODS_ERROR not in notes:  # later errors differ in details such as the pod's name
            await annotate({PODS_BEHIND: json.dumps(sorted(removed)), PODS_ERROR: str(error)[:_ERROR_LENGTH]})
        raise
    if PODS_BEHIND in notes:
        await annotate({PODS_BEHIND: None, PODS_ERROR: None})


async def ephemeral_metadata(
    api: Api, rollout: Rollout, declared: RevisionId, *, first: bool
) -> Mapping[RevisionId, Metadata]:
    """Return the labels and annotations from `activeMetadata` or `previewMetadata` that each revision should have.

    The revision that the active Service selects gets `activeMetadata`. `declared` is the revision of the current pod
    template. Unless it is active, it gets `previewMetadata`, even without a preview Service.

    On a first deployment (`first`), the active Service may select no revision yet. `declared` then counts as active.
    """
    strategy = rollout.strategy
    if not (strategy.preview_metadata or strategy.active_metadata):
        return {}
    active = await _selected_hash(api, rollout.namespace, strategy.active_service) or (declared if first else None)
    preview = (
        await _selected_hash(api, rollout.namespace, strategy.preview_service) if strategy.preview_service else None
    )
    wanted = {revision: _parts(strategy.preview_metadata) for revision in (preview, declared) if revision}
    return wanted | ({active: _parts(strategy.active_metadata)} if active else {})


def _parts(metadata: PodMetadata | None) -> Metadata:
    parts = {"labels": metadata.labels, "annotations": metadata.annotations} if metadata else _NOTHING
    return {kind: dict(names) for kind, names in parts.items() if names}


async def _selected_hash(api: Api, namespace: str, service: str) -> RevisionId | None:
    with suppress(NotFound):
        body = await api.get(SERVICE, namespace, service)
        if revision := (body["spec"].get("selector") or {}).get(HASH_LABEL):
            return RevisionId(revision)
    return None


def ephemeral_note(metadata: Metadata) -> dict[str, str | None]:
    """Return the annotation that records what `activeMetadata` or `previewMetadata` added to a pod template."""
    return {EPHEMERAL_METADATA: template_text(metadata) if metadata else None}


async def _patch_template(
    api: Api, replica_set: ReplicaSetRevision, had: Metadata, wanted: Metadata, removed: Collection[str]
) -> Object:
    """Patch a ReplicaSet's template, replacing the active or preview labels and annotations `had` with `wanted`."""
    declared = replica_set.template.get("metadata") or {}
    changes: dict[str, Any] = {}
    for kind in ("labels", "annotations"):
        own = declared.get(kind) or {}
        changes[kind] = {**{name: own.get(name) for name in had.get(kind, ())}, **wanted.get(kind, {})}
    annotations = {**ephemeral_note(wanted), PODS_BEHIND: json.dumps(sorted(removed)), **new_write()}
    version = replica_set.body["metadata"]["resourceVersion"]
    body = {
        "metadata": {"resourceVersion": version, "annotations": annotations},
        "spec": {"template": {"metadata": changes}},
    }
    return await api.patch(REPLICA_SET, replica_set.body["metadata"]["namespace"], replica_set.name, body)
