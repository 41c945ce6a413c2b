"""The webhook keeps every rule for routers, before the server that the manual shows."""

from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from bluegreen.core.snapshot import NOTHING, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.testing.conformance import router
from tests.backends.gateways.webhook.server import edge, served, webhook

pytestmark = pytest.mark.real
A, B, C = (Target(RevisionId(name * 10), (f"10.0.0.{at}:80",)) for at, name in enumerate("abc"))


@asynccontextmanager
async def make() -> AsyncGenerator[router.RouterStage]:
    """The server, and two adapters before it."""
    there = edge()
    async with AsyncExitStack() as listening:
        port = await listening.enter_async_context(served(there.app()))
        one, another = webhook(port), webhook(port)

        async def point_elsewhere(slot: Slot, revision: RevisionId) -> None:
            await there.move(slot.value, revision)

        @asynccontextmanager
        async def cut() -> AsyncGenerator[None]:
            await listening.aclose()
            yield
            await listening.enter_async_context(served(there.app(), port))

        yield router.RouterStage(one, another, point_elsewhere, cut=cut)
        await one.close()
        await another.close()


async def test_a_preview_that_shows_nothing_is_null_for_the_server() -> None:
    async with make() as stage:
        await stage.router.prepare([A])
        for slot, revision in ((Slot.ACTIVE, A.revision), (Slot.PREVIEW, A.revision), (Slot.PREVIEW, NOTHING)):
            await stage.router.point(slot, revision, if_version=(await stage.router.observe()).version)
        state = await stage.router.observe()
        assert (state.active, state.preview) == (A.revision, NOTHING)


@pytest.mark.parametrize("rule", router.RULES)
async def test_a_webhook_keeps_the_rule(rule: str) -> None:
    await router.check(rule, router.RouterCase(make, (A, B, C), unknown_version="no-such-version"))
