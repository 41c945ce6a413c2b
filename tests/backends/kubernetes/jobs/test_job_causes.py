"""Which container a Job's result blames, and whether the Job has run. The states are those of a real kubelet."""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from bluegreen.backends.kubernetes.jobs import completion
from bluegreen.backends.kubernetes.jobs.completion import JobResult, JobWatcher
from bluegreen.backends.kubernetes.workloads.pod_logs import DEFAULT_CONTAINER
from bluegreen.backends.kubernetes.workloads.pods import NOT_CREATED
from tests.backends.kubernetes.jobs.test_job_endings import FAILED, LIMIT, RUNS, TIME, Cluster, Step, ended
from tests.backends.kubernetes.workloads.test_containers import BACKS_OFF, INITIALIZING, exited

BACKOFF = ended("Failed", reason="BackoffLimitExceeded")
NOT_FOUND = exited(137, "ContainerStatusUnknown")


def waits(reason: str, message: str = "") -> Any:
    return {"waiting": {"reason": reason, "message": message}}


def container(name: str, state: Any, last: Any = None, **more: Any) -> Any:
    restarts = 1 if last else 0
    return {"name": name, "image": "shop:v2", "state": state, "lastState": last or {}, "restartCount": restarts, **more}


def pod(phase: str, *containers: Any, init: Any = (), deleted: bool = False, **status: Any) -> Any:
    """Return a pod whose default container is `test`. An init container named `proxy` is a sidecar."""
    metadata = {"name": "p", "namespace": "shop", "creationTimestamp": TIME, "annotations": {DEFAULT_CONTAINER: "test"}}
    setups = [{"name": one["name"], "restartPolicy": "Always" if one["name"] == "proxy" else None} for one in init]
    return {
        "metadata": metadata | ({"deletionTimestamp": TIME} if deleted else {}),
        "spec": {"containers": [{"name": one["name"]} for one in containers], "initContainers": setups},
        "status": {"phase": phase, "containerStatuses": containers, "initContainerStatuses": init, **status},
    }


class Node(Cluster):
    """A cluster in which a container logs its name, unless its status is `silent`, or its node `hangs`."""

    async def log(self, _namespace: str, _name: str, *, container: str = "", previous: str = "", **_: Any) -> str:
        for known in self.step[1]:
            if known["status"].get("hangs"):
                await asyncio.Event().wait()
            for status in (*known["status"]["containerStatuses"], *known["status"]["initContainerStatuses"]):
                if status["name"] == container and (previous or not status.get("silent")):
                    return f"{TIME} {'previous ' if previous else ''}{container}\n"
        return ""


async def result_after(*steps: Step, took_s: int = 20) -> JobResult:
    """Check a Job with a deadline of 20 seconds once in each step. `ended` gives it the end time `TIME`."""
    node: Any = Node()
    node.started = (datetime.fromisoformat(TIME) - timedelta(seconds=took_s)).isoformat()
    watcher = JobWatcher(node, node, "shop")
    results = [await watcher.result("smoke") for node.step in steps]
    assert results[-1] is not None
    assert await watcher.result("smoke") == results[-1]
    return results[-1]


WAITS = container("test", INITIALIZING)
CREATING: Step = {}, [pod("Pending", container("test", waits("ContainerCreating")))]
RUNNING: Step = {"ready": 1}, [pod("Running", container("test", RUNS))]


async def test_a_completed_job_never_has_the_log_of_a_failed_run() -> None:
    succeeded = pod("Succeeded", container("test", exited(0), exited(1), silent=True))
    result = await result_after((ended("Complete"), [succeeded]))
    assert (result.exit_code, result.log) == (0, "")


@pytest.mark.parametrize("reason", ["ImagePullBackOff", "RegistryUnavailable", "SignatureValidationFailed"])
@pytest.mark.parametrize(("end", "took_s"), [(FAILED[0], 20), (BACKOFF, 20), (BACKOFF, 5)])
async def test_a_job_that_ends_without_its_image_could_not_start(reason: str, end: Any, took_s: int) -> None:
    result = await result_after(({}, [pod("Pending", container("test", waits(reason)))]), (end, []), took_s=took_s)
    assert (result.prevented, result.error.startswith(LIMIT)) == (True, took_s == 20)


