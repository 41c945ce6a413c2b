"""Jobs of a real cluster as measurements, and load that is sent from there."""

import asyncio
import json
from datetime import UTC, datetime
from typing import Any

import pytest
from aiohttp import web

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import JOB, POD
from bluegreen.backends.kubernetes.jobs import JobMetric, NoCluster, completion
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.json_values import encoded
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Metric, RevisionId
from bluegreen.errors import PermanentBackendError
from bluegreen.testing.conformance import metrics
from tests.backends.kubernetes.jobs.support import SLEEPS, job, rollout_in
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]

ALONE = {"cancelled at any await it stays usable and leaks nothing", "closed, it leaves nothing behind"}
"""The rules that count what else runs in this process."""


def judged(result: JSON, success: str = JobMetric.SUCCESS_CONDITION, failure: str = "") -> tuple[AnalysisPhase, str]:
    """What a result counts as, and why."""
    now = datetime.now(UTC)
    metric = Metric("smoke", "job", success_condition=success, failure_condition=failure)
    found = judge(metric, Outcome(Key(RevisionId("bbb"), 1, "run", "smoke"), now, now, encoded(result)))
    return found.phase, found.why


def case(api: Api, caches: Informers, namespace: str) -> metrics.MetricsCase:
    """Jobs whose commands run on this machine."""
    return metrics.MetricsCase(
        make=lambda: JobMetric(api, caches, rollout_in(namespace)),
        query=job("echo well"),
        numbered=lambda number: job(f"echo '{json.dumps({'number': number})}'"),
        tells=lambda number, answer: answer["number"] == number,
        failing={"a Job that the API server refuses": job("", backoffLimit=-1)},
        permanent={"a Job that the API server refuses"},
        limit_s=40,
    )


async def test_job_metrics_keep_every_rule(api: Api, caches: Informers, namespace: str) -> None:
    async with asyncio.TaskGroup() as group:
        for rule in metrics.RULES.keys() - ALONE:
            group.create_task(metrics.check(rule, case(api, caches, namespace)))


@pytest.mark.sampled("closed, it leaves nothing behind")
@pytest.mark.parametrize("rule", sorted(ALONE))
async def test_a_job_metric_leaves_nothing_behind(rule: str, api: Api, caches: Informers, namespace: str) -> None:
    await asyncio.gather(*(api.list(JOB, namespace) for _ in range(10)))  # the connections are the cluster's, and stay
    await metrics.check(rule, case(api, caches, namespace))


