"""Renews a connection's credentials, because the connection may outlive its first token or certificate.

| Source | Is read again |
|---|---|
| Token, certificate and CA files | every minute, after a 401, and after a disconnect or a failed TLS handshake |
| The kubeconfig | after a 401, and after a disconnect or a failed TLS handshake |
| An exec plugin | shortly before its credentials expire, when they expire, and after a 401 |
"""

from __future__ import annotations

import json
import math
import time
from base64 import urlsafe_b64decode
from collections.abc import Generator, Mapping
from contextlib import AsyncExitStack, contextmanager, suppress
from pathlib import Path
from time import monotonic
from typing import Any, Final

from bluegreen.backends.kubernetes.client.cluster_access import ClusterAccess, UnusableSetting
from bluegreen.backends.kubernetes.client.kubeconfig import KubeContext, find_context, has_file, uses_tls
from bluegreen.backends.kubernetes.client.plugin_login import PluginLogin
from bluegreen.backends.kubernetes.client.transport import KubeconfigTransport
from bluegreen.errors import BackendError, PermanentBackendError

FILES_TTL_S: Final = 60.0
"""Seconds after which token, certificate and CA files are read again."""
COOLDOWN_S = 1.0
"""Minimum time between two readings of the kubeconfig, in seconds."""


class Credentials:
    """The credentials of one connection. The constructor raises `PermanentBackendError` if it finds none."""

    _transport: KubeconfigTransport
    _access: ClusterAccess

    def __init__(self, context: str | None = None, kubeconfig: str | None = None) -> None:
        self._context = find_context(context, kubeconfig)
        self.namespace = self._context.namespace
        """The namespace of the kubeconfig context, or of the pod that this process runs in."""
        self.generation = 0
        """How many times the credentials have changed."""
        self._plugin: PluginLogin | None = None
        self._from_plugin: Mapping[str, str] = {}
        self._files_read_at = monotonic()
        self._kubeconfig_read_at = -math.inf
        self._plugins = AsyncExitStack()
        self._closed = False

    async def transport(self) -> KubeconfigTransport:
        """Log in, and return an HTTP transport to the API server that authenticates with these credentials.

        The transport is updated whenever the credentials are renewed. Raises `BackendError` if they are unusable.
        """
        async with self._plugins:  # stops the plugin if the login fails or is cancelled
            await self._use(self._context)
            if self._plugin:
                if not self._plugin.fields:
                    await self._plugin.renew()
                self._from_plugin = self._plugin.fields
            with _translating_errors(self._context):
                self._access = _read_access(self._context, self._from_plugin)
                self._transport = KubeconfigTransport(self._access, self._after_connection_failure)
            self._plugins = self._plugins.pop_all()
        return self._transport

    async def close(self) -> None:
        """Close the transport, and stop a running plugin unless another connection needs it."""
        self._closed = True
        async with self._plugins:
            await self._transport.close()

    async def renew_if_due(self) -> int:
        """Renew credentials that are due, and return the `generation`.

        This waits for a plugin only if its credentials have expired. If a renewal fails, the old credentials are kept.
        """
        if self._plugin and not self._closed:
            await self._plugin.renew_if_due()
        renewed = self._plugin and self._plugin.fields and self._plugin.fields is not self._from_plugin
        if renewed or monotonic() - self._files_read_at >= FILES_TTL_S:
            with suppress(BackendError):  # a file may be half replaced
                self._read_files()
        return self.generation

    async def renew(self, generation: int) -> bool:
        """Renew the credentials after a 401, and return True if they differ from those of the rejected request.

        `generation` identifies the credentials that the request used. If they have been replaced since, nothing is
        renewed. Raises `BackendError`, which is always transient, because the user can fix it by logging in again.
        """
        try:
            if self.generation == generation and not self._closed:
                await self._read_kubeconfig()
                # If the plugin's credentials differ from ours, another connection has just renewed them.
                if self._plugin and self._plugin.fields in ({}, self._from_plugin):
                    await self._plugin.renew()
                self._read_files()
        except BackendError as error:
            raise BackendError(str(error)) from None
        return self.generation != generation

    async def _after_connection_failure(self) -> None:
        with suppress(BackendError):
            await self._read_kubeconfig()
        with suppress(BackendError):
            self._read_files()

    async def _read_kubeconfig(self) -> None:
        if self._closed or monotonic() - self._kubeconfig_read_at < COOLDOWN_S:
            return
        self._kubeconfig_read_at = monotonic()
        context = self._context.reread()
        if context.cluster.get("server") != self._context.cluster.get("server"):
            raise BackendError(f"{context} now points to another server: restart bluegreen to connect to that server")
        if context != self._context:
            await self._use(context)

    async def _use(self, context: KubeContext) -> None:
        self._context = context
        self._plugin = None
        if _uses_plugin(context):
            self._plugin = await self._plugins.enter_async_context(PluginLogin.shared(context))

    def _read_files(self) -> None:
        """Give the transport the current credentials, if they have changed. Raises `PermanentBackendError`."""
        self._files_read_at = monotonic()
        if self._closed:
            return
        if self._plugin and self._plugin.fields:  # a plugin that is new in the kubeconfig first runs after a 401
            self._from_plugin = self._plugin.fields
        with _translating_errors(self._context):
            access = _read_access(self._context, self._from_plugin)
            if access != self._access:
                self._transport.access = access
                self._access = access
                self.generation += 1


