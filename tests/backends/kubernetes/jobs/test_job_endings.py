"""The orders in which the versions of Kubernetes end a Job. A real cluster shows only one, and some only by chance."""

from datetime import UTC, datetime
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.jobs import completion
from bluegreen.backends.kubernetes.jobs.completion import JobResult, JobWatcher

LIMIT = "the Job did not finish within 20 s (activeDeadlineSeconds)"
TIME = "2026-01-01T00:00:00Z"
Step = tuple[dict[str, Any], list[Any]]
"""A Job's status and its pods."""


def pod(phase: str, state: Any, *, number: int = 1, deleted: bool = False, restarts: int = 0, log: str = "") -> Any:
    metadata = {"name": f"smoke-{number}", "namespace": "shop", "creationTimestamp": f"2026-01-01T00:00:0{number}Z"}
    container = {"name": "test", "image": "shop:v2", "state": state, "restartCount": restarts}
    return {
        "metadata": metadata | ({"deletionTimestamp": TIME} if deleted else {}),
        "spec": {"containers": [{"name": "test"}]},
        "status": {"phase": phase, "containerStatuses": [container]},
        "log": log or f"{TIME} log of pod {number}\n",
    }


def ended(*types: str, reason: str = "DeadlineExceeded", failed: int = 1) -> dict[str, Any]:
    conditions = [{"type": kind, "status": "True", "reason": reason, "lastTransitionTime": TIME} for kind in types]
    return {"conditions": conditions, "failed": failed}


class Cluster:
    """An API server with one Job, whose state the test sets."""

    def __init__(self) -> None:
        self.step: Step = {}, []
        self.patches: list[Any] = []
        self.started = datetime.now(UTC).isoformat()
        self.deadline_s = 20
        self.reads = 0

    async def get(self, *_: Any) -> Any:
        metadata = {"name": "smoke", "uid": "1", "resourceVersion": "1"}
        status = {"startTime": self.started, **self.step[0]}
        return {"metadata": metadata, "spec": {"activeDeadlineSeconds": self.deadline_s}, "status": status}

    def server_time_s(self) -> float | None:
        return None

    async def newer(self, *_: Any, **__: Any) -> None:
        pass

    async def patch(self, *arguments: Any) -> None:
        self.patches.append(arguments)

    async def list(self, kind: Any, *_: Any, **__: Any) -> Any:
        self.reads += 1
        return self.step[1] if kind.name == "Pod" else [], ""

    async def log(self, _namespace: str, name: str, **_: Any) -> str:
        for known in self.step[1]:
            if known["metadata"]["name"] == name:
                return known["log"]
        raise NotFound(name)


async def result_after(*steps: Step, fail_fast: bool = False) -> JobResult:
    """Check the Job once in each step. Only the last may have a result, and the watcher must not stop the Job."""
    cluster: Any = Cluster()
    watcher = JobWatcher(cluster, cluster, "shop", fail_fast=fail_fast)
    results = []
    for cluster.step in steps:
        results.append(await watcher.result("smoke"))
    assert results[:-1] == [None] * (len(steps) - 1)
    assert results[-1] is not None
    assert await watcher.result("smoke") == results[-1]
    assert not cluster.patches
    return results[-1]


RUNS = {"running": {}}
NEW: Step = {}, []
READY: Step = {"active": 1, "ready": 1}, [pod("Running", RUNS)]
REMOVED = pod("Failed", {"terminated": {"exitCode": 143}}, deleted=True, log="unable to retrieve container logs for x")
UNPULLED: Step = {"active": 1}, [pod("Pending", {"waiting": {"reason": "ErrImagePull"}})]
FAILED: Step = ended("Failed"), []


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([NEW, READY, (ended("FailureTarget"), []), (ended("FailureTarget", "Failed"), [])], id="1.31"),
        pytest.param([NEW, READY, (ended("FailureTarget"), [REMOVED]), (ended("Failed"), [REMOVED])], id="no log"),
        pytest.param([NEW, READY, ({"active": 1}, []), FAILED], id="the pod goes first"),
        pytest.param([NEW, ({"active": 1}, [pod("Running", RUNS)]), ({}, []), FAILED], id="1.22 has no ready count"),
        pytest.param([UNPULLED, READY, FAILED], id="the image came late"),
    ],
)
async def test_a_job_that_ran_until_its_deadline_has_failed_and_keeps_its_log(steps: list[Step]) -> None:
    result = await result_after(*steps)
    assert (result.prevented, result.error, result.log, result.exit_code) == (False, LIMIT, "log of pod 1", None)


