"""Which events of `notify` a release causes, in virtual time."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from attrs import evolve

from bluegreen import Degraded, Engine, Healthy, Paused, Rollout
from bluegreen.backends.memory import World, backend_for
from bluegreen.backends.memory.ports import MemoryWorkloads
from bluegreen.controller.status.record_condition import needs_write
from bluegreen.core.check_gate import with_hold
from bluegreen.core.gates import CannotSay, No, Stage
from bluegreen.core.record import PauseReason
from bluegreen.core.snapshot import ApprovalDecision, MissingPort
from bluegreen.core.spec import ApprovalRule, OnFailure
from bluegreen.core.spec.windows import Window, WindowKind
from bluegreen.notifications.policy.events import RecordChange, events_in, text_of
from bluegreen.testing.virtual_time import run
from tests.support.engines import engine_on, virtual
from tests.support.worlds import START, V1, V2, Says, rollout

BAD = No("error rate 0.3 > 0.01")


class Scene:
    """A world, and the events that its engines would send."""

    def __init__(self, declared: Rollout) -> None:
        self.declared = declared
        self.world = World(declared)
        self.sent: list[dict] = []
        self.operator = engine_on(self.world, declared)
        """An engine that only saves commands, as another process would."""

    @asynccontextmanager
    async def supervised(self) -> AsyncGenerator[None]:
        engine = engine_on(self.world, self.declared)
        engine._driver.notifier = SimpleNamespace(on_saved=self._on_saved)
        async with engine:
            yield

    def _on_saved(self, *saved) -> None:
        change = RecordChange(*saved, selector=["shop"])
        # The controller keeps any other change in memory, without running the engine.
        if change.before is None or needs_write(change.before, change.after):
            self.sent += [event.data() for event in events_in(change)]

    async def take(self, seconds: float = 100) -> list[str]:
        """Let time pass, and return the names of the new events. `last` has their fields."""
        await asyncio.sleep(seconds)
        self.last = self.sent
        self.sent = []
        return [data["event"] for data in self.last]

    async def release(self, image: str = "v2") -> None:
        await self.operator.apply(self.declared.with_image(image))


@asynccontextmanager
async def deployed(**fields) -> AsyncGenerator[Scene]:
    """Yield a supervised rollout whose first deployment has completed."""
    scene = Scene(rollout(scale_down_delay_seconds=3600, **fields))
    async with scene.supervised():
        assert await scene.take() == ["completed"]
        yield scene


@virtual
async def test_a_manual_promotion_is_announced_once_even_if_the_pause_is_interrupted() -> None:
    async with deployed(auto_promotion_enabled=False) as scene:
        await scene.release()
        assert await scene.take() == ["approvalNeeded"]
        assert text_of(scene.last[0]) == (
            f"shop: revision {V2} (v2) is ready for promotion\nTo continue: bluegreen promote shop --revision {V2}"
        )
        paused_since = scene.world.record.phase.since
        scene.world.point_elsewhere("edge", V2)  # the engine leaves the pause to repair the router
        assert await scene.take() == []
        assert scene.world.record.phase.since > paused_since
        await scene.operator.promote(V2, by="ann")
        assert await scene.take() == ["completed"]
        assert text_of(scene.last[0]).startswith(f"shop: revision {V2} (v2) is live, replacing revision {V1}; the")
        assert (scene.last[0]["stable"], scene.last[0]["stableImage"]) == (V1, "v1")


@virtual
async def test_an_inconclusive_gate_and_an_approval_gate_end_with_their_commands() -> None:
    unsure = Says("errors", CannotSay("too few samples", pause=PauseReason.INCONCLUSIVE))
    async with deployed(gates=(unsure,)) as scene:
        await scene.release()
        assert await scene.take() == ["approvalNeeded"]
        assert "too few samples" in scene.last[0]["why"]
        assert text_of(scene.last[0]).endswith(f"bluegreen approve shop --gate errors --revision {V2}")
        await scene.operator.promote(V2, by="ann")  # measures again
        assert await scene.take() == ["approvalNeeded"]
    scene = Scene(rollout(approvals=(ApprovalRule("business"),)))
    await scene.operator.change(lambda declared: declared)  # `apply` would require a controller
    async with scene.supervised():
        assert await scene.take() == ["approvalNeeded"]
        assert text_of(scene.last[0]).endswith(f"bluegreen approve shop --gate business --revision {V1}")


@virtual
async def test_a_timer_a_programs_check_and_a_return_to_the_stable_revision_are_not_announced() -> None:
    async with deployed(auto_promotion_seconds=3600) as scene:
        await scene.release()
        assert await scene.take() == []
        await scene.release("v1")
        assert await scene.take() == []
        await scene.operator._apply(with_hold(scene.declared.with_image("v2"), V2), "", hold=True)
        assert await scene.take() == []
        assert (type(scene.world.record.phase), scene.world.record.phase.reason) == (Paused, PauseReason.PERSON)


@pytest.mark.parametrize(
    ("stage_of_gate", "on_failure", "event", "traffic"),
    [
        (Stage.PRE_PROMOTION, OnFailure.ROLLBACK, "aborted", f"all traffic is on revision {V1}"),
        (Stage.POST_PROMOTION, OnFailure.ROLLBACK, "rolledBack", f"traffic returns to revision {V1}"),
        (Stage.POST_PROMOTION, OnFailure.FREEZE, "rolledBack", "traffic is not rolled back"),
    ],
)
def test_a_failed_gate_is_announced_once_per_attempt_with_its_reason(stage_of_gate, on_failure, event, traffic) -> None:
    async def scenario() -> None:
        async with deployed(gates=(Says("errors", BAD, stage_of_gate),), on_failure=on_failure) as scene:
            await scene.release()
            assert await scene.take() == [event]
            assert BAD.reason in text_of(scene.last[0])
            assert traffic in text_of(scene.last[0])
            assert "waiting for" not in text_of(scene.last[0])
            await (scene.operator.abort if on_failure is OnFailure.FREEZE else scene.operator.retry)(V2, by="ann")
            assert await scene.take() == [event]

    run(scenario())


@virtual
async def test_an_abort_by_another_process_is_announced_once_by_one_of_two_engines() -> None:
    async with deployed() as scene, scene.supervised():
        await scene.release()
        assert await scene.take() == ["completed"]
        await scene.operator.abort(V2, by="ann", why="checkout fails")
        assert await scene.take() == ["rolledBack"]
        assert (scene.last[0]["by"], scene.last[0]["revision"], scene.last[0]["stable"]) == ("ann", V2, V1)
    async with scene.supervised():
        assert await scene.take() == []


@virtual
async def test_an_abort_that_was_retried_while_no_engine_ran_is_still_announced() -> None:
    async with deployed(auto_promotion_enabled=False) as scene:
        await scene.release()
        await scene.take()
    await scene.operator.abort(V2, by="ann")
    await scene.operator.retry(V2, by="ann")
    async with scene.supervised():
        assert await scene.take() == ["aborted", "approvalNeeded"]


@virtual
async def test_an_undo_during_the_post_promotion_gates_is_a_rollback() -> None:
    async with deployed(gates=(Says("errors", stage=Stage.POST_PROMOTION),)) as scene:
        await scene.release()
        assert await scene.take() == []
        await scene.release("v1")
        assert await scene.take() == ["rolledBack"]
        assert scene.last[0]["revision"] == V2


@pytest.mark.parametrize(("aborts", "event"), [(False, "unhealthy"), (True, "aborted")])
def test_a_missed_progress_deadline_is_announced_once(aborts, event) -> None:
    async def scenario() -> None:
        async with deployed(progress_deadline_seconds=30, progress_deadline_abort=aborts) as scene:
            scene.world.set_ready_after("v2", 10_000)
            await scene.release()
            assert await scene.take() == [event]
            assert "made no progress for 30 s" in scene.last[0]["why"]
            assert isinstance(scene.world.record.phase, Degraded)

    run(scenario())


@virtual
async def test_an_outage_is_announced_but_a_scale_up_from_zero_and_a_lost_record_are_not() -> None:
    async with deployed() as scene:
        scene.world.ready_after_s = 5
        for replicas in (0, 2):
            await scene.operator.apply(rollout(replicas=replicas))
            assert await scene.take() == []
        scene.world.lose_record()
        assert await scene.take() == []
        assert isinstance(scene.world.record.phase, Healthy)
        scene.world.fail(V1)
        assert await scene.take() == ["unhealthy"]
        assert f"revision {V1} (v1) has the live traffic, but no available replica" in text_of(scene.last[0])


@virtual
async def test_a_live_revision_that_lacks_a_port_is_announced() -> None:
    observe = MemoryWorkloads.observe

    async def without_port(self, declared):
        port = MissingPort("edge", V1, "the port is missing", is_certain=True)
        return evolve(await observe(self, declared), _missing_ports=(port,))

    async with deployed() as scene:
        with patch.object(MemoryWorkloads, "observe", without_port):
            scene.world.touch("workloads")
            assert await scene.take() == ["unhealthy"]
        assert scene.last[0]["why"] == "the port is missing"


@virtual
async def test_an_outage_is_announced_while_another_revision_is_starting() -> None:
    async with deployed() as scene:
        scene.world.set_ready_after("v2", 10_000)
        await scene.release()
        assert await scene.take() == []
        scene.world.fail(V1)
        assert await scene.take() == ["unhealthy"]
        assert scene.last[0]["revision"] == V1


@virtual
async def test_a_rejection_is_announced_once_with_its_author_and_reason() -> None:
    scene = Scene(rollout(approvals=(ApprovalRule("business"),)))
    decisions = []

    async def read_approvals(_: Rollout) -> tuple[ApprovalDecision, ...]:
        return tuple(decisions)

    engine = Engine(
        scene.declared, evolve(backend_for(scene.world), _approvals=read_approvals), clock=scene.operator.clock
    )
    engine._driver.notifier = SimpleNamespace(on_saved=scene._on_saved)
    async with engine:
        assert await scene.take() == ["approvalNeeded"]
        decisions.append(ApprovalDecision("business", V1, scene.world.record.attempt, "ann", False, "wrong prices"))
        assert await scene.take(1000) == ["aborted"]
    assert "ann" in scene.last[0]["why"]
    assert "wrong prices" in scene.last[0]["why"]


@virtual
async def test_the_undo_of_a_completed_release_is_one_rollback_and_releasing_it_again_is_not() -> None:
    async with deployed() as scene:
        await scene.release()
        assert await scene.take() == ["completed"]
        await scene.release("v1")
        assert await scene.take() == ["rolledBack"]
        assert text_of(scene.last[0]) == (
            f"shop: revision {V2} (v2) is rolled back: revision {V1} (v1) was declared again, and is live"
        )
        assert (scene.last[0]["revision"], scene.last[0]["stable"]) == (V2, V1)
        await scene.release()
        assert await scene.take() == ["completed"]


@virtual
async def test_a_request_for_promotion_names_a_freeze_unless_the_release_is_exempt() -> None:
    start = START + timedelta(seconds=1000)
    freeze = Window(kind=WindowKind.DENY, start=start, end=start + timedelta(days=1), description="year end")
    async with deployed(auto_promotion_enabled=False, windows=(freeze,), rollback_window_revisions=0) as scene:
        await scene.release()
        await scene.take()
        await scene.operator.promote(V2, by="ann")
        assert await scene.take(5000) == ["completed"]
        await scene.release("v3")
        assert await scene.take() == ["approvalNeeded"]
        assert "open release window: promotion is denied by the rollout's policy (year end)" in text_of(scene.last[0])
        await scene.release("v1")
        assert await scene.take() == ["approvalNeeded"]
        assert scene.last[0]["message"].endswith("is ready for promotion")
