"""Hooks as Jobs of a real cluster: begun once, found again, and told how they ended."""

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, JOB, POD, SECRET, Kind, Object
from bluegreen.backends.kubernetes.jobs import Jobs, completion
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Hook, HookPoint, RevisionId, Rollout, RolloutPolicy
from bluegreen.errors import BackendError, PermanentBackendError, RolloutDegraded
from bluegreen.ports import Hooks
from bluegreen.testing.conformance import hooks
from tests.backends.kubernetes.jobs.support import SLEEPS, job, marking, rollout_in, times_run
from tests.cluster.process import mentioned
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
ALONE = "interrupted at any await it stays usable, and a repeat repairs"
"""The rule that counts what else runs in this process."""
KEY = Key(RevisionId("bbb"), 2, "beforePreview/migrate")


def hook(script: str, **more: Any) -> dict[str, Any]:
    """A hook whose Job runs a line of shell."""
    release = {"rollout": "shop", "revision": "bbb", "stable": None, "attempt": 2, "hook": KEY.run}
    return {"kind": "job", **job(script, **more), "release": release}


async def outcome(of: Hooks, key: Key = KEY) -> Outcome:
    """What becomes of a step that was started."""
    return await until(lambda: of.poll(key), holds=lambda ended: ended is not None)


def case(api: Api, caches: Informers, rollout: Rollout, where: Path) -> hooks.HooksCase:
    """Jobs whose commands run on this machine."""

    def endless(mark: str) -> Mapping[str, Any]:
        return hook(f"{SLEEPS} # {where / mark}.")

    def runs(mark: str) -> bool:
        return bool(mentioned(f"# {where / mark}."))

    async def reopened() -> Hooks:
        return Jobs(api, caches, rollout)

    @asynccontextmanager
    async def make() -> AsyncGenerator[hooks.HooksStage]:
        yield hooks.HooksStage(
            hooks=await reopened(),
            another=await reopened(),
            reopened=reopened,
            quick=lambda mark: hook(marking(where / mark)),
            times=lambda mark: times_run(where / mark),
            endless=endless,
            runs=runs,
            failing={
                "a program that fails": hook("echo no such table; exit 3"),
                "a program that takes too long": hook(SLEEPS, activeDeadlineSeconds=1),
            },
            wrong={
                "a Job without containers": {"kind": "job", "spec": {"template": {}}},
                "a Job that the API server refuses": hook("", backoffLimit=-1),
                "a Job with something left to fill in": hook("echo {{args.password}}"),
                "a hook of another kind": {"kind": "command", "argv": ["true"]},
            },
        )

    return hooks.HooksCase(make, limit_s=40)


async def test_jobs_keep_every_rule(api: Api, caches: Informers, namespace: str, tmp_path: Path) -> None:
    """All at once, each with a rollout of its own: most of the time the Job controller is waited for."""
    async with asyncio.TaskGroup() as group:
        for number, rule in enumerate(one for one in hooks.RULES if one != ALONE):
            (where := tmp_path / str(number)).mkdir()
            rollout = rollout_in(namespace, f"shop-{number}")
            group.create_task(hooks.check(rule, case(api, caches, rollout, where)))


@pytest.mark.nightly
async def test_jobs_can_be_interrupted_anywhere(api: Api, caches: Informers, namespace: str, tmp_path: Path) -> None:
    await hooks.check(ALONE, case(api, caches, rollout_in(namespace), tmp_path))


class Deaf(Api):
    """A connection that breaks each time between the server's deed and its answer, so many times."""

    times = 1

    async def create(self, kind: Kind, namespace: str, body: Object) -> Object:
        """Creates it, and does not say so."""
        made = await super().create(kind, namespace, body)
        if self.times:
            self.times -= 1
            raise BackendError("the connection broke")
        return made

    async def get(self, kind: Kind, namespace: str, name: str, part: str = "") -> Object:
        """Nothing, as long as the connection is broken."""
        if self.times < 0:
            raise BackendError("the connection broke")
        return await super().get(kind, namespace, name, part)


