"""Runs a release on simulated replicas in virtual time, and can stop it and restore it as JSON data.

A release is driven by steps, such as `image shop:v2` or `run 30`. Each names a `step_` method and its arguments. Only
`run` starts an engine, so every other step happens while no engine is running. Recorded states contain steps, the
fields of `Environment`, and the results of `run`, so their meaning must not change.
"""

import asyncio
from datetime import UTC, datetime, timedelta
from functools import partial

from attrs import Factory, asdict, define, evolve

from bluegreen import Engine, codec
from bluegreen.backends import memory
from bluegreen.backends.memory.objects import MemoryRevision, Replica, revision_of
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.core import commands
from bluegreen.core.record import EntryKind
from bluegreen.core.snapshot import NOTHING, ApprovalDecision, DependencyState, Outcome
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import SnapshotTaken

START = datetime(2026, 1, 1, tzinfo=UTC)
HOOK_SECONDS = 10
READY_AFTER_SECONDS = {"shop:slow": 20, "shop:broken": 1e9}
"""How long a replica takes to start, by image. Other images are ready at once."""
DEPENDENCY = "payments"


@define
class Environment:
    """Everything outside the store that a release depends on. Times are seconds since `START`."""

    time: float = 0
    revisions: list = Factory(list)
    routers: dict = Factory(dict)
    capacity: int | None = None
    metric: float = 0
    hooks_fail: bool = False
    running_hooks: dict = Factory(dict)
    """The time at which each running hook ends, by key."""
    approvals: list = Factory(list)
    """The arguments of each `ApprovalDecision`."""
    dependency_versions: list = Factory(list)
    """The versions that the dependency has served, in order."""


class StoppableWorld(memory.World):
    def token(self):
        """Return a version that differs from those given out before the world was stopped."""
        return f"{super().token()}@{self.time():g}"


class EncodedRecords(memory.MemoryRecords):
    """Keeps only what the codec stores, as a real store does."""

    async def save(self, record, rollout, *, if_version):
        decoded = record and codec.load_record(codec.dump_record(record))
        return await super().save(decoded, rollout, if_version=if_version)


class SimulatedHooks:
    """Runs each hook for `HOOK_SECONDS`. Like a webhook, it cannot recognize the key of a hook that has ended."""

    def __init__(self, environment):
        self.environment = environment
        self.started = []

    async def start(self, key, hook):
        if _hook_id(key) not in self.environment.running_hooks:
            self.environment.running_hooks[_hook_id(key)] = _seconds() + HOOK_SECONDS
            self.started.append(f"{key.run} for {hook['release'].get('image')}")

    async def poll(self, key):
        if _seconds() < self.environment.running_hooks[_hook_id(key)]:
            return None
        await self.cancel(key)
        return Outcome(key, now(), now(), error="failed" if self.environment.hooks_fail else "", retry=False)

    async def cancel(self, key):
        self.environment.running_hooks.pop(_hook_id(key), None)


