"""Elects one leader among several controller processes, with a Lease that the leader renews.

The processes' clocks need not agree. They only have to run at about the same speed. The rules:

- After renewing the Lease, a process is the leader for 80% of the Lease duration (`LEADS`). That time is counted from
  the last moment at which the renewal was certainly not applied yet: when it was sent, or when a read that still showed
  the old version was sent.
- Another process takes the Lease if it was released, or after seeing it unchanged for its full duration.
- Every write carries the resourceVersion that was last seen, so only one of several candidates succeeds.
- If the Lease is deleted or cleared by hand, other processes wait before taking it, as the leader may not have noticed.
  A process that has never seen the Lease waits only 5 s, so that a new installation starts quickly.
- While the Argo Rollouts controller renews its own Lease, no process becomes the leader. `argo.presence` detects an
  Argo controller whose Lease cannot be seen.

The Lease lasts 30 s and is renewed every 3 s, so a leader survives writes that suddenly take up to 18 s. While writes
are slow, it declares a longer duration, up to 60 s. An edit by hand could remove the longer duration, so the leader
relies on it only as long as reads show that the Lease is unchanged.
"""

from __future__ import annotations

import asyncio
import logging
import random
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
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

LASTS_S: Final = 30.0
"""The default duration of the Lease, in seconds."""
LEADS: Final = 0.8
"""The fraction of the Lease duration for which a renewal grants leadership.

The rest covers ordinary writes in flight. A slower write may land under the next leader, and the engine fences it.
"""
RENEW: Final = 0.1
"""The fraction of the Lease duration after which it is renewed. A 20% jitter keeps controllers from writing at once."""
TIMEOUT: Final = 0.6
"""The fraction of the Lease duration after which an unanswered renewal is sent again, on another connection."""
RETRY: Final = 0.03
"""The maximum fraction of the Lease duration before a failed renewal is retried, or a slow one is checked."""
WRITES_PER_LEASE: Final = 3
"""The declared duration is at least this many times as long as the last write took."""
RELEASE_S: Final = 15.0
"""The maximum seconds to spend on releasing the Lease. A pod has 30 s to stop."""
ARGO: Final = "argo-rollouts-controller-lock"
"""The name of the Argo Rollouts controller's Lease. Argo never releases it.

An Argo controller with an instance ID reconciles other rollouts. Since Argo Rollouts 1.10, that ID is appended to the
Lease name. In earlier versions the Lease does not show the instance ID.
"""
EXPIRED_ARGO: Final = "bluegreen.dev/left-by-argo"
"""An annotation on bluegreen's Lease that lists expired versions of Argo's Lease, so the next leader need not wait."""
log = logging.getLogger("bluegreen")


