"""Reconciles from the informer's cache, at no cost for the API server: it can only find that nothing is to be done.

What it finds may still change what is remembered of the world: since when a layer has followed, that a write has ended.
That is kept in memory, and counts only if the cache is not older than a live look that this process has taken since the
record was saved. Whatever moves traffic, scales, or has to be saved, is decided anew on a live look.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.actions import Ensure
from bluegreen.backends.kubernetes.api import Api
from bluegreen.backends.kubernetes.informer import Informers
from bluegreen.backends.kubernetes.replicasets import ReplicaSets
from bluegreen.backends.kubernetes.routers import routers_of
from bluegreen.controller.record_condition import needs_write
from bluegreen.decide import Decision, decide
from bluegreen.engine import Engine, Step
from bluegreen.engine.look import Look
from bluegreen.engine.tasks import Tasks
from bluegreen.ports import Stored
from bluegreen.record import Healthy, Progressing
from bluegreen.snapshot import LayerSeen, Observed, Snapshot
from bluegreen.spec import Rollout

CACHED_ROUTERS: Final = frozenset({"service", "istio", "gatewayApi", "ingressWeights"})
"""The routers whose state is in objects of the cluster. For any other it has to be requested."""


@frozen
class CachedDecision:
    """The snapshot from the cache, and what was decided on it."""

    snapshot: Snapshot
    decision: Decision
    settled: bool
    """There is nothing to do before `decision.wake_at`."""
    look: Look
    workloads: ReplicaSets
    followed: bool

    def stands(self) -> bool:
        """Whether there is something to do, and it may be done without a live look."""
        before, after, actions = self.look.stored.record, self.decision.record, self.decision.actions
        if self.settled or not self.followed or not (actions or after is not before):
            return False
        if self.snapshot.outcomes or self.snapshot.running or not isinstance(after.phase, Progressing | Healthy):
            return False
        return all(isinstance(one, Ensure) for one in actions) and self.workloads.is_up_to_date()

    async def carry_out(self, engine: Engine) -> Step:
        """Has the engine save a decision that `stands`, and act on it. Raises as `Engine.step` does."""
        workloads = engine.backend.workloads
        assert isinstance(workloads, ReplicaSets), "the controller's engines have no others"
        workloads.continue_from(self.workloads)
        await engine.backend.records.load()  # what was offered: the save is made from it
        return await engine.step((self.look, self.decision))


def is_cached(rollout: Rollout) -> bool:
    """Whether the cache has all that this rollout's decisions depend on."""
    return all(one.kind in CACHED_ROUTERS and one.probe is None for one in rollout.policy.routers)


async def decide_from_cache(
    cache: Api,
    caches: Informers,
    stored: Stored,
    now: datetime,
    since: datetime,
    tasks: Tasks | None = None,
    *,
    followed: bool = False,
) -> CachedDecision:
    """Observes the rollout through `cache`, and decides. Raises `BackendError` when something is not known there, or is
    wrong.

    `since` is when this process began to observe, `tasks` what it measures for the rollout. `followed`: it has looked
    live since this record was saved, so that what the cache shows is no older than the record.
    """
    rollout = stored.rollout
    assert rollout is not None, "a Rollout object declares one"
    workloads = ReplicaSets(cache, caches, rollout, drives=False)
    state = await workloads.observe(rollout)
    layers = [
        LayerSeen(router.name, Observed(await router.observe(), now, live=followed))
        for router in routers_of(rollout, cache, caches)
    ]
    snapshot = Snapshot(
        Observed(state, now, live=followed),
        tuple(layers),
        since,
        outcomes=tasks.outcomes() if tasks else (),
        running=tasks.running() if tasks else frozenset(),
    )
    decision = decide(rollout, stored.record, snapshot, now)
    settled = _is_settled(stored, decision, now)
    return CachedDecision(snapshot, decision, settled, Look(stored, rollout, snapshot), workloads, followed)


def _is_settled(stored: Stored, decision: Decision, now: datetime) -> bool:
    if stored.unsaved or stored.record is None or decision.actions:
        return False
    if decision.record is not stored.record and needs_write(stored.record, decision.record):
        return False
    return decision.wake_at is None or decision.wake_at > now
