"""The dashboard's web server. It listens on loopback only, and acts with the permissions of the user who runs it.

Other users of the machine, and any web page in the user's browser, can reach a loopback port. Each request must
therefore pass three checks:

1. `Host` names this server (or 421). A DNS name that an attacker points at 127.0.0.1 does not.
2. The path starts with the random key (or 404). A cookie would also be sent to every other port of 127.0.0.1.
3. `Origin` is this server, for a POST and whenever it is sent (or 403).
"""

from __future__ import annotations

import asyncio
import json
import logging
import os
import secrets
import socket
from collections.abc import AsyncGenerator, Awaitable, Callable, Hashable
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Final

from aiohttp import web
from aiohttp.typedefs import Handler

from bluegreen.core.spec import RevisionId
from bluegreen.dashboard.buttons import UNDO_PREFIX
from bluegreen.dashboard.commands import PressResult, plan_of, press, press_undo
from bluegreen.dashboard.overview import Overview
from bluegreen.dashboard.page import (
    POLICY,
    REASON_MAX,
    Layout,
    digest_of,
    message_page,
    path_of,
    undo_command,
)
from bluegreen.dashboard.rollout_page import RolloutPage
from bluegreen.dashboard.rows import error_message
from bluegreen.dashboard.source import RolloutSource
from bluegreen.dashboard.supervisor import FallbackSupervisor
from bluegreen.dashboard.undo_page import undo_page
from bluegreen.errors import CommandError, PermanentBackendError, StaleCommand
from bluegreen.reports.html import page_text
from bluegreen.views.text import one_line

UPDATE_S: Final = 1.0
"""Seconds between two checks for changes, for each open page."""
HEARTBEAT_S: Final = 5.0
"""Seconds between two events of a stream without changes. The page reports a lost connection if they stop."""
REPEAT_S: Final = 5.0
"""Seconds after a command's success in which the same form counts as a double click, and gets the same result."""
_BODY_BYTES_MAX: Final = 16 * 1024
_HEADERS: Final = {
    "Content-Security-Policy": POLICY,
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "same-origin",  # with no-referrer, browsers send `Origin: null` for the page's own forms
    "X-Content-Type-Options": "nosniff",
    "Server": "bluegreen",
}


@asynccontextmanager
async def serve(source: RolloutSource, *, port: int = 0, flags: str = "") -> AsyncGenerator[str]:
    """Serve the dashboard for the duration of the block, and yield its URL, which contains the key.

    `flags` are the options that a suggested command needs. Raises `CommandError` if the port cannot be used.
    """
    try:
        listener = socket.create_server(("127.0.0.1", port))
    except OSError as error:
        cause = os.strerror(error.errno or 0)
        raise CommandError(f"cannot listen on 127.0.0.1:{port}: {cause}; choose another --port, or omit it") from None
    with listener:
        port = listener.getsockname()[1]
        server = _DashboardServer(source, port, flags)
        silent = logging.getLogger(__name__)
        silent.disabled = True  # aiohttp's logs quote requests, and so the key
        runner = web.AppRunner(
            server.application(), access_log=None, logger=silent, shutdown_timeout=1, handler_cancellation=True
        )
        await runner.setup()
        try:
            await web.SockSite(runner, listener).start()
            yield f"http://127.0.0.1:{port}{server.base}"
        finally:
            await runner.cleanup()
            await server.supervisor.close()