def alive_s() -> float:
    """Return the seconds on a monotonic clock that includes system suspend, where the platform supports that."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


class LeaderElector:
    """An async context manager that takes part in the leader election of a namespace.

    Exit it after all work has stopped. That releases the Lease, and another controller takes over within a second.

    `api` should be a separate connection, so that no rate limit delays a renewal. `identity` is a readable name for
    this process. `lasts_s` is the Lease duration, from 1 to 60 seconds. It should be the same in all processes.
    `instance` is the controller's instance ID. Only an Argo controller with the same ID blocks the election.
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
            raise ValueError(f"the Lease duration must be between 1 and {LONGEST_S:g} s, got {lasts_s:g} s")
        self._api = api
        self._namespace = namespace
        self._name = name
        # Containers may share a host name and a process ID, so add a random suffix.
        self._identity = f"{identity or this_process()} {uuid4().hex[:8]}"
        self._lasts_s = lasts_s
        self._clock = clock
        self._until_s = -inf
        """The clock time at which this process's leadership ends."""
        self._granted_s = -inf
        """The clock time up to which reads may extend the leadership, without another renewal."""
        self._written = ""
        """The resourceVersion of the last renewal."""
        self._write_s = 0.0
        """How long the last write took, or had taken when it failed."""
        self._unapplied_at_s = -inf
        """The last clock time at which the write in flight was certainly not applied yet."""
        self._renew_at_s = -inf
        self._changed = asyncio.Event()
        """Set and cleared again on every change, to wake up waiters."""
        self._own_lease = LeaseWatcher(
            api, namespace, name, min_duration_s=lasts_s, clock=clock, on_change=self._on_change
        )
        self._argo = f"{ARGO}-{instance}" if instance else ARGO
        self._argo_leases = LeaseWatcher(
            api, "", self._argo, min_duration_s=0, clock=clock, on_change=self._on_change, fallback_namespace=namespace
        )
        self._expired_argo: set[str] = set()
        """The versions of Argo's Lease that a bluegreen leader has seen expire."""
        self._tasks: list[asyncio.Task[None]] = []
        self._error = self._logged = ""

    def leads(self) -> bool:
        """Return True if this process is the leader at this moment, and so may write.

        Call it before every write. Leadership expires unless it is renewed, for example while the process is frozen.
        """
        return self._clock() < self._until_s

    def argo_renews(self) -> bool | None:
        """Return whether an Argo Rollouts controller is renewing its own Lease.

        True means that it is, so no bluegreen process may become the leader. False means that it was seen renewing the
        Lease and has stopped. None means that no such controller was ever seen.
        """
        renewed = [lease for lease in self._argo_leases.seen.values() if lease.holder and lease.renewed]
        return any(map(self._is_running, renewed)) if renewed else None

    async def elected(self) -> None:
        """Wait until this process is the leader."""
        while not self.leads():
            await self._changed.wait()

    async def lost(self) -> None:
        """Wait until this process is no longer the leader."""
        while (left_s := self._until_s - self._clock()) > 0:
            await self._wait(left_s)

    async def __aenter__(self) -> LeaderElector:
        jobs = {"run": self._run(), "Lease": self._own_lease.run(), "Argo": self._argo_leases.run()}
        self._tasks = [asyncio.create_task(job, name=f"leader election: {name}") for name, job in jobs.items()]
        return self

    async def __aexit__(self, *_: object) -> None:
        self._until_s = self._granted_s = -inf
        self._notify()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        with suppress(BackendError, TimeoutError):  # if this fails, the Lease expires
            async with asyncio.timeout(min(self._duration_s, RELEASE_S)):
                await release_lease(self._api, self._namespace, self._name, self._identity)

    async def _run(self) -> None:
        while True:
            self._log()
            if (due_s := self._due_s()) > 0:
                await self._wait(due_s)
                continue
            try:
                await self._write()
                self._error = ""
            except Exception as error:  # no error may end the election
                if not isinstance(error, BackendError | TimeoutError):
                    log.error("failed to renew Lease %s; retrying", self._name, exc_info=error)
                lost_race = isinstance(error, Conflict | AlreadyExists | NotFound)
                self._error = "" if lost_race else str(error) or "the request to the API server timed out"
                await asyncio.sleep(self._lasts_s * RETRY * random.uniform(0.5, 1))
                with suppress(BackendError, TimeoutError):
                    async with asyncio.timeout(self._lasts_s * TIMEOUT):
                        await self._own_lease.refresh()

    def _due_s(self) -> float:
        """Return the seconds until this process should write the Lease, or infinity while it must not."""
        seen = self._own_lease.seen.get(self._namespace)
        if not seen or not self._argo_leases.synced or any(self._rivals()):
            return inf
        if seen.holder == self._identity:
            return self._renew_at_s - self._clock()
        return 0 if self.leads() or seen.free or seen.expired(self._lasts_s) else inf

    async def _write(self) -> None:
        """Acquire or renew the Lease. Raises `BackendError` if it has changed since it was last seen."""
        seen = self._own_lease.seen[self._namespace]
        expired = [
            argo.version for argo in self._argo_leases.seen.values() if argo.holder and not self._is_running(argo)
        ]
        metadata: dict[str, Any] = {"name": self._name, "annotations": {EXPIRED_ARGO: " ".join(expired)}}
        duration_s = self._duration_s
        spec = lease_spec(self._identity, ceil(duration_s))
        if seen.lease:
            changed = {"metadata": {**metadata, "resourceVersion": seen.version}, "spec": spec}
            write = partial(self._api.patch, LEASE, self._namespace, self._name, changed)
        else:
            write = partial(self._api.create, LEASE, self._namespace, {"metadata": metadata, "spec": spec})
        sent_s = self._unapplied_at_s = self._clock()
        checking = asyncio.create_task(self._check_while_writing(seen.version), name="leader election: check")
        try:
            async with asyncio.timeout(duration_s * TIMEOUT):
                lease = await write()
        finally:
            checking.cancel()
            self._write_s = self._clock() - sent_s
        self._written = lease["metadata"]["resourceVersion"]
        self._granted_s = self._unapplied_at_s + duration_s * LEADS
        self._until_s = self._unapplied_at_s + self._lasts_s * LEADS
        self._renew_at_s = sent_s + self._lasts_s * RENEW * random.uniform(0.8, 1.2)
        self._own_lease.record_write(lease)

    @property
    def _duration_s(self) -> float:
        """The duration that the next write declares."""
        return max(self._lasts_s, min(WRITES_PER_LEASE * self._write_s, LONGEST_S))

    async def _check_while_writing(self, version: str) -> None:
        """Keep reading the Lease while a write that replaces `version` is in flight.

        A read that shows this version proves that no other process had seen a later one when the read was sent.
        """
        while True:
            await asyncio.sleep(self._lasts_s * RETRY)
            sent_s = self._clock()
            with suppress(BackendError):
                lease = await self._api.get(LEASE, self._namespace, self._name)
                if lease["metadata"]["resourceVersion"] != version:
                    return
                self._unapplied_at_s = sent_s
                if version == self._written:
                    self._until_s = min(self._granted_s, sent_s + self._lasts_s * LEADS)
                    self._notify()

    def _on_change(self) -> None:
        """Give up leadership at once if another process holds the Lease or Argo's controller has started."""
        seen = self._own_lease.seen.get(self._namespace)
        if seen and seen.lease:
            self._expired_argo.update((seen.lease["metadata"].get("annotations") or {}).get(EXPIRED_ARGO, "").split())
        if any(self._rivals()) or (seen and seen.holder not in ("", self._identity)):
            self._until_s = self._granted_s = -inf
        self._notify()

    def _rivals(self) -> Iterator[tuple[str, ObservedLease]]:
        """Return the namespace and Lease of every Argo Rollouts controller that may be running."""
        return ((namespace, lease) for namespace, lease in self._argo_leases.seen.items() if self._is_running(lease))

    def _is_running(self, argo: ObservedLease) -> bool:
        return bool(argo.holder) and argo.version not in self._expired_argo and not argo.expired(0)

    def _log(self) -> None:
        seen = self._own_lease.seen.get(self._namespace)
        level = logging.INFO
        refusal = self._own_lease.refusal or self._argo_leases.refusal
        rival = next(self._rivals(), None)
        if refusal:
            text = f"cannot become the leader: {refusal}"
            level = logging.WARNING
        elif rival and rival[1].renewed:
            text = self._argo_conflict_message(*rival)
            level = logging.WARNING
        elif rival:
            wait_s = rival[1].lasts_s(0)
            text = f"is waiting up to {wait_s:g} s to see if the Argo Rollouts controller {rival[1].holder} is running"
        elif self.leads():
            text = "is the leader"
        elif self._error:
            text = f"is not the leader: {self._error}"
            level = logging.WARNING
        else:
            text = f"is on standby (leader: {seen.holder if seen and seen.holder else 'none'})"
        if text != self._logged:
            log.log(level, "controller %s (Lease %s/%s) %s", self._identity, self._namespace, self._name, text)
        self._logged = text

    def _argo_conflict_message(self, namespace: str, argo: ObservedLease) -> str:
        return (
            f"is not the leader: the Argo Rollouts controller is running (Lease {namespace}/{self._argo}, renewed by "
            f"{argo.holder}), and two controllers would undo each other's changes. Scale Argo's controller to 0: "
            f"kubectl -n {namespace} scale deployment argo-rollouts --replicas 0"
        )

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()

    async def _wait(self, timeout_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(None if timeout_s == inf else max(timeout_s, 0.001)):
                await self._changed.wait()
