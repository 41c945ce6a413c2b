"""`release` reports what really happened: with checks, concurrent jobs, stops and failing routers."""

import asyncio
import pickle
import threading

import pytest
from attrs import asdict, evolve

from bluegreen import Degraded, Engine, Healthy, Paused, Promoting, release
from bluegreen.backends import memory
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.check_gate import CheckGate
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.spec import OnFailure
from bluegreen.errors import IllegalCommand, SpecError
from tests.support.engines import driving, engine_on, virtual
from tests.support.jobs import NO_WAIT, PREVIEWED, answer, judged_after, now
from tests.support.worlds import V1, V2, V3, Says, changed, rollout

STRATEGIES = [{}, {"auto_promotion_seconds": 5}, {"auto_promotion_enabled": False}]


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("passes", [True, False])
def test_a_check_decides_whatever_the_strategy_says(strategy, passes):
    @virtual
    async def play():
        shop = changed(PREVIEWED, **strategy)
        async with driving(shop) as (engine, world):
            seen = []

            async def check(revision):
                await asyncio.sleep(60)
                seen.append((revision, world.live(), world.layers["edge"].preview))
                return passes

            report = await release(engine, shop.with_image("v2"), check=check)
            assert seen == [(V2, {"edge": V1}, V2)]
            expected = ("released", "released", 0, V2) if passes else ("refused", "check_failed", 3, V1)
            assert (report.result, report.reason, report.exit_code, report.live) == expected
            assert (report.ok, world.live()) == (passes, {"edge": report.live})
            assert (report.gates[0].name, report.gates[0].answer) == (f"previewCheck/{V2}", "yes" if passes else "no")
            assert (report.finished_at - report.started_at).total_seconds() >= 60

    play()


@virtual
async def test_a_passed_check_does_not_shorten_a_timed_pause():
    async with driving(shop := changed(PREVIEWED, auto_promotion_seconds=100)) as (engine, _):
        began = now()
        assert (await release(engine, shop.with_image("v2"), check=answer(True))).ok
        assert now() - began >= 100


@virtual
async def test_the_hold_outlives_its_job_and_applies_to_that_revision_only():
    async with driving(PREVIEWED) as (supervisor, world):
        job = engine_on(world, PREVIEWED)
        late = await release(job, PREVIEWED.with_image("v2"), check=answer(True, after_s=500), timeout_s=20)
        assert (late.result, late.reason, late.exit_code) == ("late", "timed_out", 5)
        assert load_rollout(dump_rollout(world.stored.rollout)).gates == (CheckGate(V2),)
        unchecked = await release(job, PREVIEWED.with_image("v2"))
        assert (unchecked.result, unchecked.reason) == ("waiting", "paused")
        await supervisor.promote(V2, by="ann")
        await asyncio.sleep(1000)
        assert (type(world.record.phase), world.live()) == (Paused, {"edge": V1})
        assert (await release(job, PREVIEWED.with_image("v3"))).ok
        assert world.stored.rollout.gates == ()


@virtual
async def test_a_hold_passes_a_revision_that_replaced_the_template_without_an_apply():
    async with driving(PREVIEWED) as (engine, world):
        world.stored = evolve(world.stored, rollout=evolve(PREVIEWED.with_image("v3"), gates=(CheckGate(V2),)))
        world.touch("records")
        assert (await engine.wait_for(Healthy, timeout_s=100)).revision == V3


class RecordOnly(memory.MemoryRecords):
    """A store that keeps the record but not the rollout, like the status of a custom resource."""

    async def save(self, record, rollout, *, if_version):
        return await super().save(record, None, if_version=if_version) if record != self._world.record else if_version


@pytest.mark.parametrize("manual", [False, True])
def test_a_store_that_cannot_keep_the_hold_needs_the_manual_pause(manual):
    @virtual
    async def play():
        shop = changed(PREVIEWED, auto_promotion_enabled=not manual)
        world = memory.World(shop)
        async with Engine(shop, evolve(memory.backend_for(world), records=RecordOnly(world))) as engine:
            await engine.wait_for(Healthy)
            if manual:
                assert (await release(engine, shop.with_image("v2"), check=answer(True))).live == V2
                return
            with pytest.raises(IllegalCommand, match="nothing was applied"):
                await release(engine, shop.with_image("v2"), check=answer(True))
            await asyncio.sleep(100)
            assert list(world.revisions) == [V1]

    play()


@pytest.mark.parametrize("result", [1, 0, None, "ok"])
def test_a_result_that_is_not_a_bool_aborts_and_is_an_error(result):
    @virtual
    async def play():
        async with driving(PREVIEWED) as (engine, world):
            with pytest.raises(TypeError, match=f"returned {type(result).__name__} instead of True or False"):
                await release(engine, PREVIEWED.with_image("v2"), check=answer(result))
            assert (type(world.record.phase), world.live()) == (Degraded, {"edge": V1})

    play()


