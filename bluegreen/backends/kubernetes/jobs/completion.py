"""How a Job ends, what keeps it from running, and how it is stopped."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import JOB, POD, Object, annotations_of
from bluegreen.errors import BackendError, Conflict, PermanentBackendError

LOOK_S: Final = 2.0
"""A Job is looked at whenever it changes, and so often otherwise: its pods may be stuck."""
STOPPED: Final = "bluegreen.dev/stopped"
"""An annotation that says why a Job was stopped."""
JOB_NAME: Final = "job-name"
"""The label of a Job's pods. Since Kubernetes 1.27 they have `batch.kubernetes.io/job-name` as well."""
LOG_LINES = 20
LOG_CHARACTERS = 2000
"""So much of the end of its log is reported."""
IMAGE_S = 60.0
ROOM_S = 300.0
"""So long a registry may be out of order, and a cluster may take to grow, before a Job that waits for it is stopped."""
_IMAGE: Final = frozenset({"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"})
_CONTAINER: Final = frozenset({"CreateContainerConfigError", "CreateContainerError", "RunContainerError"})


@frozen
class JobResult:
    """How a Job ended. `error` is empty when it went well, `log` has the last lines of its newest pod. `prevented`:
    something kept it from running, and it was given up."""

    started_at: datetime
    finished_at: datetime
    error: str = ""
    prevented: bool = False
    log: str = ""


class JobWatcher:
    """Waits for the Jobs of one namespace, each by its name."""

    def __init__(self, api: Api, caches: Informers, namespace: str) -> None:
        self._api = api
        self._caches = caches
        self._namespace = namespace
        self._stuck: dict[str, tuple[float, str]] = {}
        """Since when a Job cannot run, and why."""

    async def result(self, name: str) -> JobResult | None:
        """How a Job ended; None when it has not within two seconds. Raises `NotFound` when there is no such Job.

        One that cannot run for too long is stopped. A cluster that does not answer says nothing of how a Job ended.
        """
        try:
            return await self._look(name)
        except (PermanentBackendError, NotFound):
            raise
        except BackendError:
            await asyncio.sleep(LOOK_S)
            return None

    async def stop(self, name: str, why: str) -> None:
        """Stops a Job unless it has ended: its pods are deleted, and it stays, so that nobody begins it anew.

        Raises `NotFound` when there is no such Job.
        """
        while not _end_condition(job := await self._api.get(JOB, self._namespace, name)):
            if _stop_reason(job):  # its pods go, which is no other reason
                return
            metadata = {"resourceVersion": job["metadata"]["resourceVersion"], "annotations": {STOPPED: why}}
            change = {"metadata": metadata, "spec": {"activeDeadlineSeconds": 0}}
            with suppress(Conflict):
                await self._api.patch(JOB, self._namespace, name, change)
                return

    async def _look(self, name: str) -> JobResult | None:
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
            async with asyncio.timeout(LOOK_S):
                try:
                    await self._caches.newer(JOB, self._namespace, version, name=name)
                except BackendError:  # it may not be watched
                    await asyncio.sleep(LOOK_S)

    async def _stuck_too_long(self, job: Object) -> str:
        """Why a Job is waited for no longer; empty while it runs, or may yet."""
        name = job["metadata"]["name"]
        now = asyncio.get_running_loop().time()
        why = ""
        patience_s = 0.0
        if not job["spec"].get("suspend") and not job.get("status", {}).get("ready"):
            why, patience_s = _start_problem(await self._newest_pod(name))
        if not why:
            self._stuck.pop(name, None)
            return ""
        since, _ = self._stuck.get(name, (now, why))
        self._stuck[name] = since, why
        return why if now - since >= patience_s else ""

    async def _result(self, job: Object) -> JobResult:
        name = job["metadata"]["name"]
        end = _end_condition(job)
        times = job["status"].get("startTime") or job["metadata"]["creationTimestamp"], end["lastTransitionTime"]
        started_at, finished_at = (datetime.fromisoformat(one) for one in times)
        pod = await self._newest_pod(name)
        container, why = _failed_container(pod) if pod else ("", "")
        log = await self._log(pod, container) if pod else ""
        _, problem = self._stuck.get(name, (0, ""))  # for good: what is said once is said again
        if end["type"] == "Complete":
            return JobResult(started_at, finished_at, log=log)
        stopped = _stop_reason(job)  # Kubernetes 1.22 counts its deleted pods as failed, and gives that as the reason
        if not stopped and end.get("reason") != "DeadlineExceeded":
            return JobResult(started_at, finished_at, why or f"{end.get('reason')}: {end.get('message')}", log=log)
        limit = f"it did not end within {job['spec'].get('activeDeadlineSeconds')} s (activeDeadlineSeconds)"
        why = stopped or ": ".join(filter(None, (limit, problem)))
        return JobResult(started_at, finished_at, why, bool(stopped or problem), log)

    async def _newest_pod(self, job: str) -> Object | None:
        found, _ = await self._api.list(POD, self._namespace, labels=f"{JOB_NAME}={job}")
        return max(found, key=lambda one: str(one["metadata"]["creationTimestamp"]), default=None)

    async def _log(self, pod: Object, container: str) -> str:
        """The last lines that a container wrote (the first one unless it is named); empty when they are gone."""
        with suppress(BackendError):
            container = container or pod["spec"]["containers"][0]["name"]
            return await self._api.log(self._namespace, pod["metadata"]["name"], container=container, lines=LOG_LINES)
        return ""