@pytest.mark.parametrize(
    ("asked", "phase", "words"),
    [
        (job("echo fine"), AnalysisPhase.SUCCESSFUL, ""),
        (job("echo no route to shop; exit 4"), AnalysisPhase.FAILED, "exit code 4"),
        (job("", does={"test.bluegreen.dev/fate": "image-pull"}), AnalysisPhase.INCONCLUSIVE, "cannot be pulled"),
    ],
)
async def test_a_job_is_judged_as_argo_judges_it(
    asked: dict[str, Any],
    phase: AnalysisPhase,
    words: str,
    api: Api,
    caches: Informers,
    namespace: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(completion, "IMAGE_S", 0)
    result = await JobMetric(api, caches, rollout_in(namespace)).measure(asked)
    found, why = judged(result, failure=JobMetric.FAILURE_CONDITION)
    assert found is phase
    assert words in why


@pytest.mark.recent  # the Job controller of 1.22.4 sometimes misses a deadline
async def test_the_result_has_the_exit_code_and_a_failed_job_fails(api: Api, caches: Informers, namespace: str) -> None:
    queries = (
        job("true"),
        job("""echo '{"exitCode": 7}'"""),
        job("""echo '{"exitCode": 0, "succeeded": true, "failed": false}'; exit 4"""),
        job(SLEEPS, activeDeadlineSeconds=2),
    )
    results = await asyncio.gather(*map(JobMetric(api, caches, rollout_in(namespace)).measure, queries))
    assert [result["exitCode"] for result in results[:3]] == [0, 7, 4]
    assert results[3]["exitCode"] is None
    assert [judged(result, "result.exitCode == 0")[0] for result in results[:3]] == ["Successful", "Failed", "Failed"]
    assert [judged(result, "true")[0] for result in results[:3]] == ["Successful", "Successful", "Failed"]
    assert judged(results[3], "true")[0] is AnalysisPhase.FAILED


@pytest.mark.recent  # the Job controller of 1.22.4 sometimes misses a deadline
async def test_a_job_that_runs_into_its_deadline_fails_and_keeps_its_log(
    api: Api, caches: Informers, namespace: str
) -> None:
    """One pod stops at once, and the other ignores SIGTERM for longer than a measurement may take."""
    quick = job(f"echo waiting for shop; {SLEEPS}", activeDeadlineSeconds=8)
    slow = job("echo waiting for shop; sleep 600", activeDeadlineSeconds=8)
    slow["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 100
    async with asyncio.timeout(JobMetric.takes_s(slow)):
        results = await asyncio.gather(*map(JobMetric(api, caches, rollout_in(namespace)).measure, (quick, slow)))
    for result in results:
        assert judged(result, failure=JobMetric.FAILURE_CONDITION)[0] is AnalysisPhase.FAILED
        assert result["why"] == "the Job did not finish within 8 s (activeDeadlineSeconds)"
        assert result["log"] == "waiting for shop"


async def test_load_is_sent_from_inside_and_judged(api: Api, caches: Informers, namespace: str) -> None:
    """By the very load provider, in a Job beside the Service."""

    async def hello(request: web.Request) -> web.Response:
        return web.Response(status=503 if request.path == "/bad" else 200)

    app = web.Application()
    app.router.add_get("/{path:.*}", hello)
    runner = web.AppRunner(app)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        query = json.dumps({"rate": 20, "duration": "500ms", "paths": [{"path": "/"}, {"path": "/bad"}], "seed": 1})
        result = await JobMetric(api, caches, rollout_in(namespace)).measure(
            job(f"exec python -m bluegreen.metrics.load {url} '{query}'")
        )
    finally:
        await runner.cleanup()
    assert result["count"] == 10
    assert 0 < result["success"] < 1
    assert judged(result, "result.success >= 0.99")[0] is AnalysisPhase.FAILED
    assert judged(result, "result.success > 0 && result.p99 < 5000")[0] is AnalysisPhase.SUCCESSFUL


async def test_where_there_is_no_cluster_a_query_is_checked_and_not_measured() -> None:
    nowhere = NoCluster(None)
    assert not nowhere.check(job("true"))
    assert [str(one) for one in nowhere.check({"spec": {"template": {"spec": {"containers": [1]}}}, "image": "x"})] == [
        "image: unknown field (valid fields: metadata, spec)",
        "spec.template.spec.containers.0: a container must be a mapping (give the container a name, image and command)",
    ]
    assert nowhere.takes_s(job("true", activeDeadlineSeconds=90)) == 150
    with pytest.raises(PermanentBackendError, match="needs a Kubernetes cluster"):
        await nowhere.measure(job("true"))


async def test_a_measurement_that_nobody_waits_for_leaves_no_job(api: Api, caches: Informers, namespace: str) -> None:
    measuring = asyncio.create_task(JobMetric(api, caches, rollout_in(namespace)).measure(job(SLEEPS)))
    await until(lambda: api.list(JOB, namespace), holds=lambda listing: listing[0])
    measuring.cancel()
    await asyncio.wait([measuring])
    left = [one for one in (await api.list(JOB, namespace))[0] if not one["metadata"].get("deletionTimestamp")]
    assert left == []


@pytest.mark.recent  # the condition DisruptionTarget needs 1.26
async def test_the_result_names_the_eviction_of_the_pod(api: Api, caches: Informers, namespace: str) -> None:
    query = job(SLEEPS)
    query["spec"]["template"]["metadata"]["finalizers"] = ["test.bluegreen.dev/keep"]  # the watcher cannot miss the pod

    async def running_pods() -> list[Any]:
        pods, _ = await api.list(POD, namespace, fields="status.phase=Running")
        return [pod["metadata"] for pod in pods]

    async with asyncio.TaskGroup() as group:
        measurement = group.create_task(JobMetric(api, caches, rollout_in(namespace)).measure(query))
        (pod,) = await until(running_pods, within_s=60)
        await api.evict(namespace, pod["name"], pod["uid"])
    await api.patch(POD, namespace, pod["name"], {"metadata": {"finalizers": None}})
    phase, why = judged(measurement.result(), failure=JobMetric.FAILURE_CONDITION)
    assert phase is AnalysisPhase.FAILED
    assert pod["name"] in why
    assert "EvictionByEvictionAPI" in why
