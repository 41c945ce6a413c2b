"""Steady load on a Service, half of it on connections that are kept, half on new ones, and who answered."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Final

from aiohttp import ClientSession, ClientTimeout, TCPConnector
from attrs import Factory, define

from tests.backends.kubernetes.server import Server
from tests.backends.kubernetes.shop import WITHIN_S
from tests.support import load as support
from tests.support.load import Answer, Load
from tests.support.waiting import until

PATIENCE_S: Final = 20.0
LAST: Final = 24


@define
class Traffic:
    """The answers so far, whose bodies name revisions; times are the monotonic clock's."""

    kept: Load = Factory(Load)
    new: Load = Factory(Load)

    @property
    def failed(self) -> list[Answer]:
        """Requests that were not answered well, of both kinds."""
        return self.kept.failed + self.new.failed

    async def reaches(self, revision: str) -> bool:
        """The last new connections, some dozen of them, were all answered by this revision."""
        return {one.body for one in self.new.answers[-LAST:]} == {revision}


@asynccontextmanager
async def load(url: str, *, per_s: float = 100) -> AsyncGenerator[Traffic]:
    """POSTs with a body, so often, until the block ends and all is answered. None is ever sent twice.

    Begins once the Service answers: kube-proxy may have yet to hear of it.
    """
    await until(lambda: _answers(url))
    async with support.load(url, per_s=per_s / 2, timeout_s=PATIENCE_S) as kept, _on_new(url, per_s / 2) as new:
        yield Traffic(kept, new)


async def until_copied(url: str, to: Server, revision: str) -> None:
    """Asks until the server of this revision has had a request that it was not the one to answer.

    No answer shows that a route with a mirror is in force: the one before it led to all revisions, by chance.
    """
    own = to.requests
    async with asyncio.timeout(WITHIN_S), ClientSession() as http:
        while to.requests <= own:
            async with http.get(url) as reply:
                own += reply.headers.get("X-Revision") == revision


async def _answers(url: str) -> bool:
    async with ClientSession(timeout=ClientTimeout(total=0.5)) as session:
        return (await support._ask(session, url)).ok


@asynccontextmanager
async def _on_new(url: str, per_s: float) -> AsyncGenerator[Load]:
    result, stopping, clock = Load(), asyncio.Event(), asyncio.get_running_loop().time

    async def ask(session: ClientSession) -> None:
        result.answers.append(await support._ask(session, url))

    async def keep_asking(session: ClientSession) -> None:
        due = clock()
        async with asyncio.TaskGroup() as asking:
            while not stopping.is_set():
                asking.create_task(ask(session))
                due += 1 / per_s
                await asyncio.sleep(due - clock())

    connector = TCPConnector(force_close=True, limit=0)
    async with ClientSession(connector=connector, timeout=ClientTimeout(total=PATIENCE_S)) as session:
        task = asyncio.create_task(keep_asking(session))
        try:
            yield result
        finally:
            stopping.set()
            await task
