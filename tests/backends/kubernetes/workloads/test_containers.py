"""Which container fails and why, and whose log is read. The states are those that a real kubelet reports."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.kinds import POD
from bluegreen.backends.kubernetes.workloads.containers import RECOVERED_S
from bluegreen.backends.kubernetes.workloads.pod_logs import DEFAULT_CONTAINER, read_log, shown_containers
from bluegreen.backends.kubernetes.workloads.pods import unready_reasons

TIME = "2026-01-01T00:00:00Z"
RUNS = {"running": {}}
BACKS_OFF = {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 10s restarting failed container"}}
INITIALIZING = {"waiting": {"reason": "PodInitializing"}}
PROBE = {"tcpSocket": {"port": 80}}


def exited(code: int, reason: str = "Error", **more: str) -> Any:
    return {"terminated": {"exitCode": code, "reason": reason, **more}}


def container(
    name: str, state: Any = RUNS, last: Any = None, *, restarts: int = 0, ready: bool = False, **spec: Any
) -> Any:
    status = {"name": name, "state": state, "lastState": last or {}, "restartCount": restarts, "ready": ready}
    return {"name": name, "image": f"{name}:v2", **spec}, status


def pod(*containers: Any, init: Any = (), default: str = "", ready_at: str = "", phase: str = "") -> Any:
    """Return a pod as the controller's cache has it."""
    body = {
        "metadata": {"name": "p", "namespace": "n", "annotations": {DEFAULT_CONTAINER: default} if default else {}},
        "spec": {"containers": [spec for spec, _ in containers], "initContainers": [spec for spec, _ in init]},
        "status": {
            "phase": phase,
            "conditions": [{"type": "Ready", "status": str(bool(ready_at)), "lastTransitionTime": ready_at}],
            "containerStatuses": [status for _, status in containers],
            "initContainerStatuses": [status for _, status in init],
        },
    }
    return CachedObject.of(POD, body, None).body


SHOP = container("shop", ready=True)
PROXY = container("proxy", ready=True)
WAITS = container("shop", INITIALIZING)
LONG_AGO = (datetime.now(UTC) - timedelta(seconds=RECOVERED_S)).isoformat()
NO_COMMAND = 'runc create failed: unable to start container process: exec: "/nope": no such file: unknown'


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (pod(SHOP, init=[container("proxy", restartPolicy="Always")]), "sidecar proxy is running but not ready"),
        (
            pod(WAITS, init=[container("setup", BACKS_OFF, exited(3), restarts=2)]),
            "init container setup is crashing (exit code 3, Error), restart count 2",
        ),
        (
            pod(container("shop"), init=[container("setup", exited(0, "Completed"), exited(3), restarts=1)]),
            "container shop is running but not ready",
        ),
        (
            pod(PROXY, container("shop", {"waiting": {"reason": "ImagePullBackOff"}})),
            "image shop:v2 cannot be pulled (ErrImagePull) for container shop",
        ),
        (
            pod(container("shop", BACKS_OFF, exited(128, "StartError", message=NO_COMMAND))),
            'container shop is crashing (exit code 128, StartError, exec: "/nope": no such file)',
        ),
        (
            pod(container("shop", {"running": {"startedAt": LONG_AGO}}, exited(1), restarts=1)),
            "container shop is running but not ready, restart count 1",
        ),
    ],
)
def test_the_reason_names_the_container_the_cause_and_the_restart_count(body: Any, reason: str) -> None:
    assert unready_reasons([body], {}) == (f"1 pod: {reason}",)


@pytest.mark.parametrize(
    ("end", "spec", "cause"),
    [
        (exited(0, "Completed"), {"livenessProbe": PROBE}, "its livenessProbe failed (exit code 0, Completed)"),
        (exited(137), {"startupProbe": PROBE}, "its startupProbe failed (exit code 137, Error)"),
        (exited(137, "OOMKilled"), {"livenessProbe": PROBE}, "is crashing (exit code 137, OOMKilled)"),
        (exited(1), {"livenessProbe": PROBE}, "is crashing (exit code 1, Error)"),
        (exited(0, "Completed"), {}, "keeps exiting (exit code 0, Completed)"),
    ],
)
def test_the_reason_is_the_same_in_each_state_of_a_crash_loop(end: Any, spec: Any, cause: str) -> None:
    pods = [pod(container("shop", state, end, restarts=3, **spec)) for state in (end, BACKS_OFF, RUNS)]
    (reason,) = unready_reasons(pods, {})
    assert reason.startswith("3 pods: container shop ")
    assert reason.endswith(f"{cause}, restart count 3")


@pytest.mark.parametrize("reason", ["RegistryUnavailable", "SignatureValidationFailed"])
def test_the_reason_is_the_same_in_each_state_of_a_failing_pull(reason: str) -> None:
    pods = [pod(container("shop", {"waiting": {"reason": each}})) for each in (reason, "ImagePullBackOff")]
    assert unready_reasons(pods, {}) == ("2 pods: image shop:v2 cannot be pulled (ErrImagePull) for container shop",)