async def test_a_plain_function_runs_in_a_thread_and_may_exit():
    threads = []

    def check(_revision):
        threads.append(threading.current_thread())
        return True

    def exits(_revision):
        raise SystemExit(0)

    async with driving(NO_WAIT) as (engine, world):
        assert (await release(engine, NO_WAIT.with_image("v2"), check=check)).ok
        with pytest.raises(RuntimeError, match="raised SystemExit"):
            await release(engine, NO_WAIT.with_image("v3"), check=exits)
        assert world.live() == {"edge": V2}
    assert len(threads) == 1
    assert threads[0] is not threading.main_thread()


@virtual
async def test_a_check_with_the_wrong_parameters_is_refused_before_anything_is_applied():
    async with driving(PREVIEWED) as (engine, world):
        with pytest.raises(TypeError, match=r"takes \(revision\)"):
            await release(engine, PREVIEWED.with_image("v2"), check=lambda: True)
        assert world.stored.rollout == PREVIEWED


@pytest.mark.parametrize("with_check", [False, True])
def test_an_overtaken_job_ends_at_once_and_tests_no_other_preview(with_check):
    @virtual
    async def play():
        async with driving(PREVIEWED, world=memory.World(PREVIEWED, ready_after_s=20)) as (engine, world):
            checked = []
            check = answer(True, calls=checked) if with_check else None
            first = asyncio.create_task(release(engine, PREVIEWED.with_image("v2"), check=check))
            await asyncio.sleep(2)
            second = asyncio.create_task(release(engine_on(world, PREVIEWED), PREVIEWED.with_image("v3")))
            report = await asyncio.wait_for(first, 1)
            assert (report.ok, report.result, report.reason, report.revision) == (False, "refused", "superseded", V2)
            assert ((await second).ok, world.live(), checked) == (True, {"edge": V3}, [])

    play()


@virtual
async def test_a_job_that_joins_a_promotion_still_runs_its_check():
    async with driving(shop := judged_after(100, Yes("fine"))) as (engine, world):
        await engine.apply(shop.with_image("v2"))
        await engine.wait_for(Promoting)
        report = await release(engine, shop.with_image("v2"), check=answer(False, after_s=20))
        assert (report.result, report.reason, world.live()) == ("refused", "check_failed", {"edge": V1})
        await engine.apply(shop.with_image("v3"))
        await engine.wait_for(Promoting)
        report = await release(engine, shop.with_image("v3"), check=answer(False, after_s=200))
        assert (report.ok, report.reason, report.exit_code, report.live) == (False, "check_failed", 3, V3)


@virtual
async def test_the_reason_tells_why_a_check_was_not_needed():
    world = memory.World(PREVIEWED)
    async with engine_on(world, PREVIEWED) as engine:
        calls = []
        reports = [await release(engine, PREVIEWED, check=answer(False, calls=calls)) for _ in range(2)]
        assert [(report.ok, report.reason) for report in reports] == [(True, "gates_waived"), (True, "already_live")]
        assert (reports[0].why, calls) == ("the check was skipped: first deployment", [])


@pytest.mark.parametrize("abort", [False, True])
@pytest.mark.parametrize("cancel", [False, True])
def test_a_stop_during_the_post_promotion_analysis_rolls_back_only_on_request(abort, cancel):
    @virtual
    async def play():
        async with driving(shop := judged_after(100, No("30% errors"))) as (engine, world):
            job = release(engine, shop.with_image("v2"), timeout_s=None if cancel else 50, abort_on_stop=abort)
            task = asyncio.create_task(job)
            await asyncio.sleep(49)
            assert world.live() == {"edge": V2}
            if cancel:
                task.cancel()
                with pytest.raises(asyncio.CancelledError) as cancelled:
                    await task
                assert f"{'refused' if abort else 'late'} (cancelled)" in cancelled.value.__notes__[0]
            else:
                report = await task
                expected = ("refused", V1) if abort else ("late", V2)
                assert (report.result, report.live, report.reason, report.exit_code) == (*expected, "timed_out", 5)
            assert world.live() == {"edge": V1 if abort else V2}

    play()


@virtual
async def test_a_job_that_is_run_again_after_a_stop_gets_a_new_attempt():
    async with driving(shop := judged_after(100, Yes("fine"))) as (engine, _):
        assert not (await release(engine, shop.with_image("v2"), timeout_s=50, abort_on_stop=True)).ok
        assert (await release(engine, shop.with_image("v2"), abort_on_stop=True)).live == V2


