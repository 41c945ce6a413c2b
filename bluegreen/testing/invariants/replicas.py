"""Invariant 3: a revision that has traffic, or may be needed for a rollback, keeps all its desired replicas."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.actions import Ensure, Forget, Point, Retire
from bluegreen.core.record import Record
from bluegreen.core.record.stable_order import is_earlier
from bluegreen.core.snapshot import Everything
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.trace_queries import (
    SKEW_S,
    Broken,
    Facts,
    all_live,
    available,
    is_active_point,
    none_cached,
)
from bluegreen.testing.trace import Turn
from bluegreen.testing.trace.events import Landed

GRACE_S = 30
"""Seconds that a revision must keep running after it loses live traffic, even if a clock jump shortens its delay."""
ENOUGH_FRACTION = 0.75
"""The fraction of desired replicas that the stable revision needs before a revision that served may go."""


def check_needed_replicas_kept(facts: Facts) -> Iterator[Broken]:
    """Check invariant 3: a revision that has traffic, or is needed for a rollback, is never scaled down.

    Each scale-down is checked against both the engine's snapshot and the actual state. If such a revision was scaled
    down by another process, the engine must scale it up again.
    """
    emptied: dict[RevisionId, int] = {}  # the moment number at which an engine scaled each revision down
    for landed in facts.landed:
        action = landed.action
        truth = landed.after
        if isinstance(action, Retire | Forget):
            yield from _check_scale_down(facts, landed)
            emptied[action.revision] = landed.number
        elif isinstance(action, Ensure):
            emptied.pop(action.revision, None)
        elif isinstance(action, Point) and is_active_point(action) and action.revision in emptied:
            event = f"{landed.turn.who} pointed router {action.layer} at {action.revision}"
            moved = landed.before.layers[action.layer].active != action.revision  # otherwise it only fences a write
            if moved and not truth.replicas(action.revision):
                yield Broken(landed.number, f"{event}, which was scaled down at moment {emptied[action.revision]}")
    for turn in facts.turns:
        yield from _check_replicas_restored(turn)


def _check_scale_down(facts: Facts, landed: Landed) -> Iterator[Broken]:
    assert isinstance(landed.action, Retire | Forget)  # the caller passes only these
    turn = landed.turn
    revision = landed.action.revision
    desired = turn.look.rollout.replicas
    if isinstance(landed.action, Retire) and landed.action.replicas >= desired:
        return  # only surplus replicas were removed
    event = f"{turn.who} scaled {revision} down"
    if revision == turn.decision.record.stable:
        yield Broken(landed.number, f"{event}, although it is the stable revision")
    if not all_live(turn):
        yield Broken(landed.number, f"{event} without an uncached read of every router and the workloads")
        return
    stable = turn.decision.record.stable
    for reason in _needed_by_layers(turn, stable, revision):
        yield Broken(landed.number, f"{event} {reason}")
    if isinstance(landed.action, Forget):
        return
    if not (stable_has_enough(turn) or _never_served(facts, landed, revision) or makes_room(turn, landed.action)):
        count = available(turn, stable)
        yield Broken(
            landed.number, f"{event} while stable revision {stable} had only {count} of {desired} replicas available"
        )
    is_live_deleted = stable is not None and stable not in (turn.revisions or {})
    if is_live_deleted and desired and revision == turn.decision.record.current:
        yield Broken(landed.number, f"{event}, although the live revision {stable} was deleted")
    for name, layer in landed.after.layers.items():
        state = turn.layers.get(name)
        if layer.active == revision and (
            facts.engine_routed[landed.number][name] or (state and state.active == revision)
        ):
            yield Broken(landed.number, f"{event} while router {name} routes to it")
    yield from _check_scale_down_delay(facts, landed)


def stable_has_enough(turn: Turn) -> bool:
    """Return True if there is no stable revision, or if it has enough available replicas to do without an old one."""
    stable = turn.decision.record.stable
    return stable is None or available(turn, stable) >= ENOUGH_FRACTION * turn.look.rollout.replicas


def is_marked_unserved(turn: Turn, revision: RevisionId) -> bool:
    """Return True if the record says that the revision has had no live traffic."""
    return revision in turn.decision.record.unserved


def _never_served(facts: Facts, landed: Landed, revision: RevisionId) -> bool:
    """Return True if the record says that the revision has had no live traffic, and the trace does not disagree."""
    if not is_marked_unserved(landed.turn, revision):
        return False
    for moment in reversed(facts.trace.moments[: landed.number]):
        if not moment.truth.replicas(revision):
            break
        routed = facts.engine_routed[moment.number]
        if any(layer.active == revision and routed[name] for name, layer in moment.truth.layers.items()):
            return False
    return True


def makes_room(turn: Turn, action: Retire) -> bool:
    """Return True if the scale-down frees no more than the capacity for which the stable revision's replicas wait.

    The previous revision may shrink only while the stable one has at least as many available replicas.
    """
    record = turn.decision.record
    revisions = turn.revisions or {}
    if record.stable not in revisions:
        return False
    live = revisions[record.stable]
    old = revisions[action.revision]
    freed = old.replicas - old.rejected - action.replicas
    required = old.available if old.id == record.previous else 1
    return live.rejected >= max(freed, 1) and live.available >= required


def _needed_by_layers(turn: Turn, stable: RevisionId | None, revision: RevisionId) -> Iterator[str]:
    """Yield each reason why it was unsafe to scale down `revision`, judging by the routers in the engine's snapshot.

    For example, a router may still route to the revision, or have open connections to it.
    """
    is_unserved = is_marked_unserved(turn, revision)
    current = turn.decision.record.current
    is_overtaken = revision != current and all(state.active == current for state in turn.layers.values())
    successor = current if is_overtaken and _was_rolled_back(turn, revision) else stable
    for name, state in turn.layers.items():
        is_confirmed = state.converged or (is_unserved and state._reaches_nothing)
        if stable is None:  # the first deployment was aborted
            reached = isinstance(state.active, Everything) and available(turn, revision)
            if state.active == revision or reached:
                yield f"while its snapshot showed router {name} routing to {state.active}, and no revision was stable"
        elif state.active != successor or not is_confirmed:
            yield f"while its snapshot showed router {name} on {state.active}, not fully switched to {successor}"
        may_cut = turn.look.rollout.policy.drain_max_seconds is not None or _was_rolled_back(turn, revision)
        if state.busy(revision) and not may_cut:
            yield f"while router {name} still had open connections to that revision"


def _was_rolled_back(turn: Turn, revision: RevisionId) -> bool:
    """Return True if the record says that a rollback has left the revision, and not the last release."""
    record = turn.decision.record
    is_replaced = revision == record.previous and is_earlier(record.stable_order, revision)
    return not is_replaced and any(kept.revision == revision and not kept.drains for kept in record.retained)


def _check_scale_down_delay(facts: Facts, landed: Landed) -> Iterator[Broken]:
    """Check that a revision was not scaled down too soon after an engine moved live traffic away from it.

    The required wait is the shortest of the revision's scale-down delays, capped at `GRACE_S` (30 seconds). After a
    rollback, it is only the time that the switch needs to propagate.
    """
    assert isinstance(landed.action, Retire)  # the caller passes only these
    revision = landed.action.revision
    turn = landed.turn
    strategy = turn.look.rollout.strategy
    if strategy.scale_down_delay_revision_limit is not None:
        return
    delays: list[float] = [
        strategy.scale_down_delay_seconds,
        strategy.abort_scale_down_delay_seconds or GRACE_S,
        GRACE_S,
    ]
    delays += [kept.delay_s for kept in turn.decision.record.retained if kept.revision == revision and kept.delay_s]
    if strategy.abort_scale_down_delay_seconds is None and _was_rolled_back(turn, revision):
        is_probed = all(state.probed for state in turn.layers.values())
        delays.append(0 if is_probed else turn.look.rollout.policy.settle_seconds)
    for other in reversed(facts.landed):
        point = other.action
        if other.number >= landed.number or not isinstance(point, Point) or not is_active_point(point):
            continue
        if other.before.shows(point.layer) != revision or point.revision == revision:
            continue
        if (passed_s := turn.at_s - other.at_s) < min(delays) - SKEW_S:
            event = (
                f"{turn.who} scaled {revision} down {passed_s:.1f} s after router {point.layer} stopped routing to it"
            )
            yield Broken(landed.number, f"{event}, but must wait at least {min(delays)} s")
        return


def _check_replicas_restored(turn: Turn) -> Iterator[Broken]:
    record = turn.decision.record
    revisions = turn.revisions
    if revisions is None or not record.adopted or not none_cached(turn):
        return
    desired = turn.look.rollout.replicas
    ensured = {action.revision: action.replicas for action in turn.decision.actions if isinstance(action, Ensure)}
    for revision in sorted(_needed_revisions(turn, record) & set(revisions)):
        replicas = revisions[revision].replicas
        if max(replicas, ensured.get(revision, 0)) < desired:
            event = f"{turn.who} observed {revision} with {replicas} of {desired} replicas and did not restore it"
            yield Broken(turn.number, f"{event}, although that revision has traffic or may be needed for a rollback")


def _needed_revisions(turn: Turn, record: Record) -> set[RevisionId]:
    targets = {state.active for state in turn.layers.values()}
    needed = {target for target in targets if isinstance(target, str)}
    return needed | ({record.stable} if record.stable else set())
