"""Runs a Job as a measurement, such as a smoke test or a load test inside the cluster."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from secrets import token_hex
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, JOB, Object
from bluegreen.backends.kubernetes.jobs.completion import JobResult, JobWatcher, log_tail
from bluegreen.backends.kubernetes.jobs.manifest import (
    TTL_MIN_S,
    check_job,
    job_object,
    name_part,
    problems,
    with_images,
)
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.core.release_variables import image_variables
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.ports.measured_release import measured_release

DEADLINE_S: Final = 600
"""Default `activeDeadlineSeconds` of a measurement's Job."""
_GRACE_S: Final = 60.0
"""Seconds allowed after the deadline for the Job's pods to terminate."""
_RUN: Final = "analysisrun.argoproj.io"
"""Argo's prefix for the labels and annotations that link a Job to its AnalysisRun."""
_NAMED: Final = re.compile(r'\{"job":"([a-z0-9-]*-measure-[0-9a-f]{12})"')
type FindRun = Callable[[], Object | None]
"""Returns the AnalysisRun object of the current measurement, or None if it does not exist yet."""


class _JobQueries:
    """The parts of the `job` provider that need no cluster.

    As in Argo, a completed Job is a success, a failed Job is a failure, and a Job that could not run is inconclusive.
    """

    SUCCESS_CONDITION = "result.succeeded"
    FAILURE_CONDITION = "result.failed"

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Return the problems in the query's structure. The API server validates the rest."""
        return list(problems(query))

    @staticmethod
    def takes_s(query: Mapping[str, JSON]) -> float:
        """Return the maximum duration of one measurement, in seconds."""
        return _deadline_s(query) + _GRACE_S


class JobMetric(_JobQueries):
    """A `MetricProvider` that runs a Job and returns its result.

    The result is a map: `job` (its name), `succeeded` and `failed` (both false if it could not run), `why` it did not
    succeed, `exitCode` (None if unknown), and `log` (the end of its newest pod's log). If the last log line is a JSON
    object, its fields are added.

    Every measurement creates a new Job. If the measurement is cancelled, the Job is deleted. After a crash, the Job
    stops at its deadline and is deleted after its TTL. `find_run` is an optional function that looks up the
    measurement's AnalysisRun. That run then owns the Job, as in Argo, so the Job is shown under it and deleted with it.
    """

    def __init__(self, api: Api, caches: Informers, rollout: Rollout, find_run: FindRun | None = None) -> None:
        self._api = api
        self._rollout = rollout
        self._find_run = find_run
        self._caches = caches

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Run the Job and return its result. Raises `PermanentBackendError` if the query is not a valid Job."""
        check_job(query)
        rollout = self._rollout
        name = f"{name_part(self._rollout.name, 40)}-measure-{token_hex(6)}"
        release = measured_release()
        env = {"BLUEGREEN_ROLLOUT": rollout.name, "BLUEGREEN_NAMESPACE": rollout.namespace, **image_variables(release)}
        times = {"activeDeadlineSeconds": DEADLINE_S, "ttlSecondsAfterFinished": TTL_MIN_S}
        timed = with_images({**query, "spec": {**times, **query["spec"]}}, release)
        # A rollback must not wait for the grace period of the Job's pods.
        watcher = JobWatcher(self._api, self._caches, rollout.namespace, fail_fast=True)
        result: JobResult | None = None
        owned = self._find_run is None
        try:
            await self._api.create(JOB, rollout.namespace, job_object(timed, name, {"rollout": rollout.name}, env))
            while (result := await watcher.result(name)) is None:
                owned = owned or await self._set_owner(name, query)
            if not owned:
                await self._set_owner(name, query)
            return _result(result, name)
        finally:
            if result is None:
                with suppress(BackendError):
                    await self._api.delete(JOB, rollout.namespace, name)

    async def _set_owner(self, name: str, query: Mapping[str, JSON]) -> bool:
        """Make the AnalysisRun the Job's owner. Return False if the run does not exist yet, or the request fails."""
        run = self._find_run() if self._find_run else None
        if run is not None:
            with suppress(BackendError):
                await self._api.patch(JOB, self._rollout.namespace, name, {"metadata": _owned_by(run, query)})
                return True
        return False


class NoCluster(_JobQueries):
    """The `job` provider outside a cluster. It validates queries, but cannot measure."""

    def __init__(self, _context: object) -> None:
        pass

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Always raise `PermanentBackendError`, because a Job needs a cluster."""
        raise PermanentBackendError(
            "the job provider needs a Kubernetes cluster",
            remedy="use the command provider instead: command: {argv: [...]}",
        )


def _deadline_s(query: Mapping[str, JSON]) -> float:
    spec = query.get("spec")
    given = spec.get("activeDeadlineSeconds") if isinstance(spec, Mapping) else None
    return float(given) if type(given) is int else DEADLINE_S


def _owned_by(run: Object, query: Mapping[str, JSON]) -> dict[str, Any]:
    """Return the labels, annotations and owner reference that make Argo's tools show a Job under its AnalysisRun."""
    metadata = run["metadata"]
    metrics = run["spec"].get("metrics") or ()
    metric = next(
        (candidate["name"] for candidate in metrics if (candidate.get("provider") or {}).get("job") == query), None
    )
    annotations = {"name": metadata["name"], "namespace": metadata["namespace"], "metric-name": metric}
    owner = owner_reference({"apiVersion": ANALYSIS_RUN.version, "kind": ANALYSIS_RUN.name, "metadata": metadata})
    return {
        "labels": {f"{_RUN}/uid": metadata["uid"]},
        "annotations": {f"{_RUN}/{key}": value for key, value in annotations.items() if value},
        "ownerReferences": [{**owner, "blockOwnerDeletion": False}],  # True would need another RBAC permission
    }


def job_in(value: JSON) -> str:
    """Return the name of the Job that produced a measurement, read from the measurement's stored `value`.

    This works even if `value` was truncated. The result is empty if the measurement did not come from a Job.
    """
    match = _NAMED.match(value if isinstance(value, str) else json.dumps(value, separators=(",", ":")))
    return match[1] if match else ""


def _result(result: JobResult, name: str) -> JSON:
    printed = _json_at_end(result.log)
    return {
        "job": name,
        "why": result.error,
        **{key: value for key, value in printed.items() if key not in ("job", "why")},
        # A wrapper script may complete and print the exit code of its test. That code must not be replaced with 0.
        "exitCode": result.exit_code if result.error else printed.get("exitCode", result.exit_code),
        "succeeded": not result.error,
        "failed": bool(result.error) and not result.prevented,
        "log": log_tail(result.log),
    }


def _json_at_end(log: str) -> dict[str, JSON]:
    """Return the JSON object on a log's last line, or an empty dict."""
    try:
        value = json.loads(log.strip().rpartition("\n")[2])
    except ValueError, RecursionError:
        return {}
    return value if isinstance(value, dict) else {}