def _uses_plugin(context: KubeContext) -> bool:
    """Return True if the context logs in with an exec plugin. As in kubectl, static credentials take precedence."""
    user = context.user
    static = any(user.get(key) for key in ("token", "tokenFile", "username")) or has_file(user, "client-certificate")
    return "exec" in user and uses_tls(context.cluster) and not static


def _read_access(context: KubeContext, from_plugin: Mapping[str, str]) -> ClusterAccess:
    """Read the files that a context names. Raises the errors of `ClusterAccess.of`."""
    user = dict(context.user)
    if _uses_plugin(context):
        user.pop("client-key", None)
        user |= from_plugin
    elif uses_tls(context.cluster):
        if path := user.get("tokenFile"):
            user["token"] = _file_token(path, fallback=user.get("token"))
        if "auth-provider" in user:
            _check_provider(user["auth-provider"])
            if not user.get("token") and not user.get("username"):
                user["token"] = _oidc_token(user["auth-provider"]["config"])
    return ClusterAccess.of(context.cluster, user)


def _file_token(path: str, fallback: str | None) -> str:
    try:
        token = Path(path).read_text(encoding="utf-8").strip() or fallback
    except OSError:
        if not fallback:
            raise
        token = fallback
    if not token:
        raise UnusableSetting(f"the token file {path} is empty")
    return token


def _check_provider(provider: Mapping[str, Any]) -> None:
    if provider.get("name") != "oidc":
        raise UnusableSetting("kubectl no longer supports its auth-provider, so use the provider's exec plugin")
    for key in ("idp-issuer-url", "client-id"):
        if not provider.get("config", {}).get(key):
            raise UnusableSetting(f"its auth-provider has no {key}")


def _oidc_token(config: Mapping[str, str]) -> str:
    """Return the ID token of the `oidc` auth-provider, if it has not expired."""
    with suppress(ValueError, LookupError, TypeError):
        _, claims, _ = config["id-token"].split(".")
        if json.loads(urlsafe_b64decode(claims + "=="))["exp"] > time.time():
            return config["id-token"]
    raise UnusableSetting(
        "its OIDC id-token is missing, invalid or expired, and bluegreen does not use refresh tokens; "
        "run any kubectl command to refresh it, or use an exec plugin such as kubelogin"
    )


@contextmanager
def _translating_errors(context: KubeContext) -> Generator[None]:
    """Convert exceptions from an unusable kubeconfig to bluegreen errors.

    Except for `UnusableSetting`, the original exception's message is left out, because it may contain secrets.
    """
    try:
        yield
    except (ValueError, TypeError, LookupError, OSError) as error:  # SSLError is an OSError
        why = "its settings contain an invalid certificate, key or address"
        if isinstance(error, UnusableSetting):
            why = str(error)
        elif isinstance(error, OSError) and error.filename:
            why = f"{error.filename} cannot be read"
        remedy = "correct the kubeconfig, or log in again"
        raise PermanentBackendError(f"{context} cannot be used: {why}", remedy=remedy) from None
