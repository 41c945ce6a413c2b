"""The replica counts and selectors of a status, as HPAs and Argo's clients read them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object
from bluegreen.controller.status.parser import status_in
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, RouterState, Snapshot, WorkloadsState
from bluegreen.core.spec import Rollout


@frozen
class ReplicaCounts:
    """`ready` and `available` count the revision with live traffic, as in Argo, and so does `live`, by which an HPA
    divides the load; where no single revision has the traffic, they count all. `current` is how many of the revision
    that is being released are available. `active` and `preview` are pod hashes, empty where there is none."""

    active: str
    preview: str
    replicas: int
    updated: int
    live: int
    ready: int
    available: int
    current: int
    selector: str

    @staticmethod
    def of(declared: Object, rollout: Rollout, record: Record, snapshot: Snapshot | None) -> ReplicaCounts:
        """The counts of this snapshot; what was not observed stays as `declared` has it."""
        counts = _previous(status_in(declared))
        if snapshot is None:
            return counts
        if (layer := _layer(rollout, snapshot)) is not None:
            active, preview = (str(one) if isinstance(one, str) else "" for one in (layer.active, layer.preview))
            counts = evolve(counts, active=active, preview=preview)
        if isinstance(snapshot.workloads, Observed):
            counts = _counted(counts, record, snapshot.workloads.value)
            counts = evolve(counts, selector=_selector(declared, rollout, counts.active) or counts.selector)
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


def _layer(rollout: Rollout, snapshot: Snapshot) -> RouterState | None:
    """The layer that Argo has, the active Service; the first layer where there is none."""
    services = [one.name for one in rollout.policy.routers if one.kind == "service"]
    seen = {one.name: one.seen for one in snapshot.layers}
    name = next((one for one in services if one in seen), next(iter(seen), ""))
    found = seen.get(name)
    return found.value if isinstance(found, Observed) else None


def _counted(counts: ReplicaCounts, record: Record, seen: WorkloadsState) -> ReplicaCounts:
    there = {str(one.id): one for one in seen.revisions}
    live = [there[counts.active]] if counts.active in there else list(there.values())
    current = there.get(record.current or "")
    return evolve(
        counts,
        replicas=sum(one.replicas for one in there.values()),
        updated=current.replicas if current else 0,
        live=sum(one.replicas for one in live),
        ready=sum(max(one.ready, one.available) for one in live),
        available=sum(one.available for one in live),
        current=current.available if current else 0,
    )


def _selector(declared: Object, rollout: Rollout, active: str) -> str:
    """The selector of the pods with live traffic, whose metrics an HPA reads. Empty when the spec cannot be read, and
    an earlier one is still in use."""
    wanted = declared["spec"].get("selector") or {"matchLabels": (rollout.template.get("metadata") or {}).get("labels")}
    try:
        terms = [(key, f"{key}={value}") for key, value in (wanted.get("matchLabels") or {}).items()]
        terms += [(one["key"], _term(one)) for one in wanted.get("matchExpressions") or ()]
        terms += [(HASH_LABEL, f"{HASH_LABEL}={active}")] if active else []
        return ",".join(term for _, term in sorted(terms))
    except (AttributeError, KeyError, TypeError):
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
