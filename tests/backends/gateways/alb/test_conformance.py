"""An ALB keeps every rule for routers: a server that enforces AWS's description, with traffic as its rules lead it."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import pytest

from bluegreen.testing.conformance import router
from tests.backends.gateways.alb.listener_rules import FROM_CDN, OIDC, STRIP_API, forward, host, ordered, path, respond
from tests.backends.gateways.alb.load_balancer import HOST, OIDC_SECRET_REF, load_balancer
from tests.backends.gateways.alb.stage import SampleRequests
from tests.support.router_rules import RULES

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]


@pytest.mark.parametrize("rule", RULES)
async def test_an_alb_keeps_the_rule(rule, targets, monkeypatch) -> None:
    monkeypatch.setattr("bluegreen.backends.gateways.alb.target_groups.STEADY_S", 0.1)

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        async with load_balancer() as made:
            yield router.RouterStage(made.router(), made.router(), made.edit, made.answers, made.cut)

    await router.check(rule, router.RouterCase(make, targets, limit_s=30, unknown_version="no-such-version"))


@pytest.mark.parametrize(
    "rule",
    ["the gateway's configuration is preserved, or the router refuses", "converged means that all traffic has moved"],
)
async def test_an_alb_with_a_login_a_secret_header_and_other_applications_keeps_the_rule(rule, targets) -> None:
    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        async with load_balancer() as edge:
            edge.aws.default = ordered(respond(403))
            edge.add(10, [host(HOST), path("^/api/admin/")], respond(403))
            edge.add(1500, [host("blog.example")], forward("blog"))
            edge.add(2000, [host(HOST), FROM_CDN], OIDC, forward(), transforms=[STRIP_API])

            @asynccontextmanager
            async def unsupported() -> AsyncGenerator[str]:
                arn = edge.add(1600, [path("^/admin/.*$")], respond(403))
                yield "rule 1600"
                edge.aws.delete_rule(arn)

            requests = SampleRequests(edge.aws, {"hosts": [HOST]}, targets)
            adapter = edge.router(oidcClientSecret=OIDC_SECRET_REF)
            yield router.RouterStage(adapter, requests=requests, unsupported=unsupported)
            assert edge.rule_at(1001), "the router must accept this listener"

    await router.check(rule, router.RouterCase(make, targets, limit_s=30))
