"""Which pods count as exited, and how often. The states are those that a real kubelet reports."""

from copy import deepcopy
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.kinds import POD
from bluegreen.backends.kubernetes.workloads.pods import exit_counts
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import RevisionId
from tests.backends.kubernetes.workloads.test_containers import BACKS_OFF, INITIALIZING, PROBE, container, exited

EARLIER, UNREADY_AT, LATER = "2026-01-01T00:00:00Z", "2026-01-01T01:00:00Z", "2026-01-01T01:00:10Z"
LONG_RUN = {"startedAt": EARLIER, "finishedAt": UNREADY_AT}
SHORT_RUN = {"startedAt": UNREADY_AT, "finishedAt": LATER}
CRASHED = container("shop", exited(1))
SERVES = container("shop", {"running": {"startedAt": EARLIER}}, ready=True)
WAITS = container("shop", INITIALIZING)


def running(since: str) -> Any:
    return {"running": {"startedAt": since}}


def waiting(reason: str) -> Any:
    return {"waiting": {"reason": reason}}


def pod(*containers: Any, init: Any = (), phase: str = "Running", condition: str = "", **metadata: str) -> Any:
    """Return a pod whose containers have not all been ready since `UNREADY_AT`."""
    conditions = [{"type": "ContainersReady", "status": "False", "lastTransitionTime": UNREADY_AT}]
    return {
        "metadata": {"name": "p", "ownerReferences": [{"uid": "set", "controller": True}], **metadata},
        "spec": {"containers": [spec for spec, _ in containers], "initContainers": [spec for spec, _ in init]},
        "status": {
            "phase": phase,
            "conditions": conditions + ([{"type": condition, "status": "True"}] if condition else []),
            "containerStatuses": [status for _, status in containers],
            "initContainerStatuses": [status for _, status in init],
        },
    }


def counts(*pods: Any, replicas: int = 2, available: int = 0) -> list[int]:
    """Return the exits of each exited pod, which must be the same in the controller's cache."""
    body = {"metadata": {"uid": "set"}, "spec": {"replicas": replicas}, "status": {"availableReplicas": available}}
    replica_set = ReplicaSetRevision(RevisionId("a"), 1, "{}", body)
    found = exit_counts(replica_set, pods)
    assert found == exit_counts(replica_set, [CachedObject.of(POD, deepcopy(one), None).body for one in pods])
    return found


def test_each_crash_of_a_loop_counts_once_through_all_its_states() -> None:
    loop = [
        (container("shop", exited(1)), 1),
        (container("shop", {"waiting": {}}, exited(1), restarts=1), 1),
        (container("shop", running(UNREADY_AT), exited(1), restarts=1), 1),
        (container("shop", exited(1), exited(1), restarts=1), 2),
        (container("shop", BACKS_OFF, exited(1), restarts=1), 2),
        (container("shop", waiting("ImagePullBackOff"), exited(1), restarts=1), 2),
        (container("shop", running(LATER), exited(1), restarts=2), 2),
        (container("shop", BACKS_OFF, exited(1), restarts=2), 3),
    ]
    assert [counts(pod(state)) for state, _ in loop] == [[exits] for _, exits in loop]


