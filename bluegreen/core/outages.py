"""Finds outages and their causes in a snapshot. Every form of a rollout's status is built from these functions."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from typing import Final

from attrs import evolve

from bluegreen.core.actions import router_names
from bluegreen.core.record import Paused, Record
from bluegreen.core.snapshot import Everything, Observed, RevisionState, Shown, Snapshot, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.units import plural

UNKNOWN_REPLICAS_NOTE: Final = "the live replicas are not in the stored state"
"""Part of a router's `note` while its active route reaches running replicas that the workloads do not report."""
PROXY_STOPPED_ERROR: Final = "the proxy in {folder} is not running"
"""The error of the local backend's router while its proxy is stopped."""
MISSING_SERVICE_ERROR: Final = "the {slot} Service {name} does not exist"
"""Part of the `service` router's error if its active Service is missing, and of its `note` for the preview Service."""
_LOST_TEXT: Final = (
    "live revision {stable} was deleted and cannot be recreated, so it has nothing available. "
    "Apply its pod template again, or use {resume}promote --full to send traffic to revision {current}"
)


def missing_services(text: str) -> list[str]:
    """Return the parts of a router's error that report a missing Service."""
    return re.findall(MISSING_SERVICE_ERROR.format(slot=r"\w+", name=r"\S+"), text)


def is_proxy_stopped(error: str) -> bool:
    """Return True if a router's error shows that it serves nothing. Any other error leaves that unknown."""
    return re.search(PROXY_STOPPED_ERROR.format(folder=".*"), error) is not None


def _active_routes(snapshot: Snapshot) -> dict[str, Shown]:
    return {layer.name: layer.seen.value.active for layer in snapshot.layers if isinstance(layer.seen, Observed)}


def unknown_live_revision(snapshot: Snapshot) -> RevisionId | None:
    """Return the revision whose unknown replicas are seen to serve the live traffic of every router, or None."""
    states = [layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)]
    targets = {state.active for state in states}
    target = targets.pop() if len(targets) == 1 else None
    is_served = any(UNKNOWN_REPLICAS_NOTE in state.note for state in states)
    return target if is_served and isinstance(target, str) else None


def unknown_replicas_text(revision: RevisionId) -> str:
    """Say that unknown replicas of the revision have the live traffic."""
    return f"revision {revision} serves live traffic unsupervised, because the stored state does not know its replicas"


def with_unknown_replicas(message: str, snapshot: Snapshot) -> str:
    """Return `message`, followed by a note if unknown replicas have the live traffic."""
    revision = unknown_live_revision(snapshot)
    return "; ".join(filter(None, (message, revision and unknown_replicas_text(revision))))


def with_router_warnings(message: str, snapshot: Snapshot) -> str:
    """Return `message`, followed by the routers' warnings. A route can be broken in any phase, even in Healthy."""
    warnings = {layer.name: layer.seen.value._warning for layer in snapshot.layers if isinstance(layer.seen, Observed)}
    unreported = (f"router {name}: {warning}" for name, warning in warnings.items() if warning not in message)
    return "; ".join(filter(None, (message, *unreported)))


def missing_ports(snapshot: Snapshot, revision: Shown, stable: RevisionId | None = None) -> dict[str, str]:
    """Return `lacked_ports`, or nothing if the workloads cannot be observed."""
    seen = snapshot.workloads
    return lacked_ports(seen.value, revision, stable) if isinstance(seen, Observed) else {}


def lacked_ports(workloads: WorkloadsState, revision: Shown, stable: RevisionId | None) -> dict[str, str]:
    """Describe, by router name, a port that gets live traffic and that the revision lacks.

    A port counts if the stable or the declared revision has it. So it does if a newer revision has it, because a
    rollback does not move a Service's port back. Without `stable`, the backend's mark says which revision that is.
    """
    if not workloads._missing_ports:
        return {}
    own = next((state.ordinal for state in workloads.revisions if state.id == revision), math.inf)
    newer = (state.id for state in workloads.revisions if state.ordinal > own)
    stable = stable or next((state.id for state in workloads.revisions if state.marked_stable), None)
    relevant = {stable, workloads.template, *newer}
    return {
        port.router: port.text
        for port in workloads._missing_ports
        if port.revision == revision and (port.is_certain or port.owners & relevant)
    }


def missing_live_ports(snapshot: Snapshot, stable: RevisionId | None = None) -> dict[str, str]:
    """Describe, by name, each router whose active revision lacks a port. See `lacked_ports`."""
    routes = _active_routes(snapshot).items()
    return {name: text for name, target in routes if (text := missing_ports(snapshot, target, stable).get(name))}


def missing_port_text(snapshot: Snapshot, record: Record | None) -> str:
    """Describe the outage of a live revision that lacks a port. Return "" if there is none."""
    return "; ".join(dict.fromkeys(missing_live_ports(snapshot, record.stable if record else None).values()))


def unserved_routers(rollout: Rollout, snapshot: Snapshot) -> list[str]:
    """Return the names of the routers whose active route is known to reach no available replica of the rollout.

    A revision that lacks the route's port is not reached. The result is empty if the rollout is scaled to zero.
    """
    if not rollout.replicas or not isinstance(snapshot.workloads, Observed) or unknown_live_revision(snapshot):
        return []
    serving = {state.id for state in snapshot.workloads.value.revisions if state.available}
    unreached = missing_live_ports(snapshot)
    return [
        name
        for name, target in _active_routes(snapshot).items()
        if not (serving if isinstance(target, Everything) else target in serving) or name in unreached
    ]


def unserved_text(routers: Iterable[str]) -> str:
    """Describe the result of `unserved_routers`. The replicas of another rollout may still serve that traffic."""
    return f"live traffic on {router_names(routers)} reaches no replica of this rollout"


