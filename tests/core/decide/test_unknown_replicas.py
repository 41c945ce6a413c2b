"""Replicas that the stored state does not know are not an outage while they serve."""

from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen import Degraded, Progressing, Record, RouterState, Snapshot
from bluegreen.core.decide import decide
from bluegreen.core.outages import UNKNOWN_REPLICAS_NOTE, with_unknown_replicas
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import LayerSeen, Observed, RevisionState
from bluegreen.core.spec import RevisionId
from bluegreen.views.rollout import live_revision, outage
from tests.views.test_rollout_view import NEW, NOW, OLD, PAUSED, ROLLOUT, look, state, view

UNKNOWN = RevisionId("ccc")
UNSUPERVISED = "revision ccc serves live traffic unsupervised, because the stored state does not know its replicas"
RETRY = "Use retry to start a new attempt, or release a fix"
ABORTED = evolve(PAUSED, phase=Degraded(NEW, NOW, Reason.ABORTED, "aborted", ""))
NO_ROLLBACK = f"aborted; revision aaa has nothing available, so traffic is not rolled back to it. {RETRY}"


def served(active: RevisionId, *revisions: RevisionState) -> Snapshot:
    """Return a snapshot whose router reaches unknown replicas of the active revision."""
    router = LayerSeen(
        "edge", Observed(RouterState(active, "v1", note=UNKNOWN_REPLICAS_NOTE, in_flight=frozenset()), NOW)
    )
    return evolve(look(active, *revisions), layers=(router,))


@pytest.mark.parametrize(
    ("record", "revisions", "expected"),
    [
        (
            evolve(ABORTED, stable=None),
            [state(NEW, 2)],
            f"aborted; there is no stable revision to roll back to. {RETRY}",
        ),
        (ABORTED, [state(OLD, 1, 0), state(NEW, 2)], NO_ROLLBACK),
        (ABORTED, [state(OLD, 1, 0), state(NEW, 2, 0)], NO_ROLLBACK),
        (
            evolve(PAUSED, phase=Progressing(NEW, NOW)),
            [state(OLD, 1, 0)],
            "waiting for the stable revision aaa to take the traffic back; "
            "revision bbb starts after that, or once revision aaa has stayed unavailable",
        ),
    ],
)
def test_the_engines_messages_about_an_outage_are_corrected_only_while_unknown_replicas_serve(
    record: Record, revisions: list[RevisionState], expected: str
) -> None:
    serving, silent = served(UNKNOWN, *revisions), look(UNKNOWN, *revisions)
    decided = decide(ROLLOUT, record, serving, NOW).record
    assert view(decided, serving).message == f"{expected}; {UNSUPERVISED}"
    assert live_revision(view(decided, serving)) is None
    assert view(decided, silent).message.startswith(decided.phase.message)
    assert "unsupervised" not in view(decided, silent).message


def test_a_release_beside_a_stable_revision_that_cannot_start_is_not_told_to_skip_its_gates() -> None:
    serving = served(UNKNOWN, state(OLD, 1, 0), state(NEW, 2, 0))
    record = evolve(PAUSED, phase=Progressing(NEW, NOW))
    for seconds in (0, 60):
        record = decide(ROLLOUT, record, serving, NOW + timedelta(seconds=seconds)).record
    assert "promote --full" not in record.phase.message
    assert view(record, serving).message.endswith(f"cannot be rolled back to it; {UNSUPERVISED}")


def test_a_known_revision_whose_replicas_are_unknown_is_not_down() -> None:
    assert outage(view(PAUSED, served(OLD, state(OLD, 1, 0)))) == ""


def test_a_message_gets_a_note_only_while_unknown_replicas_serve() -> None:
    assert with_unknown_replicas("aborted", served(UNKNOWN)) == f"aborted; {UNSUPERVISED}"
    assert with_unknown_replicas("aborted", look(UNKNOWN)) == "aborted"
