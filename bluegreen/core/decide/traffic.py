"""Decides which revision each router may route to, and tracks when the change has propagated."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.actions import Point, router_names
from bluegreen.core.decide.connection_draining import settle_seconds, unmark_unserved
from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import LayerMemory, elapsed, rejection_of
from bluegreen.core.snapshot import Everything, Observed, RevisionState, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.core.units import backoff_s

IMMEDIATE_ROLLBACK_FRACTION = 0.75
"""Fraction of the desired replicas that the stable revision needs available for an immediate rollback."""
BACK_AFTER_S = 30
"""Seconds after which a rollback proceeds with as little as one available replica."""
HEAL_LIMIT_S = 60
"""Maximum backoff, in seconds, before reverting repeated external edits of a router."""
RECONFIRM_S = 10
"""Seconds that a new engine's probe may take to confirm an already confirmed route, before timers are reset."""


def settle_writes(plan: Plan) -> None:
    """Remove from the record the requested traffic switches and scale-downs that can no longer take effect.

    Each such write is conditional on its object's concurrency token (like resourceVersion). Once an uncached read shows
    a different token, the write has either been applied already or will be rejected.
    """
    record = plan.record
    if record.outstanding:
        versions: dict[str, str | None] = {}  # None: not observed, so the version is unknown
        for layer in plan.snapshot.layers:
            seen = layer.seen
            versions[f"layer:{layer.name}"] = seen.value.version if isinstance(seen, Observed) and seen.live else None
        unobserved = plan.workloads is None or not _workloads_are_live(plan)
        for revision, state in plan.revisions.items():
            versions[f"revision:{revision}"] = None if unobserved else state.version

        def may_land(object_name: str, version: str) -> bool:
            if object_name not in versions:  # a router that is no longer declared, or a revision that is gone
                return unobserved and object_name.startswith("revision:")
            return versions[object_name] in (None, version)

        pending = tuple(write for write in record.outstanding if may_land(write.object, write.token))
        if pending != record.outstanding:
            plan.remember(outstanding=pending)
    _update_may_show(plan)


def _workloads_are_live(plan: Plan) -> bool:
    seen = plan.snapshot.workloads
    return isinstance(seen, Observed) and seen.live


def _update_may_show(plan: Plan) -> None:
    states = plan.layers
    before = plan.record.may_show
    shown = {state.active for _, state in states if state and isinstance(state.active, str)}
    complete = all(state for _, state in states) and not plan.pending_layers()
    if not complete:
        shown |= set(plan.record.may_show)
    if (after := tuple(sorted(shown))) != before:
        plan.remember(may_show=after)
    unmark_unserved(plan, {*before, *after})


def track(plan: Plan, target: RevisionId, *, in_turn: bool = False) -> None:
    """Store in the record, for each router, since when it has (or has not) been routing to the `target` revision.

    These times are used for propagation delays and for the deadline of a traffic switch.

    Set `in_turn` if the routers are switched one at a time. A router's deadline then starts only once the switches of
    the routers before it have propagated.
    """
    waiting = False
    for name, state in plan.layers:
        if is_reconfirming(plan, name, state, target):
            continue
        memory = plan.record.layer(name)
        if state is None:
            plan.memorize(evolve(memory, off_since=memory.off_since or plan.now))
        elif state.active != target or not state.converged or plan.pending("layer", name):
            plan.memorize(mark_off_target(plan, memory, drifted=memory.on == target and state.active != target))
        elif memory.on != target or memory.converged_at is None:
            plan.memorize(evolve(memory, on=target, converged_at=plan.now))
        arrived = settled if in_turn else followed
        if waiting or (memory.off_since and arrived(plan, name, state, target)):
            plan.memorize(evolve(plan.record.layer(name), off_since=None))
        waiting = in_turn and (waiting or not settled(plan, name, state, target))


