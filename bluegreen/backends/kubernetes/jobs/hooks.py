"""Jobs as hooks of a release. Each is started once under its key, however often it is asked for, even after a crash."""

from __future__ import annotations

import asyncio
import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final, Protocol

from attrs import asdict

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound, OverQuota
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, JOB, ROLLOUT_LABEL, Object
from bluegreen.backends.kubernetes.jobs.completion import JobWatcher, log_tail
from bluegreen.backends.kubernetes.jobs.manifest import check_job, job_object, name_part
from bluegreen.core.placeholders import unfilled
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import BackendError, PermanentBackendError

AGAIN_S: Final = 1.0
"""A cluster that gave no answer is asked again after so long."""
JOURNAL_LENGTH: Final = 200
"""So many begun Jobs are remembered, the newest."""
_VARIABLES: Final = ("rollout", "namespace", "revision", "stable", "attempt", "hook")
_GONE: Final = "is gone, nobody knows how it ended, and it is not run again: look what it did, then retry"


class Jobs:
    """The Jobs of one rollout's hooks. Keeps the `Hooks` port for hooks of the kind `job`.

    The Job's name follows from the key, so it is found after a crash. It may be deleted: that it was begun
    is in the `journal`, by default a `JobJournal`.
    """

    def __init__(self, api: Api, caches: Informers, rollout: Rollout, journal: Journal | None = None) -> None:
        self._api = api
        self._rollout = rollout
        self._watcher = JobWatcher(api, caches, rollout.namespace)
        self._journal = journal or JobJournal(api, rollout.namespace, rollout.name)

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Creates the Job, unless it was created before.

        As long as nobody can tell whether it was, this asks again: an error would have it begun under another key.
        """
        job = self._job(key, hook)
        while not await self._create(job):  # noqa: ASYNC110 (a cluster is asked)
            await asyncio.sleep(AGAIN_S)

    async def poll(self, key: Key) -> Outcome | None:
        """How the Job ended. Its value is `{"job": its name, "output": the last lines of its log}`."""
        name = self._name(key)
        try:
            ended = await self._watcher.result(name)
        except NotFound:
            return await self._outcome_without_job(key)
        if ended is None:
            return None
        log = log_tail(ended.log)
        if not ended.error:
            return Outcome(key, ended.started_at, ended.finished_at, value={"job": name, "output": log})
        error = f"Job {name}: {ended.error}" + (f": {log}" if log else "")
        return Outcome(key, ended.started_at, ended.finished_at, error=error, retry=False)

    async def cancel(self, key: Key) -> None:
        """Deletes the Job's pods. The Job itself stays until its time is up: a late `start` must not begin it anew."""
        with suppress(NotFound):
            await self._watcher.stop(self._name(key), "cancelled")

    async def _create(self, job: Object) -> bool:
        """Whether the step has begun and that is remembered; False when nobody can tell. Raises when it has not."""
        name = job["metadata"]["name"]
        try:
            known = await self._journal.read()
            if name in known:
                return True
            with suppress(AlreadyExists):
                await self._api.create(JOB, self._rollout.namespace, job)
        except (PermanentBackendError, NotFound, OverQuota):
            raise
        except BackendError:
            return False
        try:
            await self._journal.add(name, known)
        except BackendError as error:
            return error.permanent  # where it may not be written down, the Job alone remembers it
        return True

    async def _outcome_without_job(self, key: Key) -> Outcome | None:
        name = self._name(key)
        try:
            known = await self._journal.read()
        except BackendError as error:
            if error.permanent:
                raise
            return None  # which is no outcome, and asked again
        if name not in known:
            raise BackendError("no step was started under this key")
        when = datetime.fromisoformat(known[name])
        return Outcome(key, when, when, error=f"Job {name} {_GONE}", retry=False)

    def _name(self, key: Key) -> str:
        """People can read its beginning; the digest at its end is what tells steps apart."""
        text = json.dumps([self._rollout.name, asdict(key)], sort_keys=True)
        digest = hashlib.sha256(text.encode()).hexdigest()[:16]
        words = name_part(self._rollout.name, 20), name_part(key.run.rpartition("/")[2], 20), digest
        return "-".join(filter(None, words))

    def _job(self, key: Key, hook: Mapping[str, JSON]) -> Object:
        if hook.get("kind") != "job":
            raise PermanentBackendError(
                f"hooks of the kind {hook.get('kind')!r} are no Jobs", remedy="write job: {...}"
            )
        job = {name: value for name, value in hook.items() if name not in ("kind", "release")}
        check_job(job)
        if left := unfilled(job):
            remedy = "a secret reaches it by env: [{name: NAME, valueFrom: {secretKeyRef: {name: NAME, key: KEY}}}]"
            raise PermanentBackendError(f"nothing is filled into a Job, and it has {{{{{left}}}}}", remedy=remedy)
        release = hook.get("release") or {}
        env = {f"BLUEGREEN_{name.upper()}": str(release.get(name) or "") for name in _VARIABLES}
        about = {"rollout": self._rollout.name, "revision": key.revision, "hook": key.run.rpartition("/")[2]}
        return job_object(job, self._name(key), about, env)


class Journal(Protocol):
    """Remembers which Jobs a rollout began, for longer than those are there."""

    async def read(self) -> dict[str, str]:
        """When each was begun, in ISO 8601. Raises `BackendError` when nothing could be written either."""
        ...

    async def add(self, name: str, known: Mapping[str, str]) -> None:
        """Remembers one beside those that are known, and forgets the oldest of too many."""
        ...


class JobJournal:
    """The names of the Jobs that a rollout began, with the time, in a ConfigMap named `bluegreen.jobs-ROLLOUT`. It is
    there for longer than the Jobs: those are deleted after a while, or by a person."""

    def __init__(self, api: Api, namespace: str, rollout: str) -> None:
        self._api = api
        self._namespace = namespace
        self._name = f"bluegreen.jobs-{rollout}"
        self._labels = {ROLLOUT_LABEL: rollout}

    async def read(self) -> dict[str, str]:
        """When each was begun, in ISO 8601.

        Makes the ConfigMap if there is none, so that whatever forbids that is known before anything is begun.
        """
        try:
            return dict((await self._api.get(CONFIG_MAP, self._namespace, self._name)).get("data") or {})
        except NotFound:
            body = {"metadata": {"name": self._name, "labels": self._labels}}
            with suppress(AlreadyExists):
                await self._api.create(CONFIG_MAP, self._namespace, body)
            return {}

    async def add(self, name: str, known: Mapping[str, str]) -> None:
        """Remembers one beside those that are known, and forgets the oldest of too many."""
        await self._api.patch(
            CONFIG_MAP, self._namespace, self._name, {"data": with_start(name, known, JOURNAL_LENGTH)}
        )


def with_start(name: str, known: Mapping[str, str], most: int) -> dict[str, str | None]:
    """The merge patch that adds a start to those that are known, and removes the oldest if there are too many."""
    oldest = sorted(known, key=lambda one: known[one])[: max(0, len(known) + 1 - most)]
    return {**dict.fromkeys(oldest), name: datetime.now(UTC).isoformat()}
