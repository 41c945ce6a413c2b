"""`Progress`: what an observation adds to the record, for a caller that waits for a release or describes it.

A process that observes the rollout calls `progress_of`. The controller does the same, and publishes the result, so
that its clients judge the same facts. No fact changes merely because time passes, unless a decision is due then.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta
from enum import StrEnum

from attrs import frozen

from bluegreen.core.hook_runs import holding_hooks
from bluegreen.core.outages import (
    is_stopping,
    name_of,
    replica_shortfall,
    unknown_live_revision,
    unserved_routers,
    unserved_text,
)
from bluegreen.core.preview import must_be_closed
from bluegreen.core.record import Healthy, Paused, Record, Retained, is_switching, owes_rollback
from bluegreen.core.rejections import declared_rejection, is_overruled, rejection_text
from bluegreen.core.retirement import declared_hooks, has_pending_hooks, unfinished_hooks
from bluegreen.core.snapshot import NOTHING, LayerSeen, Observed, RouterState, Snapshot, Unobserved, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import FAILED, UNKNOWN, Serving, confirmed_live, standing_of, unconfirmed_probes


@frozen
class Route:
    """Where a router sends live traffic. `revision` is None for no single revision, and with an `error`."""

    router: str
    revision: RevisionId | None = None
    is_confirmed: bool = True
    error: str = ""


class Retirement(StrEnum):
    """Why an old revision still has replicas."""

    KEPT = "Kept"
    """It has no scale-down delay, so it runs until another release replaces it."""
    DELAYED = "Delayed"
    CONNECTED = "Connected"
    """Its delay has passed. Clients are connected to it, and the policy sets no maximum drain time."""
    STOPPING = "Stopping"
    LINGERING = "Lingering"
    """The rollout has finished with it, but some of its replicas are left, such as pods that are terminating."""


@frozen
class OldRevision:
    """A revision that should lose its replicas. `name` is for display."""

    id: RevisionId
    name: str
    state: Retirement


@frozen
class Overruled:
    """Why the declared revision is not released while an `undo` is in progress. `rejected` is it, or its twin."""

    rejected: RevisionId
    why: str


@frozen
class Progress:
    """The observed state of a release. An empty text means that its condition does not hold.

    - `declared`: the revision of the pod template, or None if the workloads cannot be read. `error` then says why.
    - `shortfall`: which live revision lacks replicas, unless nothing would ever scale it up.
    - `is_down`: a router's live traffic reaches no replica.
    - `is_switching`, `owes_rollback`: the results of those functions of the record. The controller does not write its
      record when only they change, but it does write a change of the progress.
    - `unconfirmed_probes`, `open_previews`: the routers whose probe or `closePreview` is still awaited.
    - `awaited_hook`: which hook of the previous release delays the next one.
    - `awaits_hooks`: an `afterRetirement` hook is running, or has yet to run.
    - `awaits_calendars`: the calendars could not be read, but the next try may succeed.
    - `spec_error`: why the controller has found the spec invalid. Only its status shows that.
    """

    declared: RevisionId | None = None
    error: str = ""
    serving: Serving = UNKNOWN
    routes: tuple[Route, ...] = ()
    shortfall: str = ""
    is_down: bool = False
    is_switching: bool = False
    owes_rollback: bool = False
    old: tuple[OldRevision, ...] = ()
    overruled: Overruled | None = None
    unconfirmed_probes: tuple[str, ...] = ()
    open_previews: tuple[str, ...] = ()
    awaited_hook: str = ""
    awaits_hooks: bool = False
    awaits_calendars: bool = False
    spec_error: str = ""

    def routes_to(self, revision: RevisionId | None) -> bool:
        """Return True if a router is seen to send live traffic to the revision."""
        return revision is not None and any(route.revision == revision for route in self.routes)


def progress_of(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> Progress:
    """Return the progress that a snapshot shows."""
    seen = snapshot.workloads
    workloads = seen.value if isinstance(seen, Observed) else None
    routers = {layer.name: layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)}
    unserved = unserved_routers(rollout, snapshot)
    shortfall = replica_shortfall(rollout, record, snapshot)
    routes = tuple(map(_route, snapshot.layers))
    targets = {route.revision for route in routes}
    serving = Serving(
        live=confirmed_live(snapshot),
        is_scaled_to_zero=not rollout.replicas,
        lacks_replicas=bool(shortfall or unserved),
        has_unread_parts=workloads is None or len(routers) < len(routes),
        dead=targets.pop() if unserved and len(targets) == 1 else None,
    )
    if unserved and not shortfall and record.stable is not None:  # before that, no router has a route
        shortfall = unserved_text(unserved)
    open_previews = (name for name, router in routers.items() if router.preview not in (None, NOTHING))
    return Progress(
        declared=workloads.template if workloads else None,
        error=seen.error if isinstance(seen, Unobserved) else "",
        serving=serving,
        routes=routes,
        shortfall="" if workloads and _rests_beside_unknown(record, workloads, snapshot) else shortfall,
        is_down=bool(unserved),
        is_switching=is_switching(record),
        owes_rollback=owes_rollback(record),
        old=tuple(_old_revisions(rollout, record, workloads, [*routers.values()], now)) if workloads else (),
        overruled=_overruled(rollout, record, workloads) if workloads else None,
        unconfirmed_probes=tuple(unconfirmed_probes(rollout, record)),
        open_previews=tuple(open_previews) if must_be_closed(rollout, record) else (),
        awaited_hook=_awaited_hook(rollout, record),
        awaits_hooks=has_pending_hooks(rollout, record),
        awaits_calendars=awaits_calendars(snapshot),
    )


def awaits_calendars(snapshot: Snapshot) -> bool:
    """Return True if the calendars could not be read, but the next try may succeed."""
    return isinstance(snapshot.calendars, Unobserved) and not snapshot.calendars.permanent


def _route(layer: LayerSeen) -> Route:
    if isinstance(layer.seen, Unobserved):
        return Route(layer.name, is_confirmed=False, error=layer.seen.error or "no reason was given")
    active = layer.seen.value.active
    return Route(layer.name, active if isinstance(active, str) else None, layer.seen.value.converged)


def _rests_beside_unknown(record: Record, workloads: WorkloadsState, snapshot: Snapshot) -> bool:
    """Return True if a release paused or failed while a revision from a lost record is live.

    Nothing will scale that revision up. A pause counts only if its replicas are seen to serve.
    """
    if isinstance(record.phase, Paused):
        return unknown_live_revision(snapshot) not in (None, record.stable, record.current)
    if record.stable or record.current != workloads.template or standing_of(record) not in FAILED:
        return False
    known = {revision.id for revision in workloads.revisions}
    return all(isinstance(layer.seen, Observed) and layer.seen.value.active not in known for layer in snapshot.layers)


def _old_revisions(
    rollout: Rollout, record: Record, workloads: WorkloadsState, routers: list[RouterState], now: datetime
) -> Iterator[OldRevision]:
    def retirement(old: Retained) -> Retirement:
        if old.delay_s is None:
            return Retirement.KEPT
        is_due = now >= (old.since or record.phase.since) + timedelta(seconds=old.delay_s)
        is_held = rollout.policy.drain_max_seconds is None and any(router.busy(old.revision) for router in routers)
        return Retirement.CONNECTED if is_due and is_held else Retirement.DELAYED

    states = {old.revision: retirement(old) for old in record.retained}
    pending = {write.object for write in record.outstanding}
    for revision in workloads.revisions:
        if is_stopping(revision) or (f"revision:{revision.id}" in pending and revision.id not in states):
            states[revision.id] = Retirement.STOPPING
    if isinstance(record.phase, Healthy):
        states = dict.fromkeys(workloads.running_besides(record.phase.revision), Retirement.LINGERING) | states
    for revision_id, state in sorted(states.items()):
        yield OldRevision(revision_id, name_of(workloads, revision_id), state)


def _overruled(rollout: Rollout, record: Record, workloads: WorkloadsState) -> Overruled | None:
    rejection = declared_rejection(record, rollout, workloads) if is_overruled(record, rollout, workloads) else None
    return Overruled(rejection.revision, rejection_text(rejection, workloads.template)) if rejection else None


def _awaited_hook(rollout: Rollout, record: Record) -> str:
    for hook in holding_hooks(record):
        is_removed = hook in unfinished_hooks(record) and hook not in declared_hooks(rollout)
        removed = ", although it was removed from the policy" if is_removed else ""
        return f"hook {hook} of the previous release must finish first{removed}; approve --gate {hook} ends the wait"
    return ""
