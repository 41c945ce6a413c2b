"""A minimal HTTP/1.1 client for the load generator. It never retries and never follows redirects.

A full client library uses several times more CPU time than the request itself, and a busy load generator would measure
its own delays. Requests are therefore written as prepared bytes. Responses are parsed only far enough to find their
status and their end (RFC 9112, section 6).

This module imports only the standard library. That keeps the load generator's process quick to start.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Callable
from typing import Final, NamedTuple, cast

HEAD_MAX: Final = 64 * 1024
_LINE: Final = re.compile(rb"HTTP/1\.([01]) ([1-5][0-9][0-9])(?: [^\r\n]*)?(?=\r\n|\Z)")
_LENGTH: Final = re.compile(rb"\r\ncontent-length:[ \t]*([^\r\n]*)", re.IGNORECASE)
_CODING: Final = re.compile(rb"\r\ntransfer-encoding:[ \t]*([^\r\n]*)", re.IGNORECASE)
_CONNECTION: Final = re.compile(rb"\r\nconnection:[ \t]*([^\r\n]*)", re.IGNORECASE)
_HEX: Final = re.compile(rb"[0-9a-fA-F]{1,15}")


Step = Callable[[], bool]
"""A parser state. It consumes what it can from the buffer, and returns True if parsing can continue."""


class MalformedResponse(ValueError):
    """The received data is not a valid HTTP/1 response."""


class HttpResponse:
    """An incremental parser for one response, which keeps the status and discards the body.

    `done` becomes True when the response is complete. `reusable` then tells whether the connection can be used again.
    Set `bodiless` for the response to a HEAD request, which has no body regardless of its headers.
    """

    def __init__(self, *, bodiless: bool = False) -> None:
        self.status = 0
        self.done = False
        self.reusable = False
        self._bodiless = bodiless
        self._buffer = bytearray()
        self._left = 0
        self._step = self._head

    def feed(self, data: bytes) -> None:
        """Parse more received data. Raises `MalformedResponse` if it is invalid."""
        self._buffer += data
        while not self.done and self._step():
            pass
        if self.done and self._buffer:
            self.reusable = False  # the server sent data beyond the end of the response

    def closed(self) -> None:
        """Tell the parser that the connection has closed.

        A response with neither Content-Length nor chunked encoding ends this way, so it is now complete.
        """
        self.reusable = False
        self.done = self.done or self._step == self._rest

    def _head(self) -> bool:
        head = self._until(b"\r\n\r\n")
        if head is None:
            return False
        line = _LINE.match(head)
        if line is None:
            raise MalformedResponse("the response has an invalid HTTP/1 status line")
        self.status = int(line[2])
        if self.status < 200:
            if self.status == 101:
                raise MalformedResponse("the server switched to another protocol")
            return True  # an interim response; the final one follows
        connection = b",".join(_CONNECTION.findall(head)).lower()
        self.reusable = b"close" not in connection if line[1] == b"1" else b"keep-alive" in connection
        self._step = self._body(head)
        return True

    def _body(self, head: bytes) -> Step:
        """Choose the parser step for the response body: chunked, fixed length, or until the connection closes."""
        coding = _CODING.findall(head)
        lengths = {value.strip() for value in _LENGTH.findall(head)}
        if self._bodiless or self.status in (204, 304):
            return self._length  # with a length of 0
        if coding:
            return self._size if coding[-1].strip().lower().endswith(b"chunked") else self._rest
        if not lengths:
            return self._rest
        if len(lengths) > 1 or not (length := lengths.pop()).isdigit() or len(length) > 15:
            raise MalformedResponse("invalid Content-Length")
        self._left = int(length)
        return self._length

    def _length(self) -> bool:
        self.done = self._skip()
        return False

    def _size(self) -> bool:
        line = self._until(b"\r\n")
        if line is None:
            return False
        size = line.split(b";")[0].strip()
        if not _HEX.fullmatch(size):
            raise MalformedResponse("the chunked response body has an invalid chunk size")
        self._left = int(size, 16) + 2  # including the CRLF after the chunk
        self._step = self._chunk if self._left > 2 else self._trailer
        return True

    def _chunk(self) -> bool:
        if not self._skip():
            return False
        self._step = self._size
        return True

    def _trailer(self) -> bool:
        line = self._until(b"\r\n")
        self.done = line == b""
        return bool(line)

    def _rest(self) -> bool:
        self._left = len(self._buffer)
        self._skip()
        return False

    def _until(self, end: bytes) -> bytes | None:
        """Remove and return the buffered bytes before the delimiter `end`, and discard the delimiter.

        Return None if the delimiter has not been received yet.
        """
        at = self._buffer.find(end)
        if at < 0:
            if len(self._buffer) > HEAD_MAX:
                raise MalformedResponse("the response headers are too large")
            return None
        data = bytes(self._buffer[:at])
        del self._buffer[: at + len(end)]
        return data

    def _skip(self) -> bool:
        """Discard buffered body bytes, up to the number still expected (`_left`). Return True once all have arrived."""
        taken = min(self._left, len(self._buffer))
        del self._buffer[:taken]
        self._left -= taken
        return self._left == 0


class TargetedRequest(NamedTuple):
    """A serialised HTTP request and its destination.

    `expect` holds the statuses that count as success, and None means 200 to 399. `bodiless` means that the response has
    no body.
    """

    host: str
    port: int
    tls: bool
    request: bytes
    bodiless: bool = False
    expect: frozenset[int] | None = None

    def succeeded(self, status: int) -> bool:
        """Return True if this status counts as success."""
        return 200 <= status < 400 if self.expect is None else status in self.expect


class HttpConnection(asyncio.Protocol):
    """A connection to one server, whose host and port are `place`. It handles one request at a time.

    `usable` is True if another request can be sent on it.
    """

    def __init__(self, place: tuple[str, int]) -> None:
        self.place = place
        self.usable = False
        self._transport: asyncio.Transport | None = None
        self._response: HttpResponse | None = None
        self._done: asyncio.Future[None] | None = None

    @staticmethod
    async def connect(request: TargetedRequest, tls: ssl.SSLContext | None) -> HttpConnection:
        """Connect to a request's destination, using `tls` if the request needs it. Raises `OSError` or a subclass."""
        loop = asyncio.get_running_loop()
        place = (request.host, request.port)
        secure = tls if request.tls else None
        _, connection = await loop.create_connection(lambda: HttpConnection(place), *place, ssl=secure)
        return connection

    async def send(self, request: TargetedRequest) -> int:
        """Send a request once, wait for the complete response, and return its status.

        Raises `ConnectionError` if the connection is lost, and `MalformedResponse` for an invalid response. After an
        error or a cancellation, the connection is not usable.
        """
        assert self._transport is not None
        response = self._response = HttpResponse(bodiless=request.bodiless)
        done = self._done = asyncio.get_running_loop().create_future()
        self.usable = False
        self._transport.write(request.request)
        try:
            await done
            self.usable = response.reusable
            return response.status
        finally:
            self._response = self._done = None
            if not self.usable:
                self._transport.abort()

    def close(self) -> None:
        """Close the connection immediately."""
        self.usable = False
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport of the new connection. Called by asyncio."""
        self._transport = cast("asyncio.Transport", transport)
        self.usable = True

    def data_received(self, data: bytes) -> None:
        """Pass received data to the current response's parser. Called by asyncio."""
        if self._response is None:
            self.close()  # no request is in flight
            return
        try:
            self._response.feed(data)
        except MalformedResponse as error:
            self._settle(error)
        else:
            if self._response.done:
                self._settle(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """Complete or fail the current response when either side closes the connection. Called by asyncio."""
        self.usable = False
        if self._response is not None:
            self._response.closed()
            message = "the connection was closed before the HTTP response was complete"
            self._settle(None if self._response.done else ConnectionResetError(message))

    def _settle(self, error: Exception | None) -> None:
        if self._done is None or self._done.done():
            return
        if error is None:
            self._done.set_result(None)
        else:
            self._done.set_exception(error)
