"""HAProxy keeps every rule for routers: a real one, with the configuration of the manual."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bluegreen.core.snapshot import Target
from bluegreen.testing.conformance import router
from tests.backends.gateways.haproxy.gateway import gateway

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(180)]


@pytest.mark.parametrize("rule", router.RULES)
async def test_haproxy_keeps_the_rule(rule: str, targets: tuple[Target, Target, Target], tmp_path: Path) -> None:
    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        async with gateway(tmp_path) as made:

            @asynccontextmanager
            async def cut() -> AsyncGenerator[None]:
                socket = Path(made.socket)
                socket.rename(tmp_path / "away")
                yield
                (tmp_path / "away").rename(socket)

            yield router.RouterStage(made.router(), made.router(), made.edit, made.answers, cut, made.busy)

    await router.check(rule, router.RouterCase(make, targets, limit_s=20, unknown_version="no-such-version"))
