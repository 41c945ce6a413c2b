"""Reads and writes the mark of a Service or VirtualService: the annotation that names the rollout that switches it.

Argo's controller removes the revision from a Service that has Argo's annotation, unless the strategy of that
`argoproj.io` Rollout names the Service. So only those Services get Argo's annotation. Earlier versions wrote it on all.

Rollouts can share a VirtualService, so it has an owner for the routes to each root Service. Earlier versions marked it
like a Service, which named only the last rollout that switched it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUTS, Kind, Object, annotations_of
from bluegreen.core.spec import Rollout
from bluegreen.errors import PermanentBackendError

ARGO_MARK: Final = "argo-rollouts.argoproj.io/managed-by-rollouts"
OWN_MARK: Final = "bluegreen.dev/managed-by"
STANDALONE: Final = "standalone/"
"""The prefix of the name in `OWN_MARK` for a rollout that has no Rollout object."""
NO_MARK: Final = dict[str, str | None].fromkeys((ARGO_MARK, OWN_MARK))
"""The merge patch for annotations that removes the mark."""
ROUTE_OWNERS: Final = "bluegreen.dev/route-owners"
"""A VirtualService's root Services, each with a value of `OWN_MARK`: `cart-all=standalone/cart,shop-all=shop`."""


class UnusableService(PermanentBackendError):
    """The Service cannot carry this rollout's traffic until an operator fixes it."""


def marked_name(body: Object) -> str:
    """Return the name of the rollout that has marked the object, or an empty string.

    If the object has both annotations, Argo's is the newer one, because writing bluegreen's removes it.
    """
    annotations = annotations_of(body)
    return annotations.get(ARGO_MARK) or annotations.get(OWN_MARK, "").removeprefix(STANDALONE)


def is_standalone(body: Object) -> bool:
    """Return True if the object's mark says that its rollout has no Rollout object."""
    return annotations_of(body).get(OWN_MARK) == STANDALONE + marked_name(body)


def marked_rollout(body: Object) -> str:
    """Return the name of the Rollout object that has marked the object, or an empty string."""
    return "" if is_standalone(body) else marked_name(body)


def route_owners(body: Object) -> dict[str, str]:
    """Return the owners in the annotation `ROUTE_OWNERS`, by root Service."""
    entries = (entry.strip().partition("=") for entry in annotations_of(body).get(ROUTE_OWNERS, "").split(","))
    return {service: owner for service, _, owner in entries if owner}


def route_owner_names(body: Object) -> set[str]:
    """Return the names of all rollouts that have marked a VirtualService, with or without a Rollout object."""
    return {marked_name(body), *(owner.removeprefix(STANDALONE) for owner in route_owners(body).values())} - {""}


def route_marks(owners: Mapping[str, str]) -> dict[str, str | None]:
    """Return the merge patch for annotations after which `route_owners` returns `owners`."""
    return {ROUTE_OWNERS: ",".join(f"{service}={owner}" for service, owner in sorted(owners.items())) or None}


def mark_patch(body: Object, annotations: Object) -> dict[str, Object]:
    """Return a merge patch for the annotations, which applies only if the object is unchanged."""
    return {"metadata": {"resourceVersion": body["metadata"]["resourceVersion"], "annotations": annotations}}


def rollout_kind(reference: Object) -> Kind | None:
    """Return the Rollout kind of an object or an owner reference, or None if it is no Rollout."""
    typed = (reference.get("apiVersion"), reference.get("kind"))
    return next((kind for kind in ROLLOUTS if (kind.version, kind.name) == typed), None)


@frozen
class Marker:
    """Marks objects for one side: the controller, or a process that runs a rollout without it."""

    kind: Kind | None = None
    """The kind of the Rollout object, or None if there is none."""
    only_reads: bool = False
    """True for a process that observes a rollout, whichever side runs it."""

    def value(self, rollout: str) -> str:
        """Return the value of `OWN_MARK` for the rollout with this name."""
        return rollout if self.kind else STANDALONE + rollout

    def mark(self, rollout: str) -> dict[str, str | None]:
        """Return the merge patch for annotations that replaces Argo's annotation with bluegreen's."""
        return {**NO_MARK, OWN_MARK: self.value(rollout)}

    def mark_switched(self, rollout: Rollout, service: Object) -> dict[str, str | None]:
        """Return the same as `mark`, for a Service that the rollout's strategy may name.

        Only the controller's `service_cleanup` changes back to Argo's annotation. While the spec is invalid, `rollout`
        is a fallback, and may name a Service that Argo's controller does not find in the Rollout object.
        """
        is_named = service["metadata"]["name"] in (rollout.strategy.active_service, rollout.strategy.preview_service)
        if self.kind is ROLLOUT and is_named and OWN_MARK not in annotations_of(service):
            return {ARGO_MARK: rollout.name}
        return self.mark(rollout.name)

    def check(self, rollout: str, service: Object) -> None:
        """Raise `UnusableService` if the other side has marked the Service with bluegreen's annotation."""
        if self.only_reads or OWN_MARK not in annotations_of(service) or is_standalone(service) == (self.kind is None):
            return
        metadata = service["metadata"]
        how = "runs without the controller" if self.kind else "is a Rollout object that a controller manages"
        raise UnusableService(
            f"Service {metadata['namespace']}/{metadata['name']} belongs to {marked_name(service)}, which {how}",
            remedy="use another Service, or, once nothing runs that rollout any more, "
            f"set the Service's annotation {OWN_MARK} to {self.value(rollout)}",
        )


WITHOUT_CONTROLLER: Final = Marker()
