"""Where an attempt stands, for each phase and for what is known about live traffic."""

from datetime import UTC, datetime

import pytest

from bluegreen.core.record import (
    Approval,
    Degraded,
    Healthy,
    Paused,
    PauseReason,
    Progressing,
    Promoting,
    Reason,
    Record,
    Request,
)
from bluegreen.core.snapshot import NOTHING, Key, LayerSeen, Observed, RouterState, Snapshot, Unobserved
from bluegreen.core.standing import UNKNOWN, Serving, Standing, confirmed_live, standing_of
from tests.support.worlds import V1, V2

NOW = datetime(2026, 1, 1, tzinfo=UTC)
STARTING = Progressing(V2, NOW)
PAUSED = Paused(V2, NOW, PauseReason.PERSON, gate="promotion")
TIMED = Paused(V2, NOW, PauseReason.CLOCK, gate="promotion", until=NOW)
SWITCHING = Promoting(V2, NOW)
VERIFYING = Promoting(V2, NOW, reason=PauseReason.INCONCLUSIVE, gate="verify")
HEALTHY = Healthy(V2, NOW)

ASKED = {"asked": (Key("verify", V2, 2, "errors", 0),)}
APPROVED = {"approvals": (Approval("promotion", V2, 2, "ann", NOW),)}
RETRIED = {"request": Request("retry", V2, "ann", NOW)}
ZERO = Serving(V1, is_scaled_to_zero=True)


def failed(reason):
    return Degraded(V2, NOW, reason, "why")


CASES = [
    (STARTING, {}, Serving(V1), Standing.RUNNING),
    (SWITCHING, {}, Serving(V2), Standing.RUNNING),
    (STARTING, {}, ZERO, Standing.SUSPENDED),
    (VERIFYING, ASKED, ZERO, Standing.SUSPENDED),
    (Progressing(None, NOW), {"current": None}, ZERO, Standing.RUNNING),
    (PAUSED, {}, ZERO, Standing.WAITING),
    (PAUSED, {}, None, Standing.WAITING),
    (VERIFYING, {}, Serving(V2), Standing.WAITING),
    (VERIFYING, APPROVED, Serving(V2), Standing.WAITING),
    (PAUSED, APPROVED | {"attempt": 3}, None, Standing.WAITING),
    (PAUSED, APPROVED, None, Standing.APPROVED),
    (TIMED, {}, None, Standing.TIMED_PAUSE),
    (TIMED, APPROVED, None, Standing.TIMED_PAUSE),
    (TIMED, ASKED, None, Standing.CHECKING),
    (VERIFYING, ASKED, None, Standing.CHECKING),
    (HEALTHY, {}, Serving(V2), Standing.RELEASED),
    (HEALTHY, {}, Serving(V2, is_scaled_to_zero=True), Standing.RELEASED),
    (HEALTHY, ASKED | RETRIED, Serving(V2), Standing.RELEASED),  # an afterRetirement hook
    (HEALTHY, {}, Serving(V1), Standing.UNCONFIRMED),
    (HEALTHY, {}, None, Standing.UNCONFIRMED),
    (HEALTHY, {}, Serving(V2, has_unread_parts=True), Standing.UNOBSERVED),
    (HEALTHY, {}, Serving(V2, lacks_replicas=True, has_unread_parts=True), Standing.UNAVAILABLE),
    (failed(Reason.PROGRESS_DEADLINE), {}, Serving(V1), Standing.STALLED),
    (failed(Reason.BACKEND), {"stable": None}, ZERO, Standing.STALLED),
    (failed(Reason.FROZEN), {}, Serving(V1), Standing.FROZEN),
    (failed(Reason.ABORTED), {}, Serving(V1), Standing.ROLLED_BACK),
    (failed(Reason.GATE_FAILED), {}, Serving(V2), Standing.ROLLING_BACK),
    (failed(Reason.DIED), {}, None, Standing.ROLLING_BACK),
    (failed(Reason.ABORTED), {"stable": None}, None, Standing.ABANDONED),
    (failed(Reason.ABORTED), RETRIED, Serving(V1), Standing.RETRYING),
    (failed(Reason.BACKEND), RETRIED, Serving(V1), Standing.RETRYING),
]


@pytest.mark.parametrize(("phase", "fields", "serving", "standing"), CASES)
def test_an_attempt_stands_where_its_phase_and_the_traffic_say(phase, fields, serving, standing):
    record = Record(phase, **{"stable": V1, "current": V2, "attempt": 2, **fields})
    assert standing_of(record, serving or UNKNOWN) is standing


def test_every_standing_has_a_case():
    assert {case[-1] for case in CASES} == set(Standing)


def router(active, converged=True):
    return Observed(RouterState(active, "1", converged=converged), NOW)


@pytest.mark.parametrize(
    ("routers", "live"),
    [
        ((router(V1), router(V1)), V1),
        ((router(V1), router(V2)), None),
        ((router(V1), router(V1, converged=False)), None),
        ((router(V1), Unobserved(NOW, "down")), None),
        ((router(NOTHING),), None),
    ],
)
def test_a_revision_is_live_only_if_every_router_confirms_it(routers, live):
    layers = tuple(LayerSeen(str(index), seen) for index, seen in enumerate(routers))
    assert confirmed_live(Snapshot(Unobserved(NOW, "not needed"), layers, NOW)) == live
