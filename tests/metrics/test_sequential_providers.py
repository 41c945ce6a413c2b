"""A sequential test promotes a good build and rolls back a bad one, with each provider that gives counts."""

import json
import subprocess
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends.memory import World, backend_for
from bluegreen.core.spec import RevisionId
from bluegreen.errors import RolloutDegraded
from bluegreen.manifests import read_text
from bluegreen.metrics import Context, Providers
from tests.manifests.test_manifests_analysis import ROLLOUT
from tests.metrics.servers.prometheus import prometheus
from tests.metrics.servers.running import needed
from tests.metrics.servers.shop import serving
from tests.support.worlds import V2, V3, rollout

pytestmark = [pytest.mark.real, pytest.mark.servers]
ERRORS_IN_200 = {V2: 2, V3: 20}
"""The good build has the acceptable 1% of errors, and the bad build has 10%."""
TEMPLATE = """\
        templates: [{templateName: errors}]
        args: [{name: hash, valueFrom: {podTemplateHashValue: Latest}}]
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: errors}
spec:
  args: [{name: hash}]
  metrics: [{name: errors, count: 6, interval: 200ms, provider: {plugin: PROVIDER}}]
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec:
  rolloutRef: {name: shop}
  metrics: {errors: {sequentialTest: {acceptableRate: 0.01, unacceptableRate: 0.05}}}
"""


async def release_good_then_bad(provider: str, query: dict[str, Any], replicas: dict[RevisionId, str]) -> None:
    """Release both builds with the engine and the installed provider, and check the verdicts."""

    async def addresses(revision: RevisionId) -> tuple[str, ...]:
        return (replicas[revision],)

    manifests = read_text(ROLLOUT + TEMPLATE.replace("PROVIDER", json.dumps({f"bluegreen/{provider}": query})))
    assert {warning.rule for warning in manifests.warnings} <= {"not-in-files"}
    analysis = manifests.rollouts[0].strategy.pre_promotion_analysis
    providers = Providers(Context("shop", addresses=addresses))
    try:
        async with Engine(rollout(), evolve(backend_for(World(rollout())), metrics=providers)) as engine:
            await engine.wait_for(Healthy, timeout_s=120)
            await engine.apply(rollout("v2", pre_promotion_analysis=analysis))
            await engine.wait_for(Healthy, timeout_s=120)
            await engine.apply(rollout("v3", pre_promotion_analysis=analysis))
            with pytest.raises(RolloutDegraded, match="the sequential test finds an error rate above"):
                await engine.wait_for(Healthy, timeout_s=120)
            assert (await engine.status()).stable == V2
    finally:
        await providers.close()


@asynccontextmanager
async def replica(errors_in_200: int) -> AsyncGenerator[str]:
    """Serve a build. Its counters start with many errors, grow by 200 requests per reading, and are reset once."""
    requests = count()
    readings = count(1)

    async def page(_request: web.Request) -> web.Response:
        reading = next(readings)
        errors, others = (90_000, 90_000) if reading < 4 else (0, 0)
        steps = reading if reading < 4 else reading - 3
        lines = {500: errors + steps * errors_in_200, 200: others + steps * (200 - errors_in_200)}
        return web.Response(text="".join(f'requests_total{{code="{code}"}} {total}\n' for code, total in lines.items()))

    async def answer(_request: web.Request) -> web.Response:
        return web.Response(status=500 if next(requests) % (200 // errors_in_200) == 0 else 200)

    async with serving(web.get("/metrics", page), web.get("/", answer)) as address:
        yield address


async def test_with_the_scrape_provider() -> None:
    series = {"errors": {"increase": 'requests_total{code=~"5.."}'}, "requests": {"increase": "requests_total"}}
    async with replica(ERRORS_IN_200[V2]) as good, replica(ERRORS_IN_200[V3]) as bad:
        query = {"revision": "{{args.hash}}", "interval": "10ms", "series": series}
        await release_good_then_bad("scrape", query, {V2: good, V3: bad})


async def test_with_the_load_provider() -> None:
    async with replica(ERRORS_IN_200[V2]) as good, replica(ERRORS_IN_200[V3]) as bad:
        query = {"revision": "{{args.hash}}", "rate": 1000, "duration": "200ms", "timeout": "30s"}
        await release_good_then_bad("load", query, {V2: good, V3: bad})


async def test_with_a_real_prometheus(tmp_path: Path) -> None:
    start = int(time.time()) - 5
    with (tmp_path / "samples").open("w") as samples:  # the next five minutes, with 1,000 requests per second
        for revision, errors in ERRORS_IN_200.items():
            for code, share in ((500, errors), (200, 200 - errors)):
                name = f'requests_total{{hash="{revision}",code="{code}"}}'
                samples.writelines(f"{name} {step * share / 4} {start + step / 20:.2f}\n" for step in range(6000))
        samples.write("# EOF\n")
    backfill = ["tsdb", "create-blocks-from", "openmetrics", tmp_path / "samples", tmp_path / "data"]
    subprocess.run([needed("promtool", "prometheus"), *backfill], check=True, capture_output=True)
    queries = {
        "errors": 'sum(increase(requests_total{hash="{{args.hash}}", code=~"5.."}[200ms]))',
        "requests": 'sum(increase(requests_total{hash="{{args.hash}}"}[200ms]))',
    }
    async with prometheus(tmp_path, "") as address:
        await release_good_then_bad("prometheus", {"address": address, "queries": queries}, {})
