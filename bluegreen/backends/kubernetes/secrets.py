"""Secrets of the cluster. Each is read when it is needed, and not kept."""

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
    """Reads the Secrets of one namespace. Keeps the `Secrets` port."""

    def __init__(self, api: Api, namespace: str) -> None:
        self._api = api
        self._namespace = namespace

    async def read(self, name: str, key: str) -> str:
        """The text under this key, without the line end that closes it, as `DirectorySecrets` has it.

        Raises `PermanentBackendError` when there is no such Secret or key, or it is no text, and `Forbidden`, which
        names the permission, when it may not be read.
        """
        where = f"{self._namespace}/{name}"
        if not _NAME.fullmatch(name):  # it becomes part of an address
            raise PermanentBackendError(
                f"{name!r} is no name of a Secret", remedy="write lower-case letters, digits, - and ."
            )
        try:
            found = (await self._api.get(SECRET, self._namespace, name)).get("data") or {}
        except NotFound:
            raise PermanentBackendError(f"there is no Secret {where}", remedy="create it, or mend the name") from None
        if key not in found:
            near = get_close_matches(key, found, n=1)
            remedy = f"did you mean {near[0]}?" if near else f"there are: {', '.join(sorted(found)) or 'none'}"
            raise PermanentBackendError(f"the Secret {where} has no key {key}", remedy=remedy)
        try:
            return base64.b64decode(found[key]).decode().removesuffix("\n").removesuffix("\r")
        except ValueError:  # which would show what it could not decode
            raise PermanentBackendError(f"{key} of the Secret {where} is no text", remedy="write UTF-8") from None
