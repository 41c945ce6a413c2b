"""The verdict for a moment of a `Play`, as each kind of client reads it."""

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.client.client import Reading
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.reading import StoredReading
from bluegreen.codec import dump_record
from bluegreen.controller.status.record_condition import condition_of, record_in
from bluegreen.core.verdict import Ending, Goal
from tests.controller.objects import declared, status_now


def observed_ending(goal: Goal, state: RolloutState) -> Ending:
    """Return the ending for a process that has observed the rollout itself."""
    return StoredReading.of(state, only_reads=goal.only_reads).ending(goal)


def seen(play, body=None, api=None) -> RolloutObject:
    """Return the Rollout object as a command reads it. By default, the controller has just written its status."""
    body = body or declared(play.rollout, status_now(play))
    conditions = [*body["status"]["conditions"], condition_of(dump_record(play.memory), play.now)]
    metadata = {**body["metadata"], "resourceVersion": "1", "uid": "a"}
    body = {**body, "metadata": metadata, "status": {**body["status"], "conditions": conditions}}
    return RolloutObject(api, ROLLOUT, body, record_in(body))


def published_ending(goal: Goal, current: RolloutObject) -> Ending:
    """Return the ending for a process that reads only the object's status."""
    return Reading(current.record, current.progress).ending(goal)
