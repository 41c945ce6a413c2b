"""Works out from the snapshot which revision is stable, and whether a release is the first deployment.

A rollout without a record may be new, or it may have been restored from a backup. The objects of a backup come back in
any order, and their replicas start slowly. So a revision that is missing or unavailable proves nothing here. If the
snapshot leaves doubt, no revision is stable and all gates apply.
"""

from __future__ import annotations

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import WaiverKind, waiver_kind
from bluegreen.core.snapshot import Everything, Foreign, RevisionState, Shown
from bluegreen.core.spec import RevisionId


def find_stable(plan: Plan, template: RevisionId) -> tuple[RevisionId | None, str]:
    """Return the revision that was stable when the record was lost, or None, and the evidence for the history.

    The evidence is the backend's mark, then the routers, and then that only one revision has replicas. A mark on a
    revision without replicas may be out of date, so it counts only if nothing contradicts it.
    """
    routed = [target for target in _routes(plan) if isinstance(target, str)]
    failed = plan.record.current if plan.given_up else None
    running = [state for state in plan.revisions.values() if state.replicas and state.id != failed]
    marked = [state for state in plan.revisions.values() if state.marked_stable]
    credible = [state.id for state in marked if state.replicas or not (routed or running)]
    if credible:
        return next((revision for revision in credible if revision in routed), credible[0]), "had the stable mark"
    if routed:
        return _routed_stable(plan, routed, template), "had the traffic"
    if len(running) == 1 and not marked and _ran_alone(plan, running[0], template):
        return running[0].id, "was the only candidate with replicas"
    return None, ""


def _routes(plan: Plan) -> list[Shown]:
    return [state.active for _, state in plan.layers if state]


def _routed_stable(plan: Plan, routed: list[RevisionId], template: RevisionId) -> RevisionId | None:
    """Return the stable revision among those that have traffic, which are given in the routers' promotion order.

    The last router is promoted last and rolled back first, so its revision is preferred. The declared revision does not
    count if its release may have been in progress.
    """
    known = [plan.revisions[revision] for revision in reversed(routed) if revision in plan.revisions]
    for state in known:
        if state.id != template or not _may_be_unfinished(plan, state, routed):
            return state.id
    return None


def _may_be_unfinished(plan: Plan, declared: RevisionState, routed: list[RevisionId]) -> bool:
    """Return True if the declared revision, which has traffic, may still have routers to switch or gates to pass."""
    older = {state.id for state in plan.revisions.values() if state.ordinal < declared.ordinal}
    if any(revision in older or revision not in plan.revisions for revision in routed):
        return True
    has_rollback_target = any(plan.revisions[revision].replicas for revision in older)
    return _has_post_promotion_gates(plan) and (has_rollback_target or _lacks_predecessors(plan, declared))


def _has_post_promotion_gates(plan: Plan) -> bool:
    return bool(gates_of(plan.rollout, Stage.POST_PROMOTION))


def _is_external(state: RevisionState) -> bool:
    """Return True for replicas that the rollout did not create, such as those of its `workloadRef`.

    They may be created together with a new rollout, so they are no sign of an earlier release.
    """
    return state.ordinal == 0 and state.template is None


def _ran_alone(plan: Plan, only: RevisionState, template: RevisionId) -> bool:
    """Return True if the only revision with replicas must be the stable one, although no router names a revision."""
    routes = _routes(plan)
    # The failed attempt's revision is no candidate, but if it is older, it may have been the stable one.
    older_runs = any(state.replicas and state.ordinal < only.ordinal for state in plan.revisions.values())
    if older_runs or any(isinstance(target, Foreign) for target in routes) or _lacks_predecessors(plan, only):
        return False
    if _is_external(only):
        return only.available > 0
    is_serving = only.available > 0 and any(isinstance(target, Everything) for target in routes)
    return is_serving or only.id != template or len(plan.revisions) > 1  # otherwise it is a first deployment


def _lacks_predecessors(plan: Plan, state: RevisionState) -> bool:
    """Return True if a revision that was created before this one is missing. It may be the stable one."""
    return sum(0 < other.ordinal <= state.ordinal for other in plan.revisions.values()) < state.ordinal


def is_first_deployment(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the attempt that is about to start for `revision` is a first deployment, which skips gates.

    Only a record's first attempt can establish that. Later attempts inherit it, until a revision has had traffic.
    Another revision does not inherit it from one that `may_be_restored`, because that may have been the stable one.
    """
    record = plan.record
    if record.stable is not None or _other_target_serves(plan, revision) or has_rival(plan, revision):
        return False
    if record.attempt:
        replaces_restored = revision != record.current and may_be_restored(plan, revision)
        return waiver_kind(record) is WaiverKind.FIRST_DEPLOYMENT and not replaces_restored
    has_history = plan.workloads.has_history if plan.workloads else None
    if set(_routes(plan)) == {revision} and not _has_post_promotion_gates(plan):
        return True  # it already had all live traffic, so it had passed every gate
    state = plan.revisions.get(revision)
    if has_history or (state is not None and _lacks_predecessors(plan, state)):
        return False
    return has_history is False or set(record.may_show) <= {revision}


def may_be_restored(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the record's first attempt found its revision running. That is `revision` if none has started."""
    if plan.record.attempt:
        return plan.record.waiver is not None and plan.record.waiver.may_be_restored
    return revision in plan.revisions and plan.revisions[revision].replicas > 0


def has_rival(plan: Plan, revision: RevisionId) -> bool:
    """Return True if there is a revision besides `revision` that was not released under this record.

    Revisions without replicas count only up to the record's first attempt, because later ones may be its own. They also
    do not count if `revision` has all live traffic.
    """
    record = plan.record
    own = {revision, record.current, *(entry.revision for entry in record.retained)}
    if record.attempt or len(plan.revisions) == 1:
        own |= {state.id for state in plan.revisions.values() if _is_external(state)}
    counts_idle = record.attempt <= 1 and set(_routes(plan)) != {revision}
    return any(state.id not in own and (state.replicas or counts_idle) for state in plan.revisions.values())


def _other_target_serves(plan: Plan, revision: RevisionId) -> bool:
    """Return True if live traffic reaches, or may reach, anything other than this revision."""
    routes = _routes(plan)
    if any(isinstance(target, Foreign) for target in routes):
        return True
    others = [state for state in plan.revisions.values() if state.id != revision]
    if any(isinstance(target, Everything) for target in routes) and any(state.available for state in others):
        return True
    routed = set(plan.record.may_show) - {revision}
    return bool(routed) if plan.workloads is None else any(state.id in routed for state in others)