async def test_a_step_whose_beginning_nobody_heard_of_is_not_begun_twice(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    deaf = Deaf(api._transport)
    jobs = Jobs(deaf, caches, rollout_in(namespace))
    await jobs.start(KEY, hook(marking(tmp_path / "ran")))
    deaf.times = -1
    assert await jobs.poll(KEY) is None, "a cluster that does not answer is no outcome of the step"
    deaf.times = 0
    assert not (await outcome(jobs)).error
    assert times_run(tmp_path / "ran") == 1
    assert len((await api.list(JOB, namespace))[0]) == 1


async def test_a_step_whose_job_is_gone_is_not_begun_again(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    first, second = (Jobs(api, caches, rollout_in(namespace)) for _ in range(2))
    await first.start(KEY, hook(marking(tmp_path / "ran")))
    name = (await outcome(first)).value["job"]
    await api.delete(JOB, namespace, name)
    await second.start(KEY, hook(marking(tmp_path / "ran")))
    ended = await outcome(second)
    assert "was deleted before its result was read" in ended.error
    assert not ended.retry
    assert times_run(tmp_path / "ran") == 1
    assert (await api.list(JOB, namespace))[0] == []


async def test_a_step_that_was_cancelled_is_not_begun_by_who_comes_late(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    jobs, late = (Jobs(api, caches, rollout_in(namespace)) for _ in range(2))
    await jobs.start(KEY, hook(SLEEPS))
    await jobs.cancel(KEY)
    await late.start(KEY, hook(marking(tmp_path / "ran")))
    ended = await outcome(late)
    assert ended.error.endswith(": cancelled")
    assert times_run(tmp_path / "ran") == 0


async def test_people_find_the_job_and_it_knows_its_release(api: Api, caches: Informers, namespace: str) -> None:
    await api.create(SECRET, namespace, {"metadata": {"name": "db"}, "stringData": {"password": "hunter2"}})
    env = [
        {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}},
        {"name": "BLUEGREEN_REVISION", "value": "a lie"},
    ]
    jobs = Jobs(api, caches, rollout_in(namespace))
    script = 'echo "$BLUEGREEN_ROLLOUT $BLUEGREEN_REVISION $BLUEGREEN_ATTEMPT <$BLUEGREEN_STABLE> ${#PASSWORD}"'
    await jobs.start(KEY, hook(script, env=env, ttlSecondsAfterFinished=0))
    ended = await outcome(jobs)
    assert ended.value["output"] == "shop bbb 2 <> 7"
    found, _ = await api.list(JOB, namespace, labels="bluegreen.dev/rollout=shop,bluegreen.dev/hook=migrate")
    assert [one["metadata"]["name"] for one in found] == [ended.value["job"]]
    assert found[0]["spec"]["ttlSecondsAfterFinished"] == 3600, "an outcome outlives a driver that is down for a while"
    assert "hunter2" not in str((await api.list(JOB, namespace), await api.list(CONFIG_MAP, namespace)))


@pytest.mark.parametrize(
    ("fate", "words"),
    [
        ("image-pull", "the image shop:v2 cannot be pulled"),
        ("unschedulable", "the Job's pod cannot be scheduled"),
    ],
)
async def test_what_cannot_run_is_stopped_and_says_why(
    fate: str, words: str, api: Api, caches: Informers, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(completion, "IMAGE_S", 0)
    jobs = Jobs(api, caches, rollout_in(namespace))
    await jobs.start(KEY, hook("", does={"test.bluegreen.dev/fate": fate}))
    pods, _ = await until(lambda: api.list(POD, namespace), holds=lambda listing: listing[0])
    for one in pods:  # which Kubernetes 1.26 and older do not write
        missing = {"metadata": {"labels": {"batch.kubernetes.io/job-name": None}}}
        await api.patch(POD, namespace, one["metadata"]["name"], missing)
    monkeypatch.setattr(completion, "ROOM_S", 0)
    ended = await outcome(jobs)
    assert words in ended.error
    assert not ended.retry
    assert all("deletionTimestamp" in one["metadata"] for one in (await api.list(POD, namespace))[0])

    async def gone() -> bool:  # the Job ends when the node says that its pod has, which it removes only then
        return (await api.list(POD, namespace))[0] == []

    await until(gone)


async def test_a_hook_that_runs_into_its_deadline_fails_with_its_log(
    api: Api, caches: Informers, namespace: str
) -> None:
    jobs = Jobs(api, caches, rollout_in(namespace))
    await jobs.start(KEY, hook("echo waiting for a lock; sleep 600", activeDeadlineSeconds=8))
    ended = await outcome(jobs)
    assert ended.error.endswith("within 8 s (activeDeadlineSeconds): waiting for a lock")
    assert await outcome(jobs) == ended


async def test_a_migration_that_fails_starts_nothing(api: Api, caches: Informers, namespace: str) -> None:
    """The whole engine: the new revision never has a replica, and the verdict has the end of the log."""
    failing = job("echo migrating; echo no such table: orders; exit 3")
    migrate = Hook("migrate", HookPoint.BEFORE_PREVIEW, "job", job("true"))
    rollout = rollout_in(namespace, template={"version": 1}, policy=RolloutPolicy(hooks=(migrate,)))
    async with (
        memory.connect(rollout, hooks=Jobs(api, caches, rollout)) as backend,
        Engine(rollout, backend) as engine,
    ):
        await engine.wait_for(Healthy, timeout_s=100)
        policy = RolloutPolicy(hooks=(evolve(migrate, options=failing),))
        new = await engine.apply(evolve(rollout, template={"version": 2}, policy=policy))
        with pytest.raises(RolloutDegraded, match=r"exit code 3: migrating\nno such table: orders"):
            await engine.wait_for(Healthy, timeout_s=100)
        seen = await backend.workloads.observe(rollout)
    assert new not in [one.id for one in seen.revisions if one.replicas]


async def test_a_job_needs_no_placeholder(api: Api, caches: Informers, namespace: str) -> None:
    jobs = Jobs(api, caches, rollout_in(namespace))
    with pytest.raises(PermanentBackendError, match="valueFrom"):
        await jobs.start(KEY, hook("echo {{args.password}}"))


async def test_a_rollout_that_is_created_again_runs_its_job_after_that_of_its_predecessor(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    log, done = tmp_path / "log", tmp_path / "done"
    script = f"echo start >> {log}; until [ -e {done} ]; do sleep .1; done; echo end >> {log}"
    migrate = Hook("migrate", HookPoint.BEFORE_PREVIEW, "job", job(script))
    rollout = rollout_in(namespace, template={"version": 1}, policy=RolloutPolicy(hooks=(migrate,)))

    def new_rollout() -> Engine:
        return Engine(rollout, memory.backend_for(memory.World(rollout), hooks=Jobs(api, caches, rollout)))

    async with new_rollout():
        await until(log.exists)
    async with new_rollout() as engine:
        await until(engine.tasks.obstacles)
        done.touch()
        await engine.wait_for(Healthy, timeout_s=100)
    assert log.read_text().split() == ["start", "end", "start", "end"]
