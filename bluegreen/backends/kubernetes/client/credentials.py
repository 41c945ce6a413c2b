"""Renews a connection's credentials, because the connection may outlive its first token.

Credentials are reloaded shortly before they expire, and whenever the server rejects them. So a token that another
program renews, in a token file or in the kubeconfig, is picked up without a restart.
"""

from __future__ import annotations

import asyncio
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import monotonic
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.cluster_access import ClusterAccess
from bluegreen.backends.kubernetes.client.exec_credentials import run_plugin
from bluegreen.backends.kubernetes.client.kubeconfig import KubeContext, find_context
from bluegreen.backends.kubernetes.client.transport import KubeconfigTransport
from bluegreen.errors import BackendError, PermanentBackendError

TOKEN_FILE_TTL_S: Final = 60.0
"""Seconds after which a token file is read again."""
RENEW_AT_FRACTION: Final = 0.8
"""Credentials that expire are renewed after this fraction of their lifetime."""
COOLDOWN_S = 2.0
"""Minimum time between two renewals, in seconds."""
PLUGIN_COOLDOWN_S = 30.0
"""Seconds to wait after an exec plugin returned nothing new. Running the plugin may open a browser."""


class Credentials:
    """The credentials of one connection. The constructor raises `PermanentBackendError` if it finds none."""

    def __init__(self, context: str | None = None, kubeconfig: str | None = None) -> None:
        self._kubeconfig = kubeconfig
        self._context = find_context(context, kubeconfig)
        self.namespace = self._context.namespace
        """The namespace of the kubeconfig context, or of the pod that this process runs in."""
        self.generation = 0
        """How many times the credentials have been renewed."""
        self._lock = asyncio.Lock()
        self._renew_at: float | None = None
        self._cooldown_until = 0.0
        self._transport: KubeconfigTransport | None = None

    async def transport(self) -> KubeconfigTransport:
        """Return an HTTP transport to the API server that authenticates with these credentials.

        The transport is updated whenever the credentials are renewed. Raises `BackendError` if they are unusable.
        """
        access = await self._access(self._context)
        with _translating_errors(self._context):
            self._transport = KubeconfigTransport(access)
        return self._transport

    async def renew_if_due(self) -> None:
        """Renew credentials that are about to expire. If that fails, keep using the old ones."""
        if self._renew_at is not None and monotonic() >= self._renew_at and not self._lock.locked():
            with suppress(BackendError):
                await self.renew(self.generation)

    async def renew(self, generation: int) -> bool:
        """Reload the credentials, and return True if retrying the rejected request may now succeed.

        `generation` identifies the credentials that the request used. If they have been replaced since, nothing is
        reloaded. Raises `BackendError`, which is always transient, because the user can fix it by logging in again.
        """
        async with self._lock:
            if self.generation != generation:
                return True
            if self._transport is None or monotonic() < self._cooldown_until:
                return False
            self._cooldown_until = monotonic() + (PLUGIN_COOLDOWN_S if "exec" in self._context.user else COOLDOWN_S)
            try:
                if not await self._reload(self._transport):
                    return False
            except PermanentBackendError as error:
                raise BackendError(str(error)) from None
            self.generation += 1
            self._cooldown_until = monotonic() + COOLDOWN_S
            return True

    async def _reload(self, transport: KubeconfigTransport) -> bool:
        """Give the transport the current credentials. Return False if they are known to be unchanged."""
        context = find_context(self._context.name, self._kubeconfig)
        if context.cluster.get("server") != self._context.cluster.get("server"):
            raise BackendError(f"{context} now points to another server: restart bluegreen to connect to that server")
        new = await self._access(context)
        if new.tls and new.tls.has_client_certificate:
            with _translating_errors(context):
                transport.access = new
            return True
        old = transport.access
        transport.access = evolve(old, headers=new.headers)  # a new token needs no new connections
        return new.headers != old.headers

    async def _access(self, context: KubeContext) -> ClusterAccess:
        user, ttl_s = await _user_fields(context)
        self._renew_at = None if ttl_s is None else monotonic() + max(ttl_s, COOLDOWN_S)
        with _translating_errors(context):
            return ClusterAccess.of(context.cluster, user)


async def _user_fields(context: KubeContext) -> tuple[dict[str, Any], float | None]:
    """Get credentials for the kubeconfig context, running its exec plugin if it has one.

    Return the credentials as the fields of a kubeconfig user entry, and the seconds until they must be renewed. None
    instead of seconds means that they are renewed only when the server rejects them.
    """
    user = dict(context.user)
    if impersonation := sorted(key for key in user if key == "as" or key.startswith("as-")):
        remedy = "use a kubeconfig context that has the impersonated account's own credentials"
        message = f"{context} uses impersonation ({impersonation[0]}), which is not supported"
        raise PermanentBackendError(message, remedy=remedy)
    if "exec" in user:
        fields, ttl_s = await run_plugin(context)
        return fields, None if ttl_s is None else ttl_s * RENEW_AT_FRACTION
    if path := user.pop("tokenFile", None):
        with _translating_errors(context):
            return {**user, "token": Path(path).read_text().strip()}, TOKEN_FILE_TTL_S
    if provider := user.pop("auth-provider", None):
        if not (token := (provider.get("config") or {}).get("id-token")):
            remedy = "in the kubeconfig, use the provider's exec plugin instead of auth-provider"
            message = f"{context} uses an auth-provider that kubectl no longer supports"
            raise PermanentBackendError(message, remedy=remedy)
        user["token"] = token
    return user, None


@contextmanager
def _translating_errors(context: KubeContext) -> Generator[None]:
    """Convert exceptions from an unusable kubeconfig to bluegreen errors.

    The original exception's message is left out, because it may contain secrets.
    """
    try:
        yield
    except (ValueError, TypeError, LookupError, OSError) as error:  # SSLError is an OSError
        missing = f"{error.filename} cannot be read" if isinstance(error, OSError) and error.filename else ""
        why = missing or "its settings contain an invalid certificate, key or address"
        remedy = "correct the kubeconfig, or log in again"
        raise PermanentBackendError(f"{context} cannot be used: {why}", remedy=remedy) from None
