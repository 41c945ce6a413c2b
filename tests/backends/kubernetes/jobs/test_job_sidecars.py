"""The result of a Job whose pod has a sidecar. The test cluster runs no sidecars, so the pod's status is given here."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.jobs.completion import JobResult, JobWatcher

TIME = "2026-01-01T00:00:00Z"


class FinishedJob:
    """An API server with one finished Job. Its pod has the sidecar `proxy`, the init container `setup`, and `test`."""

    def __init__(self, condition: str, **codes: int) -> None:
        self._condition = {"type": condition, "status": "True", "lastTransitionTime": TIME}
        self._statuses = [{"name": name, "state": {"terminated": {"exitCode": code}}} for name, code in codes.items()]

    async def get(self, *_: Any) -> Any:
        status = {"startTime": TIME, "conditions": [self._condition]}
        return {"metadata": {"name": "smoke"}, "spec": {}, "status": status}

    def server_time_s(self) -> None:
        pass

    async def list(self, *_: Any, **__: Any) -> Any:
        spec = {
            "initContainers": [{"name": "proxy", "restartPolicy": "Always"}, {"name": "setup"}],
            "containers": [{"name": "test"}],
        }
        status = {"initContainerStatuses": self._statuses[:2], "containerStatuses": self._statuses[2:]}
        metadata = {"name": "smoke-1", "namespace": "shop", "creationTimestamp": TIME}
        return [{"metadata": metadata, "spec": spec, "status": status}], ""

    async def log(self, *_: Any, container: str, **__: Any) -> str:
        return f"{TIME} log of {container}"


async def result_of(api: Any) -> JobResult:
    result = await JobWatcher(api, api, "shop").result("smoke")
    assert result is not None
    return result


@pytest.mark.parametrize(
    ("condition", "codes", "expected"),
    [
        ("Complete", {"setup": 0, "test": 0}, (0, "", "log of test")),
        ("Failed", {"setup": 0, "test": 4}, (4, "container test ended with exit code 4", "log of test")),
        ("Failed", {"setup": 2}, (2, "init container setup ended with exit code 2", "log of setup")),
    ],
)
async def test_the_exit_of_a_sidecar_is_not_the_result_of_its_job(condition: str, codes: Any, expected: Any) -> None:
    result = await result_of(FinishedJob(condition, proxy=137, **codes))
    assert (result.exit_code, result.error, result.log) == expected
