"""HTTP/1.1 for those who make thousands of calls: nothing is sent twice, no redirect is followed and no time is lost.

A client library costs several times what a request itself costs. A load generator that is busy with itself measures
itself, and a controller falls behind. So requests are written as bytes, and answers are read no further than their
status, their body and their end (RFC 9112, section 6).

It imports the standard library alone: `metrics.load.sender` says why.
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
"""Takes in what it can of the buffer; whether there is more to be done with it."""


class MalformedResponse(ValueError):
    """What came is no HTTP/1 answer."""


class HttpResponse:
    """One answer. `done` once all of it is there; then `reusable` says whether its connection may be used again.

    `bodiless`: it answers a HEAD, and has no body whatever its headers say. `kept`: `body` has it; else it is dropped.
    """

    def __init__(self, *, bodiless: bool = False, kept: bool = False) -> None:
        self.status = 0
        self.body = bytearray()
        self.done = False
        self.reusable = False
        self._bodiless = bodiless
        self._kept = kept
        self._headers = b""
        self._buffer = bytearray()
        self._left = 0
        self._step = self._head

    def feed(self, data: bytes) -> None:
        """Some more of it. Raises `MalformedResponse`."""
        self._buffer += data
        while not self.done and self._step():
            pass
        if self.done and self._buffer:
            self.reusable = False  # an answer to a question that nobody asked

    def closed(self) -> None:
        """The connection is closed, which is the end of an answer that says no other. `done` tells."""
        self.reusable = False
        self.done = self.done or self._step == self._rest

    def header(self, name: str) -> str:
        """The value of the first header of this name, which is given in small letters; empty when there is none."""
        at = self._headers.lower().find(f"\r\n{name}:".encode())
        return "" if at < 0 else self._headers[at + len(name) + 3 :].partition(b"\r\n")[0].strip().decode("latin-1")

    def _head(self) -> bool:
        head = self._until(b"\r\n\r\n")
        if head is None:
            return False
        line = _LINE.match(head)
        if line is None:
            raise MalformedResponse("this is no status line of HTTP/1")
        self.status = int(line[2])
        if self.status < 200:
            if self.status == 101:
                raise MalformedResponse("it changes to another protocol")
            return True  # the answer itself is still to come
        connection = b",".join(_CONNECTION.findall(head)).lower()
        self.reusable = b"close" not in connection if line[1] == b"1" else b"keep-alive" in connection
        self._headers, self._step = head, self._body(head)
        return True

    def _body(self, head: bytes) -> Step:
        """How the body is delimited."""
        coding = _CODING.findall(head)
        lengths = {one.strip() for one in _LENGTH.findall(head)}
        if self._bodiless or self.status in (204, 304):
            return self._length  # of nothing
        if coding:
            return self._size if coding[-1].strip().lower().endswith(b"chunked") else self._rest
        if not lengths:
            return self._rest
        if len(lengths) > 1 or not (length := lengths.pop()).isdigit() or len(length) > 15:
            raise MalformedResponse("its length is no number")
        self._left = int(length)
        return self._length

    def _length(self) -> bool:
        self.done = self._skipped()
        return False

    def _size(self) -> bool:
        line = self._until(b"\r\n")
        if line is None:
            return False
        size = line.split(b";")[0].strip()
        if not _HEX.fullmatch(size):
            raise MalformedResponse("the size of a chunk is no number")
        self._left = int(size, 16) + 2  # and the end of its line
        self._step = self._chunk if self._left > 2 else self._trailer
        return True

    def _chunk(self) -> bool:
        if not self._skipped():
            return False
        del self.body[-2:]
        self._step = self._size
        return True

    def _trailer(self) -> bool:
        line = self._until(b"\r\n")
        self.done = line == b""
        return bool(line)

    def _rest(self) -> bool:
        self._left = len(self._buffer)
        self._skipped()
        return False

    def _until(self, end: bytes) -> bytes | None:
        """What comes before the next `end`, taken out together with it; None when it is not there yet."""
        at = self._buffer.find(end)
        if at < 0:
            if len(self._buffer) > HEAD_MAX:
                raise MalformedResponse("its head is too large")
            return None
        found = bytes(self._buffer[:at])
        del self._buffer[: at + len(end)]
        return found

    def _skipped(self) -> bool:
        """Takes what is there of the `_left` bytes; whether all of them have been."""
        taken = min(self._left, len(self._buffer))
        if self._kept:
            self.body += self._buffer[:taken]
        del self._buffer[:taken]
        self._left -= taken
        return self._left == 0


class TargetedRequest(NamedTuple):
    """One request, as it is sent, and where to. `expect`: the statuses that are a success; None: 200 to 399.

    `bodiless`: its answer has no body.
    """

    host: str
    port: int
    tls: bool
    request: bytes
    bodiless: bool = False
    expect: frozenset[int] | None = None

    def succeeded(self, status: int) -> bool:
        """Whether this status is what was expected."""
        return 200 <= status < 400 if self.expect is None else status in self.expect


class HttpConnection(asyncio.Protocol):
    """One connection to a `place`, for one request at a time. `usable`: another may be sent on it."""

    def __init__(self, place: tuple[str, int]) -> None:
        self.place = place
        self.usable = False
        self._transport: asyncio.Transport | None = None
        self._answer: HttpResponse | None = None
        self._done: asyncio.Future[None] | None = None

    @staticmethod
    async def to(one: TargetedRequest, tls: ssl.SSLContext | None) -> HttpConnection:
        """Connects; `tls` is used where the request wants it. Raises `OSError` (with its many kinds)."""
        loop = asyncio.get_running_loop()
        place = (one.host, one.port)
        secure = tls if one.tls else None
        _, made = await loop.create_connection(lambda: HttpConnection(place), one.host, one.port, ssl=secure)
        return made

    async def ask(self, one: TargetedRequest) -> int:
        """As `exchange`; the status."""
        answer = HttpResponse(bodiless=one.bodiless)
        await self.exchange(one.request, answer)
        return answer.status

    async def exchange(self, request: bytes, answer: HttpResponse) -> None:
        """Sends the request once, and waits until all of `answer` is there.

        Raises `ConnectionError` when it breaks off, `MalformedResponse` for what is no answer. Cut short, it is not
        usable.
        """
        assert self._transport is not None
        self._answer = answer
        done = self._done = asyncio.get_running_loop().create_future()
        self.usable = False
        self._transport.write(request)
        try:
            await done
            self.usable = answer.reusable
        finally:
            self._answer = self._done = None
            if not self.usable:
                self._transport.abort()

    def close(self) -> None:
        """Closes it at once."""
        self.usable = False
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """asyncio says: it is there."""
        self._transport = cast("asyncio.Transport", transport)
        self.usable = True

    def data_received(self, data: bytes) -> None:
        """asyncio says: something came."""
        if self._answer is None:
            self.close()  # nobody asked
            return
        try:
            self._answer.feed(data)
        except MalformedResponse as error:
            self._settle(error)
        else:
            if self._answer.done:
                self._settle(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """asyncio says: it is closed, by whomever."""
        self.usable = False
        if self._answer is not None:
            self._answer.closed()
            self._settle(None if self._answer.done else ConnectionResetError("the connection broke off"))

    def _settle(self, error: Exception | None) -> None:
        if self._done is None or self._done.done():
            return
        if error is None:
            self._done.set_result(None)
        else:
            self._done.set_exception(error)
