"""Adopts running ReplicaSets that a Deployment left behind, or that Argo Rollouts created.

Adoption restarts no pods and moves no traffic. It has three steps, which the next observation repeats if interrupted:

1. Add the revision label to the ReplicaSet's template, so that new pods have the label.
2. Add the label to the running pods.
3. Once all pods have the label, mark the ReplicaSet as belonging to the rollout. Routers can now use it as a revision.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    MANAGER,
    REPLICA_SET,
    ROLLOUT_LABEL,
    SERVICE,
    Object,
    annotations_of,
    labels_of,
    new_write,
)
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.backends.kubernetes.workloads.deleted_owners import is_deleted, refuse_deleted_owner, split_by_owner
from bluegreen.backends.kubernetes.workloads.pod_metadata import sync_pod_metadata
from bluegreen.backends.kubernetes.workloads.pod_template import revision_name, template_hash
from bluegreen.backends.kubernetes.workloads.replicaset_template import replicaset_labels
from bluegreen.backends.kubernetes.workloads.revisions import (
    ARGO_REVISION,
    MANAGED_BY,
    ORDINAL,
    TEMPLATE,
    TEMPLATE_DIGEST,
    ReplicaSetRevision,
    declared_template_text,
    revision_of,
    template_annotations,
)
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import Conflict, PermanentBackendError

_NO_CONTROLLER: Final[Mapping[str, Any]] = {"kind": "", "name": ""}
_DEPLOYMENT_HASH: Final = "pod-template-hash"
"""The label that a Deployment puts in the pod template of each ReplicaSet that it creates."""


async def adopt_replicasets(
    api: Api, rollout: Rollout, known: Collection[ReplicaSetRevision], owner: Object | None
) -> bool:
    """Adopt the unmanaged ReplicaSets whose pods the active Service selects. Return True if there were any.

    If `owner` is given, it becomes their owner reference, so they are deleted with it.

    Raises `PermanentBackendError` if the rollout has no revisions yet (`known` is empty) and a Deployment manages the
    live pods. Those pods cannot be adopted, because the Deployment would undo the changes. Going on without them is
    unsafe: the Service would also send live traffic to the first revision's pods, before any gate has passed.
    """
    selector, pinned = await active_selector(api, rollout)
    if not selector:
        return False
    unowned = await _find_unowned(api, rollout.namespace, selector)
    ref = rollout.workload_ref.name if rollout.workload_ref else ""
    for body in [] if known or pinned else unowned:
        manager = _controller_of(body)
        if manager["kind"] == "Deployment" and manager["name"] != ref and body["spec"].get("replicas"):
            raise _managed_error(rollout, manager["name"])
    free = [
        body for body in unowned if _is_adoptable(_controller_of(body), rollout) and body["metadata"]["name"] != ref
    ]
    free, _ = await split_by_owner(api, free, owner)
    if free:
        await refuse_deleted_owner(api, rollout.namespace, owner)
    last = max((replica_set.ordinal for replica_set in known), default=0)
    taken = {replica_set.id for replica_set in known}
    for body in sorted(free, key=lambda body: (body["metadata"]["creationTimestamp"], body["metadata"]["name"])):
        revision = revision_of(body) or revision_name(template_hash(declared_template_text(body)), taken)
        taken.add(revision)
        last += 1
        # A ReplicaSet that only lost its rollout label already has an ordinal.
        ordinal = annotations_of(body).get(ORDINAL, str(last))
        await _adopt(api, body, revision, ordinal, rollout.name, owner)
    return bool(free)


async def claim_orphans(api: Api, revisions: Collection[ReplicaSetRevision], owner: Object | None) -> bool:
    """Make `owner` the controller of the rollout's ownerless ReplicaSets. Return True if any was changed.

    That includes those that a Deployment has adopted while they had no owner, as happens during a restore. The
    Deployment would keep scaling them to its own number of replicas, which is usually 0.

    The owner is read after the ReplicaSets, without the cache. If it is being deleted with `--cascade=orphan`, taking
    them back would delete their pods. A refused change is ignored, because a release needs no owner.
    """
    own = (revision for revision in revisions if not (revision.referenced or revision.deleting))
    orphans = [revision for revision in own if _is_orphan(revision.body) or _has_inherited(revision.body, owner)]
    if owner is None or not orphans or await is_deleted(api, orphans[0].body["metadata"]["namespace"], owner):
        return False
    changed = False
    for orphan in orphans:
        metadata = orphan.body["metadata"]
        references = (other for other in metadata.get("ownerReferences") or () if not other.get("controller"))
        others = [other for other in references if other["uid"] != owner["metadata"]["uid"]]
        change = {
            "resourceVersion": metadata["resourceVersion"],
            "labels": {**labels_of(orphan.template), **labels_of(orphan.body)},  # Argo's clients select by these
            "ownerReferences": [*others, owner_reference(owner)],
        }
        with suppress(Conflict, Forbidden, NotFound, Refused):
            await api.patch(REPLICA_SET, metadata["namespace"], orphan.name, {"metadata": change})
            changed = True
    return changed


def _is_orphan(body: Object) -> bool:
    """Return True if a ReplicaSet has no controller, or if a Deployment controls it but did not create it."""
    manager = _controller_of(body)
    if manager["kind"] == "Deployment":
        return ORDINAL in annotations_of(body) and _DEPLOYMENT_HASH not in labels_of(body["spec"]["template"])
    return manager is _NO_CONTROLLER


def _has_inherited(body: Object, owner: Object | None) -> bool:
    """Return True if a ReplicaSet got `owner` from the record, so that a foreground deletion would not wait for it."""
    manager = _controller_of(body)
    return (
        owner is not None and manager.get("uid") == owner["metadata"]["uid"] and not manager.get("blockOwnerDeletion")
    )


def may_find_any(caches: Informers, rollout: Rollout) -> bool:
    """Return True if there may be unmanaged ReplicaSets for the rollout to adopt, judging by the informer cache.

    The usual result is False, which means that there are none.
    """
    services, replica_sets = (caches.synced(kind, rollout.namespace) for kind in (SERVICE, REPLICA_SET))
    service = services and services.get(rollout.namespace, rollout.strategy.active_service)
    selector = (service["spec"].get("selector") or {}) if service else {}
    labels = {key: value for key, value in selector.items() if key != HASH_LABEL}
    return replica_sets is None or not labels or replica_sets.has_strays(rollout.namespace, labels)


async def _find_unowned(api: Api, namespace: str, selector: Mapping[str, str]) -> list[Object]:
    """Return the ReplicaSets that belong to no rollout and whose pods match the selector.

    ReplicaSets created by a Deployment or by Argo have the same labels as their pods, so the selector finds them. A
    second query, by the managed-by label, finds ReplicaSets that bluegreen created but that lost their rollout label.
    """
    labels = ",".join(f"{key}={value}" for key, value in sorted(selector.items()))
    by_uid: dict[str, Object] = {}
    for query in (labels, f"{MANAGED_BY}={MANAGER}"):
        unowned, _ = await api.list(REPLICA_SET, namespace, labels=f"{query},!{ROLLOUT_LABEL}")
        by_uid |= {body["metadata"]["uid"]: body for body in unowned}
    return [body for body in by_uid.values() if selector.items() <= labels_of(body["spec"]["template"]).items()]


async def active_selector(api: Api, rollout: Rollout) -> tuple[Mapping[str, str], bool]:
    """Return the active Service's selector minus the revision label, and whether the selector included that label."""
    with suppress(NotFound):
        service = await api.get(SERVICE, rollout.namespace, rollout.strategy.active_service)
        if selector := service["spec"].get("selector"):
            labels = {key: value for key, value in selector.items() if key != HASH_LABEL}
            return labels or labels_of(rollout.template), HASH_LABEL in selector
    return labels_of(rollout.template), False


