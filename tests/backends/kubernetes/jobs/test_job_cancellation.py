"""A hook's Job counts as stopped only when its pods have ended."""

import asyncio
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import JOB
from bluegreen.backends.kubernetes.jobs import Jobs
from tests.backends.kubernetes.jobs.support import marking, rollout_in, times_run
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