@pytest.mark.parametrize("reason", ["RunContainerError", "CrashLoopBackOff"])
async def test_a_sidecar_with_a_wrong_command_fails_its_job_and_shows_no_argument(reason: str) -> None:
    message = 'exec: "proxy --password=hunter2": permission denied'
    proxy = container("proxy", waits(reason, message), exited(128, "StartError", message=message))
    result = await result_after(({}, [pod("Pending", WAITS, init=[proxy])]), FAILED)
    cause = 'sidecar proxy ended with exit code 128 (StartError: exec: "proxy …": permission denied), restart count 1'
    assert (result.prevented, result.error) == (False, f"{LIMIT}: {cause}")


async def test_a_container_that_is_killed_first_at_the_deadline_does_not_replace_the_log() -> None:
    running = pod("Running", container("proxy", RUNS), container("test", RUNS))
    stopping = pod("Running", container("proxy", exited(143)), container("test", RUNS), deleted=True)
    result = await result_after(({}, [running]), (ended("FailureTarget"), [stopping]), FAILED)
    assert (result.error, result.log) == (LIMIT, "test")


@pytest.mark.parametrize(
    ("seen", "last"),
    [(RUNNING, exited(3)), (({}, [pod("Running", container("test", BACKS_OFF, exited(3)))]), NOT_FOUND)],
)
async def test_the_failed_run_is_reported_and_not_the_one_killed_at_the_backoff_limit(seen: Step, last: Any) -> None:
    killed = pod("Failed", container("test", exited(137), last), deleted=True)
    result = await result_after(seen, (BACKOFF, [killed]))
    assert (result.exit_code, result.log) == (3, "previous test")


@pytest.mark.parametrize("last", [None, NOT_FOUND])
async def test_a_container_that_was_only_killed_has_no_exit_code(last: Any) -> None:
    killed = pod("Failed", container("test", exited(137), last), deleted=True)
    result = await result_after(RUNNING, (BACKOFF, [killed]))
    assert (result.prevented, result.exit_code, result.log) == (False, None, "test")


@pytest.mark.parametrize("end", [FAILED[0], BACKOFF])
async def test_a_node_that_does_not_answer_does_not_delay_a_failure(end: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(completion, "POLL_S", 0.05)
    async with asyncio.timeout(10):
        result = await result_after(RUNNING, (end, [pod("Failed", container("test", exited(3)), hangs=True)]))
    assert result.log == "test"


@pytest.mark.parametrize(
    ("init", "cause", "log"),
    [
        ([container("proxy", RUNS, started=False)], "sidecar proxy has not passed its startupProbe", "proxy"),
        (
            [container("proxy", RUNS, exited(1), started=True), container("setup", RUNS)],
            "init container setup is still running",
            "setup",
        ),
    ],
)
async def test_the_container_that_the_pod_waits_for_is_blamed(init: Any, cause: str, log: str) -> None:
    result = await result_after(({}, [pod("Pending", WAITS, init=init)]), FAILED)
    assert (result.prevented, result.error, result.log) == (False, f"{LIMIT}: {cause}", log)


async def test_an_old_exit_does_not_hide_a_missing_secret() -> None:
    stuck = container("test", waits("CreateContainerConfigError", "no secret db"), exited(255))
    result = await result_after(({}, [pod("Running", stuck)]), FAILED)
    assert (result.prevented, result.error) == (False, f"{LIMIT}: the container test cannot be created: no secret db")


async def test_an_eviction_is_reported_with_its_message() -> None:
    evicted = pod("Failed", container("test", NOT_FOUND), reason="Evicted", message="low on ephemeral-storage")
    result = await result_after((BACKOFF, [evicted]))
    assert result.error.endswith("Evicted: low on ephemeral-storage")


@pytest.mark.parametrize("pods", [[], [pod("Failed", container("test", NOT_FOUND), deleted=True)]])
async def test_a_job_whose_containers_are_not_created_at_the_deadline_could_not_start(pods: Any) -> None:
    result = await result_after(CREATING, (FAILED[0], pods))
    assert (result.prevented, result.error) == (True, f"{LIMIT}: {NOT_CREATED}")


def failed_in(seconds: int) -> Step:
    at = (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()
    return {"conditions": [FAILED[0]["conditions"][0] | {"lastTransitionTime": at}]}, []


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([CREATING, (FAILED[0], [pod("Running", container("test", RUNS), deleted=True)])], id="late start"),
        pytest.param([CREATING, (BACKOFF, [pod("Failed", container("test", exited(3)))])], id="late failure"),
        pytest.param([CREATING, failed_in(86400)], id="not seen for long"),
        pytest.param([CREATING, (ended("Failed", failed=2), [])], id="an earlier pod"),
        pytest.param([({}, [pod("Pending", WAITS, init=[container("setup", exited(0))])]), FAILED], id="init ran"),
        pytest.param([({}, [pod("Pending", WAITS, containerStatuses=())]), FAILED], id="the node reports nothing"),
    ],
)
async def test_a_job_that_may_have_run_has_failed(steps: list[Step]) -> None:
    result = await result_after(*steps)
    assert (result.prevented, bool(result.error)) == (False, True)


