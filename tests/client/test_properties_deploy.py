"""Concurrent `deploy` jobs in virtual time, with cancellation at any point and router faults."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from attrs import frozen
from hypothesis import given
from hypothesis import strategies as st

from bluegreen import Engine, deploy_async
from bluegreen.backends import memory
from bluegreen.backends.memory.objects import revision_of
from bluegreen.core.gates import No, Yes
from bluegreen.core.spec import RouterSpec
from bluegreen.testing import virtual_time
from tests.support.jobs import PREVIEWED, judged_after, now
from tests.support.worlds import changed

pytestmark = [pytest.mark.property, pytest.mark.timeout(600)]
ROUTERS = ("outer", "inner")
ROUTER_SPECS = tuple(RouterSpec(name=name) for name in ROUTERS)
MOMENTS = st.integers(0, 400).map(lambda tenths: tenths / 10)


@frozen
class Job:
    image: str
    starts_s: float
    passes: bool | None  # None: the job has no check
    check_s: float
    stop: str
    stop_s: float
    stop_calls: int


@frozen
class Fault:
    at_s: float
    router: str
    kind: str
    size: int


JOBS = st.builds(
    Job,
    st.sampled_from(["v1", "v2", "v2", "v3"]),
    MOMENTS,
    st.sampled_from([True, True, False, None]),
    st.sampled_from([0.0, 3.0, 15.0]),
    st.sampled_from(["never", "timeout", "cancel", "cancel at a call"]),
    MOMENTS,
    st.integers(1, 60),
)
FAULTS = st.builds(
    Fault, MOMENTS, st.sampled_from(ROUTERS), st.sampled_from(["refuse", "blind", "slow"]), st.sampled_from([1, 4, 100])
)


class Scene:
    """One simulated system, and what the test itself has seen happen in it."""

    def __init__(self, shop):
        self.shop = shop
        self.world = memory.World(shop, ready_after_s=2)
        self.passed = set()
        self.waived = set()
        self.timeline = []
        self.countdowns = {}

    async def watch(self, _call):
        """Run before every backend call: note the state, cancel the jobs that are due, and let other jobs run."""
        record = self.world.record
        self.timeline.append((now(), set(self.world.live().values()), record.stable))
        if record.waived():
            self.waived.add(record.current)
        for task in self.countdowns:
            self.countdowns[task] -= 1
            if self.countdowns[task] == 0:
                task.cancel()
        await asyncio.sleep(0.001)

    async def inject(self, fault):
        await asyncio.sleep(fault.at_s)
        if fault.kind == "refuse":
            self.world.refuse(f"layer {fault.router} point", fault.size)
        elif fault.kind == "slow":
            self.world.layers[fault.router].converge_after_s = fault.size
        else:
            self.world.blind(f"layer {fault.router}")
            await asyncio.sleep(fault.size)
            self.world.see(f"layer {fault.router}")

    async def run(self, job):
        """Run the job, and return its result and summary. Both are empty if it was cancelled before it began."""

        async def check(revision, _url):
            await asyncio.sleep(job.check_s)
            if job.passes:
                self.passed.add(revision)
            return job.passes

        call = deploy_async(
            self.shop,
            image=job.image,
            backend=memory.backend_for(self.world),
            check=None if job.passes is None else check,
            timeout_s=job.stop_s if job.stop == "timeout" else 150,
            rollback_timeout_s=40,
        )
        task = asyncio.create_task(call)
        if job.stop == "cancel":
            asyncio.get_running_loop().call_later(job.stop_s, task.cancel)
        if job.stop == "cancel at a call":
            self.countdowns[task] = job.stop_calls
        try:
            report = await task
        except asyncio.CancelledError as cancelled:
            summary = "".join(getattr(cancelled, "__notes__", ()))
            return (summary.partition(": ")[2].split() or [""])[0].rstrip(":"), summary
        assert report.ok == (report.exit_code == 0) == (report.result == "released")
        return report.result, str(report)

    async def judge(self, job, *, undisturbed):
        await asyncio.sleep(job.starts_s)
        revision = revision_of(self.shop.with_image(job.image).template)
        began = now()
        result, summary = await self.run(job)
        await self.watch("")
        # A report describes the job's last observation, after which another job may already have moved traffic.
        lately = [(live, stable) for at, live, stable in self.timeline if at >= now() - 1]
        if result == "released":
            assert any(live == {revision} for live, _ in lately), summary
            was_live = any(stable == revision for at, _, stable in self.timeline if began <= at <= began + 1)
            assert job.passes is None or was_live or revision in self.passed | self.waived, summary
        elif all(revision in live and stable != revision for live, stable in lately) and summary:
            assert result == "late", summary
            assert any(text in summary for text in (f"routes to revision {revision}", "cannot be", "applied")), summary
            assert not undisturbed, summary


async def play(scene, jobs, faults, supervised):
    backend = memory.backend_for(scene.world)
    assert (await deploy_async(scene.shop, backend=backend)).ok
    scene.world.before = scene.watch
    async with AsyncExitStack() as stack:
        if supervised:
            await stack.enter_async_context(Engine(scene.shop, backend))
        undisturbed = len(jobs) == 1 and not faults
        await asyncio.gather(*map(scene.inject, faults), *(scene.judge(job, undisturbed=undisturbed) for job in jobs))


@given(
    st.lists(JOBS, min_size=1, max_size=3), st.lists(FAULTS, max_size=2), st.booleans(), st.booleans(), st.booleans()
)
def test_a_report_is_true_and_a_stopped_job_leaves_no_unverified_build_live(jobs, faults, good, manual, supervised):
    shop = changed(PREVIEWED, routers=ROUTER_SPECS, auto_promotion_enabled=not manual, scale_down_delay_seconds=10)
    shop = judged_after(10, Yes("fine") if good else No("errors"), shop)
    virtual_time.run(play(Scene(shop), jobs, faults, supervised))
