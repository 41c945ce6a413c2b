"""A Service's selector: which revision it names, whether it can be the rollout's, and whether it is in force yet."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, annotations_of, labels_of
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import PermanentBackendError

MANAGED_BY: Final = "argo-rollouts.argoproj.io/managed-by-rollouts"
"""The annotation of a Service that names its Rollout. It is Argo's, so that neither takes a Service of the other."""

NO_PODS: Final = ""
"""The hash that no pod has."""

SLICE_MANAGER: Final = "endpointslice.kubernetes.io/managed-by"
"""The label of an EndpointSlice that says who keeps it."""
SLICE_CONTROLLER: Final = "endpointslice-controller.k8s.io"
"""Kubernetes' own controller in that label: its slices have the pods that the Service's selector names."""


class UnusableService(PermanentBackendError):
    """A Service that cannot carry this rollout's traffic until a person changes it."""


def selected_revision(service: Object, rollout: Rollout) -> Shown:
    """Which revision the Service's selector names. Raises `UnusableService`.

    A selector that names other pods is foreign where the manifest declares the right one, which the next write puts
    back; elsewhere only a person knows what it should be.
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
        has = _format_labels({key: labels[key] for key in wrong if key in labels}) or f"no label {', '.join(wrong)}"
        raise UnusableService(
            f"{name} selects {_format_labels(wrong)}, but the rollout's pods have {has}",
            remedy="write the same in its selector and in the template's labels",
        )
    if not selector or selector.get(HASH_LABEL) == NO_PODS:
        return NOTHING
    return RevisionId(selector[HASH_LABEL]) if HASH_LABEL in selector else EVERYTHING


def declared_selector(rollout: Rollout, name: str) -> Mapping[str, str]:
    """The selector that the manifest gives the Service of this name, without a hash; empty when it does not say."""
    return next((one.selector for one in rollout.services if one.name == name), {})


def released(service: Object) -> dict[str, Any]:
    """The merge patch that takes the revision and our annotation off this version of a Service: it selects all pods
    that have its labels. One without labels would select none, and keeps its revision."""
    metadata = {"resourceVersion": service["metadata"]["resourceVersion"], "annotations": {MANAGED_BY: None}}
    alone = set(service["spec"].get("selector") or ()) == {HASH_LABEL}
    return {"metadata": metadata, "spec": {} if alone else {"selector": {HASH_LABEL: None}}}


def _check_usable(service: Object, rollout: Rollout, name: str) -> None:
    if service["spec"].get("type") == "ExternalName":
        raise UnusableService(
            f"{name} has no pods behind it, so it cannot be switched", remedy="make its type ClusterIP"
        )
    owner = annotations_of(service).get(MANAGED_BY, rollout.name)
    if owner != rollout.name:
        raise UnusableService(
            f"{name} is managed by another Rollout, {owner}",
            remedy=f"name another Service, or remove its annotation {MANAGED_BY} if that Rollout is gone",
        )


def _format_labels(labels: Mapping[str, Any]) -> str:
    return ", ".join(f"{key}: {value}" for key, value in labels.items())


def endpoint_problem(slices: Sequence[Object], pods: Collection[Object], *, wanted: bool = True) -> str:
    """Why new connections may reach other pods than these, or none, in words; empty when they reach only these. Unless
    replicas are `wanted`, reaching none is fine.

    This proves that the selector is in force: the endpoint controller adds addresses first and removes others last, so
    none of another revision is left only once all of it is done. Addresses that are not ready get no traffic, and those
    that others add, such as a mesh of clusters, follow no selector.
    """
    own = [one for one in slices if _follows_selector(one)]
    added = [one for one in slices if not _follows_selector(one) and _ready_addresses(one)] if own else []
    ready = [address for one in own or slices for address in _ready_addresses(one)]  # something may replace Kubernetes'
    known = {pod["metadata"]["uid"] for pod in pods}
    others = [one for one in ready if (one.get("targetRef") or {}).get("uid") not in known]
    if others:
        problem = f"{len(others)} of the {len(ready)} addresses behind it are of other pods still"
    elif wanted and not ready:
        problem = "no address behind it is ready yet"
    else:
        return ""
    names = ", ".join(sorted({labels_of(one).get(SLICE_MANAGER) or one["metadata"]["name"] for one in added}))
    return f"{problem} (the EndpointSlices of {names} do not count)" if added else problem


def _follows_selector(part: Object) -> bool:
    """Whether the endpoint controller of this cluster keeps the slice. An old one labels none, but owns them."""
    owners = (part.get("metadata") or {}).get("ownerReferences") or ()
    manager = labels_of(part).get(SLICE_MANAGER)
    return manager == SLICE_CONTROLLER or (manager is None and any(one["kind"] == "Service" for one in owners))


def _ready_addresses(part: Object) -> list[Object]:
    return [one for one in part.get("endpoints") or () if _is_ready(one)]


def _is_ready(endpoint: Object) -> bool:
    return (endpoint.get("conditions") or {}).get("ready") is not False  # one that does not say so is ready
