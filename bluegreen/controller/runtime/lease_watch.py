"""Watches the Leases that leader election depends on: what each says, and for how long it has not changed.

All times are by this process's clock. Times that others write into a Lease are never compared with it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import aclosing
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import LEASE, Object
from bluegreen.errors import BackendError

LONGEST_S: Final = 60.0
"""No Lease counts for longer than this, whatever its duration says."""
RETRY_S = 0.25
FORBIDDEN_RETRY_S = 5.0
"""How soon to try again after an error; after the rights were missing."""
log = logging.getLogger("bluegreen")


@frozen
class ObservedLease:
    """A Lease as it was last seen; `lease` is None when it does not exist."""

    version: str
    """Its resourceVersion, or that of the list in which it was missing."""
    since_s: float
    """When it was first seen in this version."""
    confirmed_s: float
    """When the last live read began that found this version."""
    lease: Object | None = None
    renewed: bool = False
    """Whether it was seen to change: then its holder is running."""

    @property
    def holder(self) -> str:
        """Who holds it; empty for nobody."""
        return str(self._spec.get("holderIdentity") or "")

    @property
    def free(self) -> bool:
        """Whether it was released, or never held. Where only the holder is missing, a person has edited it, and the
        former holder may not know that yet."""
        return self.lease is not None and not self.holder and not self._spec.get("renewTime")

    def lasts_s(self, least_s: float) -> float:
        """How long it is valid after a renewal, by the duration that its holder has written."""
        duration_s = self._spec.get("leaseDurationSeconds") or 0
        return max(least_s, min(duration_s, LONGEST_S))

    def expired(self, least_s: float) -> bool:
        """Whether it was not renewed for its whole duration: live reads that far apart have found the same version."""
        return self.confirmed_s - self.since_s >= self.lasts_s(least_s)

    @property
    def _spec(self) -> Object:
        return (self.lease or {}).get("spec") or {}


class LeaseWatcher:
    """Watches the Leases of this name in a namespace ("": in all, or in `else_in` where the rights for that are
    missing).

    Each counts for at least `least_s`. `on_change` is called after every read and every change.
    """

    def __init__(
        self,
        api: Api,
        namespace: str,
        name: str,
        *,
        least_s: float,
        clock: Callable[[], float],
        on_change: Callable[[], None],
        else_in: str = "",
    ) -> None:
        self._api = api
        self._namespace = namespace
        self._name = name
        self._else_in = else_in
        self._least_s = least_s
        self._clock = clock
        self._on_change = on_change
        self.seen: dict[str, ObservedLease] = {}
        """By namespace."""
        self.synced = False
        """Whether a Lease that is not in `seen` does not exist."""
        self.refusal: BackendError | None = None
        """Why they cannot be read."""

    async def follow(self) -> None:
        """Watches them for ever. When the watch is silent for as long as a Lease is valid, it reads them again."""
        while True:
            retry_s = RETRY_S
            try:
                version = await self.look()
                async with asyncio.timeout(self._quiet_s()) as silence:
                    await self._watch(version, silence)
            except TimeoutError:
                continue
            except Forbidden as refused:
                retry_s = self._on_forbidden(refused)
            except Exception as error:  # whatever it was: a standby must not stop watching
                if not isinstance(error, BackendError):
                    log.error("watching the Lease %s failed, and begins anew", self._name, exc_info=error)
            await asyncio.sleep(retry_s)

    async def look(self) -> str:
        """Reads them live; the resourceVersion of what was read. Raises `BackendError`."""
        began_s = self._clock()
        found, version = await self._api.list(LEASE, self._namespace, fields=f"metadata.name={self._name}")
        there = {str(one["metadata"]["namespace"]): one for one in found}
        for namespace in {*there, *self.seen, *filter(None, [self._namespace])}:
            self._update(namespace, there.get(namespace), version, began_s)
        self.synced = True
        self.refusal = None
        self._on_change()
        return version

    def wrote(self, lease: Object) -> None:
        """Takes the server's answer to a write."""
        self._update(str(lease["metadata"]["namespace"]), lease, "")
        self._on_change()

    async def _watch(self, version: str, silence: asyncio.Timeout) -> None:
        fields = f"metadata.name={self._name}"
        async with aclosing(self._api.watch(LEASE, self._namespace, version, fields=fields)) as events:
            async for what, lease in events:
                if what == "BOOKMARK":
                    continue
                gone = what == "DELETED"
                metadata = lease["metadata"]
                self._update(metadata["namespace"], None if gone else lease, metadata["resourceVersion"])
                silence.reschedule(asyncio.get_running_loop().time() + self._quiet_s())
                self._on_change()

    def _update(self, namespace: str, lease: Object | None, version: str, confirmed_s: float | None = None) -> None:
        """Keeps the newest version by the server's order: an answer and an event may overtake each other."""
        version = str(lease["metadata"]["resourceVersion"]) if lease else version
        known = self.seen.get(namespace)
        if known and (known.version == version or not (known.lease or lease)):
            self.seen[namespace] = evolve(known, confirmed_s=confirmed_s or known.confirmed_s)
        elif not known or is_newer(version, known.version):
            now_s = self._clock()
            self.seen[namespace] = ObservedLease(version, now_s, confirmed_s or now_s, lease, renewed=self.synced)

    def _quiet_s(self) -> float:
        """How long silence is trusted: until the first Lease would expire."""
        held = [one for one in self.seen.values() if not one.expired(self._least_s)]
        ends = [one.since_s + one.lasts_s(self._least_s) - self._clock() for one in held]
        return max(min(ends, default=LONGEST_S), RETRY_S)

    def _on_forbidden(self, refused: Forbidden) -> float:
        """Watches only `else_in` if that may help; else notes the refusal. In how many seconds to try again."""
        if self._else_in and self._namespace != self._else_in:
            log.info("%s; looked for in namespace %s alone", refused, self._else_in)
            self._namespace = self._else_in
            return 0.0
        self.refusal = refused
        self._on_change()
        return FORBIDDEN_RETRY_S
