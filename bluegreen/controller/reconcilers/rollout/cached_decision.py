"""Decides from the informer's cache, at no cost for the API server. Mostly it finds that nothing is to be done.

The cache counts only while it is *followed*: no older than the look that this process has decided the record on, or
has taken since. Then what it shows may be remembered, and the steps of a release that goes well may be saved, as a
`Draft`: that an attempt begins, that traffic is to move, that it has moved. Traffic moves only when a live look gives
the same decision. Whatever scales down, gives a release up, takes it back, or has to do with the work of a gate is
decided anew on a live look.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers.factory import routers_of
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.controller.status.record_condition import needs_write
from bluegreen.core.actions import Ensure, Point
from bluegreen.core.decide import Decision, decide
from bluegreen.core.record import Healthy, Progressing, Promoting
from bluegreen.core.snapshot import LayerSeen, Observed, Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine import Engine, Step
from bluegreen.engine.draft import Draft
from bluegreen.engine.observation import Observation
from bluegreen.engine.tasks import Tasks
from bluegreen.ports import Stored

CACHED_ROUTERS: Final = frozenset({"service", "istio", "gatewayApi", "ingressWeights"})
"""The routers whose state is in objects of the cluster. For any other it has to be requested."""
STANDING: Final[Mapping[type, Collection[type]]] = {
    Progressing: {Ensure},
    Promoting: {Ensure, Point},
    Healthy: {Ensure},
}
"""The phases that a decision on the cache may lead to, each with what it may ask for."""


@frozen
class CachedDecision:
    """The snapshot from the cache, and what was decided on it."""

    draft: Draft
    settled: bool
    """There is nothing to do before `decision.wake_at`."""
    workloads: ReplicaSets
    followed: bool

    @property
    def snapshot(self) -> Snapshot:
        """What the cache has shown."""
        return self.draft.look.snapshot

    @property
    def decision(self) -> Decision:
        """What was made of it."""
        return self.draft.decision

    def stands(self) -> bool:
        """Whether there is something to do, and it may be saved without waiting for a live look."""
        before = self.draft.look.stored.record
        after = self.decision.record
        actions = self.decision.actions
        if self.settled or not self.followed or not (actions or after is not before):
            return False
        if self.snapshot.outcomes or self.snapshot.running:
            return False
        allowed = STANDING.get(type(after.phase))
        return allowed is not None and all(type(one) in allowed for one in actions) and self.workloads.is_up_to_date()

    async def carry_out(self, engine: Engine) -> Step:
        """Has the engine save a decision that `stands`, and act on it. Raises as `Engine.step` does."""
        workloads = engine.backend.workloads
        assert isinstance(workloads, ReplicaSets), "the controller's engines have no others"
        workloads.continue_from(self.workloads)
        await engine.backend.records.load()  # what was offered: the save is made from it
        return await engine.step(self.draft)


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
    draft = Draft(Observation(stored, rollout, snapshot), decision, now)
    return CachedDecision(draft, _is_settled(stored, decision, now), workloads, followed)


def _is_settled(stored: Stored, decision: Decision, now: datetime) -> bool:
    if stored.unsaved or stored.record is None or decision.actions:
        return False
    if decision.record is not stored.record and needs_write(stored.record, decision.record):
        return False
    return decision.wake_at is None or decision.wake_at > now