@pytest.mark.parametrize("reason", ["CreateContainerConfigError", "CreateContainerError"])
def test_an_old_exit_does_not_hide_why_a_container_cannot_be_created(reason: str) -> None:
    body = pod(container("shop", {"waiting": {"reason": reason, "message": "no secret db"}}, exited(255)))
    assert unready_reasons([body], {}) == (f"1 pod: container shop cannot run: no secret db ({reason})",)


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        (
            'exec: "migrate --pw=hunter2": executable file not found in $PATH: unknown',
            'exec: "migrate …": executable file not found in $PATH',
        ),
        (
            'exec: "/migrate --pw=hunter2": stat /migrate --pw=hunter2: no such file or directory',
            'exec: "/migrate …": no such file or directory',
        ),
        ('exec: "PGPASSWORD=hunter2": permission denied', 'exec: "PGPASSWORD …": permission denied'),
        (r'exec: "migrate\n--pw=hunter2": permission denied', 'exec: "migrate …": permission denied'),
        (r'exec: "a{\"pw\": \"hunter2\"}": file name too long', 'exec: "a{ …"'),
        (r'"exec: \"migrate --pw=hunter2\": permission denied"', r'"exec: \"migrate …\": permission denied'),
        ("executable file `migrate hunter2` not found in $PATH", "executable file `migrate …`: not found in $PATH"),
        ("executable file `migrate` not found in $PATH", "executable file `migrate` not found in $PATH"),
    ],
)
def test_only_the_first_word_of_a_command_is_shown(message: str, shown: str) -> None:
    ended = pod(container("shop", exited(128, "StartError", message=message)))
    waits = pod(container("shop", {"waiting": {"reason": "RunContainerError", "message": message}}))
    assert unready_reasons([ended, waits], {}) == (
        f"1 pod: container shop cannot run: {shown} (RunContainerError)",
        f"1 pod: container shop is crashing (exit code 128, StartError, {shown})",
    )


@pytest.mark.parametrize(
    ("timing", "earliest_s"), [({}, 20), ({"initialDelaySeconds": 30, "periodSeconds": 5, "failureThreshold": 4}, 45)]
)
def test_a_probe_is_not_blamed_for_an_exit_before_it_could_fail(timing: Any, earliest_s: int) -> None:
    def is_blamed(run_s: int) -> bool:
        end = exited(0, "Completed", startedAt=TIME, finishedAt=f"2026-01-01T00:00:{run_s}Z")
        return "livenessProbe" in unready_reasons([pod(container("shop", end, livenessProbe=PROBE | timing))], {})[0]

    assert (is_blamed(earliest_s - 1), is_blamed(earliest_s)) == (False, True)


def test_the_cache_keeps_only_the_timing_of_a_probe() -> None:
    probe = {"exec": {"command": ["check", "hunter2"]}, "periodSeconds": 5}
    (cached,) = pod(container("shop", startupProbe=probe))["spec"]["containers"]
    assert cached["startupProbe"] == {"periodSeconds": 5}


def test_a_sidecar_that_has_recovered_is_not_blamed_for_an_init_container_that_hangs() -> None:
    proxy = container("proxy", RUNS, exited(1), restarts=1, ready=True, restartPolicy="Always")
    body = pod(WAITS, init=[proxy, container("setup")], phase="Pending")
    body["metadata"]["creationTimestamp"] = LONG_AGO
    assert unready_reasons([body], {}) == ("1 pod: init container setup is still running",)


def test_a_pod_that_is_ready_again_is_reported_until_it_is_available() -> None:
    pods = [
        pod(container("shop", RUNS, exited(1), restarts=restarts, ready=True), ready_at=f"2026-01-01T00:00:0{second}Z")
        for second, restarts in ((3, 2), (1, 9), (2, 4))
    ]
    reason = "2 pods: container shop is crashing (exit code 1, Error), restart count 4"
    assert unready_reasons(pods, {"availableReplicas": 1}) == (reason,)
    assert unready_reasons(pods, {"availableReplicas": 3}) == ()


@pytest.mark.parametrize(
    ("body", "shown"),
    [
        (pod(PROXY, SHOP), ["proxy"]),
        (pod(PROXY, SHOP, default="shop"), ["shop"]),
        (pod(PROXY, SHOP, default="typo"), ["proxy"]),
        (pod(PROXY, container("shop", BACKS_OFF, exited(1))), ["shop"]),
        (pod(container("proxy"), SHOP, default="shop"), ["shop", "proxy"]),
        (pod(SHOP, container("proxy", RUNS, exited(1), ready=True)), ["shop", "proxy"]),
        (pod(WAITS, init=[container("setup", BACKS_OFF, exited(3))]), ["setup"]),
        (pod(WAITS, init=[container("setup")], default="shop"), ["setup"]),
    ],
)
def test_the_logs_are_those_of_the_failing_and_the_default_container(body: Any, shown: list[str]) -> None:
    assert shown_containers(body) == shown


@pytest.mark.parametrize(
    ("current", "expected"), [(f"{TIME} new\n", "new"), ("", "old"), ("unable to retrieve container logs", "old")]
)
async def test_the_previous_run_is_read_if_the_current_one_has_no_log(current: str, expected: str) -> None:
    class Kubelet:
        async def log(self, *_: str, previous: str = "", **__: Any) -> str:
            return f"{TIME} old\n" if previous else current

    api: Any = Kubelet()
    entries = await read_log(api, pod(container("shop", RUNS, exited(1), restarts=1)), "shop", 10)
    assert [text for _, text in entries] == [expected]


@pytest.mark.parametrize(("code", "cause"), [(1, "Error"), (0, "Completed"), (137, "OOMKilled")])
def test_the_termination_message_of_a_program_is_not_quoted(code: int, cause: str) -> None:
    end = exited(code, cause, message="cannot log in with hunter2")
    (reason,) = unready_reasons([pod(container("shop", state, end)) for state in (end, BACKS_OFF)], {})
    assert f"exit code {code}, {cause}" in reason
    assert "hunter2" not in reason
