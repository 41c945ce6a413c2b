"""Replaces replicas one at a time, for `bluegreen restart` and `spec.restartAt`.

An extra replica is started first. An old one is drained and stopped once the extra one is available. Each step is one
transaction, so another supervisor can continue after any of them.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.backends.local.gateways import POLL_S, GatewayWatch
from bluegreen.backends.local.state import restarts
from bluegreen.backends.local.state.restarts import Restart
from bluegreen.backends.local.state.store import ReplicaRow, StateStore, age_s, now_s
from bluegreen.codec import load_rollout
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError

log = logging.getLogger("bluegreen")

MAX_CRASHES: Final = 3
"""A restart fails when a new replica has crashed this many times in a row."""
CLOCK_CHECK_S: Final = 60.0
"""The longest wait for a future `restartAt`. The system clock may be changed in the meantime."""
RETRY_S: Final = 5.0
GATEWAY_TIMEOUT_S: Final = 10.0


class Restarter:
    """Carries out the restarts of one rollout. `changed` is set after each write to the database."""

    def __init__(self, store: StateStore, changed: asyncio.Event, gateways: GatewayWatch | None = None) -> None:
        self._store = store
        self._changed = changed
        self._gateways = gateways
        self._routed = ""
        """The address of the extra replica, if the gateways had it at the last check."""
        self._declared: tuple[str | None, Rollout | None] = (None, None)
        self._progress: object = None
        self._progress_at = now_s()

    async def run(self) -> None:
        """Act on restart requests until cancelled."""
        while True:
            self._changed.clear()
            try:
                await self._check_gateways()
                wait_s = self.step()
            except Exception as error:  # no error here may end the supervision of the replicas
                log.error("cannot check for a requested restart: %s", error)
                await asyncio.sleep(RETRY_S)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(None if wait_s == math.inf else wait_s):
                    await self._changed.wait()

    def step(self) -> float:
        """Take the next step, if one is due. Return the seconds until the next one if the database does not change."""
        rollout = self._rollout()
        if rollout is None:
            return math.inf
        wait_s = self._check_restart_at(rollout)
        if not restarts.load(self._store).pending:
            return wait_s
        with self._store.transaction():
            before = restarts.load(self._store)
            after, next_s = self._advance(evolve(before, accepted=True), rollout) if before.pending else (before, 0.0)
            if after != before:
                restarts.save(self._store, after)
        if after.failure:
            log.error("the restart of %s failed: %s", rollout.name, after.failure.partition("; its last output")[0])
        return min(wait_s, next_s)

    async def _check_gateways(self) -> None:
        self._routed = ""
        if self._gateways is None or not (restart := restarts.load(self._store)).extra:
            return
        extra = self._store.replica(restart.pending[0], restart.extra)
        if extra is not None and extra.ready_since is not None:
            with suppress(TimeoutError):
                async with asyncio.timeout(GATEWAY_TIMEOUT_S):
                    if await self._gateways.is_in_use(extra.revision, extra.address):
                        self._routed = extra.address

    def _rollout(self) -> Rollout | None:
        text = self._store.stored_texts()[1]
        if text != self._declared[0]:
            self._declared = (text, None)
            with suppress(BluegreenError):  # the engine reports a rollout that cannot be read
                self._declared = (text, load_rollout(text, ()) if text else None)
        return self._declared[1]

    def _check_restart_at(self, rollout: Rollout) -> float:
        """Request a restart if `spec.restartAt` is new and has passed. Return the seconds until the next check."""
        due = rollout.restart_at
        if due is None or due.isoformat() == restarts.load(self._store).restart_at:
            return math.inf
        passed_s = time.time() - due.timestamp()
        if passed_s < 0:
            return min(-passed_s, CLOCK_CHECK_S)
        restarts.request(self._store, older_than_s=passed_s, restart_at=due.isoformat())
        return math.inf

    def _advance(self, restart: Restart, rollout: Rollout) -> tuple[Restart, float]:
        """Take one step for the first pending revision. Return the new state, and the seconds until the next step."""
        revision = self._store.revision(restart.pending[0])
        replicas = [replica for replica in self._store.replicas() if replica.revision == restart.pending[0]]
        staying = [replica for replica in replicas if not replica.leaving]
        if revision is None or not staying:
            return evolve(restart, pending=restart.pending[1:], extra=0), 0.0
        extra = next((replica for replica in staying if replica.number == restart.extra), None)
        # The deadline is not stored, so that time without a supervisor does not count.
        if self._progress != (progress := (restart, len(replicas))):
            self._progress = progress
            self._progress_at = now_s()
        if extra is None and len(staying) < len(replicas):
            return evolve(restart, extra=0), math.inf  # run at most one process more than desired
        if extra is None and any(map(restart.is_old, staying)):
            return evolve(restart, extra=self._store.add_extra_replica(revision.id)), 0.0
        awaited = [extra] if extra else staying
        if unavailable := [replica for replica in awaited if _available_in_s(replica, rollout) > 0]:
            return self._wait_for(unavailable, restart, rollout)
        if extra is None:
            return evolve(restart, pending=restart.pending[1:], extra=0), 0.0
        others = [replica for replica in staying if replica is not extra]
        return self._swap(extra, others if len(staying) > revision.wanted else [], restart, rollout)

    def _swap(
        self, extra: ReplicaRow, others: list[ReplicaRow], restart: Restart, rollout: Rollout
    ) -> tuple[Restart, float]:
        """Stop one of the `others`, if there are any, once the gateways send requests to the `extra` replica."""
        if self._gateways is not None and self._routed != extra.address:
            if age_s(self._progress_at) < rollout.progress_deadline_seconds:
                return restart, POLL_S
            cause = f"was not added to your proxy within {rollout.progress_deadline_seconds} s; see bluegreen get"
            return self._fail(restart, extra, cause)
        if others:
            victim = min(others, key=lambda replica: (not restart.is_old(replica), replica.ready_since is not None))
            self._store.mark_leaving(victim)
        return evolve(restart, extra=0), 0.0

    def _wait_for(self, unavailable: list[ReplicaRow], restart: Restart, rollout: Rollout) -> tuple[Restart, float]:
        """Keep waiting for new replicas, or give the restart up if one keeps crashing or misses the deadline."""
        deadline_s = rollout.progress_deadline_seconds
        left_s = deadline_s - age_s(self._progress_at)
        for replica in unavailable:
            if replica.ready_since is not None:
                continue
            if replica.crashes >= MAX_CRASHES and not replica.pid:
                cause = replica.output
            elif left_s <= 0:
                cause = f"missed the progress deadline of {deadline_s} s: it {replica.reason}"
            else:
                continue
            return self._fail(restart, replica, cause)
        waits = [_available_in_s(replica, rollout) for replica in unavailable]
        return restart, min(*waits, left_s if left_s > 0 else math.inf)

    def _fail(self, restart: Restart, replica: ReplicaRow, cause: str) -> tuple[Restart, float]:
        restarts.withdraw_extra(self._store, restart)
        failure = f"new replica {replica.number} of revision {replica.revision} {cause}"
        return evolve(restart, pending=(), extra=0, failure=failure), math.inf


def _available_in_s(replica: ReplicaRow, rollout: Rollout) -> float:
    """Return the seconds until the replica has been ready for `minReadySeconds`, or infinity if it is not ready."""
    if replica.ready_since is None or not replica.runs:
        return math.inf
    return rollout.min_ready_seconds - age_s(replica.ready_since)
