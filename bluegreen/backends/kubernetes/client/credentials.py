"""The credentials of a connection, renewed in time: it may outlive the token that it began with.

They are read anew when they are about to end, and whenever the server refuses them. So a login that another
program renews (in a token file, or in the kubeconfig) is found without a restart.
"""

from __future__ import annotations

import asyncio
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import monotonic
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.exec_credentials import run_plugin
from bluegreen.backends.kubernetes.client.kubeconfig import KubeContext, find_context
from bluegreen.backends.kubernetes.client.transport import ClusterAccess, Transport
from bluegreen.errors import BackendError, PermanentBackendError

FILE_LASTS_S: Final = 60.0
"""A token file is read again after so long."""
USED_UP: Final = 0.8
"""Credentials that end are renewed after this part of their life."""
REST_S = 2.0
FRUITLESS_REST_S = 30.0
"""The shortest time between two renewals, and after a plugin's that changed nothing: it may well open a browser."""


class Credentials:
    """The credentials of one connection. Making one raises `PermanentBackendError` when there are none to be found."""

    def __init__(self, context: str | None = None, kubeconfig: str | None = None) -> None:
        self._kubeconfig = kubeconfig
        self._context = find_context(context, kubeconfig)
        self.namespace = self._context.namespace
        """The namespace of the context, or the pod's own."""
        self.turn = 0
        """How often the credentials were renewed."""
        self._lock = asyncio.Lock()
        self._ends_at: float | None = None
        self._rested_at = 0.0
        self._transport: Transport | None = None

    async def transport(self) -> Transport:
        """Connections with these credentials, and with those that replace them. Raises `BackendError`."""
        self._transport = Transport(await self._access(self._context))
        return self._transport

    async def renew_if_due(self) -> None:
        """Renews what is about to end. Where that fails, the old credentials serve for as long as they are accepted."""
        if self._ends_at is not None and monotonic() >= self._ends_at and not self._lock.locked():
            with suppress(BackendError):
                await self.renew(self.turn)

    async def renew(self, turn: int) -> bool:
        """Reads the credentials anew, unless others are there since this `turn`. Says whether it is worth another try.

        Raises `BackendError`, never a permanent one: logging in again mends it.
        """
        async with self._lock:
            if self.turn != turn:
                return True
            if self._transport is None or monotonic() < self._rested_at:
                return False
            self._rested_at = monotonic() + (FRUITLESS_REST_S if "exec" in self._context.user else REST_S)
            try:
                context = find_context(self._context.name, self._kubeconfig)
                if context.cluster.get("server") != self._context.cluster.get("server"):
                    raise BackendError(f"{context} leads to another server now: connect anew")
                new = await self._access(context)
            except PermanentBackendError as error:
                raise BackendError(str(error)) from None
            old = self._transport.access
            if new.headers == old.headers and not new.certified:
                return False
            self._transport.access = new if new.certified else evolve(old, headers=new.headers)  # the connections stay
            self.turn += 1
            self._rested_at = monotonic() + REST_S
            return True

    async def _access(self, context: KubeContext) -> ClusterAccess:
        user, lasts_s = await _user_fields(context)
        self._ends_at = None if lasts_s is None else monotonic() + max(lasts_s, REST_S)
        with _translating_errors(context):
            return ClusterAccess.of(context.cluster, user)


async def _user_fields(context: KubeContext) -> tuple[dict[str, Any], float | None]:
    """The user's fields, its login done, and for how many seconds they are good (None: until they are refused)."""
    user = dict(context.user)
    if odd := sorted(key for key in user if key == "as" or key.startswith("as-")):
        remedy = "use a context of that account's own"
        raise PermanentBackendError(f"{context} impersonates ({odd[0]}), which we do not", remedy=remedy)
    if "exec" in user:
        found, lasts_s = await run_plugin(context)
        return found, None if lasts_s is None else lasts_s * USED_UP
    if path := user.pop("tokenFile", None):
        with _translating_errors(context):
            return {**user, "token": Path(path).read_text().strip()}, FILE_LASTS_S
    if provider := user.pop("auth-provider", None):
        if not (token := (provider.get("config") or {}).get("id-token")):
            remedy = "use its exec plugin"
            raise PermanentBackendError(f"{context} has a login that kubectl dropped", remedy=remedy)
        user["token"] = token
    return user, None


@contextmanager
def _translating_errors(context: KubeContext) -> Generator[None]:
    """Translates what the kubeconfig's content may cause: no exception's text is shown that might have some of it."""
    try:
        yield
    except (ValueError, TypeError, LookupError, OSError) as error:  # SSLError is an OSError
        missing = f"{error.filename} cannot be read" if isinstance(error, OSError) and error.filename else ""
        why = missing or "its certificates, keys or addresses are not what they should be"
        raise PermanentBackendError(f"{context} cannot be used: {why}", remedy="log in again") from None