def log_tail(text: str) -> str:
    """The end of a log, fit for a terminal. What was cut begins with "… " and a whole word: masking finds what is
    left of a secret there."""
    plain = "".join(one if one.isprintable() or one in "\n\t" else "\ufffd" for one in text.replace("\r\n", "\n"))
    last = "\n".join(plain.strip().splitlines()[-LOG_LINES:])
    if len(last) <= LOG_CHARACTERS:
        return last
    rest = last[2 - LOG_CHARACTERS :].split(maxsplit=1)[1:]
    return f"\u2026 {rest[0]}" if rest else ""


def _stop_reason(job: Object) -> str:
    """Why we have stopped it; empty when we have not."""
    return str(annotations_of(job).get(STOPPED, ""))


def _end_condition(job: Object) -> Object:
    """The condition that says how a Job ended; empty while it has not."""
    found = (job.get("status") or {}).get("conditions") or ()
    return next((one for one in found if one["type"] in ("Complete", "Failed") and one["status"] == "True"), {})


def _start_problem(pod: Object | None) -> tuple[str, float]:
    """What keeps a pod from running, in words, and for how many seconds that may yet pass; empty when nothing does."""
    if pod is None:
        return "no pod was made for it: kubectl describe the Job says why", ROOM_S
    for one in _container_statuses(pod):
        waiting = one.get("state", {}).get("waiting") or {}
        reason = waiting.get("reason", "")
        message = waiting.get("message") or waiting.get("reason")
        if reason in _IMAGE:
            return f"the image {one['image']} cannot be pulled: {message}", IMAGE_S
        if reason in _CONTAINER:
            return f"the container {one['name']} cannot be made: {message}", IMAGE_S
    for one in pod.get("status", {}).get("conditions") or ():
        if one["type"] == "PodScheduled" and one["status"] == "False":
            return f"no node takes its pod: {one.get('message') or one.get('reason')}", ROOM_S
    return "", 0


def _failed_container(pod: Object) -> tuple[str, str]:
    """The container that failed, and how; both may be empty."""
    for one in _container_statuses(pod):
        ended = one.get("state", {}).get("terminated") or one.get("lastState", {}).get("terminated") or {}
        if code := ended.get("exitCode"):
            why = ended.get("reason") or "Error"
            return one["name"], f"exit code {code}" + (f" ({why})" if why != "Error" else "")
    status = pod.get("status", {})
    return "", ": ".join(filter(None, (status.get("reason"), status.get("message"))))  # evicted, for instance


def _container_statuses(pod: Object) -> Iterator[Object]:
    for group in ("initContainerStatuses", "containerStatuses"):
        yield from pod.get("status", {}).get(group) or ()