class _DashboardServer:
    def __init__(self, source: RolloutSource, port: int, flags: str) -> None:
        self._source = source
        self._flags = flags
        self._key = secrets.token_urlsafe(24)
        self.base = f"/{self._key}/"
        self._hosts = {host + suffix for host in ("127.0.0.1", "localhost") for suffix in _port_suffixes(port)}
        self._overview = Overview(self.base)
        self.supervisor = FallbackSupervisor()
        self._results: dict[str, PressResult] = {}
        """The result of each command, until the page that follows it is requested."""
        self._sending: dict[Hashable, asyncio.Future[PressResult]] = {}
        """The commands that are running or have just succeeded, by their rollout and form."""

    def application(self) -> web.Application:
        application = web.Application(middlewares=[self._guard], client_max_size=_BODY_BYTES_MAX)
        application.on_response_prepare.append(_add_headers)
        rollout = "/{key}/rollouts/{namespace}/{name}"
        application.add_routes(
            [
                web.get("/{key}", self._show_overview),
                web.get("/{key}/", self._show_overview),
                web.get("/{key}/events", self._stream_overview, allow_head=False),
                web.get(rollout, self._show_rollout),
                web.get(f"{rollout}/events", self._stream_rollout, allow_head=False),
                web.get(rollout + "/undo/{number:[0-9]{1,18}}", self._confirm_undo),
                web.post(rollout, self._press_button),
            ]
        )
        return application

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        host = request.headers.get("Host", "")
        if host not in self._hosts:
            return web.Response(
                status=421, text="The dashboard answers only at 127.0.0.1 or localhost, on its own port.\n"
            )
        key = request.rel_url.raw_path.removeprefix("/").partition("/")[0]
        if not secrets.compare_digest(key.encode(errors="replace"), self._key.encode()):
            return web.Response(status=404, text="Not found. Use the address that bluegreen dashboard printed.\n")
        origin = request.headers.get("Origin")
        if origin != f"http://{host}" and (origin is not None or request.method not in ("GET", "HEAD")):
            return web.Response(status=403, text="Refused: the request does not come from the dashboard's own page.\n")
        return await handler(request)

    async def _show_overview(self, request: web.Request) -> web.Response:
        return _html(self._overview.page(await self._source.listing(), request.query.get("q", "")))

    async def _stream_overview(self, request: web.Request) -> web.StreamResponse:
        async def layout() -> Layout:
            return self._overview.layout(await self._source.listing())

        return await _stream(request, layout)

    async def _show_rollout(self, request: web.Request) -> web.Response:
        page = self._rollout_page(request)
        layout = await page.layout()
        return _html(
            page.page(layout, self._results.pop(request.query.get("sent", ""), None)), 404 if page.is_missing else 200
        )

    async def _stream_rollout(self, request: web.Request) -> web.StreamResponse:
        return await _stream(request, self._rollout_page(request).layout)

    def _rollout_page(self, request: web.Request) -> RolloutPage:
        names = request.match_info
        return RolloutPage(self._source, names["namespace"], names["name"], self.base, self._flags)

    async def _confirm_undo(self, request: web.Request) -> web.Response:
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        number = int(request.match_info["number"])
        path = path_of(self.base, namespace, name)
        try:
            plan = await plan_of(self._source, namespace, name, number, self._flags)
        except Exception as error:
            status = 409 if isinstance(error, CommandError) else 502
            command = undo_command(namespace, name, number, self._flags)
            return self._refusal(path, status, "Nothing was changed", error_message(error), command)
        return _html(page_text(undo_page(plan, path, self.base, self._source.where)))

    def _refusal(self, path: str, status: int, heading: str, message: str, command: str = "") -> web.Response:
        return _html(page_text(message_page(heading, message, self.base, self._source.where, path, command)), status)

    async def _press_button(self, request: web.Request) -> web.Response:
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        path = path_of(self.base, namespace, name)
        refusal = partial(self._refusal, path)
        try:
            form = {field: value for field, value in (await request.post()).items() if isinstance(value, str)}
            target = (form["button"], RevisionId(form["revision"]), int(form["attempt"]))
        except LookupError, ValueError:
            return refusal(400, "Nothing was changed", "the request needs a button, a revision and an attempt")
        reason = one_line(form.get("reason", "")).strip()[:REASON_MAX]
        if target[0].startswith(UNDO_PREFIX):
            send = partial(press_undo, self._source, self.supervisor, namespace, name, *target, self._flags)
        else:
            arguments = (self._source, self.supervisor, namespace, name, *target, reason, self._flags)
            send = partial(press, *arguments, is_confirmed="confirmed" in form)
        try:
            result = await self._send_once((path, frozenset(form.items())), send)
        except StaleCommand as error:
            return refusal(409, "The page was out of date, so nothing was changed", str(error))
        except CommandError as error:
            return refusal(409, "Nothing was changed", str(error))
        except PermanentBackendError as error:
            return refusal(403, "The command was refused", str(error))
        except Exception as error:
            return refusal(502, "The command may not have been saved", error_message(error))
        token = secrets.token_hex(4)
        self._results[token] = result
        return web.Response(status=303, headers={"Location": f"{path}?sent={token}"})

    async def _send_once(self, key: Hashable, send: Callable[[], Awaitable[PressResult]]) -> PressResult:
        """Send a command, or share the result of an equal one. A browser shows only the reply to its last click."""

        async def send_and_expire() -> PressResult:
            try:
                result = await send()
            except BaseException:
                del self._sending[key]
                raise
            asyncio.get_running_loop().call_later(REPEAT_S, self._sending.pop, key)
            return result

        if key not in self._sending:
            self._sending[key] = asyncio.ensure_future(send_and_expire())
        return await asyncio.shield(self._sending[key])  # it must not be interrupted because the tab was closed


def _port_suffixes(port: int) -> tuple[str, ...]:
    return (":80", "") if port == 80 else (f":{port}",)


async def _add_headers(_request: web.Request, response: web.StreamResponse) -> None:
    response.headers.update(_HEADERS)


def _html(text: str, status: int = 200) -> web.Response:
    return web.Response(text=text, status=status, content_type="text/html")


async def _stream(request: web.Request, current_layout: Callable[[], Awaitable[Layout]]) -> web.StreamResponse:
    """Send server-sent events with the fragments that differ from those on the page, until the page disconnects."""
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
    now_s = asyncio.get_running_loop().time
    digest = request.query.get("digest", "")
    shown: dict[str, str] = {}
    sent_at_s = -HEARTBEAT_S
    with suppress(ConnectionError):  # the tab was closed
        await response.prepare(request)
        while True:
            layout = await current_layout()
            latest = {fragment.id: fragment.html for fragments in layout.values() for fragment in fragments}
            update: dict[str, object] = {}
            if (new_digest := digest_of(layout)) != digest:
                update["digest"] = digest = new_digest
                update["order"] = {name: [fragment.id for fragment in fragments] for name, fragments in layout.items()}
                update["html"] = {id_: html for id_, html in latest.items() if shown.get(id_) != html}
            shown = latest
            if update or now_s() - sent_at_s >= HEARTBEAT_S:
                await response.write(f"data: {json.dumps(update)}\n\n".encode())
                sent_at_s = now_s()
            await asyncio.sleep(UPDATE_S)
    return response
