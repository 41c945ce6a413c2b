"""Corrects the behaviours of aiohttp's client that hide a failure, and for which it has no option."""

from __future__ import annotations

import asyncio

import aiohttp
from aiohttp.client_proto import ResponseHandler
from aiohttp.http import HttpProcessingError


async def never_resend(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """A middleware that replaces the errors after which aiohttp would send a GET, PUT or DELETE a second time."""
    try:
        return await send(request)
    except aiohttp.ClientConnectorError:
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise aiohttp.ClientConnectionResetError from error


def raise_on_broken_body(response: aiohttp.ClientResponse) -> None:
    """Make reading the body raise `HttpProcessingError` if it is invalid, and `ClientPayloadError` if it is cut.

    aiohttp's C parser reports an invalid chunk only to the connection, and stops the read timeout, so the reader would
    hang. Both parsers accept a reset connection as the end of a body that has no length.
    """
    if response.connection is None or (protocol := response.connection.protocol) is None:
        return  # the whole body has arrived
    body = response.content
    has_ended = not protocol.is_connected()  # the end of TLS may have arrived with the headers

    def fail_body(error: BaseException) -> None:
        if body.is_eof():  # the error belongs to a later response on the same connection
            return
        body.set_exception(error)
        # A reader that the valid bytes before the error have just woken waits again, without checking for an error.
        asyncio.get_running_loop().call_soon(body.set_exception, error)

    def check_parser() -> None:
        if not isinstance(error := protocol.exception(), HttpProcessingError):
            return
        fail_body(error)
        if body.is_eof() and protocol.transport is not None:
            # The connection is back in the pool. Reading the body would close it twice, which with TLS breaks the pool.
            protocol.transport.abort()
            protocol.transport = None

    def set_exception(*errors: BaseException) -> None:
        ResponseHandler.set_exception(protocol, *errors)
        check_parser()

    def eof_received() -> None:
        nonlocal has_ended
        has_ended = True
        ResponseHandler.eof_received(protocol)

    def connection_lost(error: BaseException | None) -> None:
        if error is not None and not has_ended:  # answering the end of TLS can fail although the body is complete
            fail_body(aiohttp.ClientPayloadError("the connection was lost"))
        ResponseHandler.connection_lost(protocol, error)

    protocol.set_exception = set_exception  # type: ignore[method-assign, assignment]
    protocol.eof_received = eof_received  # type: ignore[method-assign]
    protocol.connection_lost = connection_lost  # type: ignore[method-assign, assignment]
    check_parser()
