"""Interprets a Service's selector: which revision it selects, whether it is usable, and whether it has propagated."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, annotations_of, labels_of
from bluegreen.backends.kubernetes.routers.marks import (
    ARGO_MARK,
    NO_MARK,
    OWN_MARK,
    UnusableService,
    mark_patch,
    marked_name,
)
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown
from bluegreen.core.spec import RevisionId, Rollout

NO_PODS: Final = ""
"""A revision hash that no pod has."""

SLICE_MANAGER: Final = "endpointslice.kubernetes.io/managed-by"
"""The label of an EndpointSlice that names its manager."""
SLICE_CONTROLLER: Final = "endpointslice-controller.k8s.io"
"""The manager name of Kubernetes' own controller, whose slices list the pods that the selector matches."""


def selected_revision(service: Object, rollout: Rollout, pod_labels: Mapping[str, str] | None = None) -> Shown:
    """Return the revision that the Service's selector selects.

    `pod_labels` are the labels of the pods of the revision whose hash is in the selector, if there are any. If the rest
    of the selector does not match them, the Service has no endpoints. The result is then `Foreign`, and the next
    traffic switch repairs the selector.

    A selector that this rollout has not switched yet must match the pod template. If it does not, there are two cases:

    - The manifest declares the correct selector. Return `Foreign`, as above.
    - It does not. Raise `UnusableService`, because an operator has to fix the Service.

    Also raises `UnusableService` for an ExternalName Service, and for a Service that another Rollout manages.
    """
    _check_usable(service, rollout)
    selector = selector_of(service)
    labels = pod_labels or ({} if _is_switched(service) else labels_of(rollout.template))
    if labels and (wrong := _unmatched(required_labels(selector, rollout), labels)):
        _check_repairable(service, rollout, wrong, labels)
        return Foreign(f"pods with {_format_labels(wrong)}")
    if not selector or selector.get(HASH_LABEL) == NO_PODS:
        return NOTHING
    return RevisionId(selector[HASH_LABEL]) if HASH_LABEL in selector else EVERYTHING


def selector_of(service: Object) -> Mapping[str, str]:
    """Return a Service's selector, which may be empty."""
    return service["spec"].get("selector") or {}


def required_labels(selector: Mapping[str, str], rollout: Rollout) -> dict[str, str]:
    """Return the labels in a selector that a revision's pods must have before the Service is switched to them.

    That leaves out the hash, and the labels from `activeMetadata` and `previewMetadata`, which follow the switch.
    """
    strategy = rollout.strategy
    roles = [role.labels for role in (strategy.active_metadata, strategy.preview_metadata) if role]
    return {
        key: value
        for key, value in selector.items()
        if key != HASH_LABEL and not any(labels.get(key) == value for labels in roles)
    }


def label_changes(
    service: Object, rollout: Rollout, required: Mapping[str, str], pod_labels: Mapping[str, str]
) -> dict[str, str | None]:
    """Return the merge patch for a selector with the `required` labels that makes it match pods with `pod_labels`.

    Raises `UnusableService` if the Service belongs to other pods.
    """
    wrong = _unmatched(required, pod_labels)
    _check_repairable(service, rollout, wrong, pod_labels)
    return {key: pod_labels.get(key) for key in wrong}


def _is_switched(service: Object) -> bool:
    """Return True if a rollout has written a revision into the Service's selector."""
    return HASH_LABEL in selector_of(service) and bool(marked_name(service))


def _unmatched(required: Mapping[str, str], labels: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in required.items() if labels.get(key) != value}


def _check_repairable(service: Object, rollout: Rollout, wrong: Mapping[str, str], labels: Mapping[str, str]) -> None:
    """Raise `UnusableService` if the `wrong` labels in the selector suggest that the Service belongs to other pods."""
    declared = declared_selector(rollout, service["metadata"]["name"])
    if _is_switched(service) or _unmatched(wrong, labels_of(rollout.template)).keys() <= declared.keys():
        return
    actual = _format_labels({key: labels[key] for key in wrong if key in labels}) or f"no label {', '.join(wrong)}"
    raise UnusableService(
        f"{_name(service)} selects {_format_labels(wrong)}, but the rollout's pods have {actual}",
        remedy="make the Service's selector match the pod template's labels",
    )


