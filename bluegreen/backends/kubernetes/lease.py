"""One driver at a time: a Lease that is renewed while a process drives a rollout, and released at its end.

Nothing rests on it that must be true: two engines at once do no harm. It keeps them from measuring everything twice.
"""

from __future__ import annotations

import asyncio
import getpass
import os
import socket
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import LEASE, Object
from bluegreen.errors import BackendError, Conflict, DriverBusy

LASTS_S: Final = 15
RENEW_S: Final = 4.0
RELEASE_TRIES: Final = 3


def identity() -> str:
    """Who this process is to others: its user, machine and number."""
    try:
        user = getpass.getuser()
    except (OSError, KeyError):
        user = f"user {os.getuid()}"
    return f"{user}@{socket.gethostname()} (process {os.getpid()})"


def lease_spec(holder: str, lasts_s: int) -> dict[str, Any]:
    """The spec of a Lease that this holder renews now."""
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    return {"holderIdentity": holder, "leaseDurationSeconds": lasts_s, "renewTime": now}


async def release_lease(api: Api, namespace: str, name: str, holder: str) -> None:
    """Releases the Lease if this holder has it, so that another can take it at once. Raises `BackendError`."""
    for _ in range(RELEASE_TRIES):
        found = await api.get(LEASE, namespace, name)
        if (found.get("spec") or {}).get("holderIdentity") != holder:
            return
        with suppress(Conflict):  # a renewal that was given up may still have arrived
            unchanged = {"resourceVersion": found["metadata"]["resourceVersion"]}
            nobody = {"holderIdentity": None, "renewTime": None}
            await api.patch(LEASE, namespace, name, {"metadata": unchanged, "spec": nobody})
            return


class DriverLease:
    """The Lease of one rollout. Its time is judged by clocks: where they differ, two may drive for a while."""

    def __init__(self, api: Api, rollout: str, namespace: str) -> None:
        self._api = api
        self._rollout = rollout
        self._namespace = namespace
        self._name = f"bluegreen-{rollout}"
        self._me = identity()

    async def holder(self) -> str | None:
        """Who drives now; None when nobody does. A holder that died counts for as long as their Lease lasts."""
        with suppress(NotFound):
            spec = (await self._api.get(LEASE, self._namespace, self._name)).get("spec") or {}
            if spec.get("holderIdentity") and not _is_expired(spec):
                return str(spec["holderIdentity"])
        return None

    @asynccontextmanager
    async def held(self) -> AsyncGenerator[None]:
        """Holds it for as long as the block lasts. Raises `DriverBusy` when somebody else has it, be it later on."""
        version = await self._acquire()
        try:
            async with asyncio.TaskGroup() as group:
                renewing = group.create_task(self._renew(version), name=f"lease of {self._rollout}")
                yield
                renewing.cancel()
        except BaseExceptionGroup as errors:
            raise errors.exceptions[0] from None
        finally:
            with suppress(BackendError):
                await release_lease(self._api, self._namespace, self._name, self._me)

    async def _acquire(self) -> str:
        try:
            found = await self._api.get(LEASE, self._namespace, self._name)
        except NotFound:
            with suppress(AlreadyExists):
                made = await self._api.create(
                    LEASE, self._namespace, {"metadata": {"name": self._name}, "spec": lease_spec(self._me, LASTS_S)}
                )
                return str(made["metadata"]["resourceVersion"])
            found = await self._api.get(LEASE, self._namespace, self._name)
        holder = (found.get("spec") or {}).get("holderIdentity")
        if holder and holder != self._me and not _is_expired(found["spec"]):
            raise self._busy(holder)
        try:
            return await self._write(found["metadata"]["resourceVersion"])
        except Conflict:
            raise self._busy(await self.holder()) from None

    async def _renew(self, version: str) -> None:
        """Raises `DriverBusy` once somebody else has it. While the API server is away nobody can take it either."""
        while True:
            await asyncio.sleep(RENEW_S)
            try:
                version = await self._write(version)
            except Conflict:
                found = await self._api.get(LEASE, self._namespace, self._name)
                if (found.get("spec") or {}).get("holderIdentity") != self._me:
                    raise self._busy(await self.holder()) from None
                version = found["metadata"]["resourceVersion"]
            except BackendError:
                continue

    async def _write(self, version: str) -> str:
        body = {"metadata": {"resourceVersion": version}, "spec": lease_spec(self._me, LASTS_S)}
        return str((await self._api.patch(LEASE, self._namespace, self._name, body))["metadata"]["resourceVersion"])

    def _busy(self, holder: str | None) -> DriverBusy:
        return DriverBusy(self._rollout, holder, f"namespace {self._namespace}")


def _is_expired(spec: Object) -> bool:
    """Its time is up, by this machine's clock."""
    renewed = datetime.fromisoformat(str(spec.get("renewTime") or "1970-01-01T00:00:00Z"))
    return datetime.now(UTC) - renewed > timedelta(seconds=int(spec.get("leaseDurationSeconds") or LASTS_S))
