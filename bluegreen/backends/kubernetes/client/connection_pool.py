"""Calls to the API server on connections that are kept open, by `bluegreen.io.http1`, for less processor time than
aiohttp
takes.

It takes the plain case alone. What needs a proxy, is redirected, or cannot connect is left to aiohttp, which also has
the words for what is wrong.
"""

from __future__ import annotations

import asyncio
import re
import ssl
import zlib
from collections import deque
from collections.abc import Mapping
from math import inf
from typing import Final

from yarl import URL

from bluegreen.backends.kubernetes.client.responses import Response
from bluegreen.io.http1 import HttpConnection, HttpResponse, MalformedResponse

CONNECT_S: Final = 2.0
IDLE_S: Final = 15.0
"""A connection that was not used for so long is closed: what stands before a server may have forgotten it."""
LEFT_S: Final = 60.0
"""After a connection that could not be made, none is tried for so long. aiohttp tries the addresses of a name side by
side; where asyncio does that, it leaves sockets open when it is cancelled."""
_PLAIN: Final = re.compile(r"[ -~]*")


def is_plain(server: URL, headers: Mapping[str, str]) -> bool:
    """Whether a pool can send these headers to this server."""
    return server.user is None and all(_PLAIN.fullmatch(key + value) for key, value in headers.items())


class ConnectionPool:
    """Those to one server, with one TLS context (None: plain HTTP). `close` ends them."""

    def __init__(self, server: URL, tls: ssl.SSLContext | None, server_name: str | None) -> None:
        self.place = server, tls, server_name
        self._prefix = server.raw_path.rstrip("/")
        self._host = server.host_port_subcomponent
        self._idle = deque[tuple[float, HttpConnection]]()
        """Those that were used last come last, each with the time at which it is closed."""
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False
        self._left_until_s = -inf

    async def call(self, method: str, target: str, headers: Mapping[str, str], body: bytes | None) -> Response | None:
        """The answer; None where the call is to be made by other means. `target` is path and query, escaped.

        Raises `OSError` when the connection breaks off, and `ValueError` for what is no answer.
        """
        lines = "".join(f"{key}: {value}\r\n" for key, value in headers.items())
        length = "" if body is None else f"Content-Length: {len(body)}\r\n"
        head = f"{method} {self._prefix}{target} HTTP/1.1\r\nHost: {self._host}\r\nAccept-Encoding: gzip\r\n"
        kept = self._kept()
        if (connection := kept or await self._connect()) is None:
            return None
        answer = HttpResponse(kept=True)
        try:
            await connection.exchange(f"{head}{lines}{length}\r\n".encode() + (body or b""), answer)
        except ConnectionError:
            if kept and method == "GET":  # the server may have closed it at that moment
                return None
            raise
        if self._closed:
            connection.close()
        elif connection.usable:
            loop = asyncio.get_running_loop()
            self._idle.append((loop.time() + IDLE_S, connection))
            self._timer = self._timer or loop.call_at(self._idle[0][0], self._close_unused)
        return None if 300 <= answer.status < 400 else _response(answer)

    def close(self) -> None:
        """Closes those that are idle, and the others when their calls are over."""
        self._closed = True
        if self._timer:
            self._timer.cancel()
        while self._idle:
            self._idle.pop()[1].close()

    def _close_unused(self) -> None:
        loop = asyncio.get_running_loop()
        while self._idle and self._idle[0][0] <= loop.time():
            self._idle.popleft()[1].close()
        self._timer = loop.call_at(self._idle[0][0], self._close_unused) if self._idle else None

    def _kept(self) -> HttpConnection | None:
        while self._idle:
            if (connection := self._idle.pop()[1]).usable:
                return connection
        return None

    async def _connect(self) -> HttpConnection | None:
        (server, tls, name), loop = self.place, asyncio.get_running_loop()
        if loop.time() < self._left_until_s:
            return None
        place = server.raw_host or "", server.port or 0
        name = (name or place[0].rstrip(".")) if tls else None
        try:
            async with asyncio.timeout(CONNECT_S):
                _, made = await loop.create_connection(
                    lambda: HttpConnection(place), *place, ssl=tls, server_hostname=name
                )
        except OSError:
            self._left_until_s = loop.time() + LEFT_S
            return None
        return made


def _response(answer: HttpResponse) -> Response:
    body = bytes(answer.body)
    if answer.header("content-encoding").lower() == "gzip":
        try:
            body = zlib.decompress(body, wbits=16 + zlib.MAX_WBITS)
        except zlib.error:
            raise MalformedResponse("its body is not compressed as it says") from None
    return Response(answer.status, body, answer.header("retry-after") if answer.status > 299 else "")
