"""Adopts what runs already: ReplicaSets that a Deployment has left behind, or that Argo Rollouts made.

Nothing is restarted, and traffic moves nowhere. The ReplicaSet's template gets the label that tells revisions apart, so
that new pods have it; then its pods get it; and only when all of them were seen with it is the ReplicaSet marked as the
rollout's, and so becomes a revision that layers can point at. If that is interrupted, the next look begins anew.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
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
from bluegreen.backends.kubernetes.workloads.pod_metadata import sync_pod_metadata
from bluegreen.backends.kubernetes.workloads.pod_template import revision_name, template_hash
from bluegreen.backends.kubernetes.workloads.replicaset_template import owner_reference, replicaset_labels
from bluegreen.backends.kubernetes.workloads.revisions import (
    ARGO_REVISION,
    MANAGED_BY,
    ORDINAL,
    TEMPLATE,
    ReplicaSetRevision,
    declared_template_text,
    revision_of,
)
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import PermanentBackendError

_NO_CONTROLLER: Final[Mapping[str, Any]] = {"kind": "", "name": ""}


async def adopt_replicasets(
    api: Api, rollout: Rollout, known: Collection[ReplicaSetRevision], owner: Object | None
) -> bool:
    """Adopts the ReplicaSets whose pods the active Service selects, and that no other controller manages; whether there
    were any. From now on they are deleted with `owner`, if there is one.

    Raises `PermanentBackendError` when no revision is `known` and a Deployment manages what has the traffic: it would
    undo what is done to its pods, and those of the first revision would get traffic beside them, unasked.
    """
    selector, pinned = await _selected(api, rollout)
    if not selector:
        return False
    found = await _find_unowned(api, rollout.namespace, selector)
    ref = rollout.workload_ref.name if rollout.workload_ref else ""
    for one in [] if known or pinned else found:
        manager = _controller_of(one)
        if manager["kind"] == "Deployment" and manager["name"] != ref and one["spec"].get("replicas"):
            raise _managed_error(rollout, manager["name"])
    free = [one for one in found if _is_adoptable(_controller_of(one), rollout) and one["metadata"]["name"] != ref]
    last = max((one.ordinal for one in known), default=0)
    taken = {one.id for one in known}
    for one in sorted(free, key=lambda one: (one["metadata"]["creationTimestamp"], one["metadata"]["name"])):
        revision = revision_of(one) or revision_name(template_hash(declared_template_text(one)), taken)
        taken.add(revision)
        last += 1
        # One that only lost its mark has an ordinal already.
        ordinal = annotations_of(one).get(ORDINAL, str(last))
        await _adopt(api, one, revision, ordinal, rollout.name, owner)
    return bool(free)


def may_find_any(caches: Informers, rollout: Rollout) -> bool:
    """Whether there may be any, by what the caches have: mostly they know that there are none."""
    services, found = (caches.synced(kind, rollout.namespace) for kind in (SERVICE, REPLICA_SET))
    service = services and services.get(rollout.namespace, rollout.strategy.active_service)
    selector = (service["spec"].get("selector") or {}) if service else {}
    labels = {key: one for key, one in selector.items() if key != HASH_LABEL}
    return found is None or not labels or found.has_strays(rollout.namespace, labels)


async def _find_unowned(api: Api, namespace: str, selector: Mapping[str, str]) -> list[Object]:
    """The ReplicaSets that are no rollout's, and whose pods are selected: a Deployment's and Argo's have the labels of
    their pods, and one of ours that has lost its mark still says whose it was."""
    labels = ",".join(f"{key}={value}" for key, value in sorted(selector.items()))
    found: dict[str, Object] = {}
    for wanted in (labels, f"{MANAGED_BY}={MANAGER}"):
        unowned, _ = await api.list(REPLICA_SET, namespace, labels=f"{wanted},!{ROLLOUT_LABEL}")
        found |= {one["metadata"]["uid"]: one for one in unowned}
    return [one for one in found.values() if selector.items() <= labels_of(one["spec"]["template"]).items()]


async def _selected(api: Api, rollout: Rollout) -> tuple[Mapping[str, str], bool]:
    """What the active Service selects, whatever the revision, and whether it selects just one of them."""
    with suppress(NotFound):
        service = await api.get(SERVICE, rollout.namespace, rollout.strategy.active_service)
        if selector := service["spec"].get("selector"):
            labels = {key: one for key, one in selector.items() if key != HASH_LABEL}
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
    notes = {TEMPLATE: text, ORDINAL: ordinal, ARGO_REVISION: number, **new_write()}
    metadata: dict[str, Any] = {"labels": replicaset_labels(rollout, revision), "annotations": notes}
    if _controller_of(body) is _NO_CONTROLLER:
        # With an owner it keeps its pods' labels, by which Argo's clients and controller find it.
        kept = labels_of(body["spec"]["template"]) if owner else dict.fromkeys(labels_of(body))
        metadata["labels"] = {**kept, **metadata["labels"]}
        metadata["ownerReferences"] = [owner_reference(owner)] if owner else None
    await api.patch(REPLICA_SET, namespace, name, {"metadata": metadata})


def _controller_of(body: Object) -> Mapping[str, Any]:
    owners = body["metadata"].get("ownerReferences") or ()
    return next((one for one in owners if one.get("controller")), _NO_CONTROLLER)


def _is_adoptable(manager: Mapping[str, Any], rollout: Rollout) -> bool:
    return manager is _NO_CONTROLLER or (manager["kind"], manager["name"]) == ("Rollout", rollout.name)


def _managed_error(rollout: Rollout, deployment: str) -> PermanentBackendError:
    service = rollout.strategy.active_service
    what = f"Deployment {rollout.namespace}/{deployment} manages the pods behind Service {service}"
    remedy = f"kubectl delete deployment {deployment} --cascade=orphan leaves them running, and they are taken over"
    return PermanentBackendError(f"{what}, and would undo what is done to them", remedy=remedy)
