"""Reads Kubernetes Secrets on demand. Values are never cached."""

from __future__ import annotations

import base64
import re
from difflib import get_close_matches
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import SECRET
from bluegreen.errors import PermanentBackendError

_NAME: Final = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")


class KubernetesSecrets:
    """Reads the Kubernetes Secrets of one namespace. Implements the `Secrets` interface."""

    def __init__(self, api: Api, namespace: str) -> None:
        self._api = api
        self._namespace = namespace

    async def read(self, name: str, key: str) -> str:
        """Return the value of a Secret's key without its trailing newline, as `DirectorySecrets` does.

        Raises `PermanentBackendError` if the Secret or key does not exist, or the value is not UTF-8. Raises
        `Forbidden`, which names the missing permission, if the account may not read it.
        """
        where = f"{self._namespace}/{name}"
        if not _NAME.fullmatch(name):  # the name becomes part of a URL
            raise PermanentBackendError(
                f"{name!r} is not a valid Secret name", remedy="use only lower-case letters, digits, - and ."
            )
        try:
            data = (await self._api.get(SECRET, self._namespace, name)).get("data") or {}
        except NotFound:
            remedy = "create the Secret, or correct its name in the manifest"
            raise PermanentBackendError(f"there is no Secret {where}", remedy=remedy) from None
        if key not in data:
            near = get_close_matches(key, data, n=1)
            remedy = f"did you mean {near[0]}?" if near else f"available keys: {', '.join(sorted(data)) or 'none'}"
            raise PermanentBackendError(f"the Secret {where} has no key {key}", remedy=remedy)
        try:
            return base64.b64decode(data[key]).decode().removesuffix("\n").removesuffix("\r")
        except ValueError:  # its message would contain the value
            message = f"the key {key} of the Secret {where} is not text"
            raise PermanentBackendError(message, remedy="store the value as UTF-8") from None

    async def _read_all(self, name: str) -> dict[str, str]:
        secret = await self._api.get(SECRET, self._namespace, name) if _NAME.fullmatch(name) else {}
        return {
            key: base64.b64decode(text).decode(errors="replace") for key, text in (secret.get("data") or {}).items()
        }
