"""Waits for a Kubernetes Job's result. If the Job's pod cannot start, reports why and stops the Job.

At a Job's deadline, Kubernetes first deletes its pods, and with them their logs. Since 1.31 it then adds the condition
FailureTarget, and adds Failed once the pods have stopped. Earlier versions add Failed at once. In both cases the Job
can be seen without a pod and without a result, so the watcher keeps what it last saw of the pod.
"""

from __future__ import annotations

import asyncio
import re
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from attrs import define, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import JOB, POD, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.workloads.containers import (
    CREATING,
    NOT_STARTED,
    UNCREATED,
    UNPULLED,
    age_s,
    awaited_container,
    containers_of,
    shorten,
    state_message,
    with_restarts,
)
from bluegreen.backends.kubernetes.workloads.pod_logs import main_container, read_log
from bluegreen.backends.kubernetes.workloads.pods import NOT_CREATED, stuck_reason
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.masking import as_displayed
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
KEEP_LOG_S: Final = 30.0
"""Seconds before a Job's deadline from which each check reads its log. This allows for clocks that differ."""
_ENDED: Final = ("Complete", "Failed")
_FAILING: Final = "FailureTarget"
_DECIDED: Final = (*_ENDED, _FAILING, "SuccessCriteriaMet")
_EVENT: Final = Kind("v1", "Event", "events")
_POD_NAME: Final = re.compile(r'^.*?Error creating: (pods "[^"]*" is forbidden: )?')
_NOT_FOUND: Final = "ContainerStatusUnknown"
"""The reason of the exit code 137 that the kubelet reports for a container it cannot find, even if it never ran."""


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


@define
class _JobNotes:
    """The last observed state of an unfinished Job's pods, which Kubernetes may delete before the Job has a result."""

    pod: Object | None = None
    """Its newest pod, before any deletion."""
    seen_at: datetime | None = None
    """When a check last saw a pod, on the cluster's clock."""
    log: str = ""
    has_run: bool = False
    problem: str = ""
    """Why its pod cannot start. That has been so since `stuck_since`, a time of the event loop."""
    stuck_since: float = 0.0
    eviction: str = ""
    """Names the last pod that Kubernetes removed, as in a node drain or a preemption, and the cause."""