class Simulation:
    """One rollout and its environment. Create it with `restore`, inside `virtual_time.run`."""

    def __init__(self, rollout, environment):
        self.rollout = rollout
        self.environment = environment
        self.world = StoppableWorld(rollout)
        self.hooks = SimulatedHooks(environment)
        self.measurements = 0
        self.snapshot = None
        """The latest observation of any engine."""
        self.backend = evolve(
            memory.backend_for(self.world, metrics={"web": self._measure}, hooks=self.hooks),
            records=EncodedRecords(self.world),
            _approvals=self._approvals,
            _dependencies=self._dependencies,
        )

    @classmethod
    async def restore(cls, rollout, record=None, stopped=None):
        """Return a simulation with this stored state. `stopped` is the result of `stop`, or None for a new rollout."""
        environment = Environment(**(stopped or {}))
        await asyncio.sleep(environment.time)
        simulation = cls(rollout, environment)
        world = simulation.world
        world.stored = evolve(world.stored, record=record, rollout=rollout)
        world.capacity = environment.capacity
        for image, seconds in READY_AFTER_SECONDS.items():
            world.set_ready_after(image, seconds)
        for fields in environment.revisions:
            replicas = [Replica(ready_at, f"{fields['id']}:{port}") for port, ready_at in enumerate(fields["replicas"])]
            world.revisions[fields["id"]] = MemoryRevision(**{**fields, "replicas": replicas})
        for name, router in world.layers.items():
            router.needs_preparing = False
            for field, value in environment.routers.get(name, {}).items():
                setattr(router, field, value)
        return simulation

    def stop(self):
        """Return the environment as JSON data."""
        revisions = [
            _fields(revision, "id ordinal template version ready_after_s wanted marked_stable")
            | {"replicas": [replica.ready_at for replica in revision.replicas]}
            for revision in self.world.revisions.values()
        ]
        routers = {name: _fields(router, "version active preview") for name, router in self.world.layers.items()}
        capacity = self.world.capacity
        return asdict(
            evolve(self.environment, time=_seconds(), revisions=revisions, routers=routers, capacity=capacity)
        )

    async def play(self, steps):
        """Carry out steps that are separated by commas. Return the result of the last one."""
        for step in steps.split(", "):
            name, *arguments = step.split()
            result = await getattr(self, f"step_{name}")(*arguments)
        return result

    async def step_run(self, seconds):
        """Run a new engine for this long. Return where the release stands, and what that engine has done."""
        history = self.world.record.history if self.world.record else ()
        self.hooks.started = []
        self.measurements = 0
        async with self._engine():
            await asyncio.sleep(float(seconds))
        self.world.mend()
        known = {(entry.at, entry.kind, entry.by) for entry in history}
        added = [entry for entry in self.world.record.history if (entry.at, entry.kind, entry.by) not in known]
        return self.standing() | {
            "hooks_started": self.hooks.started,
            "measurements": self.measurements,
            "approvers_counted": [entry.by for entry in added if entry.kind is EntryKind.APPROVED],
        }

    def standing(self):
        """Return where the release stands, with images in place of revision IDs."""
        record = self.world.record
        revisions = self.world.revisions
        images = {name: revision.template["spec"]["containers"][0]["image"] for name, revision in revisions.items()}
        return {
            "phase": type(record.phase).__name__,
            "reason": str(getattr(record.phase, "reason", None) or ""),
            "gate": getattr(record.phase, "gate", ""),
            "attempt": record.attempt,
            "stable": images.get(record.stable),
            "live": [images.get(revision) for revision in self.world.live().values()],
            "replicas": {images[name]: revision.wanted for name, revision in revisions.items() if revision.wanted},
            "warns_of_dependency": record.current == record.stable and bool(record.findings.unmet_needs),
        }

    async def step_sleep(self, seconds):
        await asyncio.sleep(float(seconds))

    async def step_image(self, image):
        await self._engine().change(lambda rollout: rollout.with_image(image))

    async def step_replicas(self, count):
        await self._engine().change(partial(evolve, replicas=int(count)))

    async def step_command(self, name):
        """Call `promote`, `promote_full`, `abort` or `retry` for the current revision."""
        await getattr(self._engine(), name)(self.world.record.current, by="operator")

    async def step_approve(self, gate):
        await self._engine().approve(self.world.record.current, gate=gate, by="operator")

    async def step_abort_queued(self):
        """Abort the revision that waits to start, as a job does when it is stopped."""
        record = self.world.record
        await self._save(commands.abort_queued(record, record.queued, "job", interrupted=True))

    async def step_stale_request(self):
        """Record an abort that one of Argo's clients has requested for another revision."""
        body = {"metadata": {}, "status": {"currentPodHash": "stale", "abort": True}}
        await self._save(apply_client_requests(body, self.world.record, now()))

    async def step_approver(self, name, gate):
        """Add a verified approval, as a RolloutApproval object does."""
        record = self.world.record
        self.environment.approvals.append([gate, record.current, record.attempt, name, True])

    async def step_withdraw(self, name):
        self.environment.approvals = [decision for decision in self.environment.approvals if name not in decision]

    async def step_dependency(self, version):
        self.environment.dependency_versions.append(version)

    async def step_metric(self, value):
        self.environment.metric = float(value)

    async def step_hooks(self, result):
        self.environment.hooks_fail = result == "fail"

    async def step_capacity(self, replicas):
        self.world.set_capacity(int(replicas))

    async def step_unready(self, image, count, seconds):
        self.world.fail(revision_of(self.rollout.with_image(image).template), int(count), for_s=float(seconds))

    async def step_refuse_switches(self):
        """Make the router's writes fail until the end of the next `run`."""
        self.world.refuse("layer service point", times=1000)

    async def _save(self, record):
        stored = self.world.stored
        await self.backend.records.save(record, stored.rollout, if_version=stored.version)

    def _engine(self):
        return Engine(self.rollout, self.backend, observers=[self._observe], clock=Clock(wall=now))

    def _observe(self, event):
        if isinstance(event, SnapshotTaken):
            self.snapshot = event.snapshot

    async def _measure(self, _query):
        self.measurements += 1
        return self.environment.metric

    async def _approvals(self, _rollout):
        return tuple(ApprovalDecision(*arguments) for arguments in self.environment.approvals)

    async def _dependencies(self, rollout):
        """Return the dependency's state. Each version is one revision, whose ID is the version."""
        version = self.environment.dependency_versions[-1]
        created = list(dict.fromkeys(self.environment.dependency_versions))
        newer = frozenset(created[created.index(version) + 1 :])
        return (DependencyState(DEPENDENCY, rollout.namespace, "", version, version, newer),)


def now():
    """Return the virtual time."""
    return START + timedelta(seconds=_seconds())


def _seconds():
    return asyncio.get_running_loop().time()


def _hook_id(key):
    return f"{key.revision}/{key.attempt}/{key.run}/{key.number}"


def _fields(value, names):
    """Return the named attributes. A route to no revision is left out, because that is the default."""
    fields = {name: getattr(value, name) for name in names.split()}
    return {name: field for name, field in fields.items() if field != NOTHING}