@virtual
async def test_a_stopped_job_leaves_the_attempt_of_an_operator_alone():
    async with driving(shop := judged_after(100, Yes("fine"))) as (engine, world):
        job = engine_on(world, shop)
        task = asyncio.create_task(
            release(job, shop.with_image("v2"), timeout_s=50, abort_on_stop=True, rollback_timeout_s=10)
        )
        await asyncio.sleep(20.1)
        await engine.abort(V2, by="ann")
        await engine.retry(V2, by="ann")
        assert ((await task).ok, type(world.record.phase)) == (False, Promoting)
        assert (await engine.wait_for(Healthy)).revision == V2


@pytest.mark.parametrize(
    ("refusals", "result", "reason", "live"),
    [(3, "refused", "gate_failed", V1), (10**6, "late", "rollback_incomplete", V2)],
)
def test_refused_means_that_every_router_is_back(refusals, result, reason, live):
    @virtual
    async def play():
        async with driving(shop := judged_after(100, No("30% errors"))) as (engine, world):
            task = asyncio.create_task(release(engine, shop.with_image("v2")))
            await asyncio.sleep(50)
            world.refuse("layer edge point", refusals)
            report = await task
            assert (report.result, report.reason, report.live, report.exit_code) == (result, reason, live, 3)
            assert world.live() == {"edge": live}
            assert (f"router edge routes to revision {V2}" in report.why) == (live == V2)

    play()


@virtual
async def test_a_frozen_release_is_not_called_refused():
    shop = changed(rollout(on_failure=OnFailure.FREEZE), gates=(Says("errors", No("30%"), Stage.POST_PROMOTION),))
    async with driving(shop) as (engine, _):
        report = await release(engine, shop.with_image("v2"), abort_on_stop=True)
        assert (report.result, report.reason, report.exit_code, report.live) == ("waiting", "frozen", 3, V2)


@pytest.mark.parametrize(("abort", "result"), [(False, "late"), (True, "refused")])
def test_a_stalled_release_is_refused_only_if_it_cannot_continue_later(abort, result):
    @virtual
    async def play():
        async with driving() as (engine, world):
            world.set_ready_after("v2", 700)
            report = await release(engine, rollout("v2"), abort_on_stop=abort)
            assert (report.result, report.reason, report.exit_code) == (result, "stalled", 3)
            await asyncio.sleep(200)
            assert world.live() == {"edge": V1 if abort else V2}

    play()


@virtual
async def test_a_report_survives_pickling_and_holds_no_environment():
    shop = judged_after(10, No("30% errors"))
    container = {"name": "shop", "image": "v2", "env": [{"name": "TOKEN", "value": "correct-horse"}]}
    async with driving(shop) as (engine, _):
        report = await release(engine, shop.with_template({"spec": {"containers": [container]}}))
    pickled = pickle.dumps(report)
    copy = pickle.loads(pickled)
    assert (copy, copy.reason, copy.gates, copy.status) == (report, "gate_failed", report.gates, report.status)
    assert b"correct-horse" not in pickled
    assert "correct-horse" not in repr(asdict(report))


@virtual
async def test_a_stopped_job_says_that_its_revision_is_still_declared_if_no_engine_runs():
    async with driving() as (_, world):
        pass
    job = engine_on(world, rollout())
    report = await release(job, rollout("v2"), timeout_s=5, abort_on_stop=True, rollback_timeout_s=5)
    assert (report.result, "is released as soon as an engine runs" in report.why) == ("late", True)


@virtual
async def test_a_manual_pause_that_is_added_after_the_check_ends_the_wait():
    async with driving(shop := changed(PREVIEWED, auto_promotion_seconds=100)) as (engine, _):
        task = asyncio.create_task(release(engine, shop.with_image("v2"), check=answer(True)))
        await asyncio.sleep(50)
        await engine.apply(changed(shop, auto_promotion_enabled=False).with_image("v2"))
        assert (await asyncio.wait_for(task, 5)).reason == "paused"


async def test_a_plain_function_may_return_a_future_of_the_event_loop():
    async with driving(NO_WAIT) as (engine, _):

        def check(_revision):
            return asyncio.get_running_loop().run_in_executor(None, lambda: True)

        assert (await release(engine, NO_WAIT.with_image("v2"), check=check)).ok


@virtual
async def test_an_initial_rollout_that_apply_rejects_is_not_started():
    invalid = rollout(template={"spec": {"containers": [{"name": "shop", "image": "v1", "imagePullPolcy": "Never"}]}})
    world = memory.World(invalid)
    async with engine_on(world, invalid) as engine:
        with pytest.raises(SpecError, match="imagePullPolcy"):
            await release(engine, invalid)
        await asyncio.sleep(100)
        assert (world.stored.rollout, world.revisions) == (None, {})
        assert (await release(engine, rollout())).ok