class JobWatcher:
    """Waits for Jobs in one namespace, by name.

    A failed Job has a result once it has the condition Failed. With `fail_fast`, FailureTarget is enough.
    """

    def __init__(self, api: Api, caches: Informers, namespace: str, *, fail_fast: bool = False) -> None:
        self._api = api
        self._caches = caches
        self._namespace = namespace
        self._ends = (*_ENDED, _FAILING) if fail_fast else _ENDED
        self._notes = defaultdict[str, _JobNotes](_JobNotes)

    async def result(self, name: str) -> JobResult | None:
        """Return a Job's result, or None if it does not finish within two seconds or the API server is unreachable.

        A Job whose pod is stuck for too long is stopped. Raises `NotFound` if the Job does not exist.
        """
        try:
            return await self._poll(name)
        except PermanentBackendError, NotFound:
            raise
        except BackendError:
            await asyncio.sleep(POLL_S)
            return None

    async def stop(self, name: str, why: str) -> None:
        """Stop an unfinished Job. Its pods are deleted, but the Job is kept so that it is not started again.

        Raises `NotFound` if the Job does not exist.
        """
        while not _condition(job := await self._api.get(JOB, self._namespace, name), _DECIDED):
            if _stop_reason(job):  # already stopped: keep the original reason
                return
            metadata = {"resourceVersion": job["metadata"]["resourceVersion"], "annotations": {STOPPED: why}}
            change = {"metadata": metadata, "spec": {"activeDeadlineSeconds": 0}}
            with suppress(Conflict):
                await self._api.patch(JOB, self._namespace, name, change)
                return

    async def _poll(self, name: str) -> JobResult | None:
        job = await self._api.get(JOB, self._namespace, name)
        if not _condition(job, self._ends):
            await self._wait_for_change(job)
            job = await self._api.get(JOB, self._namespace, name)
        if end := _condition(job, self._ends):
            return await self._result(job, end)
        is_ready = bool(job.get("status", {}).get("ready"))
        self._notes[name].has_run |= is_ready
        pod = await self._observe_pod(job) if not is_ready or _is_near_deadline(job) else None
        if is_ready or job["spec"].get("suspend") or _condition(job, _DECIDED):
            self._notes[name].stuck_since = asyncio.get_running_loop().time()  # any later problem is a new one
            report_obstacle("")
        elif why := await self._stuck_too_long(job, pod):
            await self.stop(name, why)
        return None

    async def _observe_pod(self, job: Object) -> Object | None:
        """Return the Job's newest pod, and keep its log."""
        name = job["metadata"]["name"]
        pod = _newest(await self._note_pods(name))
        if pod and _have_run(pod):
            self._notes[name].log = log_tail(await self._failure_log(job, pod)) or self._notes[name].log
        return pod

    async def _wait_for_change(self, job: Object) -> None:
        name = job["metadata"]["name"]
        version = job["metadata"]["resourceVersion"]
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_S):
                try:
                    await self._caches.newer(JOB, self._namespace, version, name=name)
                except BackendError:  # Jobs cannot be watched, so poll
                    await asyncio.sleep(POLL_S)

    async def _stuck_too_long(self, job: Object, pod: Object | None) -> str:
        """Return the reason if the Job's pod has been unable to start for too long, so that the Job should be stopped.

        Return an empty string if the pod is running or may still start.
        """
        name = job["metadata"]["name"]
        now = asyncio.get_running_loop().time()
        notes = self._notes[name]
        why, grace_s = _start_problem(pod) if pod else (await self._why_no_pod(job), ROOM_S)
        if not notes.problem:
            notes.stuck_since = now
        notes.problem = why
        if not why:
            slow = stuck_reason(pod) if pod else ""  # it may still start, so the Job is not stopped
            report_obstacle(slow and f"Job {name} has not started: {slow}")
        elif now - notes.stuck_since >= REPORT_S:
            report_obstacle(f"Job {name} cannot start: {why}")
        return why if now - notes.stuck_since >= grace_s else ""

    async def _why_no_pod(self, job: Object) -> str:
        """Return why the Job has no pod. Kubernetes reports that only in an Event, which the account may not read."""
        events: list[Object] = []
        if self._notes[job["metadata"]["name"]].problem:  # every new Job is without a pod for a moment
            fields = f"involvedObject.uid={job['metadata']['uid']},reason=FailedCreate"
            with suppress(BackendError):
                events, _ = await self._api.list(_EVENT, self._namespace, fields=fields)
        newest = max(events, key=lambda event: str(event.get("lastTimestamp")), default={})
        why = _POD_NAME.sub("", newest.get("message", ""))
        return f"no pod was created: {why or 'run kubectl describe on the Job to see why'}"

    async def _result(self, job: Object, end: Object) -> JobResult:
        name = job["metadata"]["name"]
        times = job["status"].get("startTime") or job["metadata"]["creationTimestamp"], end["lastTransitionTime"]
        started_at, finished_at = (datetime.fromisoformat(timestamp) for timestamp in times)
        pods = await self._note_pods(name)
        if end["type"] == "Complete":
            self._notes.pop(name, None)
            succeeded = _newest(pod for pod in pods if pod["status"].get("phase") != "Failed" and not _is_deleted(pod))
            log = await self._log(succeeded, main_container(succeeded)) if succeeded else ""
            return JobResult(started_at, finished_at, log=log, exit_code=0)
        notes = self._notes[name]  # not removed: a repeated call must return the same result
        newest = _newest(filter(None, (*pods, notes.pod)))
        stopped = _stop_reason(job)  # Kubernetes 1.22 counts its deleted pods as failed, and gives that as the reason
        deadline_s = job["spec"].get("activeDeadlineSeconds")
        problem = _why_never_started(job, notes, finished_at)
        # Kubernetes counts the pod that it deleted at the deadline, and may then report the backoff limit instead.
        is_overdue = deadline_s is not None and (finished_at - started_at).total_seconds() >= deadline_s
        has_timed_out = end.get("reason") == "DeadlineExceeded" or (is_overdue and problem)
        if not (stopped or has_timed_out):
            # Kubernetes deletes the pods that were still running when another one failed.
            pod = _newest(pod for pod in pods if not _is_deleted(pod)) or newest
            if problem:  # the pod was rejected or removed before it could start
                return JobResult(started_at, finished_at, "; ".join(filter(None, (problem, notes.eviction))), True)
            _, why, code = _failure(pod, notes) if pod else ("", "", None)
            why = "; ".join(filter(None, (why, notes.eviction))) or _reason_of_job(job, end, pods)
            return JobResult(started_at, finished_at, why, log=await self._failure_log(job, pod), exit_code=code)
        seen = notes.pod
        cause = problem or (seen and (_start_problem(seen)[0] or _failed_container(seen)[1] or stuck_reason(seen)))
        limit = f"the Job did not finish within {deadline_s} s (activeDeadlineSeconds)"
        why = stopped or ": ".join(filter(None, (limit, cause or notes.eviction)))
        return JobResult(started_at, finished_at, why, bool(stopped or problem), await self._failure_log(job, newest))

    async def _note_pods(self, name: str) -> list[Object]:
        """Return the Job's pods, and keep what they show."""
        pods, _ = await self._api.list(POD, self._namespace, labels=f"{JOB_NAME}={name}")
        notes = self._notes[name]
        if newest := _newest(pods):
            notes.seen_at = datetime.fromtimestamp(self._api.server_time_s() or time.time(), UTC)
            notes.pod = notes.pod if _is_deleted(newest) else newest
        known = _have_run(notes.pod) if notes.pod else set()
        for pod in pods:  # A deleted pod leaves the phase Pending even if it never ran.
            has_left_pending = not (_is_deleted(pod) or _rejection(pod)) and pod["status"].get("phase") != "Pending"
            notes.has_run |= has_left_pending or bool(_have_run(pod) - known)
            if _is_deleted(pod) and (disruption := _condition(pod, ["DisruptionTarget"])):
                notes.eviction = f"pod {pod['metadata']['name']} was evicted ({disruption.get('reason')})"
        return pods

    async def _failure_log(self, job: Object, pod: Object | None) -> str:
        """Return the log of the container that failed, or else of the main one. If it has none, return the kept log."""
        notes = self._notes[job["metadata"]["name"]]
        if pod is None:
            return notes.log
        failed = _failure(pod, notes)[0]
        is_at_deadline = _condition(job, _DECIDED).get("reason") == "DeadlineExceeded"
        query = {"previous": "true"} if failed and _is_deleted(pod) and not is_at_deadline else {}  # not the killed run
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_S):  # a node that does not answer must not delay the result
                return await self._log(pod, failed or main_container(pod), **query) or notes.log
        return notes.log

    async def _log(self, pod: Object, container: str, **query: str) -> str:
        """Return the end of a container's log, or "" if it is unreadable."""
        with suppress(BackendError):
            return "\n".join(line for _, line in await read_log(self._api, pod, container, LOG_LINES, **query))
        return ""


