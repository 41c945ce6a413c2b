"""An ALB keeps every rule for routers: a server that enforces AWS's description, with traffic as its rules lead it."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import pytest

from bluegreen.testing.conformance import router
from tests.backends.gateways.alb.load_balancer import load_balancer
from tests.support.router_rules import RULES

pytestmark = [pytest.mark.real, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]


@pytest.mark.parametrize("rule", RULES)
async def test_an_alb_keeps_the_rule(rule, targets, monkeypatch) -> None:
    monkeypatch.setattr("bluegreen.backends.gateways.alb.STEADY_S", 0.1)

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        async with load_balancer() as made:
            yield router.RouterStage(made.router(), made.router(), made.edit, made.answers, made.cut)

    await router.check(rule, router.RouterCase(make, targets, limit_s=30, unknown_version="no-such-version"))
