"""Mistakes in somebody's own adapter: they are told at once, and end neither the engine nor a wait."""

import asyncio
import logging

import pytest
from attrs import evolve

from bluegreen import Backend, Engine, Healthy, release
from bluegreen.backends.memory import World, backend_for
from bluegreen.core.gates import CannotSay
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.engine import ReleaseResult
from bluegreen.errors import BackendError, WaitTimedOut
from bluegreen.ports import Watched
from tests.support.engines import driving, virtual
from tests.support.worlds import V1, V2, Says, rollout


class Slip:
    """A layer of the memory backend whose looks are changed on their way."""

    def __init__(self, router, change):
        self._router, self._change = router, change
        self.name, self.prepare, self.point = router.name, router.prepare, router.point

    async def observe(self):
        return self._change(await self._router.observe())


SLIPS = {
    "expected a RouterState, got dict": lambda state: {"active": state.active},
    "expected a RouterState, got NoneType": lambda _state: None,
    "RouterState.version must be of type str, got 7": lambda state: evolve(state, version=7),
}


@pytest.mark.parametrize("words", SLIPS)
def test_an_answer_of_a_wrong_type_is_refused_before_anything_is_saved_of_it(words):
    @virtual
    async def main():
        backend = backend_for(World(rollout()))
        slip = Slip(backend.routers[0], SLIPS[words])
        async with Engine(rollout(), evolve(backend, routers=(slip,))) as engine:
            report = await release(engine, rollout(), timeout_s=30)
        assert (report.result, report.revision) == (ReleaseResult.LATE, V1)
        assert report.why.startswith(
            "not released within 30 s; the rollout is Progressing: cannot observe router edge yet; "
        )
        assert f"router edge: TypeError: {words}" in report.why

    main()


@virtual
async def test_an_error_that_passes_is_waited_out_by_a_release():
    async with driving() as (engine, world):
        calls = iter(["workloads observe", "records save"])
        due = next(calls)

        async def before(call):
            nonlocal due
            if call == due:
                due = next(calls, "")
                raise BackendError("the server is away for a moment")

        world.before = before
        report = await release(engine, rollout("v2"), timeout_s=60)
        assert (report.result, due) == (ReleaseResult.RELEASED, "")
        assert world.live() == {"edge": V2}


@virtual
async def test_two_adapters_of_one_class_may_differ_in_whether_they_watch():
    class Wrapper:
        def __init__(self, inner):
            self._inner = inner

        def __getattr__(self, name):
            return getattr(self._inner, name)

    class Plain:
        """Records that cannot watch."""

        def __init__(self, records):
            self.load, self.save = records.load, records.save

    world = World(rollout())
    whole = backend_for(world)
    backend = Backend(Wrapper(whole.workloads), tuple(map(Wrapper, whole.routers)), Wrapper(Plain(whole.records)))
    assert not isinstance(backend.records, Watched)
    async with Engine(rollout(), backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)


def test_an_exception_is_logged_once_with_its_traceback(caplog):
    caplog.set_level(logging.ERROR, "bluegreen")

    @virtual
    async def main():
        async with driving() as (engine, world):

            async def before(call):
                if call == "layer edge point":
                    raise KeyError("a typing error")

            world.before = before
            await engine.apply(rollout("v2"))
            with pytest.raises(WaitTimedOut, match="KeyError: 'a typing error'"):
                await engine.wait_for(Healthy, timeout_s=60)

    main()
    found = [one.getMessage() for one in caplog.records if "a typing error" in one.getMessage()]
    assert len(found) == 1
    assert "Traceback" in found[0]


@virtual
async def test_a_step_by_hand_says_that_measurements_need_a_home():
    migrate = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["migrate"]})
    declared = rollout(hooks=(migrate,))
    engine = Engine(declared, backend_for(World(declared)))
    with pytest.raises(RuntimeError, match=r"async with engine\.tasks:"):
        await engine.step()


@virtual
async def test_a_look_of_somebody_else_hides_no_change_from_who_waits():
    world = World(rollout())
    backend = backend_for(world)
    for port, look, change in (
        (backend.routers[0], backend.routers[0].observe, lambda: world.point_elsewhere("edge", V1)),
        (backend.workloads, lambda: backend.workloads.observe(rollout()), lambda: world.touch("workloads")),
        (backend.records, backend.records.load, lambda: world.touch("records")),
    ):
        await look()
        change()
        await look()
        async with asyncio.timeout(1):
            await port.changed()


@virtual
async def test_an_approval_opens_a_gate_that_asks_for_none():
    declared = rollout("v2", gates=(Says("night", CannotSay("it is dark")),))
    async with driving(rollout(gates=declared.gates)) as (engine, world):
        revision = await engine.apply(declared)
        await asyncio.sleep(30)
        assert world.live() == {"edge": V1}
        await engine.approve(revision, gate="night", by="ann")
        await engine.wait_for(Healthy, timeout_s=60)
        assert world.live() == {"edge": V2}


def test_what_is_no_backend_or_no_loop_is_said_so():
    with pytest.raises(TypeError, match="an engine needs a Backend, got str"):
        Engine(rollout(), "memory")
    with pytest.raises(TypeError, match=r"write routers=\(router,\)"):
        Backend(None, [], None)
    with pytest.raises(RuntimeError, match="create the engine inside a coroutine"):
        Engine(rollout(), backend_for(World(rollout(), clock=lambda: 0.0)))
