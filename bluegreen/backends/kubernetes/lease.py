"""A Lease that a process holds while it runs a rollout, so that only one process does so at a time.

The Lease only avoids duplicate work, such as taking every measurement twice. A release stays safe even if two processes
run it at once.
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
    """Return this process's holder identity: its user, host name and process ID."""
    try:
        user = getpass.getuser()
    except (OSError, KeyError):
        user = f"user {os.getuid()}"
    return f"{user}@{socket.gethostname()} (process {os.getpid()})"


def lease_spec(holder: str, lasts_s: int) -> dict[str, Any]:
    """Return the spec of a Lease that `holder` renews now, for `lasts_s` seconds."""
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    return {"holderIdentity": holder, "leaseDurationSeconds": lasts_s, "renewTime": now}


async def release_lease(api: Api, namespace: str, name: str, holder: str) -> None:
    """Release the Lease if `holder` has it, so that another process can take it at once. Raises `BackendError`."""
    for _ in range(RELEASE_TRIES):
        lease = await api.get(LEASE, namespace, name)
        if (lease.get("spec") or {}).get("holderIdentity") != holder:
            return
        with suppress(Conflict):  # a cancelled renewal may still have been applied
            unchanged = {"resourceVersion": lease["metadata"]["resourceVersion"]}
            vacant = {"holderIdentity": None, "renewTime": None}
            await api.patch(LEASE, namespace, name, {"metadata": unchanged, "spec": vacant})
            return


class DriverLease:
    """The Kubernetes Lease that a process holds while it runs one rollout.

    Each process judges expiry by its own clock. With clock skew, two processes may therefore both hold it for a while.
    """

    def __init__(self, api: Api, rollout: str, namespace: str) -> None:
        self._api = api
        self._rollout = rollout
        self._namespace = namespace
        self._name = f"bluegreen-{rollout}"
        self._identity = identity()

    async def holder(self) -> str | None:
        """Return the current holder, or None. A holder that has crashed is reported until its Lease expires."""
        with suppress(NotFound):
            spec = (await self._api.get(LEASE, self._namespace, self._name)).get("spec") or {}
            if spec.get("holderIdentity") and not _is_expired(spec):
                return str(spec["holderIdentity"])
        return None

    @asynccontextmanager
    async def held(self) -> AsyncGenerator[None]:
        """Hold the Lease during the block. Raises `DriverBusy` if another process has it, or takes it meanwhile."""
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
                await release_lease(self._api, self._namespace, self._name, self._identity)

    async def _acquire(self) -> str:
        try:
            lease = await self._api.get(LEASE, self._namespace, self._name)
        except NotFound:
            with suppress(AlreadyExists):
                created = await self._api.create(
                    LEASE,
                    self._namespace,
                    {"metadata": {"name": self._name}, "spec": lease_spec(self._identity, LASTS_S)},
                )
                return str(created["metadata"]["resourceVersion"])
            lease = await self._api.get(LEASE, self._namespace, self._name)
        holder = (lease.get("spec") or {}).get("holderIdentity")
        if holder and holder != self._identity and not _is_expired(lease["spec"]):
            raise self._busy(holder)
        try:
            return await self._write(lease["metadata"]["resourceVersion"])
        except Conflict:
            raise self._busy(await self.holder()) from None

    async def _renew(self, version: str) -> None:
        """Keep renewing the Lease. Raises `DriverBusy` if another process has taken it over.

        Other errors are ignored: while the API server is unreachable, no other process can take the Lease either.
        """
        while True:
            await asyncio.sleep(RENEW_S)
            try:
                version = await self._write(version)
            except Conflict:
                lease = await self._api.get(LEASE, self._namespace, self._name)
                if (lease.get("spec") or {}).get("holderIdentity") != self._identity:
                    raise self._busy(await self.holder()) from None
                version = lease["metadata"]["resourceVersion"]
            except BackendError:
                continue

    async def _write(self, version: str) -> str:
        body = {"metadata": {"resourceVersion": version}, "spec": lease_spec(self._identity, LASTS_S)}
        return str((await self._api.patch(LEASE, self._namespace, self._name, body))["metadata"]["resourceVersion"])

    def _busy(self, holder: str | None) -> DriverBusy:
        return DriverBusy(self._rollout, holder, f"namespace {self._namespace}")


def _is_expired(spec: Object) -> bool:
    """Return True if the Lease has expired by this machine's clock."""
    renewed = datetime.fromisoformat(str(spec.get("renewTime") or "1970-01-01T00:00:00Z"))
    return datetime.now(UTC) - renewed > timedelta(seconds=int(spec.get("leaseDurationSeconds") or LASTS_S))
