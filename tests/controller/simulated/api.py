"""The controller's connection to a simulated API server."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import error_for_status
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.errors import BackendError
from tests.controller.simulated.server import Refusal, Server

TAKES_S = 0.002


class SimulatedApi(Api):
    """Each call takes a moment before the server hears it, and one before the answer is there. `gone`: whoever has this
    connection was killed, and nothing that it sends arrives any more."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self.namespace = "default"
        self.gone = False
        self.calls = 0

    async def watch(
        self, kind: Kind, namespace: str, version: str, *, labels: str = "", fields: str = ""
    ) -> AsyncGenerator[tuple[str, Object]]:
        """The server's changes; an object each time anew, as JSON would have it."""
        try:
            async for what, body in self._server.watch(kind, version, labels=labels):
                yield what, json.loads(json.dumps(body))
        except Refusal as no:
            raise error_for_status(no.status, "watch", kind.plural, str(no)) from None

    async def _call(self, ask: ApiRequest, read: Any) -> Any:
        self.calls += 1
        await asyncio.sleep(TAKES_S / 2)
        if self._server.away or self.gone:
            raise BackendError("the API server does not answer")
        try:
            reply = json.dumps(self._server.answer(ask)).encode()
        except Refusal as no:
            raise error_for_status(no.status, ask.verb, ask.what, str(no)) from None
        await asyncio.sleep(TAKES_S / 2)
        return await read(reply)