async def _adopt(
    api: Api, body: Object, revision: RevisionId, ordinal: str, rollout: str, owner: Object | None
) -> None:
    namespace = body["metadata"]["namespace"]
    name = body["metadata"]["name"]
    text = declared_template_text(body)
    if HASH_LABEL not in labels_of(body["spec"]["template"]):
        template = {"metadata": {"labels": {HASH_LABEL: revision}}}
        body = await api.patch(REPLICA_SET, namespace, name, {"spec": {"template": template}})
    await sync_pod_metadata(api, body)
    number = annotations_of(body).get(ARGO_REVISION, ordinal)
    annotations = {ORDINAL: ordinal, ARGO_REVISION: number, **new_write()}
    if not {TEMPLATE, TEMPLATE_DIGEST} & annotations_of(body).keys():
        annotations |= template_annotations(text)
    metadata: dict[str, Any] = {"labels": replicaset_labels(rollout, revision), "annotations": annotations}
    if _controller_of(body) is _NO_CONTROLLER:
        # With an owner it keeps its pods' labels, which Argo's clients and controller use to find it.
        kept = labels_of(body["spec"]["template"]) if owner else dict.fromkeys(labels_of(body))
        metadata["labels"] = {**kept, **metadata["labels"]}
        metadata["ownerReferences"] = [owner_reference(owner)] if owner else None
    await api.patch(REPLICA_SET, namespace, name, {"metadata": metadata})


def _controller_of(body: Object) -> Mapping[str, Any]:
    owners = body["metadata"].get("ownerReferences") or ()
    return next((owner for owner in owners if owner.get("controller")), _NO_CONTROLLER)


def _is_adoptable(manager: Mapping[str, Any], rollout: Rollout) -> bool:
    return manager is _NO_CONTROLLER or (manager["kind"], manager["name"]) == ("Rollout", rollout.name)


def _managed_error(rollout: Rollout, deployment: str) -> PermanentBackendError:
    service = rollout.strategy.active_service
    message = (
        f"cannot adopt the pods behind Service {service}: "
        f"Deployment {rollout.namespace}/{deployment} still manages them, and would undo bluegreen's changes"
    )
    remedy = (
        f"run kubectl delete deployment {deployment} --cascade=orphan -n {rollout.namespace}; "
        "the pods keep running, and bluegreen adopts them"
    )
    return PermanentBackendError(message, remedy=remedy)
