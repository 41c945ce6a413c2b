"""A hook's Job counts as stopped only when its pods have ended."""

import asyncio
from contextvars import copy_context
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, ServerFailure
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, JOB, POD
from bluegreen.backends.kubernetes.jobs import Jobs
from bluegreen.backends.kubernetes.jobs.completion import is_stuck, may_create_pods
from bluegreen.backends.kubernetes.jobs.running_pods import running_pods
from bluegreen.ports.incarnation import INCARNATION
from tests.backends.kubernetes.jobs.support import SLEEPS, marking, rollout_in, times_run
from tests.backends.kubernetes.jobs.test_job_endings import RUNS, TIME, Cluster, ended, pod
from tests.backends.kubernetes.jobs.test_jobs import KEY, hook
from tests.cluster.process import mentioned
from tests.support.engines import virtual
from tests.support.waiting import until

TERMINATING = pod("Running", RUNS, deleted=True)


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_pod_that_ignores_sigterm_is_gone_when_cancel_returns(
    api, caches, namespace: str, tmp_path: Path, is_deleted: bool
) -> None:
    began = tmp_path / "began"
    await Jobs(api, caches, rollout_in(namespace)).start(KEY, hook(marking(began, "sleep 600; true")))
    await until(lambda: times_run(began) and mentioned(str(began)))
    if is_deleted:
        (job,), _ = await api.list(JOB, namespace)
        await api.delete(JOB, namespace, job["metadata"]["name"])
    await Jobs(api, caches, rollout_in(namespace)).cancel(KEY)
    assert not mentioned(str(began))


class Ticking(Cluster):
    """A cluster whose clock starts 30 s before the grace period of `TERMINATING` ends."""

    def __init__(self) -> None:
        super().__init__()
        self.offset_s = datetime.fromisoformat(TIME).timestamp() - 30 - asyncio.get_running_loop().time()
        self.jobs = Jobs(self, self, rollout_in("shop"))

    def server_time_s(self) -> float:
        return self.offset_s + asyncio.get_running_loop().time()


@virtual
async def test_a_pod_on_a_lost_node_is_awaited_for_a_minute_after_its_grace_period() -> None:
    cluster = Ticking()
    cluster.step = ended("FailureTarget"), [TERMINATING]
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(cluster.jobs.cancel(KEY), 89)
    await asyncio.wait_for(cluster.jobs.cancel(KEY), 5)


@virtual
async def test_a_job_without_a_pod_is_awaited_until_it_can_create_none() -> None:
    cluster = Ticking()
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(cluster.jobs.cancel(KEY), 20)
    cluster.step = ended("Failed"), []
    await asyncio.wait_for(cluster.jobs.cancel(KEY), 5)


@virtual
async def test_a_job_that_fails_before_its_pod_has_ended_has_no_result_yet() -> None:
    cluster = Ticking()
    cluster.step = ended("Failed"), [TERMINATING]
    assert await cluster.jobs.poll(KEY) is None
    cluster.step = ended("Failed"), []
    assert (await cluster.jobs.poll(KEY)).error


@virtual
async def test_an_account_without_access_to_jobs_confirms_a_cancellation_unless_a_pod_runs() -> None:
    class Restricted(Ticking):
        async def get(self, *_: Any) -> Any:
            raise Forbidden("may not get Jobs", remedy="allow it")

    cluster = Restricted()
    await cluster.jobs.cancel(KEY)
    cluster.step = {}, [pod("Running", RUNS)]
    with pytest.raises(Forbidden):
        await cluster.jobs.cancel(KEY)


@pytest.mark.real
@pytest.mark.cluster
async def test_an_orphaned_pod_gets_a_deadline(api, caches, namespace: str, tmp_path: Path) -> None:
    jobs = Jobs(api, caches, rollout_in(namespace))
    await jobs.start(KEY, hook(marking(tmp_path / "began", SLEEPS)))
    await until((tmp_path / "began").exists)
    (job,), _ = await api.list(JOB, namespace)
    await api.delete(JOB, namespace, job["metadata"]["name"], propagation="Orphan")
    await until(lambda: api.list(JOB, namespace), holds=lambda found: not found[0])
    (orphan,), _ = await api.list(POD, namespace)
    place = POD, namespace, orphan["metadata"]["name"]
    async with asyncio.TaskGroup() as group:
        group.create_task(jobs.cancel(KEY))
        await until(lambda: api.get(*place), holds=lambda found: found["spec"].get("activeDeadlineSeconds") == 1)
        await api.delete(*place)  # the test node does not enforce a pod's deadline


