"""Releases that are measured before or after they are live. The rules of verdicts are in tests/core/analysis: here
is what
they do to a release."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE, ROLLOUT, SECRET
from tests.controller.declaration.test_rollout_warnings import warned
from tests.controller.meter import meter
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
MEASURED = {"templates": [{"templateName": "measured"}]}
OFTEN: dict[str, Any] = {"interval": "200ms", "count": 1}


@pytest.mark.sampled("count", "inconclusiveLimit-kept")
@pytest.mark.parametrize(
    ("answers", "knobs", "ends", "measured"),
    [
        pytest.param([1], {"count": 3}, "Healthy", 3, id="count"),
        pytest.param([1], {"initialDelay": "1s"}, "Healthy", 1, id="initialDelay"),
        pytest.param([0, 1], {"count": 2, "failureLimit": 1}, "Healthy", 2, id="failureLimit-kept"),
        pytest.param([0], {"count": 4, "failureLimit": 1}, "Degraded", 2, id="failureLimit-exceeded"),
        pytest.param([0.5, 1], {"count": 2, "inconclusiveLimit": 1}, "Healthy", 2, id="inconclusiveLimit-kept"),
        pytest.param([0.5], {"count": 4, "inconclusiveLimit": 1}, "Paused", 2, id="inconclusiveLimit-exceeded"),
        pytest.param([None, 1], {"consecutiveErrorLimit": 1}, "Healthy", 2, id="consecutiveErrorLimit-kept"),
        pytest.param([None], {"consecutiveErrorLimit": 1}, "Degraded", 2, id="consecutiveErrorLimit-exceeded"),
        pytest.param(
            [0, 1], {"count": 9, "failureLimit": -1, "consecutiveSuccessLimit": 2}, "Healthy", 3,
            id="consecutiveSuccessLimit",
        ),
    ],
)  # fmt: skip
async def test_what_is_measured_decides_the_release(
    world: World, answers: list[Any], knobs: dict[str, Any], ends: str, measured: int
) -> None:
    async with meter(*answers) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(**{**OFTEN, **knobs})]})
        quickly = {"metrics": {"good": {"errorBackoffSeconds": 0.2}}}
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED}, policy=quickly)
        await shop.release("v2")
        await shop.becomes(ends)
        assert await shop.live() == ("v2" if ends == "Healthy" else "v1")
        assert len(service.asked) == measured


async def test_a_release_that_fails_once_it_is_live_is_taken_back(world: World) -> None:
    async with meter(1, 0) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(interval="200ms", count=2)]})
        shop = await world.deploy(strategy={"postPromotionAnalysis": MEASURED})
        await shop.release("v2")
        await shop.becomes("Degraded", "RolloutAborted")
        await shop.shows("v1")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_without_a_verdict_a_person_has_it_measured_once_more(world: World) -> None:
    async with meter(0.5, 1) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric()]})
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
        await shop.release("v2")
        await shop.becomes("Paused", "InconclusiveAnalysisRun")
        await shop.promote()
        await shop.becomes("Healthy")
        assert len(service.asked) == 2


async def test_a_dry_run_is_measured_and_decides_nothing(world: World) -> None:
    async with meter(0) as service:
        spec = {"metrics": [service.metric("tried")], "dryRun": [{"metricName": "tried"}]}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=spec)
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
        await shop.release("v2")
        await shop.becomes("Healthy|Paused")
        assert service.asked == ["/tried"]
    assert await shop.live() == "v2"


async def test_arguments_come_from_the_rollout_its_revisions_and_secrets(world: World) -> None:
    given: list[Any] = [
        {"name": "word", "value": "hello"},
        {"name": "new", "valueFrom": {"podTemplateHashValue": "Latest"}},
        {"name": "old", "valueFrom": {"podTemplateHashValue": "Stable"}},
        {"name": "where", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}},
    ]
    secret = {"name": "key", "valueFrom": {"secretKeyRef": {"name": "access", "key": "key"}}}
    await world.make(SECRET, "access", stringData={"key": "open-sesame"})
    async with meter(1) as service:
        names = [one["name"] for one in given] + ["key"]
        metric = service.metric("good?" + "&".join(f"{name}={{{{args.{name}}}}}" for name in names))
        args = [*({"name": one["name"]} for one in given), secret]
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"args": args, "metrics": [metric]})
        shop = await world.deploy(strategy={"prePromotionAnalysis": {**MEASURED, "args": given}})
        await shop.release("v2")
        await shop.becomes("Healthy")
    hashes = {version: one for one, version in (await shop.versions()).items()}
    asked = f"/good?word=hello&new={hashes['v2']}&old={hashes['v1']}&where={world.namespace}&key=open-sesame"
    assert service.asked == [asked]
    assert "open-sesame" not in str(await shop.get())


async def test_a_metric_without_credentials_gets_a_warning_before_any_release(world: World) -> None:
    provider = {"datadog": {"query": "avg:errors{*}", "secretRef": {"name": "shared"}}}
    metric = {"name": "errors", "successCondition": "result < 1", "provider": provider}
    await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
    shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
    await shop.until(ROLLOUT, lambda found: "DD_API_KEY" in warned(found["shop"]["status"]), "the status warns")
    assert f"{world.namespace}/shared" in warned((await shop.becomes("Healthy"))["status"])


async def test_a_template_may_take_in_others_of_the_whole_cluster(world: World) -> None:
    shared = f"shared-{world.namespace}"
    async with meter(1) as service:
        metrics = {"spec": {"metrics": [service.metric("shared")]}}
        await world.api.create(CLUSTER_ANALYSIS_TEMPLATE, "", {"metadata": {"name": shared}, **metrics})
        nested = {"metrics": [service.metric("own")], "templates": [{"templateName": shared, "clusterScope": True}]}
        await world.make(ANALYSIS_TEMPLATE, "measured", spec=nested)
        shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
        await shop.release("v2")
        await shop.becomes("Healthy")
        assert sorted(service.asked) == ["/own", "/shared"]
    await world.api.delete(CLUSTER_ANALYSIS_TEMPLATE, "", shared)


@pytest.mark.parametrize(("result", "ends"), [("success", "Healthy"), ("failure", "Degraded")])
async def test_a_job_decides_the_release_by_how_it_ends(world: World, result: str, ends: str) -> None:
    pod = {"metadata": {"annotations": {"test.bluegreen.dev/result": result}}}
    work = {"restartPolicy": "Never", "containers": [{"name": "test", "image": "test"}]}
    job = {"spec": {"backoffLimit": 0, "template": {**pod, "spec": work}}}
    condition = "result != nil" if result == "failure" else 'result == "Succeeded"'  # Argo ignores both
    metrics = [{"name": "job", "successCondition": condition, "provider": {"job": job}}]
    await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": metrics})
    shop = await world.deploy(strategy={"prePromotionAnalysis": MEASURED})
    await shop.release("v2")
    await shop.becomes(ends)
    assert await shop.live() == ("v2" if ends == "Healthy" else "v1")
