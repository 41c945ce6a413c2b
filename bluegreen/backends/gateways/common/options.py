"""Options that several gateway routers have: the URL of an API, and a secret to authenticate with."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec import SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Secrets
from bluegreen.ports.options import OptionReader, matching

_URL: Final = r"https?://(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_.-]+)(:\d{1,5})?(/[A-Za-z0-9_.~/-]*)?"


def api_url(options: OptionReader, key: str, description: str, default: str | None = None) -> str:
    """Read an option with the URL of an API, and strip a trailing slash. Without a default, it is required."""
    remedy = "use a URL like https://gateway.example:8443, with no password or query string, which could leak secrets"
    expected = matching(_URL, description, remedy)
    url: str = options.required(key, expected) if default is None else options.optional(key, expected, default)
    return url.rstrip("/")


async def read_secret(secrets: Secrets | None, ref: SecretKeyRef, purpose: str) -> str:
    """Return the current value of the secret that an option refers to. `purpose` describes it in an error message."""
    if secrets is None:
        message = f"cannot read the secret {ref.name} ({purpose}): no source of secrets is configured"
        raise PermanentBackendError(
            message, remedy="pass --secrets DIRECTORY, or use the Kubernetes backend, which reads Secrets"
        )
    return await secrets.read(ref.name, ref.key)
