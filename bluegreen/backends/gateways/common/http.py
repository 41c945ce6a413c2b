"""A client for the JSON management APIs of gateways."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from yarl import URL

from bluegreen.errors import PermanentBackendError
from bluegreen.io.http_client import HttpClient, HttpFailure, ServerResponse, response_timeout
from bluegreen.io.proxy_environment import PROXY_LOGIN, route_to

BODY_MAX: Final = 2**24
"""Maximum size of a response body, in bytes."""
EXCERPT_MAX: Final = 200
"""Maximum number of characters of a gateway's own message that an error includes."""


class JsonApi:
    """A client for the API at the URL `base`. `system` is the name of the gateway in error messages."""

    def __init__(self, base: str, system: str, timeout_s: float) -> None:
        self._base = base
        self._system = system
        self._timeout_s = timeout_s
        self._client = HttpClient(keep_alive=False)

    @property
    def place(self) -> str:
        """The name, host and port of the gateway, for error messages."""
        return f"{self._system} at {route_to(URL(self._base))}"

    async def close(self) -> None:
        """Close any open connections."""
        await self._client.close()

    async def request(
        self, method: str, path: str, body: object = None, *, headers: Mapping[str, str], timeout_s: float | None = None
    ) -> ServerResponse:
        """Send a request and return the response, whatever its status. Raises `BackendError` if no response arrives."""
        url = URL(self._base + path, encoded=True)
        place = self.place
        try:
            async with response_timeout(place, timeout_s or self._timeout_s):
                return await self._client.send(method, url, place=place, body_max=BODY_MAX, json=body, headers=headers)
        except HttpFailure as failure:
            if failure.proxy_status == 407:
                raise PermanentBackendError(str(failure), remedy=PROXY_LOGIN) from None
            raise


def safe_excerpt(message: object, *secrets: str) -> str:
    """Return a gateway's message as one short line, or an empty string if the message contains one of the secrets."""
    line = "".join(char if char.isprintable() else " " for char in str(message or "")[:EXCERPT_MAX]).strip()
    return "" if any(secret and secret in str(message) for secret in secrets) else line
