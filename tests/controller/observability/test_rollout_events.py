"""The Kubernetes Events of a rollout: each once, with Argo's reasons."""

import asyncio

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends.memory import World
from bluegreen.controller.observability.release_durations import DurationTracker
from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.engine.events import Saved
from bluegreen.ports import Stored
from tests.controller.stories import SCENES, Heard, played, story
from tests.support.engines import driving, virtual
from tests.support.sentences import deciding
from tests.support.worlds import V1, V2, V3, rollout

FIRST = [
    "RolloutAddedToInformer",
    "RolloutUpdated",
    "NewReplicaSetCreated",
    "ScalingReplicaSet",
    "RolloutCompleted",
    "SwitchService",
]
BEGUN = ["RolloutUpdated", "NewReplicaSetCreated", "RolloutNotCompleted", "ScalingReplicaSet"]
"""How every other release begins."""


def told(scene: str) -> list[tuple[str, str]]:
    """The reasons and messages."""
    return [(one.reason, one.message) for one in story(scene).said]


def test_an_ordinary_release_is_told_as_argos_controller_tells_it() -> None:
    assert told("an ordinary release") == [
        ("RolloutUpdated", "Rollout updated to revision 2 (06222923cb)"),
        ("NewReplicaSetCreated", "Created ReplicaSet shop-06222923cb"),
        ("RolloutNotCompleted", "Rollout is not completed: revision 2 (06222923cb) is in progress"),
        ("ScalingReplicaSet", "Scaled up ReplicaSet shop-06222923cb from 0 to 2"),
        ("SwitchService", "Switched edge from 927169f2c9 to 06222923cb"),
        ("RolloutCompleted", "Rollout completed update to revision 2 (06222923cb): live on edge"),
    ]


def test_a_pause_is_told_and_who_ended_it() -> None:
    assert told("somebody promotes")[4:6] == [
        ("RolloutPaused", "Rollout is paused (BlueGreenPause): waiting for an operator to promote"),
        ("RolloutResumed", "Rollout is resumed: promoted by ann"),
    ]


def test_an_abort_says_who_and_why_and_where_traffic_goes() -> None:
    assert told("given up and tried again")[6:9] == [
        ("RolloutAborted", "Rollout aborted update to revision 2 (06222923cb): too slow (by ann)"),
        ("SwitchService", "Switched edge from 06222923cb to 927169f2c9"),
        ("RolloutRetry", "Rollout is retrying revision 2 (06222923cb) (by bob)"),
    ]


@pytest.mark.parametrize(
    ("scene", "reasons"),
    [
        ("measured and good", ["AnalysisRunRunning", "AnalysisRunSuccessful", "SwitchService", "RolloutCompleted"]),
        ("measured and bad", ["AnalysisRunRunning", "AnalysisRunFailed", "RolloutAborted"]),
        ("measured in vain", ["AnalysisRunRunning", "AnalysisRunError", "RolloutAborted"]),
        ("measured without a verdict", ["AnalysisRunRunning", "AnalysisRunInconclusive", "RolloutPaused"]),
        ("turned down when it is live", ["SwitchService", "RolloutAborted", "SwitchService"]),
        ("turned down and frozen", ["SwitchService", "RolloutFrozen"]),
        ("never ready", ["ProgressDeadlineExceeded"]),
    ],
)
def test_what_follows_the_new_replicas_is_told_in_order(scene: str, reasons: list[str]) -> None:
    assert [reason for reason, _ in told(scene)] == [*BEGUN, *reasons]


@pytest.mark.parametrize("scene", SCENES)
def test_no_event_or_duration_depends_on_a_sentence(scene: str) -> None:
    def reported(*, scramble: bool) -> list[object]:
        with deciding(scramble=scramble):
            heard = played(*SCENES[scene])
        tracker, durations = RolloutTracker(), DurationTracker()
        found: list[object] = []
        for event in heard.events:
            found += [rollout_event.reason for rollout_event in tracker.on_event(event)]
            found += durations.on_event(event, tracker)
            found += map(type, tracker.record_events if isinstance(event, Saved) else ())
        return found

    assert reported(scramble=True) == reported(scramble=False) != []


def test_what_went_wrong_is_a_warning() -> None:
    bad = {one.reason for scene in SCENES for one in story(scene).said if one.warning}
    assert bad == {
        "AnalysisRunError",
        "AnalysisRunFailed",
        "ProgressDeadlineExceeded",
        "ReconciliationError",
        "ReplicaSetCreateError",
        "RolloutAborted",
        "RolloutFrozen",
        "TrafficRoutingError",
    }


@virtual
async def test_the_next_process_tells_nothing_twice_and_leaves_nothing_out() -> None:
    start, first, second = rollout(auto_promotion_enabled=False), Heard(), Heard()
    async with driving(start, first) as (engine, world):
        revision = await engine.apply(start.with_image("v2"))
        await asyncio.sleep(50)
    assert first.reasons == [*FIRST, *BEGUN, "RolloutPaused"]
    stepping = Engine(start, engine.backend)  # somebody promotes while nobody drives
    await stepping.promote(revision, by="ann")
    async with Engine(start, engine.backend, observers=[second]) as engine:
        await engine.wait_for(Healthy)
    assert second.reasons == ["RolloutResumed", "SwitchService", "RolloutCompleted"]
    assert world.live()["edge"] == revision


@virtual
async def test_an_abort_that_nobody_drove_is_told_by_whoever_drives_next() -> None:
    start, heard = rollout(auto_promotion_enabled=False), Heard()
    async with driving(start) as (engine, _):
        revision = await engine.apply(start.with_image("v2"))
        await asyncio.sleep(50)
    await Engine(start, engine.backend).abort(revision, by="ann")
    async with Engine(start, engine.backend, observers=[heard]):
        await asyncio.sleep(50)
    assert heard.reasons == ["RolloutAborted"]


@virtual
async def test_a_rollout_that_is_taken_over_as_it_runs_is_no_release() -> None:
    """Else whoever replaces another controller would be told of a release of everything there is."""
    async with driving(rollout()) as (_, world):
        await asyncio.sleep(50)
    forget(world)
    heard = Heard()
    async with driving(rollout(), heard, world=world) as (engine, _):
        await asyncio.sleep(50)
        assert heard.reasons == []
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
    assert heard.reasons == [*BEGUN, "SwitchService", "RolloutCompleted"]


@virtual
async def test_an_undo_is_a_release_and_not_an_abort() -> None:
    heard = Heard()
    async with driving(rollout(), heard) as (engine, _):
        await asyncio.sleep(50)
        await engine.apply(rollout("v2"))
        await asyncio.sleep(100)
        heard.said.clear()
        await engine.undo(by="ann")
        await asyncio.sleep(100)
    assert heard.reasons == ["RolloutUpdated", "ScalingReplicaSet", "SwitchService", "RolloutCompleted"]


@virtual
async def test_a_rollback_beside_another_attempt_is_a_warning_that_names_both_revisions() -> None:
    heard = Heard()
    async with driving(rollout(), heard) as (engine, world):
        await asyncio.sleep(50)
        await engine.apply(rollout("v2"))
        await asyncio.sleep(100)
        await engine.undo(by="ann")
        await engine.apply(rollout("v3", auto_promotion_enabled=False))
        await asyncio.sleep(100)
    (warning,) = (event for event in heard.said if event.warning)
    assert (warning.reason, world.live()["edge"]) == ("RolloutAborted", V1)
    assert warning.message.index(V2) < warning.message.index(V1)
    assert V3 not in warning.message


def forget(world: World) -> None:
    """No record is there any more."""
    world.stored = Stored(world.token(), None, None)
