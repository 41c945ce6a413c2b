"""What the controller and its clients make of a record with an `afterRetirement` hook."""

import pytest
from attrs import evolve

from bluegreen.controller.argo.takeover import latest_record
from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.controller.status.record_condition import needs_write
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import DependencyNeed
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.verdict import Goal, Until
from bluegreen.engine.events import Saved
from bluegreen.notifications.argo.names import EVENT_REASONS
from bluegreen.notifications.policy.events import RecordChange, events_in
from tests.client.test_object_client import Scripted, published
from tests.controller.objects import declared
from tests.core.decide.test_retirement_hooks import GATE, contracted, finish, started
from tests.support.readings import published_ending, seen
from tests.support.worlds import V1, V2


def test_a_failure_causes_one_warning_event_and_one_notification():
    play = started()
    before = play.memory
    finish(play, "lock timeout")
    after = play.memory
    assert needs_write(before, after)

    tracker = RolloutTracker()
    tracker.on_event(Saved(before, "1"))
    (event,) = tracker.on_event(Saved(after, "1"))
    assert (event.reason in EVENT_REASONS, event.reason, event.warning) == (True, "RolloutHookFailed", True)
    assert event.message == f"Hook {GATE} of revision {V2} failed, but the release is not rolled back: lock timeout"
    assert tracker.on_event(Saved(after, "1")) == ()

    def notifications(earlier):
        change = RecordChange(play.rollout, earlier, after, play.look(), play.now, ["shop"])
        return [(sent.name, sent.gate, sent.why) for sent in events_in(change)]

    assert notifications(before) == [("unhealthy", GATE, "lock timeout")]
    assert notifications(after) == []


def test_a_revision_stays_unfit_and_keeps_its_needs_after_argo_has_managed_the_rollout():
    play = contracted()
    conditions = [{"type": "Progressing", "status": "True", "lastUpdateTime": "2030-01-01T00:00:00Z"}]
    status = {"currentPodHash": V2, "stableRS": V2, "blueGreen": {"activeSelector": V2}, "conditions": conditions}
    needs = (DependencyNeed(V2, "after/api", version="2"),)
    before = evolve(play.memory, needs=needs)
    record = latest_record(declared(play.rollout, status), play.rollout, before, play.now)
    assert (record.needs, record.due_hooks) == (needs, None)
    assert record.attempt > play.memory.attempt
    assert GATE in unfit_reason(record, V1)


def test_a_release_that_waits_for_a_hook_is_not_taken_for_a_missing_controller():
    play = started()
    play.apply("v3")
    play.go(5)
    api = Scripted()
    api.status |= published(play)
    finish(play)
    play.go(60)
    assert api.release((500, api.status, published(play))).ok


@pytest.mark.parametrize(
    ("scene", "until", "code"),
    [(started, Until.RETIRED, None), (started, Until.HEALTHY, Exit.OK), (contracted, Until.RETIRED, Exit.OK)],
)
def test_a_command_waits_for_the_controllers_hook_only_with_until_retired(scene, until, code):
    assert published_ending(Goal(until), seen(scene())).code is code