def log_tail(text: str) -> str:
    """Return the last lines of a log, with unprintable characters replaced.

    If those lines exceed the size limit, their beginning is cut off at a word boundary and replaced with "… ". The cut
    could split a secret that contains spaces. The code that masks secrets therefore looks for the tail of a secret
    after a "… ".
    """
    last = "\n".join(as_displayed(text).strip().splitlines()[-LOG_LINES:])
    if len(last) <= LOG_CHARACTERS:
        return last
    rest = last[2 - LOG_CHARACTERS :].split(maxsplit=1)[1:]
    return f"\u2026 {rest[0]}" if rest else ""


def may_create_pods(job: Object) -> bool:
    """Return True until the Job controller has given up the Job. It ignores the deadline of a suspended Job."""
    return not (_condition(job, _DECIDED) or job["spec"].get("suspend") or _is_deleted(job))


def _stop_reason(job: Object) -> str:
    """Return why bluegreen stopped the Job, or an empty string if it did not."""
    return str(annotations_of(job).get(STOPPED, ""))


def _condition(body: Object, types: Iterable[str]) -> Object:
    """Return a Job's or pod's condition of the first of these types that is true, or an empty mapping."""
    conditions = (body.get("status") or {}).get("conditions") or ()
    met = {condition["type"]: condition for condition in conditions if condition["status"] == "True"}
    return next((met[kind] for kind in types if kind in met), {})


def _newest(pods: Iterable[Object]) -> Object | None:
    return max(pods, key=lambda pod: str(pod["metadata"]["creationTimestamp"]), default=None)


def _is_deleted(pod: Object) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def _is_near_deadline(job: Object) -> bool:
    deadline_s = job["spec"].get("activeDeadlineSeconds")
    started = job["status"].get("startTime")
    return bool(started) and deadline_s is not None and age_s(started) >= deadline_s - KEEP_LOG_S


def _have_run(pod: Object) -> set[str]:
    """Return the names of the pod's containers that run or have run."""
    ran = (one for one in containers_of(pod) if one.is_running or one.ended)
    return {one.name for one in ran if one.previous_end or one.ended.get("reason") != _NOT_FOUND}