async def test_a_pod_that_came_and_went_between_two_checks_has_run() -> None:
    result = await result_after(NEW, FAILED)
    assert (result.prevented, result.error) == (False, LIMIT)


async def test_a_job_that_failed_once_has_run_although_its_next_pod_cannot_start() -> None:
    first = pod("Failed", {"terminated": {"exitCode": 4}})
    second = pod("Pending", {"waiting": {"reason": "ErrImagePull"}}, number=2)
    result = await result_after(({}, [first]), ({}, [first, second]), (ended("Failed"), [first]))
    assert (result.prevented, result.log) == (False, "log of pod 1")


@pytest.mark.parametrize(
    ("steps", "cause"),
    [
        ([NEW, (ended("Failed", failed=0), [])], "no pod was created"),
        ([UNPULLED, ({"active": 1}, []), (ended("FailureTarget"), []), FAILED], "the image shop:v2 cannot be pulled"),
    ],
)
async def test_a_job_that_never_started_before_its_deadline_says_why(steps: list[Step], cause: str) -> None:
    result = await result_after(*steps)
    assert result.prevented
    assert result.error.startswith(f"{LIMIT}: {cause}")


async def test_a_measurement_does_not_wait_for_the_pod_to_stop() -> None:
    stopping = ended("FailureTarget"), [pod("Running", RUNS, deleted=True, log=f"{TIME} last words")]
    result = await result_after(READY, stopping, fail_fast=True)
    assert (result.prevented, result.error, result.log) == (False, LIMIT, "last words")


@pytest.mark.parametrize(("interim", "final"), [("FailureTarget", "Failed"), ("SuccessCriteriaMet", "Complete")])
async def test_a_job_whose_result_is_decided_is_not_stuck(interim: str, final: str, monkeypatch: Any) -> None:
    monkeypatch.setattr(completion, "ROOM_S", 0)
    result = await result_after(READY, (ended(interim), []), (ended(interim, final), []))
    assert (result.prevented, bool(result.error)) == (False, final == "Failed")


async def test_a_restarted_container_is_reported_after_its_pod_is_deleted_at_the_backoff_limit() -> None:
    crashed = {}, [pod("Running", {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}, restarts=2)]
    result = await result_after(crashed, (ended("Failed", reason="BackoffLimitExceeded"), []))
    assert result.error == "container test ended with exit code 137 (OOMKilled), restart count 2"
    assert (result.prevented, result.log, result.exit_code) == (False, "log of pod 1", 137)


@pytest.mark.parametrize("reason", ["BackoffLimitExceeded", "PodFailurePolicy"])
async def test_the_pod_that_failed_is_reported_and_not_one_that_was_deleted_because_of_it(reason: str) -> None:
    pods = [pod("Failed", {"terminated": {"exitCode": 4}}), pod("Running", RUNS, number=2, deleted=True)]
    result = await result_after((ended("FailureTarget", reason=reason), pods), fail_fast=True)
    assert (result.exit_code, result.log) == (4, "log of pod 1")


async def test_a_completed_job_never_has_the_log_of_an_earlier_pod() -> None:
    result = await result_after(READY, (ended("Complete"), []))
    assert (result.error, result.log) == ("", "")


async def test_the_pod_of_a_running_job_is_not_read_long_before_its_deadline() -> None:
    cluster: Any = Cluster()
    cluster.step = READY
    cluster.deadline_s = 600
    assert await JobWatcher(cluster, cluster, "shop").result("smoke") is None
    assert cluster.reads == 0
