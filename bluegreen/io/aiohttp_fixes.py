"""Corrects two behaviours of aiohttp's client that hide a failure, and for which it has no option."""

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


def raise_on_invalid_body(response: aiohttp.ClientResponse) -> None:
    """Make reading the body raise `HttpProcessingError` if it is not valid HTTP, as aiohttp's Python parser does.

    The C parser reports an invalid chunk only to the connection, and stops the read timeout. The reader would hang.
    """
    if response.connection is None or (protocol := response.connection.protocol) is None:
        return  # the whole body has arrived
    body = response.content

    def fail_body() -> None:
        error = protocol.exception()
        if isinstance(error, HttpProcessingError) and not body.is_eof():  # a later response may use the connection
            body.set_exception(error)
            # A reader that the valid bytes before the error have just woken waits again, without checking for an error.
            asyncio.get_running_loop().call_soon(body.set_exception, error)

    def set_exception(*errors: BaseException) -> None:
        ResponseHandler.set_exception(protocol, *errors)
        fail_body()

    protocol.set_exception = set_exception  # type: ignore[method-assign, assignment]
    fail_body()
