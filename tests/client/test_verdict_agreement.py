"""The verdict from the controller's status equals the one from a direct observation, at each step of a release."""

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.client.client import Reading
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.controller.status import status_of
from bluegreen.controller.status.record_condition import as_stored, condition_of, record_in
from bluegreen.core.progress import progress_of
from bluegreen.core.verdict import Goal, Until, verdict
from tests.controller.objects import declared
from tests.testing.soak.draw import draw_scenario

SCENARIOS = 300
BATCH = 10


def disagreements(seed):
    """Return the steps at which the two differ, and how many verdicts were final."""
    found = []
    final = 0
    last = None
    for turn in draw_scenario(seed).play().turns():
        rollout, snapshot, now, record = turn.look.rollout, turn.look.snapshot, turn.look.at, turn.decision.record
        progress = progress_of(rollout, record, snapshot, now)
        if (record, progress) == last:
            continue
        last = record, progress
        body = declared(rollout)
        body["metadata"] |= {"uid": "a"}
        status = status_of(body, rollout, record, snapshot, now)
        status["conditions"].append(condition_of(as_stored(record)[0], now))
        body["status"] = status
        current = RolloutObject(None, ROLLOUT, body, record_in(body))
        if current.status.reason == "InvalidSpec":  # only a controller reports an unusable router as such
            continue
        revisions = {record.current, record.stable, None}
        goals = [Goal(until, revision) for until in Until for revision in revisions]
        for goal in (*goals, Goal(revision=record.current, rollback=True)):
            direct = verdict(goal, record, progress)
            final += direct.code is not None
            if Reading(current.record, current.progress).ending(goal) != direct:
                found.append((seed, turn.at_s, goal, direct))
        if (status["phase"] == "Healthy") and verdict(Goal(), record, progress).code not in (None, 0):
            found.append((seed, turn.at_s, "the phase is Healthy"))
    return found, final


@pytest.mark.search
@pytest.mark.sampled("0", "10")
@pytest.mark.parametrize("first", range(0, SCENARIOS, BATCH))
def test_the_controllers_status_gives_the_verdict_of_a_direct_observation(first):
    results = [disagreements(seed) for seed in range(first, first + BATCH)]
    assert [step for found, _ in results for step in found][:3] == []
    assert sum(final for _, final in results) > BATCH