def is_reconfirming(plan: Plan, name: str, state: RouterState | None, target: RevisionId | None) -> bool:
    """Return True if the router is known to route to `target`, and only this new engine's probe has yet to confirm it.

    Every process probes from scratch. If that counted as a change of the route, each short job would restart timers.
    The router does not count as switched in the meantime, so nothing is promoted or scaled down.
    """
    if state is None or state.converged or not state.probed or plan.pending("layer", name):
        return False
    is_unchanged = state.active == target == plan.record.layer(name).on
    return is_unchanged and not plan.passed(plan.snapshot.running_since, RECONFIRM_S)


def mark_off_target(plan: Plan, memory: LayerMemory, *, drifted: bool) -> LayerMemory:
    """Return the memory of a route that is off its target. `drifted` is True if an external edit moved it away."""
    heals = memory.heals
    if drifted:
        held = elapsed(memory.converged_at, plan.now).total_seconds() if memory.converged_at else 0.0
        heals = 1 if held >= 2 * HEAL_LIMIT_S else heals + 1
    return evolve(memory, on=None, converged_at=None, heals=heals, off_since=memory.off_since or plan.now)


def followed(plan: Plan, name: str, state: RouterState | None, target: RevisionId) -> bool:
    """Return True if the router routes to `target` and reports the change as applied.

    If the router has an HTTP probe, the probe must confirm this too.
    """
    if state is not None and not state.converged:
        return False
    memory = plan.record.layer(name)
    return state is not None and state.active == target == memory.on and memory.converged_at is not None


def settled(plan: Plan, name: str, state: RouterState | None, target: RevisionId) -> bool:
    """Return True if the router's switch to `target` is applied and has had time to reach clients.

    Either the router's HTTP probe confirms this, or a fixed delay (`settleSeconds`) has elapsed since the switch.
    """
    since = plan.record.layer(name).converged_at
    if state is None or since is None or not followed(plan, name, state, target):
        return False
    return state.probed or plan.passed(since, settle_seconds(plan, state))


def all_followed(plan: Plan, target: RevisionId) -> bool:
    """Return True if every router routes to the `target` revision and reports the change as applied."""
    return all(followed(plan, name, state, target) for name, state in plan.layers)


def stranded(plan: Plan, stable: RevisionId) -> str:
    """Return a message if a rollback is blocked because the stable revision has no available replicas, otherwise ""."""
    off = [name for name, state in plan.layers if state is not None and state.active != stable]
    if not off or plan.workloads is None or plan.available(stable):
        return ""
    return f"revision {stable} has nothing available, so {router_names(off)} cannot be rolled back to it"


def bring_back(plan: Plan, target: RevisionId, *, empty_only: bool = False, but: str = "") -> None:
    """Roll live traffic back to the `target` revision on every observed router, in reverse promotion order.

    The rollback waits until `target` has enough available replicas (see `bluegreen.core.decide`, rule 1). If a
    router needs no switch or has to wait, any earlier switch that may still take effect on it is cancelled.

    With `empty_only`, only routers that now route to no available replica are handled. `but` names a router to skip.
    """
    for name, state in reversed(plan.layers):
        if state is None or name == but or (empty_only and _serving_replicas(plan, state.active, target)):
            continue
        if state.active == target or not (_may_go_back(plan, name, state, target) and point(plan, name, state, target)):
            end_pending(plan, name, state)


def hold(plan: Plan, frozen: RevisionId) -> None:
    """Keep traffic where it is while a release is frozen, which means that it failed but is not rolled back.

    `frozen` is the revision that failed. There is one exception: if an external edit leaves a router with no available
    replicas, the router is switched to `frozen` if that is fully available, and otherwise to the stable revision.
    """
    stable = plan.record.stable
    fully_available = plan.available(frozen) >= max(plan.rollout.replicas, 1)
    for name, state in reversed(plan.layers):
        if state is None:
            continue
        empty = state.active != frozen and not _serving_replicas(plan, state.active, frozen)
        if empty and fully_available and point(plan, name, state, frozen):
            continue
        if empty and stable is not None and point(plan, name, state, stable):
            continue
        end_pending(plan, name, state)