EXITED = {
    "exit code 0": pod(container("shop", exited(0, "Completed"))),
    "out of memory": pod(container("shop", exited(137, "OOMKilled", **LONG_RUN), livenessProbe=PROBE)),
    "an error despite a probe": pod(container("shop", exited(1, **LONG_RUN), livenessProbe=PROBE)),
    "too soon for the probe": pod(container("shop", exited(137, **SHORT_RUN), livenessProbe=PROBE)),
    "no such command": pod(container("shop", waiting("RunContainerError"), exited(128, "StartError"))),
    "a second container": pod(SERVES, container("proxy", exited(1))),
    "a sidecar": pod(SERVES, init=[container("proxy", exited(0, "Completed"), restartPolicy="Always")]),
    "an init container": pod(WAITS, init=[container("setup", exited(1))], phase="Pending"),
    "beside an old restart": pod(CRASHED, container("proxy", running(EARLIER), exited(1), restarts=4, ready=True)),
    "after old retries of an init container": pod(
        CRASHED, init=[container("setup", exited(0, "Completed", **LONG_RUN), exited(1), restarts=3, ready=True)]
    ),
}
NOT_EXITED = {
    "starting": pod(container("shop", running(LATER))),
    "ready again": pod(container("shop", running(LATER), exited(1), restarts=1, ready=True)),
    "unready long after a restart": pod(container("shop", running(EARLIER), exited(1), restarts=1)),
    "liveness probe": pod(container("shop", BACKS_OFF, exited(137, **LONG_RUN), restarts=2, livenessProbe=PROBE)),
    "startup probe": pod(container("shop", exited(0, "Completed", **LONG_RUN), startupProbe=PROBE)),
    "restarted for a probe": pod(
        container("shop", running(LATER), exited(143, **LONG_RUN), restarts=1, livenessProbe=PROBE)
    ),
    "image pull": pod(container("shop", waiting("ErrImagePull")), phase="Pending"),
    "deleted": pod(CRASHED, deletionTimestamp=LATER),
    "evicted by the kubelet": pod(container("shop", exited(137)), phase="Failed"),
    "about to be evicted": pod(container("shop", exited(143)), condition="DisruptionTarget"),
    "node rebooted": pod(container("shop", running(LATER), exited(255, "Unknown"), restarts=1)),
    "lost by the runtime": pod(container("shop", exited(137, "ContainerStatusUnknown"), restarts=1)),
    "init container completed": pod(WAITS, init=[container("setup", exited(0, "Completed"), exited(1), restarts=1)]),
    "sidecar recovered": pod(
        container("shop", running(LATER)),
        init=[container("proxy", running(LATER), exited(1), restarts=1, ready=True, restartPolicy="Always")],
    ),
    "not scheduled": pod() | {"status": {}},
}


@pytest.mark.parametrize("case", EXITED)
def test_a_pod_has_exited_if_any_container_has_failed_by_itself(case: str) -> None:
    assert counts(EXITED[case]) == [1]


@pytest.mark.parametrize("case", NOT_EXITED)
def test_other_pods_have_not_exited(case: str) -> None:
    assert counts(NOT_EXITED[case]) == []


def test_the_count_keeps_growing_when_another_container_crashes_next() -> None:
    retried = container("setup", exited(0, "Completed", **SHORT_RUN), exited(1), restarts=2, ready=True)
    assert counts(pod(WAITS, init=[container("setup", BACKS_OFF, exited(1), restarts=1)])) == [2]
    assert counts(pod(CRASHED, init=[retried])) == [3]
    recovered = container("shop", running(LATER), exited(1), restarts=1, ready=True)
    assert counts(pod(recovered, container("proxy", exited(1)), init=[retried])) == [4]


@pytest.mark.parametrize(("replicas", "available", "exited_pods"), [(2, 0, 2), (2, 1, 1), (2, 2, 0), (1, 0, 1)])
def test_no_more_pods_have_exited_than_the_replicaset_lacks(replicas: int, available: int, exited_pods: int) -> None:
    assert counts(pod(CRASHED), pod(CRASHED), replicas=replicas, available=available) == [1] * exited_pods


@pytest.mark.parametrize(
    ("body", "is_heard"),
    [
        (pod(CRASHED), True),
        (pod(container("shop", running(LATER), exited(0, "Completed"), restarts=1)), True),
        (pod(SERVES, init=[container("setup", exited(0, "Completed"))]), False),
    ],
)
def test_the_controller_hears_of_a_pod_only_once_it_has_crashed(body: Any, is_heard: bool) -> None:
    heard = []
    informer = Informer(POD, lambda *change: heard.append(change))
    informer.changed("MODIFIED", informer.kept(body), "1")
    assert bool(heard) == is_heard


@pytest.mark.parametrize(
    ("status", "since", "expected"), [("False", EARLIER, []), ("True", UNREADY_AT, []), ("True", EARLIER, [1])]
)
def test_a_container_that_was_stopped_with_its_sandbox_has_not_exited(status, since, expected) -> None:
    stopped = pod(container("shop", exited(143, **LONG_RUN)))
    sandbox = {"type": "PodReadyToStartContainers", "status": status, "lastTransitionTime": since}
    stopped["status"]["conditions"].append(sandbox)
    assert counts(stopped) == expected


def test_a_setup_container_that_completes_again_is_no_exit() -> None:
    again = container("setup", exited(0, "Completed", startedAt=LATER), restarts=1, ready=True)
    assert counts(pod(CRASHED, init=[again])) == [1]


@pytest.mark.parametrize("reason", ["ContainerCreating", "PodInitializing"])
def test_a_container_that_the_runtime_has_lost_does_not_revive_an_old_crash(reason: str) -> None:
    assert counts(pod(container("shop", waiting(reason), exited(1), restarts=1))) == []
