"""The local router wakes an idle engine."""

import asyncio
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.router import LocalRouter
from bluegreen.io import file_watch
from tests.backends.local.support import MakeRollout, end

pytestmark = [pytest.mark.real, pytest.mark.search]


async def test_the_router_reports_that_the_proxy_has_exited(
    state_dir: Path, make_rollout: MakeRollout, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 3600)
    async with local.connect(make_rollout(), state_dir=state_dir):
        pass  # the proxy keeps running, and nothing will restart it
    proxy = Proxy(local.place(state_dir, "shop").folder)
    try:
        router = LocalRouter("service", proxy, dict, has_preview=True, drives=False)
        await router.observe()
        waiting = asyncio.create_task(router.changed())
        await asyncio.sleep(0)
        await end(proxy.caddy.running())
        await asyncio.wait_for(waiting, 60)
    finally:
        await proxy.close()
