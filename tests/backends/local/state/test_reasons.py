"""The reasons that the local backend gives for a replica that is not ready."""

import pytest
from attrs import evolve

from bluegreen.backends.local.state.store import ReplicaRow
from bluegreen.backends.local.workloads import _reason

WAS_READY = ReplicaRow("abc", 0, 8000, "", 0, "", 1.0, ready_since=2.0, crashes=0, next_start=0, leaving=0, reason="")
STARTING = evolve(WAS_READY, ready_since=None, reason="is starting")


@pytest.mark.parametrize(
    ("replica", "reason"),
    [
        (WAS_READY, "has exited"),
        (STARTING, "is starting"),
        (
            evolve(STARTING, crashes=1, output="was killed by signal 9; its last output:\nlistening"),
            "was killed by signal 9, and is starting again",
        ),
    ],
)
def test_a_lost_replica_has_a_reason_before_its_crash_is_recorded_and_while_it_restarts(replica, reason) -> None:
    assert _reason(replica, ready=[]) == reason
    assert _reason(WAS_READY, ready=[WAS_READY]) == ""
