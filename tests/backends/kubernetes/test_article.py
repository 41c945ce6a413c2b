"""The article's manifests on a real cluster: pods behind the two Services, measured by a real Prometheus."""

import copy
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import pytest
import yaml
from attrs import evolve, frozen

from bluegreen import Engine, Healthy, Rollout, metrics
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.core.record import PauseReason
from bluegreen.core.runs import AnalysisPhase
from bluegreen.manifests import load
from examples.article import discovery
from tests.article.test_article import APP, EXAMPLE, IMAGE, PATIENCE_S, Place, discovered, fell, held, place, recorded
from tests.backends.kubernetes.load import load as customers_of
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]

FASTER: Final = (
    ("interval: 30s\n    count: 5\n    initialDelay: 60s", "interval: 300ms\n    count: 5\n    initialDelay: 6s"),
    ("interval: 30s", "interval: 1600ms"),
    ("[2m]", "[3s]"),
    ("duration: 4m", "duration: 20s"),  # a late measurement that misses the load returns NaN
    ("initialDelaySeconds: 5", "initialDelaySeconds: 0"),
    ("periodSeconds: 5", "periodSeconds: 1"),
    ("scaleDownDelaySeconds: 600", "scaleDownDelaySeconds: 5"),
    ("result.p99 <= 200", "result.p99 <= 5000"),  # the machine has other things to do
    ("replicas: 6", "replicas: 2"),
    ("previewReplicaCount: 3", "previewReplicaCount: 2"),
)
"""Each analysis still outlasts the 5 s that Prometheus may take to heed new targets, and the load what is measured."""


@frozen
class Production:
    """The example's manifests, for a namespace of their own and a Prometheus that listens elsewhere."""

    where: Place
    namespace: str

    def documents(self) -> list[dict[str, Any]]:
        """All that is applied: the example with load, and the policy for a cluster."""
        files = [EXAMPLE / "on-a-cluster.yaml"]
        files += [EXAMPLE / "with-load" / f"{name}.yaml" for name in ("rollout", "services", "analysis")]
        text = "\n---\n".join(file.read_text() for file in files)
        for old, new in (*FASTER, ("127.0.0.1:9090", self.where.prometheus), ("production", self.namespace)):
            assert old in text, f"the example has no {old!r} any more"
            text = text.replace(old, new)
        return list(yaml.safe_load_all(text))

    def rollout(self, image: str) -> Rollout:
        """The rollout with this image; its pods run the example's service, since there are no images here."""
        rollout = load(yaml.safe_dump_all(self.documents())).with_image(image)
        environment = (f"BLUEGREEN_IMAGE={image}", "WEARS_OUT_AFTER=50", "HOST=$(POD_IP)", "PORT=8080")
        command = ["env", "-C", str(EXAMPLE.parents[1]), *environment, sys.executable, "-m", APP]
        template: dict[str, Any] = copy.deepcopy(dict(rollout.template))
        template["metadata"]["annotations"] = {"test.bluegreen.dev/run": "true"}
        template["spec"]["containers"][0]["command"] = command
        return evolve(rollout, template=template)


@asynccontextmanager
async def driven(cluster: Connection, production: Production, rollout: Rollout) -> AsyncGenerator[Engine]:
    """The rollout, driven, measured, and found by Prometheus."""
    for one in production.documents():
        if one["kind"] == "Service":
            await cluster.api.create(SERVICE, production.namespace, one)
    services = await kubernetes.addresses(cluster, rollout)
    async with (
        kubernetes.backend_for(rollout, cluster, drive=False) as looking,
        metrics.connect(rollout, looking.workloads, services=services) as providers,
        kubernetes.backend_for(rollout, cluster, metrics=providers) as backend,
        Engine(rollout, backend) as engine,
        discovered(production.where, rollout, looking),
    ):
        yield engine


@pytest.mark.nightly
async def test_a_good_build_goes_live_and_one_that_breaks_under_its_customers_is_taken_back(
    api: Api, caches: Informers, namespace: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(discovery, "INTERVAL_S", 0.3)
    cluster = Connection(api, caches)
    first, good, fragile = (IMAGE.format(number) for number in (1, 2, 4))
    async with place(tmp_path) as where:
        production = Production(where, namespace)
        async with driven(cluster, production, production.rollout(first)) as engine:
            await engine.wait_for(Healthy, PATIENCE_S)
            live = (await kubernetes.addresses(cluster, engine.rollout))["my-app"]
            async with customers_of(f"{live}/checkout", per_s=100) as customers:
                revision = await engine.apply(production.rollout(good))
                await held(engine, PauseReason.PERSON)
                assert set(customers.new.bodies) == {f"{first}\n"}
                await engine.promote(revision, by="ann")
                await engine.wait_for(Healthy, PATIENCE_S)
                runs = [memory.run for memory in (await recorded(engine)).gates if memory.run]
                assert [run.phase for run in runs] == [AnalysisPhase.SUCCESSFUL] * 2
                assert all(metric.samples for run in runs for metric in run.metrics), "each had something to measure"
                assert await customers.reaches(f"{good}\n")

                revision = await engine.apply(production.rollout(fragile))
                await held(engine, PauseReason.PERSON)
                await engine.promote(revision, by="ann")
                assert "gate postPromotionAnalysis failed: metric success-rate" in (await fell(engine)).message
                await until(lambda: customers.reaches(f"{good}\n"))
    assert {(one.status, one.body) for one in customers.failed} == {(500, f"{fragile}\n")}, "its own errors, no other"
