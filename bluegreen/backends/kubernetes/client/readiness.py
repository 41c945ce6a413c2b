"""Finds out whether the API server has only just started, in which case it may wrongly reject requests."""

from __future__ import annotations

import asyncio
from math import inf
from typing import Final

from aiohttp import ClientError
from aiohttp.http import HttpProcessingError

from bluegreen.backends.kubernetes.client.request_info import WireRequest
from bluegreen.backends.kubernetes.client.transport import Transport

PROBE_S: Final = 5.0
"""Timeout for reading `/readyz`, in seconds."""
DOUBT_S: Final = 10.0
"""Seconds for which a server counts as starting if `/readyz` gives no clear answer."""
FORGET_S: Final = 120.0
"""Seconds without a probe after which an unclear answer may mean another restart. Rejected requests repeat sooner."""


class ServerReadiness:
    """Reads `/readyz`, which a gateway in front of the API server may hide, or RBAC may forbid."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._unclear_since_s: float | None = None
        self._unclear_at_s = -inf

    async def is_starting(self) -> bool:
        """Return True if the server says that it is not ready, or has only recently stopped saying either."""
        if (starting := await self._probe()) is not None:
            self._unclear_since_s = None
            return starting
        now_s = asyncio.get_running_loop().time()
        if self._unclear_since_s is None or now_s > self._unclear_at_s + FORGET_S:
            self._unclear_since_s = now_s
        self._unclear_at_s = now_s
        return now_s < self._unclear_since_s + DOUBT_S

    async def _probe(self) -> bool | None:
        """Return whether the server is starting, or None if the answer could mean either."""
        try:
            response = await self._transport.call(WireRequest("GET", "/readyz"), PROBE_S)
        except ClientError, HttpProcessingError, OSError:
            return None
        if response.status == 500 and b"[-]" in response.body:  # the list of checks that fail
            return True
        # A server that has not loaded its RBAC roles forbids `/readyz` too.
        is_unclear = response.status >= 500 or response.status == 429 or b"cannot get path" in response.body
        return None if is_unclear else False
