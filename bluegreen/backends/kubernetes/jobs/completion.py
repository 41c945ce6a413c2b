"""Waits for a Kubernetes Job's result. If the Job's pod cannot start, reports why and stops the Job."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import JOB, POD, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.workloads.pods import stuck_reason
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.task_obstacles import report_obstacle

POLL_S: Final = 2.0
"""A Job is checked whenever it changes, and otherwise at this interval in seconds, because its pods may be stuck."""
STOPPED: Final = "bluegreen.dev/stopped"
"""The annotation that records why a Job was stopped."""
JOB_NAME: Final = "job-name"
"""The label on a Job's pods. Since Kubernetes 1.27 they also have `batch.kubernetes.io/job-name`."""
LOG_LINES = 20
LOG_CHARACTERS = 2000
"""The maximum number of lines and characters reported from the end of a Job's log."""
IMAGE_S = 60.0
"""Seconds to wait for an image pull or container creation to recover before the Job is stopped."""
ROOM_S = 300.0
"""Seconds to wait for a Job's pod to be created and scheduled, which may need a cluster scale-up."""
REPORT_S = 2.0
"""Seconds for which a Job's pod must be unable to start before the rollout's status says so."""
_EVENT: Final = Kind("v1", "Event", "events")
_IMAGE: Final = frozenset({"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"})
_POD_NAME: Final = re.compile(r'^.*?Error creating: (pods "[^"]*" is forbidden: )?')
_CONTAINER: Final = frozenset({"CreateContainerConfigError", "CreateContainerError", "RunContainerError"})


@frozen
class JobResult:
    """The result of a Job.

    `error` is empty on success, and `log` is the end of the newest pod's log. `prevented` is True if the Job could
    not run and was stopped. `exit_code` is 0 on success. Otherwise it is that of the container that failed in the
    newest pod, or None if there is no such container.
    """

    started_at: datetime
    finished_at: datetime
    error: str = ""
    prevented: bool = False
    log: str = ""
    exit_code: int | None = None


class JobWatcher:
    """Waits for Jobs in one namespace, by name."""

    def __init__(self, api: Api, caches: Informers, namespace: str) -> None:
        self._api = api
        self._caches = caches
        self._namespace = namespace
        self._stuck: dict[str, tuple[float, str]] = {}
        """For each Job whose pod cannot start: since when, and why."""

    async def result(self, name: str) -> JobResult | None:
        """Return a Job's result, or None if it does not finish within two seconds or the API server is unreachable.

        A Job whose pod is stuck for too long is stopped. Raises `NotFound` if the Job does not exist.
        """
        try:
            return await self._poll(name)
        except (PermanentBackendError, NotFound):
            raise
        except BackendError:
            await asyncio.sleep(POLL_S)
            return None

    async def stop(self, name: str, why: str) -> None:
        """Stop an unfinished Job. Its pods are deleted, but the Job is kept so that it is not started again.

        Raises `NotFound` if the Job does not exist.
        """
        while not _end_condition(job := await self._api.get(JOB, self._namespace, name)):
            if _stop_reason(job):  # already stopped: keep the original reason
                return
            metadata = {"resourceVersion": job["metadata"]["resourceVersion"], "annotations": {STOPPED: why}}
            change = {"metadata": metadata, "spec": {"activeDeadlineSeconds": 0}}
            with suppress(Conflict):
                await self._api.patch(JOB, self._namespace, name, change)
                return

    async def _poll(self, name: str) -> JobResult | None:
        job = await self._api.get(JOB, self._namespace, name)
        if not _end_condition(job):
            await self._wait_for_change(job)
            job = await self._api.get(JOB, self._namespace, name)
        if _end_condition(job):
            return await self._result(job)
        if why := await self._stuck_too_long(job):
            await self.stop(name, why)
        return None

    async def _wait_for_change(self, job: Object) -> None:
        name = job["metadata"]["name"]
        version = job["metadata"]["resourceVersion"]
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_S):
                try:
                    await self._caches.newer(JOB, self._namespace, version, name=name)
                except BackendError:  # Jobs cannot be watched, so poll
                    await asyncio.sleep(POLL_S)

    async def _stuck_too_long(self, job: Object) -> str:
        """Return the reason if the Job's pod has been unable to start for too long, so that the Job should be stopped.

        Return an empty string if the pod is running or may still start.
        """
        name = job["metadata"]["name"]
        now = asyncio.get_running_loop().time()
        why = ""
        grace_s = 0.0
        pod: Object | None = None
        if not job["spec"].get("suspend") and not job.get("status", {}).get("ready"):
            pod = await self._newest_pod(name)
            why, grace_s = _start_problem(pod) if pod else (await self._why_no_pod(job), ROOM_S)
        if not why:
            slow = stuck_reason(pod) if pod else ""  # it may still start, so the Job is not stopped
            report_obstacle(slow and f"Job {name} has not started: {slow}")
            self._stuck.pop(name, None)
            return ""
        since, _ = self._stuck.get(name, (now, why))
        self._stuck[name] = since, why
        if now - since >= REPORT_S:
            report_obstacle(f"Job {name} cannot start: {why}")
        return why if now - since >= grace_s else ""

    async def _why_no_pod(self, job: Object) -> str:
        """Return why the Job has no pod. Kubernetes reports that only in an Event, which the account may not read."""
        events: list[Object] = []
        if job["metadata"]["name"] in self._stuck:  # every new Job is without a pod for a moment
            fields = f"involvedObject.uid={job['metadata']['uid']},reason=FailedCreate"
            with suppress(BackendError):
                events, _ = await self._api.list(_EVENT, self._namespace, fields=fields)
        newest = max(events, key=lambda event: str(event.get("lastTimestamp")), default={})
        why = _POD_NAME.sub("", newest.get("message", ""))
        return f"no pod was created: {why or 'run kubectl describe on the Job to see why'}"

    async def _result(self, job: Object) -> JobResult:
        name = job["metadata"]["name"]
        end = _end_condition(job)
        times = job["status"].get("startTime") or job["metadata"]["creationTimestamp"], end["lastTransitionTime"]
        started_at, finished_at = (datetime.fromisoformat(timestamp) for timestamp in times)
        pod = await self._newest_pod(name)
        container, why, code = _failed_container(pod) if pod else ("", "", None)
        log = await self._log(pod, container) if pod else ""
        _, problem = self._stuck.get(name, (0, ""))  # not removed: a repeated call must return the same result
        if end["type"] == "Complete":
            return JobResult(started_at, finished_at, log=log, exit_code=0)
        stopped = _stop_reason(job)  # Kubernetes 1.22 counts its deleted pods as failed, and gives that as the reason
        if not stopped and end.get("reason") != "DeadlineExceeded":
            why = why or f"{end.get('reason')}: {end.get('message')}"
            return JobResult(started_at, finished_at, why, log=log, exit_code=code)
        limit = f"the Job did not finish within {job['spec'].get('activeDeadlineSeconds')} s (activeDeadlineSeconds)"
        why = stopped or ": ".join(filter(None, (limit, problem)))
        return JobResult(started_at, finished_at, why, bool(stopped or problem), log, code)

    async def _newest_pod(self, job: str) -> Object | None:
        pods, _ = await self._api.list(POD, self._namespace, labels=f"{JOB_NAME}={job}")
        return max(pods, key=lambda pod: str(pod["metadata"]["creationTimestamp"]), default=None)

    async def _log(self, pod: Object, container: str) -> str:
        """Return the end of a container's log (by default the first container's), or "" if it cannot be read."""
        with suppress(BackendError):
            container = container or pod["spec"]["containers"][0]["name"]
            return await self._api.log(self._namespace, pod["metadata"]["name"], container=container, lines=LOG_LINES)
        return ""


