"""Builds the replica counts and selectors of a status, which HPAs and Argo's clients read."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, labels_of
from bluegreen.controller.status.parser import status_in
from bluegreen.core.outages import unserved_routers
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, RevisionState, RouterState, Snapshot, WorkloadsState
from bluegreen.core.spec import Rollout


@frozen
class ReplicaCounts:
    """The replica counts and selectors in a Rollout's status.

    `ready`, `available` and `live` are the ready, available and total replicas of the revision with live traffic, as in
    Argo. If no single revision has the traffic, they cover all revisions. An HPA uses `live` as the current replica
    count.

    `current` is the number of available replicas of the revision that is being released. `active` and `preview` are pod
    template hashes, or empty strings. `unserved` names the routers whose active route reaches no available replica.
    """

    active: str
    preview: str
    replicas: int
    updated: int
    live: int
    ready: int
    available: int
    current: int
    selector: str
    unserved: tuple[str, ...] = ()

    @staticmethod
    def of(declared: Object, rollout: Rollout, record: Record, snapshot: Snapshot | None) -> ReplicaCounts:
        """Return the replica counts and selectors for a Rollout's status, computed from the snapshot.

        A value that the snapshot lacks is copied from the current status of the Rollout object `declared`.
        """
        counts = _previous(status_in(declared))
        if snapshot is None:
            return counts
        if (router := _primary_router(rollout, snapshot)) is not None:
            active, preview = (
                str(target) if isinstance(target, str) else "" for target in (router.active, router.preview)
            )
            counts = evolve(counts, active=active, preview=preview)
        if isinstance(snapshot.workloads, Observed):
            counts = _with_replicas(counts, record, snapshot.workloads.value)
            counts = evolve(counts, unserved=tuple(unserved_routers(rollout, snapshot)))
            live = next((state for state in snapshot.workloads.value.revisions if state.id == counts.active), None)
            counts = evolve(counts, selector=_selector(declared, rollout, counts.active, live) or counts.selector)
        return counts


def _previous(status: Mapping[str, Any]) -> ReplicaCounts:
    services = status.get("blueGreen") or {}
    return ReplicaCounts(
        active=services.get("activeSelector", ""),
        preview=services.get("previewSelector", ""),
        replicas=status.get("replicas", 0),
        updated=status.get("updatedReplicas", 0),
        live=status.get("HPAReplicas", 0),
        ready=status.get("readyReplicas", 0),
        available=status.get("availableReplicas", 0),
        current=status.get("availableReplicas", 0),
        selector=status.get("selector", ""),
    )


def _primary_router(rollout: Rollout, snapshot: Snapshot) -> RouterState | None:
    """Return the observed state of the one router that the Rollout's status describes, or None if it was not observed.

    The router that switches Kubernetes Services is chosen, to match Argo. If there is none, the first router is chosen.
    """
    services = [router.name for router in rollout.policy.routers if router.kind == "service"]
    states = {router.name: router.seen for router in snapshot.layers}
    name = next((service for service in services if service in states), next(iter(states), ""))
    state = states.get(name)
    return state.value if isinstance(state, Observed) else None


def _with_replicas(counts: ReplicaCounts, record: Record, workloads: WorkloadsState) -> ReplicaCounts:
    revisions = {str(revision.id): revision for revision in workloads.revisions}
    live = [state for revision, state in revisions.items() if counts.active in (revision, "")]
    current = revisions.get(record.current or "")
    return evolve(
        counts,
        replicas=sum(revision.replicas for revision in revisions.values()),
        updated=current.replicas if current else 0,
        live=sum(revision.replicas for revision in live),
        ready=sum(max(revision.ready, revision.available) for revision in live),
        available=sum(revision.available for revision in live),
        current=current.available if current else 0,
    )


def _selector(declared: Object, rollout: Rollout, active: str, live: RevisionState | None) -> str:
    """Return the label selector for the pods with live traffic, whose metrics an HPA reads.

    The spec's selector describes the newest revision, so the terms that the `live` revision fails are left out.
    Returns an empty string if the spec's selector is invalid. The previous selector then stays in use.
    """
    selector = declared["spec"].get("selector") or {
        "matchLabels": (rollout.template.get("metadata") or {}).get("labels")
    }
    try:
        terms = [(key, f"{key}={value}") for key, value in (selector.get("matchLabels") or {}).items()]
        terms += [(expression["key"], _term(expression)) for expression in selector.get("matchExpressions") or ()]
        if live and live.ordinal == 0:  # the labels of a workloadRef's own pods are unknown, but their hash is unique
            terms = []
        elif live and (labels := labels_of(live.template or {})):
            requirements = parse_selector(",".join(term for _, term in terms))
            terms = [term for term, requirement in zip(terms, requirements, strict=True) if requirement.holds(labels)]
        terms += [(HASH_LABEL, f"{HASH_LABEL}={active}")] if active else []
        return ",".join(term for _, term in sorted(terms))
    except AttributeError, KeyError, TypeError, ValueError:
        return ""


def _term(expression: Mapping[str, Any]) -> str:
    key = expression["key"]
    values = ",".join(sorted(expression.get("values") or ()))
    formats: Mapping[str, str] = {
        "In": f"{key} in ({values})",
        "NotIn": f"{key} notin ({values})",
        "Exists": key,
        "DoesNotExist": f"!{key}",
    }
    return formats[expression["operator"]]