def end_all_pending(plan: Plan) -> None:
    """Cancel the earlier traffic switches that may still take effect on any observed router."""
    for name, state in plan.layers:
        if state is not None:
            end_pending(plan, name, state)


def end_pending(plan: Plan, name: str, state: RouterState) -> None:
    """Cancel an earlier traffic switch that may still take effect on this router.

    The router's current route is written again. That changes its concurrency token (like resourceVersion), so the
    earlier, conditional write is rejected if it arrives late.
    """
    if plan.pending("layer", name) and isinstance(state.active, str):
        plan.act(Point(name, Slot.ACTIVE, state.active, state.version))


def point(plan: Plan, name: str, state: RouterState, revision: RevisionId, *, wholly: bool = False) -> bool:
    """Add an action that switches this router's live traffic to the revision, if that is safe. Return True if added.

    The revision must have an available replica, and no scale-down in flight. If the router keeps a list of replica
    addresses, that list must include at least one of the revision's replicas. With `wholly=True`, it must include all
    the available ones.
    """
    if plan.available(revision) < 1 or plan.pending("revision", revision):
        return False
    if not addressable(plan, state, revision, wholly=wholly):
        return False
    plan.act(Point(name, Slot.ACTIVE, revision, state.version))
    return True


def addressable(plan: Plan, state: RouterState, revision: RevisionId, *, wholly: bool = False) -> bool:
    """Return True if the router is configured to reach the revision, so that traffic can be switched to it.

    Some routers need a backend, such as a target group, set up for each revision. For all others the result is True.
    If the backend is a list of replica addresses, it must include at least one of the revision's available replicas.
    With `wholly=True`, it must include all of them.
    """
    if state.prepared is None:
        return True
    addresses = set(plan.revisions[revision].addresses)
    backend = backend_for(state.prepared, revision)
    if not addresses or backend is None:  # a revision without addresses is reached by its name
        return backend is not None
    return addresses.issubset(backend.addresses) if wholly else not addresses.isdisjoint(backend.addresses)


def backend_for(prepared: frozenset[Target], revision: RevisionId) -> Target | None:
    """Return a router's backend for the revision, which may have no addresses yet, or None."""
    return next((target for target in prepared if target.revision == revision), None)


def _may_go_back(plan: Plan, name: str, state: RouterState, target: RevisionId) -> bool:
    memory = plan.record.layer(name)
    serving = _serving_replicas(plan, state.active, target)
    if serving and rejection_of(plan.record, target) and not isinstance(state.active, Everything):
        return False  # it is stable only because its `undo` has not completed
    if serving and not isinstance(state.active, Everything) and not backoff_expired(plan, memory):
        return False
    available = plan.available(target)
    desired = max(plan.rollout.replicas, 1)
    if available >= IMMEDIATE_ROLLBACK_FRACTION * desired or not serving:
        return available > 0
    return available > 0 and plan.passed(memory.off_since or plan.now, BACK_AFTER_S)


def _serving_replicas(plan: Plan, shown: Shown, target: RevisionId) -> int:
    """Return the number of available replicas behind `shown`, the current destination of a route.

    The destination is usually one revision. If it is all pods, as for a Service with no revision in its selector, the
    result is the total of all revisions except `target`, the one that the caller wants to switch the route to.
    """

    def others() -> list[RevisionState]:
        return [state for state in plan.revisions.values() if state.id != target]

    if isinstance(shown, Everything):
        return sum(state.available for state in others())
    return plan.available(shown) if isinstance(shown, str) else 0


def backoff_expired(plan: Plan, memory: LayerMemory) -> bool:
    """Return True if the engine may now revert a change that another process made to a router.

    The first such change is reverted at once. Repeated changes are reverted with exponential backoff.
    """
    if memory.heals < 2 or memory.off_since is None:
        return True
    return plan.passed(memory.off_since, backoff_s(memory.heals - 1, 1, HEAL_LIMIT_S))
