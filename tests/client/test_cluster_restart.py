"""When a restart of a Rollout object's pods ends without success."""

import pytest

from bluegreen.client.cluster_restart import _ending
from bluegreen.core.exit_code import Exit

ABORTED = {"type": "Progressing", "reason": "RolloutAborted", "message": "aborted"}
INVALID = {"type": "InvalidSpec", "reason": "InvalidSpec", "message": "service shop-activ not found"}


def degraded(*conditions):
    """Return a Rollout as Argo's controller leaves it: the message is that of the first condition."""
    status = {"phase": "Degraded", "message": f"{conditions[0]['reason']}: ...", "conditions": list(conditions)}
    return {"spec": {"restartAt": "2030-01-01T00:00:00Z"}, "status": status}


@pytest.mark.parametrize("conditions", [(INVALID,), (ABORTED, INVALID)])
def test_an_invalid_spec_ends_the_wait_and_is_named(conditions):
    ending = _ending(degraded(*conditions), degraded(ABORTED))
    assert (ending.code, INVALID["message"] in ending.reason) == (Exit.DEGRADED, True)


def test_a_rollout_that_was_aborted_before_is_still_restarted():
    assert _ending(degraded(ABORTED), degraded(ABORTED)).code is None


def test_the_wait_names_a_budget_that_blocks_the_restart():
    blocked = degraded(ABORTED | {"message": "the disruption budget keep-two allows no eviction"})
    assert "keep-two" in _ending(blocked, blocked).reason