def _why_never_started(job: Object, notes: _JobNotes, finished_at: datetime) -> str:
    """Return why a Job that has reached its deadline could not start, or "" unless it is known that it could not."""
    if notes.has_run:
        return ""
    status = job["status"]  # it also counts a pod that came and went between two checks
    if notes.pod and notes.seen_at:
        # Every pod is being created at first. That proves something only at the end, and only for the first pods.
        is_recent = (finished_at - notes.seen_at).total_seconds() <= 3 * POLL_S
        is_first = not status.get("succeeded") and status.get("failed", 0) <= job["spec"].get("parallelism", 1)
        reasons = {container.waiting.get("reason") for container in containers_of(notes.pod)}
        is_creating = reasons and reasons <= CREATING and not _have_run(notes.pod)
        was_never_created = is_creating and is_recent and is_first
        return _start_problem(notes.pod)[0] or (NOT_CREATED if was_never_created else "")
    had_pod = any(status.get(count) for count in ("failed", "succeeded", "terminating", "uncountedTerminatedPods"))
    return "" if had_pod else notes.problem


def _reason_of_job(job: Object, end: Object, pods: Iterable[Object]) -> str:
    """Return the reason in the Job's condition `end`, for a failure that none of its pods explains."""
    # With OnFailure, the Job controller itself deletes a pod that keeps crashing.
    restarts = job["spec"].get("template", {}).get("spec", {}).get("restartPolicy") == "OnFailure"
    reason = f"{end.get('reason')}: {end.get('message')}"
    return f"its pod was evicted or deleted ({reason})" if all(map(_is_deleted, pods)) and not restarts else reason


def _rejection(pod: Object) -> str:
    """Return why the kubelet did not admit the pod, such as a lack of CPU, or ""."""
    status = pod.get("status", {})
    is_rejected = status.get("phase") == "Failed" and str(status.get("message")).startswith("Pod was rejected")
    return f"{status.get('reason')}: {status['message']}" if is_rejected else ""


def is_stuck(pod: Object) -> bool:
    """Return True if the pod cannot start, for example because its image does not exist."""
    return bool(_start_problem(pod)[0])


def _start_problem(pod: Object) -> tuple[str, float]:
    """Return why a pod cannot start, and how many seconds to tolerate that problem before stopping the Job.

    The reason is empty if nothing blocks the pod.
    """
    if rejection := _rejection(pod):
        return rejection, ROOM_S
    for container in containers_of(pod):
        reason = container.waiting.get("reason", "")
        message = state_message(container.waiting) or reason
        if reason in UNPULLED:
            return f"the image {container.status['image']} cannot be pulled for {container.label}: {message}", IMAGE_S
        if reason in UNCREATED:
            return f"the {container.label} cannot be created: {message}", IMAGE_S
    for condition in pod.get("status", {}).get("conditions") or ():
        if condition["type"] == "PodScheduled" and condition["status"] == "False":
            return f"the Job's pod cannot be scheduled: {condition.get('message') or condition.get('reason')}", ROOM_S
    return "", 0


def _failure(pod: Object, notes: _JobNotes) -> tuple[str, str, int | None]:
    """Return the `_failed_container` of a pod. If the pod is deleted, a failure that was seen before has priority."""
    seen = notes.pod if notes.pod and notes.pod["metadata"]["name"] == pod["metadata"]["name"] else pod
    return _failed_container(seen if _is_deleted(pod) and _failed_container(seen)[0] else pod)


def _failed_container(pod: Object) -> tuple[str, str, int | None]:
    """Return the name of the container that failed, the reason and the exit code. Each may be empty or None.

    A sidecar is killed when the other containers have ended. It counts only while it keeps them from starting. The
    containers of a deleted pod are killed too, so only their previous runs count.
    """
    status = pod.get("status", {})
    pod_reason = ": ".join(filter(None, (status.get("reason"), status.get("message"))))  # evicted, for instance
    is_starting = status.get("phase") == "Pending" and not _is_deleted(pod)
    for container in containers_of(pod):
        blocks = is_starting and (not container.is_running or container == awaited_container(pod))
        if container.is_sidecar and not blocks:
            continue
        ended = container.previous_end if _is_deleted(pod) else container.ended
        reason = ended.get("reason") or "Error"
        is_killed = _is_deleted(pod) and reason == _NOT_FOUND
        if not is_killed and (code := ended.get("exitCode")):
            if reason in NOT_STARTED:
                reason += f": {shorten(state_message(ended))}"
            why = f"{container.label} ended with exit code {code}" + (f" ({reason})" if reason != "Error" else "")
            return container.name, ": ".join(filter(None, (with_restarts(why, container.restarts), pod_reason))), code
    return "", pod_reason, None
