"""A Job as a measurement: a smoke test in the cluster, or load from there."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from secrets import token_hex
from typing import Any, Final, TypeAlias

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, JOB, Object
from bluegreen.backends.kubernetes.jobs.completion import JobResult, JobWatcher, log_tail
from bluegreen.backends.kubernetes.jobs.manifest import TTL_MIN_S, check_job, job_object, name_part, problems
from bluegreen.backends.kubernetes.workloads.replicaset_template import owner_reference
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import BackendError, PermanentBackendError, Problem

DEADLINE_S: Final = 600
"""How long a Job may take that does not say so itself (`activeDeadlineSeconds`)."""
_GRACE_S: Final = 60.0
"""And so much longer it may take until its pods are gone."""
_RUN: Final = "analysisrun.argoproj.io"
"""Argo's prefix for what tells which run a Job is of."""
_NAMED: Final = re.compile(r'\{"job":"([a-z0-9-]*-measure-[0-9a-f]{12})"')
FindRun: TypeAlias = Callable[[], Object | None]
"""The AnalysisRun object that is measuring now, once there is one."""


class _JobQueries:
    """What is known of a query without a cluster. The verdicts are Argo's: complete is a success, failed is a failure,
    and a Job that could not run is neither."""

    SUCCESS_CONDITION = "result.succeeded"
    FAILURE_CONDITION = "result.failed"

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """What is wrong with a query's shape; the rest is for the API server to say."""
        return list(problems(query))

    @staticmethod
    def takes_s(query: Mapping[str, JSON]) -> float:
        """How many seconds one measurement takes at most."""
        return _deadline_s(query) + _GRACE_S


class JobMetric(_JobQueries):
    """Runs a Job, and returns how it ended. Keeps the `MetricProvider` port.

    The result is a map: `job` (its name), `succeeded` and `failed` (neither, when it could not run), `why` it did not
    succeed, and `log`, the last lines of its newest pod. If the last of these is a JSON object, its fields are there,
    too.

    Every measurement is a Job of its own, under a new name: taken twice, it is measured twice. One that nobody waits
    for any more is deleted; after a crash it ends by its deadline, and is deleted when its time is up. With `find_run`
    its owner is the AnalysisRun, as in Argo: it is shown below that, and deleted with it.
    """

    def __init__(self, api: Api, caches: Informers, rollout: Rollout, find_run: FindRun | None = None) -> None:
        self._api = api
        self._rollout = rollout
        self._find_run = find_run
        self._watcher = JobWatcher(api, caches, rollout.namespace)

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Raises `PermanentBackendError` for what is no Job."""
        check_job(query)
        rollout = self._rollout
        name = f"{name_part(self._rollout.name, 40)}-measure-{token_hex(6)}"
        env = {"BLUEGREEN_ROLLOUT": rollout.name, "BLUEGREEN_NAMESPACE": rollout.namespace}
        times = {"activeDeadlineSeconds": DEADLINE_S, "ttlSecondsAfterFinished": TTL_MIN_S}
        timed = {**query, "spec": {**times, **query["spec"]}}
        ended: JobResult | None = None
        owned = self._find_run is None
        try:
            await self._api.create(JOB, rollout.namespace, job_object(timed, name, {"rollout": rollout.name}, env))
            while (ended := await self._watcher.result(name)) is None:
                owned = owned or await self._give_owner(name, query)
            if not owned:
                await self._give_owner(name, query)
            return _result(ended, name)
        finally:
            if ended is None:
                with suppress(BackendError):
                    await self._api.delete(JOB, rollout.namespace, name)

    async def _give_owner(self, name: str, query: Mapping[str, JSON]) -> bool:
        """Makes the AnalysisRun the owner of a Job; False while there is none, or the cluster does not answer."""
        run = self._find_run() if self._find_run else None
        if run is not None:
            with suppress(BackendError):
                await self._api.patch(JOB, self._rollout.namespace, name, {"metadata": _owned_by(run, query)})
                return True
        return False


class NoCluster(_JobQueries):
    """What `job` is where there is no cluster: it knows a good query from a bad one, and measures nothing."""

    def __init__(self, _context: object) -> None:
        pass

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Raises `PermanentBackendError`."""
        raise PermanentBackendError("a Job runs in a cluster, and there is none", remedy="write command: {argv: [...]}")


def _deadline_s(query: Mapping[str, JSON]) -> float:
    spec = query.get("spec")
    given = spec.get("activeDeadlineSeconds") if isinstance(spec, Mapping) else None
    return float(given) if type(given) is int else DEADLINE_S


def _owned_by(run: Object, query: Mapping[str, JSON]) -> dict[str, Any]:
    """The metadata by which Argo's clients know whose Job it is."""
    metadata = run["metadata"]
    metrics = run["spec"].get("metrics") or ()
    metric = next((one["name"] for one in metrics if (one.get("provider") or {}).get("job") == query), None)
    notes = {"name": metadata["name"], "namespace": metadata["namespace"], "metric-name": metric}
    owner = owner_reference({"apiVersion": ANALYSIS_RUN.version, "kind": ANALYSIS_RUN.name, "metadata": metadata})
    return {
        "labels": {f"{_RUN}/uid": metadata["uid"]},
        "annotations": {f"{_RUN}/{key}": value for key, value in notes.items() if value},
        "ownerReferences": [{**owner, "blockOwnerDeletion": False}],  # which would need a right of its own
    }


def job_in(value: JSON) -> str:
    """The name of the Job that measured this, of which only the beginning may be left; empty when none did."""
    found = _NAMED.match(value if isinstance(value, str) else json.dumps(value, separators=(",", ":")))
    return found[1] if found else ""


def _result(ended: JobResult, name: str) -> JSON:
    return {
        "job": name,
        "why": ended.error,
        **{name: value for name, value in _json_at_end(ended.log).items() if name not in ("job", "why")},
        "succeeded": not ended.error,
        "failed": bool(ended.error) and not ended.prevented,
        "log": log_tail(ended.log),
    }


def _json_at_end(log: str) -> dict[str, JSON]:
    """The JSON object that a log ends with, if it does."""
    try:
        found = json.loads(log.strip().rpartition("\n")[2])
    except (ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) else {}
