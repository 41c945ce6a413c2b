"""A real HTTP server on loopback that takes the place of a webhook's receiver and of Slack's Web API."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager

from aiohttp import web
from attrs import define, field

from tests.support.waiting import until


@define
class Receiver:
    """The requests that have arrived. Those to `/slow` are not answered until `answer_slow` is set."""

    url: str = ""
    requests: list[tuple[str, str, str]] = field(factory=list)
    """For each request: the webhook's method and path or the Slack channel, the text, and the credentials."""
    answer_slow: asyncio.Event = field(factory=asyncio.Event)
    unanswered: int = 0

    def texts(self, place: str, rollout: str = "") -> list[str]:
        """Return the texts that arrived at a place such as `POST /hook` or `#releases`, optionally for one Rollout."""
        return [text for at, text, _ in self.requests if at == place and rollout in text]

    async def until(self, holds: Callable[[], object], what: str) -> None:
        """Wait for a condition, and fail with all requests if it does not become true."""
        await until(holds, lambda: f"{what}: {self.requests}")

    async def handle(self, request: web.Request) -> web.Response:
        """Record a request and answer it as Slack would."""
        if request.path == "/slack/chat.postMessage":
            form = await request.post()
            self.requests.append((f"#{form['channel']}", str(form["text"]), str(form["token"])))
        else:
            credentials = request.headers.get("Authorization", "")
            self.requests.append((f"{request.method} {request.path}", await request.text(), credentials))
        if request.path == "/slow":
            self.unanswered += 1
            try:
                await self.answer_slow.wait()
            finally:
                self.unanswered -= 1
        return web.json_response(
            {"ok": True, "channel": "C1", "ts": "1.0"}, status=404 if "gone" in request.path else 200
        )


@asynccontextmanager
async def receiving() -> AsyncGenerator[Receiver]:
    """Run a receiver on a free port."""
    receiver = Receiver()
    application = web.Application()
    application.router.add_route("*", "/{path:.*}", receiver.handle)
    runner = web.AppRunner(application, access_log=None, shutdown_timeout=1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        receiver.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        yield receiver
    finally:
        receiver.answer_slow.set()
        await runner.cleanup()