def wrong_routes(record: Record, snapshot: Snapshot) -> dict[str, str]:
    """Describe, by name, each router that has left the stable revision although no other one may have the traffic."""
    is_held = isinstance(record.phase, Paused) and not record.waived()
    if record.stable is None or (record.current != record.stable and not is_held):
        return {}
    return {
        name: f"router {name} has a wrong route, until a supervisor switches it back to revision {record.stable}"
        for name, target in _active_routes(snapshot).items()
        if target != record.stable
    }


def is_lost(revision: RevisionId, snapshot: Snapshot) -> bool:
    """Return True if the revision is known to be deleted, and the backend cannot create it again."""
    if not isinstance(snapshot.workloads, Observed):
        return False
    workloads = snapshot.workloads.value
    return revision not in (workloads.template, *workloads.restorable, *(state.id for state in workloads.revisions))


def as_supervisor_sees(snapshot: Snapshot, record: Record | None, supervisor: int | str | None) -> Snapshot:
    """Return the snapshot in which a revision that the running `supervisor` is recreating is not lost.

    Only the supervisor remembers the template of a deleted revision, so another process relies on its record.
    """
    revision = record.findings.recreating if record and supervisor is not None else None
    seen = snapshot.workloads
    if revision is None or not isinstance(seen, Observed) or not is_lost(revision, snapshot):
        return snapshot
    workloads = evolve(seen.value, restorable=seen.value.restorable | {revision})
    return evolve(snapshot, workloads=evolve(seen, value=workloads))


def lost_revision_text(rollout: Rollout, record: Record, snapshot: Snapshot) -> str:
    """Describe an outage that lasts until an operator acts, with the commands that end it. Return "" if there is none.

    In such an outage, live traffic is routed to the stable revision, which was deleted and cannot be created again.
    """
    if not rollout.replicas or not _is_live_revision_lost(record, snapshot):
        return ""
    resume = "resume and " if rollout.paused else ""
    return _LOST_TEXT.format(stable=record.stable, resume=resume, current=record.current)


def with_deletion_warning(message: str, rollout: Rollout, record: Record | None, snapshot: Snapshot) -> str:
    """Return `message`, followed by a warning if the rollout is scaled to zero, and scaling it up would not serve."""
    if rollout.replicas or record is None or not _is_live_revision_lost(record, snapshot):
        return message
    warning = (
        f"live revision {record.stable} was deleted, "
        "and a scale-up will not restore it unless you apply its pod template again"
    )
    return "; ".join(filter(None, (message, warning)))


def _is_live_revision_lost(record: Record, snapshot: Snapshot) -> bool:
    stable = record.stable
    return stable is not None and stable in _active_routes(snapshot).values() and is_lost(stable, snapshot)


def saved_lost_text(message: str) -> str:
    """Return the part of a saved message that came from `lost_revision_text`, or "". It may be out of date."""
    found = re.search(_LOST_TEXT.format(stable=r"\S+", resume="(?:resume and )?", current=r"[^\s;]+"), message)
    return found[0] if found else ""


def reports_outage(record: Record) -> bool:
    """Return True if there is a stable revision, and the latest decision found an outage."""
    return record.stable is not None and record.findings.outage


def reason_text(revision: str, reason: str) -> str:
    """Return the part of a status message that gives one reason why a revision's replicas are not available."""
    return f"revision {revision}: {reason}"


def with_unready_reasons(message: str, record: Record, snapshot: Snapshot) -> str:
    """Return `message`, followed by the reasons why replicas of the stable or current revision are not available.

    The record does not store these reasons, because they can be observed and change often.
    """
    states: tuple[RevisionState, ...] = ()
    if isinstance(snapshot.workloads, Observed):
        states = snapshot.workloads.value.revisions
    reasons = (
        reason_text(state.id, reason)
        for state in states
        if state.id in (record.stable, record.current) and state.available < state.replicas
        for reason in state.reasons
        if reason not in message
    )
    return "; ".join(filter(None, (message, *reasons)))


def is_stopping(revision: RevisionState) -> bool:
    """Return True if the revision is scaled down, but still has replicas."""
    return not revision.replicas and bool(revision.available or revision.reasons)


def replica_shortfall(rollout: Rollout, record: Record | None, snapshot: Snapshot) -> str:
    """Describe each active revision that lacks a port, or has too few available replicas. Return "" if none does.

    If a router cannot be observed, the stable revision is assumed to be active on it.
    """
    if not isinstance(snapshot.workloads, Observed):
        return ""
    if rollout.replicas and (unknown := unknown_live_revision(snapshot)):
        return unknown_replicas_text(unknown)
    if rollout.replicas and (port := missing_port_text(snapshot, record)):
        return port
    state = snapshot.workloads.value
    stable = record.stable if record else None
    active = {layer.seen.value.active for layer in snapshot.layers if isinstance(layer.seen, Observed)}
    unobserved = any(not isinstance(layer.seen, Observed) for layer in snapshot.layers)
    available = {revision.id: revision.available for revision in state.revisions}
    targets = active | {stable} if unobserved else active
    return "; ".join(
        f"{name_of(state, revision)} {'has' if revision in active else 'should have'} live traffic, but has "
        f"{'only ' if count else ''}{count} of {plural(rollout.replicas, 'replica')} available"
        for revision in sorted({target for target in targets if isinstance(target, str)})
        if (count := available.get(revision, 0)) < rollout.replicas
    )


def name_of(state: WorkloadsState, revision: RevisionId) -> str:
    """Return a revision's display name: `revision 2 (3f2a91c0de)`."""
    known = next((candidate for candidate in state.revisions if candidate.id == revision), None)
    return f"revision {known.ordinal} ({known.id})" if known else f"revision {revision}"