@pytest.mark.real
@pytest.mark.cluster
async def test_a_predecessors_job_that_awaits_a_node_is_stopped_first(api, caches, namespace: str) -> None:
    jobs = Jobs(api, caches, rollout_in(namespace))
    waiting = hook("true", does={"test.bluegreen.dev/fate": "unschedulable"})

    async def start(incarnation: str, declared: Any) -> None:
        INCARNATION.set(incarnation)
        await jobs.start(KEY, declared)

    await asyncio.create_task(start("old", waiting))
    await until(lambda: api.list(POD, namespace), holds=lambda found: any(map(is_stuck, found[0])))
    await asyncio.create_task(start("new", hook("true")))
    assert not await running_pods(api, namespace, "bluegreen.dev/incarnation=old")
    outside = Jobs(api, caches, rollout_in(namespace))
    await outside.start(KEY, hook("false"))
    assert not (await until(lambda: outside.poll(KEY))).error, "a caller outside the engine gets the latest run"
    assert len((await api.list(JOB, namespace))[0]) == 2


@pytest.mark.real
@pytest.mark.cluster
async def test_a_program_cancels_an_engines_job_that_is_not_in_the_journal(api, caches, namespace: str) -> None:
    engine = copy_context()
    engine.run(INCARNATION.set, "1")
    await asyncio.create_task(Jobs(api, caches, rollout_in(namespace)).start(KEY, hook(SLEEPS)), context=engine)
    await api.delete(CONFIG_MAP, namespace, "bluegreen.jobs-shop")
    await Jobs(api, caches, rollout_in(namespace)).cancel(KEY)
    (job,), _ = await api.list(JOB, namespace)
    assert not may_create_pods(job)


@pytest.mark.real
@pytest.mark.cluster
async def test_a_job_that_is_being_created_is_cancelled_too(api, caches, namespace: str, monkeypatch) -> None:
    create, requests = api.create, []

    async def arrive_late(*arguments: Any) -> Any:
        starting.cancel()
        await asyncio.wait([cancelling], timeout=1)
        return await create(*arguments)

    async def send(kind: Any, *arguments: Any) -> Any:
        requests.append(asyncio.create_task((arrive_late if kind == JOB else create)(kind, *arguments)))
        return await asyncio.shield(requests[-1])  # a request that was sent cannot be taken back

    async def cancel() -> None:
        await asyncio.wait([starting])
        await jobs.cancel(KEY)

    monkeypatch.setattr(api, "create", send)
    jobs = Jobs(api, caches, rollout_in(namespace))
    starting = asyncio.create_task(jobs.start(KEY, hook(SLEEPS)))
    cancelling = asyncio.create_task(cancel())
    await cancelling
    await asyncio.gather(*requests)
    (job,), _ = await api.list(JOB, namespace)
    assert not may_create_pods(job)


@pytest.mark.parametrize(("error", "wait_s"), [(ServerFailure("timed out"), 35), (Forbidden("no", remedy="allow"), 0)])
def test_a_job_that_may_have_been_requested_is_awaited_until_the_server_has_given_up(error, wait_s) -> None:
    class Failing(Ticking):
        async def get(self, *_: Any) -> Any:
            raise NotFound("not found")

        async def create(self, kind: Any, *_: Any) -> None:
            if kind == JOB:
                raise error

    @virtual
    async def scenario() -> None:
        cluster = Failing()
        with pytest.raises((TimeoutError, Forbidden)):
            await asyncio.wait_for(cluster.jobs.start(KEY, hook("true")), 0.5)
        began_s = cluster.server_time_s()
        await Jobs(cluster, cluster, rollout_in("shop")).cancel(KEY)
        assert cluster.server_time_s() - began_s == pytest.approx(wait_s, abs=1)

    scenario()