async def test_a_pod_that_the_kubelet_rejects_could_not_start() -> None:
    rejected = pod("Failed", reason="OutOfcpu", message="Pod was rejected: Node didn't have enough resource: cpu")
    rejected["spec"]["containers"] = [{"name": "test"}]
    result = await result_after((BACKOFF, [rejected]), took_s=1)
    assert (result.prevented, "OutOfcpu" in result.error) == (True, True)


async def test_a_completed_job_never_has_the_log_of_a_failed_pod() -> None:
    result = await result_after((ended("Complete"), [pod("Failed", container("test", exited(1)))]))
    assert (result.exit_code, result.log) == (0, "")


async def test_the_last_sight_of_a_pod_is_timed_by_the_clusters_clock(monkeypatch) -> None:
    monkeypatch.setattr(Node, "server_time_s", lambda _: datetime.fromisoformat(TIME).timestamp() - 1)
    monkeypatch.setattr(completion.time, "time", lambda: 1.0)
    assert (await result_after(CREATING, FAILED)).prevented


def preempted(status: str = "True") -> Any:
    condition = {"type": "DisruptionTarget", "status": status, "reason": "PreemptionByScheduler"}
    return pod("Running", container("test", RUNS), deleted=True, conditions=[condition])


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([(BACKOFF, [preempted()])], id="terminating"),
        pytest.param([({}, [preempted()]), (BACKOFF, [])], id="gone"),
        pytest.param([({}, [preempted()]), FAILED], id="until the deadline"),
    ],
)
async def test_the_cause_of_a_pods_removal_is_reported(steps: list[Step]) -> None:
    result = await result_after(RUNNING, *steps)
    assert "PreemptionByScheduler" in result.error
    assert (result.prevented, result.exit_code) == (False, None)


@pytest.mark.parametrize("pods", [[], [preempted("False")]])
async def test_a_pod_that_was_removed_for_an_unknown_cause_may_have_been_evicted(pods: Any) -> None:
    result = await result_after(RUNNING, (BACKOFF, pods))
    assert "evicted or deleted" in result.error
    assert "PreemptionByScheduler" not in result.error


async def test_a_job_that_completes_after_an_eviction_has_succeeded() -> None:
    assert (await result_after(({}, [preempted()]), (ended("Complete"), []))).error == ""


def test_no_eviction_is_suspected_if_the_job_controller_deletes_a_crashing_pod() -> None:
    job = {"spec": {"template": {"spec": {"restartPolicy": "OnFailure"}}}}
    assert "evicted" not in completion._reason_of_job(job, BACKOFF["conditions"][0], [])