def _name(service: Object) -> str:
    return f"Service {service['metadata']['namespace']}/{service['metadata']['name']}"


def declared_selector(rollout: Rollout, name: str) -> Mapping[str, str]:
    """Return the selector that the manifest declares for the Service `name`, without the revision hash label.

    The result is empty if the manifest does not declare the Service.
    """
    return next((service.selector for service in rollout.services if service.name == name), {})


def released(service: Object) -> dict[str, Any]:
    """Return a merge patch that detaches a Service from its rollout. It applies only if the Service is unchanged.

    The patch removes the annotation that names the Rollout. If the selector has other labels besides the revision hash,
    the patch also removes the hash, so that the Service selects all revisions. A hash that is the only label is kept,
    because an empty selector would select nothing.
    """
    alone = set(service["spec"].get("selector") or ()) == {HASH_LABEL}
    return {**mark_patch(service, NO_MARK), "spec": {} if alone else {"selector": {HASH_LABEL: None}}}


def _check_usable(service: Object, rollout: Rollout) -> None:
    name = _name(service)
    if service["spec"].get("type") == "ExternalName":
        raise UnusableService(
            f"{name} is of type ExternalName and has no pods behind it, so it cannot be switched",
            remedy="change the Service's type to ClusterIP",
        )
    owner = marked_name(service)
    if owner and owner != rollout.name:
        key = ARGO_MARK if ARGO_MARK in annotations_of(service) else OWN_MARK
        raise UnusableService(
            f"{name} is managed by another Rollout, {owner}",
            remedy=f"use another Service, or remove the annotation {key} if that Rollout no longer exists",
        )


def _format_labels(labels: Mapping[str, Any]) -> str:
    return ", ".join(f"{key}: {value}" for key, value in labels.items())


def endpoint_problem(slices: Sequence[Object], pods: Collection[Object], *, wanted: bool = True) -> str:
    """Check that a Service routes only to `pods`. Return "" if it does, and otherwise a description of the problem.

    `slices` are the Service's EndpointSlices. Having no ready endpoint is a problem too, unless `wanted` is False,
    which means that the rollout is scaled to zero.

    A result of "" proves that a selector change has propagated, because the endpoint controller adds new addresses
    first and removes old ones last. Unready addresses are ignored because they get no traffic. Slices from other
    managers, such as a multi-cluster mesh, are ignored because they do not follow the selector.
    """
    own = [part for part in slices if _follows_selector(part)]
    added = [part for part in slices if not _follows_selector(part) and _ready_addresses(part)] if own else []
    # Without any slice of Kubernetes' controller, another controller has replaced it, and its slices count.
    ready = [address for part in own or slices for address in _ready_addresses(part)]
    known = {pod["metadata"]["uid"] for pod in pods}
    others = [address for address in ready if (address.get("targetRef") or {}).get("uid") not in known]
    if others:
        problem = f"{len(others)} of {len(ready)} ready endpoints still belong to pods outside the selected revision"
    elif wanted and not ready:
        problem = "no endpoint is ready yet"
    else:
        return ""
    names = ", ".join(sorted({labels_of(part).get(SLICE_MANAGER) or part["metadata"]["name"] for part in added}))
    return f"{problem} (EndpointSlices from {names} are ignored)" if added else problem


def _follows_selector(part: Object) -> bool:
    """Return True if Kubernetes' own controller manages this EndpointSlice, so that it follows the selector.

    Old Kubernetes versions set no managed-by label, so a slice without one counts if a Service owns it.
    """
    owners = (part.get("metadata") or {}).get("ownerReferences") or ()
    manager = labels_of(part).get(SLICE_MANAGER)
    return manager == SLICE_CONTROLLER or (manager is None and any(owner["kind"] == "Service" for owner in owners))


def _ready_addresses(part: Object) -> list[Object]:
    return [endpoint for endpoint in part.get("endpoints") or () if _is_ready(endpoint)]


def _is_ready(endpoint: Object) -> bool:
    return (endpoint.get("conditions") or {}).get("ready") is not False  # a missing condition means ready
