"""Leader election: one leader among several controllers, by a Lease that the leader renews.

The rules, for which clocks need not agree, but only run about equally fast:

- Whoever has renewed the Lease leads for `LEADS` of its duration, counted from just before the renewal was sent.
- Others take it when it was released, or when they have seen it unchanged for its whole duration.
- Each write names the version that was seen, so that of several who try only one succeeds.
- A Lease that a person has deleted or emptied may still have a leader who does not know yet: nobody else writes it at
  once.
- While the controller of Argo Rollouts renews its own Lease, nobody leads here. `argo_presence` finds one whose Lease
  cannot be seen.

The Lease lasts 5 s, a third of what is usual, and is renewed every 1.5 s, about as often as usual: after a crash there
is no leader for 5 s at most, at no cost for the API server. In return the leader stops when the API server is away for
4 s, which does no harm, since nothing can be done without it.
"""

from __future__ import annotations

import asyncio
import logging
import random
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from math import ceil, inf
from typing import Any, Final
from uuid import uuid4

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import LEASE
from bluegreen.backends.kubernetes.lease import identity as this_process
from bluegreen.backends.kubernetes.lease import lease_spec, release_lease
from bluegreen.controller.runtime.lease_watch import LONGEST_S, LeaseWatcher, ObservedLease
from bluegreen.errors import BackendError, Conflict

LASTS_S: Final = 5.0
LEADS: Final = 0.8
"""The share of the duration for which a renewal lets it lead. The rest is for writes that are still on their way."""
RENEW: Final = 0.3
"""The Lease is renewed after this share, give or take a fifth, so that controllers do not write at the same time."""
TIMEOUT: Final = 0.35
"""After this share an unanswered renewal is sent again, on another connection."""
RETRY: Final = 0.1
"""After this share, at most, a failed renewal is tried again."""
ARGO: Final = "argo-rollouts-controller-lock"
"""The Lease of Argo Rollouts' controller, which never releases it. One that has an instance id reconciles other
rollouts, and has a Lease with that id at the end of the name (since 1.10; before, nothing tells it by its Lease)."""
LEFT: Final = "bluegreen.dev/left-by-argo"
"""An annotation of our Lease with the versions of Argo's that have expired, so that the next leader need not wait."""
log = logging.getLogger("bluegreen")


