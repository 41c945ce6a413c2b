"""A client for Kong's Admin API."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final, NoReturn
from urllib.parse import quote

from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.core.spec import SecretKeyRef
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.http_client import ServerResponse
from bluegreen.ports import Secrets

type Entity = Mapping[str, Any]
"""A Kong object, such as a service or an upstream, as the Admin API returns it."""

ANSWER_S: Final = 4.0
"""Timeout for one request, in seconds."""
OLDEST_VERSION: Final = (3, 1)
"""The first version of Kong that has key sets, which the router uses as locks."""


class KongAdmin:
    """The Admin API at `url`. The value of the Secret key `token` is sent in the header `token_header`."""

    def __init__(self, url: str, secrets: Secrets | None, token: SecretKeyRef | None, token_header: str) -> None:
        self._api = JsonApi(url, "Kong", ANSWER_S)
        self._secrets = secrets
        self._token = token
        self._token_header = token_header
        self._is_supported = False

    async def close(self) -> None:
        """Close the connections to Kong."""
        await self._api.close()

    async def require_support(self) -> None:
        """Raise `PermanentBackendError` if Kong has no database or is too old."""
        if self._is_supported:
            return
        node = await self.request("GET", "/")
        if node.get("configuration", {}).get("database") == "off":
            remedy = "run Kong with a database, or use a `webhook` router that edits Kong's declarative config file"
            raise PermanentBackendError("Kong has no database, so its Admin API is read-only", remedy=remedy)
        version = re.match(r"(\d+)\.(\d+)", str(node.get("version")))
        if version and (int(version[1]), int(version[2])) < OLDEST_VERSION:
            message = f"Kong {version[0]} has no key sets, which the router uses as locks"
            raise PermanentBackendError(message, remedy="upgrade Kong to version 3.1 or newer")
        self._is_supported = True

    async def list_all(self, path: str, tag: str = "") -> list[Entity]:
        """Return the objects on all pages of a collection, or only those that have `tag`."""
        items = list[Entity]()
        query = f"size=1000&tags={quote(tag, safe='')}" if tag else "size=1000"
        offset = ""
        while True:
            page = await self.request("GET", f"{path}?{query}{offset}")
            items += page["data"]
            if not page.get("offset"):
                return items
            offset = f"&offset={quote(page['offset'], safe='')}"

    async def request(self, method: str, path: str, body: object = None, *, missing: bool = False) -> Any:
        """Send a request and return its JSON response. Raises `Conflict` if a unique name is taken.

        HTTP 404 returns None instead of raising if the method is DELETE or `missing` is True.
        """
        headers = dict[str, str]()
        token = ""
        if self._token is not None:
            token = await read_secret(self._secrets, self._token, "the token for Kong's Admin API")
            headers[self._token_header] = token
        response = await self._api.request(method, path, body, headers=headers)
        if response.status == 404 and (missing or method == "DELETE"):
            return None
        document = response.json_or_none()
        if not response.ok or (document is None and method != "DELETE"):
            _raise_for(response, token)
        return document


def _raise_for(response: ServerResponse, token: str) -> NoReturn:
    message = f"{response.place} returned HTTP {response.status}"
    if response.status == 409:
        raise Conflict(f"{message}: another process is changing Kong's configuration at the same time")
    if response.status in (401, 403):
        remedy = "set the router's `token` option to a Secret that holds a valid Admin API token"
        raise PermanentBackendError(message, remedy=remedy)
    if 400 <= response.status < 500 and response.status not in (404, 408, 429):
        document = response.json_or_none()
        detail = safe_excerpt(document.get("message") if isinstance(document, dict) else "", token)
        raise PermanentBackendError(
            f"{message}: {detail}", remedy="correct the router's options, or the service in Kong"
        )
    raise BackendError(message, retry_after_s=response.retry_after_s)
