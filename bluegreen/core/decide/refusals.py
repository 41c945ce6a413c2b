"""Finds the permanent router errors and the missing ports that stop a release."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.actions import PREPARE_LABEL, router_label
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.traffic import addressable, backend_for
from bluegreen.core.outages import missing_ports
from bluegreen.core.snapshot import ActionFailure, RouterState, Unobserved
from bluegreen.core.spec import RevisionId

ANSWER_S = 30
"""Seconds that the first switch waits for the later routers to add the revision, or to refuse it."""


def refusal(
    plan: Plan, name: str, state: RouterState | None, revision: RevisionId, *, wholly: bool = False
) -> ActionFailure | None:
    """Return the permanent error that prevents the router `name` from switching to the revision, or None.

    A router that refuses to add another revision can still switch to one that it has. That keeps a rollback possible.
    With `wholly=True`, the router must have all of the revision's addresses. A failed observation proves no refusal.
    """
    has_revision = (
        state is None
        or plan.workloads is None
        or (revision in plan.revisions and addressable(plan, state, revision, wholly=wholly))
    )
    for failure in plan.snapshot.troubles:
        is_harmless = has_revision and PREPARE_LABEL in failure.what
        if failure.permanent and concerns_router(failure, name) and not is_harmless:
            return failure
    return None


def refused_backend(plan: Plan, revision: RevisionId, *, wholly: bool = True) -> str:
    """Return a message if a router refuses to add a backend for the revision, otherwise "". See `refusal`."""
    for name, state in plan.layers:
        if (failure := refusal(plan, name, state, revision, wholly=wholly)) and PREPARE_LABEL in failure.what:
            return f"router {name} cannot route to revision {revision}: {failure.error}"
    return ""


def refused_port(plan: Plan, revision: RevisionId) -> str:
    """Return a message if the revision lacks a port that gets live traffic, otherwise "".

    This holds neither a return nor an attempt whose gates are waived.
    """
    missing = missing_ports(plan.snapshot, revision, plan.record.stable)
    if not missing or plan.record.is_return or plan.record.waived():
        return ""
    causes = "; ".join(dict.fromkeys(missing.values()))
    return f"{causes}. Declare the port, change the Service with kubectl apply, or use promote --full"


def unanswered_routers(plan: Plan, revision: RevisionId) -> list[str]:
    """Return the later routers that have yet to add the revision, for as long as a switch can wait for them.

    A router that has accepted the revision has answered, even if it still lacks the addresses that `addressable` needs.
    """
    is_urgent = plan.record.is_return or not plan.available(plan.record.stable)
    prepared = {name: state.prepared for name, state in plan.layers[1:] if state and state.prepared is not None}
    names = [name for name, targets in prepared.items() if backend_for(targets, revision) is None]
    if is_urgent or not names or plan.passed(plan.record.phase.since, ANSWER_S):
        return []
    return names


def unusable_routers(plan: Plan) -> list[str]:
    """Return the routers that cannot be observed until an operator acts, such as one whose Service is missing."""
    return [layer.name for layer in plan.snapshot.layers if isinstance(layer.seen, Unobserved) and layer.seen.permanent]


def postpone_deadline(plan: Plan, name: str) -> None:
    """Keep at least half of the router's deadline for the time after its error is corrected."""
    memory = plan.record.layer(name)
    if plan.passed(memory.off_since or plan.now, plan.rollout.policy.layer_deadline_seconds / 2):
        plan.memorize(evolve(memory, off_since=plan.now))


def concerns_router(failure: ActionFailure, name: str) -> bool:
    """Return True if the failed action was one of the router `name`."""
    return f" {router_label(name)} " in f" {failure.what} "