def alive_s() -> float:
    """Seconds on a clock that never jumps, and that includes suspend where the system supports it."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


class LeaderElector:
    """Takes part in leader election in a namespace, as an async context manager. Leave it when all work has ended: that
    releases the Lease, and another controller leads within a second.

    `api` should be a connection of its own, so that no rate limit delays a renewal. `identity` names this process for
    people. `lasts_s` is the duration of the Lease, 1 to 60 s, and has to be the same for all. `instance` is the
    controller's instance id: a controller of Argo's with another one, or none, is no rival.
    """

    def __init__(
        self,
        api: Api,
        namespace: str,
        *,
        name: str = "bluegreen-controller",
        instance: str = "",
        identity: str = "",
        lasts_s: float = LASTS_S,
        clock: Callable[[], float] = alive_s,
    ) -> None:
        if not 1 <= lasts_s <= LONGEST_S:
            raise ValueError(f"a Lease of {lasts_s:g} s: it has to last 1 to {LONGEST_S:g} s")
        self._api = api
        self._namespace = namespace
        self._name = name
        self._me = f"{identity or this_process()} {uuid4().hex[:8]}"  # containers may share a name and a process number
        self._lasts_s = lasts_s
        self._clock = clock
        self._until_s = -inf
        """It leads until then."""
        self._renew_at_s = -inf
        self._changed = asyncio.Event()
        """Set for a moment whenever something changes."""
        self._own_lease = LeaseWatcher(api, namespace, name, least_s=lasts_s, clock=clock, on_change=self._on_change)
        self._argo = f"{ARGO}-{instance}" if instance else ARGO
        self._argo_leases = LeaseWatcher(
            api, "", self._argo, least_s=0, clock=clock, on_change=self._on_change, else_in=namespace
        )
        self._expired_argo: set[str] = set()
        """Versions of Argo's Lease that a leader here has seen expire."""
        self._tasks: list[asyncio.Task[None]] = []
        self._error = self._logged = ""

    def leads(self) -> bool:
        """Whether this process may write now. Ask before each write: after a stall the answer is no."""
        return self._clock() < self._until_s

    def argo_renews(self) -> bool | None:
        """Whether a controller of Argo Rollouts renews its Lease, so that nobody leads here; False: one was seen to,
        and has stopped; None: none was ever seen to."""
        renewed = [one for one in self._argo_leases.seen.values() if one.holder and one.renewed]
        return any(map(self._is_running, renewed)) if renewed else None

    async def elected(self) -> None:
        """Returns when it leads."""
        while not self.leads():
            await self._changed.wait()

    async def lost(self) -> None:
        """Returns when it no longer leads."""
        while (left_s := self._until_s - self._clock()) > 0:
            await self._wait(left_s)

    async def __aenter__(self) -> LeaderElector:
        jobs = {"run": self._run(), "Lease": self._own_lease.follow(), "Argo": self._argo_leases.follow()}
        self._tasks = [asyncio.create_task(job, name=f"leader election: {name}") for name, job in jobs.items()]
        return self

    async def __aexit__(self, *_: object) -> None:
        self._until_s = -inf
        self._notify()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        with suppress(BackendError, TimeoutError):  # else it expires
            async with asyncio.timeout(self._lasts_s):
                await release_lease(self._api, self._namespace, self._name, self._me)

    async def _run(self) -> None:
        while True:
            self._log()
            if (due_s := self._due_s()) > 0:
                await self._wait(due_s)
                continue
            try:
                async with asyncio.timeout(self._lasts_s * TIMEOUT):
                    await self._write()
                self._error = ""
            except Exception as error:  # whatever it was: somebody has to lead
                if not isinstance(error, BackendError | TimeoutError):
                    log.error("renewing the Lease %s failed, and is tried again", self._name, exc_info=error)
                lost_race = isinstance(error, Conflict | AlreadyExists | NotFound)
                self._error = "" if lost_race else str(error) or "the API server is too slow"
                await asyncio.sleep(self._lasts_s * RETRY * random.uniform(0.5, 1))
                with suppress(BackendError, TimeoutError):
                    async with asyncio.timeout(self._lasts_s * TIMEOUT):
                        await self._own_lease.look()

    def _due_s(self) -> float:
        """Seconds until this process has to write the Lease; infinite while another one may."""
        seen = self._own_lease.seen.get(self._namespace)
        if not seen or not self._argo_leases.synced or any(self._rivals()):
            return inf
        if seen.holder == self._me:
            return self._renew_at_s - self._clock()
        return 0 if self.leads() or seen.free or seen.expired(self._lasts_s) else inf

    async def _write(self) -> None:
        """Takes or renews the Lease as it was last seen. Raises `BackendError` when it has changed since."""
        seen = self._own_lease.seen[self._namespace]
        left = [one.version for one in self._argo_leases.seen.values() if one.holder and not self._is_running(one)]
        metadata: dict[str, Any] = {"name": self._name, "annotations": {LEFT: " ".join(left)}}
        sent_s = self._clock()
        spec = lease_spec(self._me, ceil(self._lasts_s))
        if seen.lease:
            changed = {"metadata": {**metadata, "resourceVersion": seen.version}, "spec": spec}
            lease = await self._api.patch(LEASE, self._namespace, self._name, changed)
        else:
            lease = await self._api.create(LEASE, self._namespace, {"metadata": metadata, "spec": spec})
        self._until_s = sent_s + self._lasts_s * LEADS
        self._renew_at_s = sent_s + self._lasts_s * RENEW * random.uniform(0.8, 1.2)
        self._own_lease.wrote(lease)

    def _on_change(self) -> None:
        """Stops leading at once if somebody else has the Lease, or Argo's controller has started."""
        seen = self._own_lease.seen.get(self._namespace)
        if seen and seen.lease:
            self._expired_argo.update((seen.lease["metadata"].get("annotations") or {}).get(LEFT, "").split())
        if any(self._rivals()) or (seen and seen.holder not in ("", self._me)):
            self._until_s = -inf
        self._notify()

    def _rivals(self) -> Iterator[tuple[str, ObservedLease]]:
        """The Leases of controllers of Argo Rollouts that may be running, each with its namespace."""
        return ((namespace, one) for namespace, one in self._argo_leases.seen.items() if self._is_running(one))

    def _is_running(self, argo: ObservedLease) -> bool:
        return bool(argo.holder) and argo.version not in self._expired_argo and not argo.expired(0)

    def _log(self) -> None:
        seen = self._own_lease.seen.get(self._namespace)
        level = logging.INFO
        refusal = self._own_lease.refusal or self._argo_leases.refusal
        rival = next(self._rivals(), None)
        if refusal:
            text = f"cannot lead: {refusal}"
            level = logging.WARNING
        elif rival and rival[1].renewed:
            text = self._remedy(*rival)
            level = logging.WARNING
        elif rival:
            wait_s = rival[1].lasts_s(0)
            text = f"waits up to {wait_s:g} s to see whether Argo Rollouts' controller {rival[1].holder} still runs"
        elif self.leads():
            text = "leads"
        elif self._error:
            text = f"does not lead: {self._error}"
            level = logging.WARNING
        else:
            text = f"stands by while {seen.holder if seen and seen.holder else 'nobody'} leads"
        if text != self._logged:
            log.log(level, "controller %s (Lease %s/%s) %s", self._me, self._namespace, self._name, text)
        self._logged = text

    def _remedy(self, namespace: str, argo: ObservedLease) -> str:
        return (
            f"does not lead: Argo Rollouts' own controller is at work (Lease {namespace}/{self._argo}, renewed by "
            f"{argo.holder}), and two would undo each other's work. Scale it to 0: "
            f"kubectl -n {namespace} scale deployment argo-rollouts --replicas 0"
        )

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()

    async def _wait(self, most_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(None if most_s == inf else max(most_s, 0.001)):
                await self._changed.wait()