def log_tail(text: str) -> str:
    """Return the last lines of a log, with unprintable characters replaced.

    If those lines exceed the size limit, their beginning is cut off at a word boundary and replaced with "… ". The cut
    could split a secret that contains spaces. The code that masks secrets therefore looks for the tail of a secret
    after a "… ".
    """
    plain = "".join(char if char.isprintable() or char in "\n\t" else "\ufffd" for char in text.replace("\r\n", "\n"))
    last = "\n".join(plain.strip().splitlines()[-LOG_LINES:])
    if len(last) <= LOG_CHARACTERS:
        return last
    rest = last[2 - LOG_CHARACTERS :].split(maxsplit=1)[1:]
    return f"\u2026 {rest[0]}" if rest else ""


def _stop_reason(job: Object) -> str:
    """Return why bluegreen stopped the Job, or an empty string if it did not."""
    return str(annotations_of(job).get(STOPPED, ""))


def _end_condition(job: Object) -> Object:
    """Return the Job's Complete or Failed condition, or an empty mapping if it has not finished."""
    for condition in (job.get("status") or {}).get("conditions") or ():
        if condition["type"] in ("Complete", "Failed") and condition["status"] == "True":
            return dict(condition)
    return {}


def _start_problem(pod: Object) -> tuple[str, float]:
    """Return why a pod cannot start, and how many seconds to tolerate that problem before stopping the Job.

    The reason is empty if nothing blocks the pod.
    """
    for container in _container_statuses(pod):
        waiting = container.get("state", {}).get("waiting") or {}
        reason = waiting.get("reason", "")
        message = waiting.get("message") or waiting.get("reason")
        if reason in _IMAGE:
            return f"the image {container['image']} cannot be pulled: {message}", IMAGE_S
        if reason in _CONTAINER:
            return f"the container {container['name']} cannot be created: {message}", IMAGE_S
    for condition in pod.get("status", {}).get("conditions") or ():
        if condition["type"] == "PodScheduled" and condition["status"] == "False":
            return f"the Job's pod cannot be scheduled: {condition.get('message') or condition.get('reason')}", ROOM_S
    return "", 0


def _failed_container(pod: Object) -> tuple[str, str, int | None]:
    """Return the name of the container that failed, the reason and the exit code. Each may be empty or None.

    Sidecars are ignored. They are killed when the other containers have ended, and never fail a pod.
    """
    init_containers = pod["spec"].get("initContainers") or ()
    sidecars = {each["name"] for each in init_containers if each.get("restartPolicy") == "Always"}
    for container in _container_statuses(pod):
        terminated = (
            container.get("state", {}).get("terminated") or container.get("lastState", {}).get("terminated") or {}
        )
        if container["name"] not in sidecars and (code := terminated.get("exitCode")):
            why = terminated.get("reason") or "Error"
            return container["name"], f"exit code {code}" + (f" ({why})" if why != "Error" else ""), code
    status = pod.get("status", {})
    return "", ": ".join(filter(None, (status.get("reason"), status.get("message")))), None  # evicted, for instance


def _container_statuses(pod: Object) -> Iterator[Object]:
    for group in ("initContainerStatuses", "containerStatuses"):
        yield from pod.get("status", {}).get(group) or ()
