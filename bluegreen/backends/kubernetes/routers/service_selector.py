"""Interprets a Service's selector: which revision it selects, whether it is usable, and whether it has propagated."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, annotations_of, labels_of
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import PermanentBackendError

MANAGED_BY: Final = "argo-rollouts.argoproj.io/managed-by-rollouts"
"""Argo's annotation that names a Service's Rollout. Sharing it keeps either controller from taking the other's."""

NO_PODS: Final = ""
"""A revision hash that no pod has."""

SLICE_MANAGER: Final = "endpointslice.kubernetes.io/managed-by"
"""The label of an EndpointSlice that names its manager."""
SLICE_CONTROLLER: Final = "endpointslice-controller.k8s.io"
"""The manager name of Kubernetes' own controller, whose slices list the pods that the selector matches."""


class UnusableService(PermanentBackendError):
    """The Service cannot carry this rollout's traffic until an operator fixes it."""


def selected_revision(service: Object, rollout: Rollout) -> Shown:
    """Return the revision that the Service's selector selects.

    If the selector does not match the rollout's pods at all, there are two cases:

    - The manifest declares the correct selector. Return `Foreign`, which means that traffic goes to other pods. The
      next traffic switch repairs the selector.
    - It does not. Raise `UnusableService`, because an operator has to fix the Service.

    Also raises `UnusableService` for an ExternalName Service, and for a Service that another Rollout manages.
    """
    name = f"Service {service['metadata']['namespace']}/{service['metadata']['name']}"
    _check_usable(service, rollout, name)
    selector: Mapping[str, str] = service["spec"].get("selector") or {}
    labels: Mapping[str, Any] = labels_of(rollout.template)
    chosen = {key: value for key, value in selector.items() if key != HASH_LABEL}
    wrong = {key: value for key, value in chosen.items() if labels and labels.get(key) != value}
    if wrong and wrong.keys() <= declared_selector(rollout, service["metadata"]["name"]).keys():
        return Foreign(f"pods with {_format_labels(wrong)}")
    if wrong:
        pod_labels = _format_labels({key: labels[key] for key in wrong if key in labels})
        pod_labels = pod_labels or f"no label {', '.join(wrong)}"
        raise UnusableService(
            f"{name} selects {_format_labels(wrong)}, but the rollout's pods have {pod_labels}",
            remedy="make the Service's selector match the pod template's labels",
        )
    if not selector or selector.get(HASH_LABEL) == NO_PODS:
        return NOTHING
    return RevisionId(selector[HASH_LABEL]) if HASH_LABEL in selector else EVERYTHING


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
    metadata = {"resourceVersion": service["metadata"]["resourceVersion"], "annotations": {MANAGED_BY: None}}
    alone = set(service["spec"].get("selector") or ()) == {HASH_LABEL}
    return {"metadata": metadata, "spec": {} if alone else {"selector": {HASH_LABEL: None}}}


def _check_usable(service: Object, rollout: Rollout, name: str) -> None:
    if service["spec"].get("type") == "ExternalName":
        raise UnusableService(
            f"{name} is of type ExternalName and has no pods behind it, so it cannot be switched",
            remedy="change the Service's type to ClusterIP",
        )
    owner = annotations_of(service).get(MANAGED_BY, rollout.name)
    if owner != rollout.name:
        raise UnusableService(
            f"{name} is managed by another Rollout, {owner}",
            remedy=f"use another Service, or remove the annotation {MANAGED_BY} if that Rollout no longer exists",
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
