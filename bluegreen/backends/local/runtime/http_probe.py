"""Sends the HTTP request of a probe, and follows redirects as the kubelet does.

Probes are most of the work of an idle supervisor. They need only a status and one header, so this module writes the
request itself. A general HTTP client takes almost twice as much CPU time.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from contextlib import suppress
from functools import cache
from typing import Final
from urllib.parse import SplitResult, quote, urljoin, urlsplit

from bluegreen.io.processes import as_bytes

MAX_REQUESTS: Final = 10
"""The kubelet fails a probe whose tenth response is another redirect."""
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_BODY_BYTES: Final = 10240
_BODY_WAIT_S: Final = 0.05
_PROTOCOL_WAIT_S: Final = 5.0
_MAX_HEADERS: Final = 256
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.\d +(\d{3})\b")


class ProbeFailed(Exception):
    """The request cannot be sent, or its response cannot be used."""


async def get(url: str, headers: tuple[tuple[str, str], ...], *, follow_redirects: bool) -> tuple[int, str]:
    """Return the status and the URL of the last response. Raises `OSError` or `ProbeFailed`.

    Only a redirect to the same host and port is followed, because any other address is not the replica's.
    """
    first = urlsplit(url)
    for _ in range(MAX_REQUESTS):
        try:
            status, location = await _request(urlsplit(url), headers)
        except ssl.SSLError:
            if first.scheme == "https":
                raise
            raise ProbeFailed("redirected to HTTPS: exempt the probe's path from that redirect") from None
        if not (follow_redirects and status in _REDIRECTS and location):
            return status, url
        try:
            target = urlsplit(urljoin(url, location))
            if (target.hostname, target.port) != (first.hostname, first.port):
                return status, url
        except ValueError:
            raise ProbeFailed("redirected to an invalid URL") from None
        if target.scheme not in ("http", "https"):
            raise ProbeFailed("redirected to a URL that is not HTTP")
        url = target.geturl()
    raise ProbeFailed(f"stopped after {MAX_REQUESTS} redirects")


async def is_https_only(address: str) -> bool:
    """Return True if a server rejects plain HTTP, and answers over HTTPS. A slow server gives False."""
    with suppress(TimeoutError):
        async with asyncio.timeout(_PROTOCOL_WAIT_S):
            plain = await _status(f"http://{address}")
            if plain in (None, 400):  # a TLS handshake would put garbage in the log of an ordinary program
                return await _status(f"https://{address}") is not None
    return False


async def _status(origin: str) -> int | None:
    with suppress(OSError, ProbeFailed):  # an unknown path has a quick, short answer and no side effect
        return (await _request(urlsplit(f"{origin}/.bluegreen"), ()))[0]
    return None


async def _request(url: SplitResult, headers: tuple[tuple[str, str], ...]) -> tuple[int, str]:
    """Send one GET request on a new connection. Return the status and the Location header."""
    request = _request_bytes(url, headers)
    reader, writer = await asyncio.open_connection(
        url.hostname, url.port, ssl=_tls() if url.scheme == "https" else None
    )
    try:
        writer.write(request)
        status, fields = await _read_head(reader)
        while 100 <= status < 200 and status != 101:
            status, fields = await _read_head(reader)
        # Many servers log an error if the client disconnects before they have sent the body.
        length = fields.get(b"content-length", b"")
        size = min(int(length), _BODY_BYTES) if length.isdigit() else _BODY_BYTES
        with suppress(OSError, asyncio.IncompleteReadError):
            async with asyncio.timeout(_BODY_WAIT_S):
                await reader.readexactly(size)
        return status, _escape(fields.get(b"location", b""))
    except ValueError:
        raise ProbeFailed("a header of the response is too long") from None
    finally:
        writer.transport.abort()


def _request_bytes(url: SplitResult, headers: tuple[tuple[str, str], ...]) -> bytes:
    if any(character in name + value for name, value in headers for character in "\r\n"):
        raise ProbeFailed("a header in httpHeaders contains a line break")
    defaults = {"Host": url.netloc, "User-Agent": "bluegreen-probe", "Accept": "*/*", "Connection": "close"}
    declared = {name.lower() for name, _ in headers}
    fields = [*((name, value) for name, value in defaults.items() if name.lower() not in declared), *headers]
    target = _escape(as_bytes((url.path or "/") + (f"?{url.query}" if url.query else "")))
    return as_bytes("\r\n".join([f"GET {target} HTTP/1.1", *(f"{name}: {value}" for name, value in fields), "", ""]))


async def _read_head(reader: asyncio.StreamReader) -> tuple[int, dict[bytes, bytes]]:
    """Read a response's status and its headers, whose names are returned in lower case."""
    line = await reader.readline()
    match = _STATUS_LINE.match(line)
    if match is None:
        raise ProbeFailed("the response is not HTTP/1.1" if line else "the connection was closed without a response")
    fields: dict[bytes, bytes] = {}
    for _ in range(_MAX_HEADERS):
        line = await reader.readline()
        if not line:
            raise ProbeFailed("the connection was closed in the middle of the response")
        if not line.strip():
            return int(match[1]), fields
        name, _colon, value = line.partition(b":")
        fields[name.lower()] = value.strip()
    raise ProbeFailed("the response has too many headers")


def _escape(url: bytes) -> str:
    """Percent-encode the bytes that a URL cannot contain."""
    return quote(url, safe="%/?#[]@:!$&'()*+,;=")


@cache
def _tls() -> ssl.SSLContext:
    """Return a TLS context that, like the kubelet, does not verify the replica's certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
