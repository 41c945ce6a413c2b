"""`verdict`, as a table. Each row changes the facts of a finished or failed release of V2."""

from datetime import UTC, datetime

import pytest
from attrs import evolve

from bluegreen.codec import dump_value, load_value
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_end import GateEnd, gate_end
from bluegreen.core.progress import OldRevision, Overruled, Progress, Retirement, Route, progress_of
from bluegreen.core.record import (
    CalledOff,
    Degraded,
    Findings,
    Healthy,
    Paused,
    PauseReason,
    Progressing,
    Promoting,
    Reason,
    Record,
    Request,
    Retained,
    Rollback,
    Undo,
)
from bluegreen.core.restrictions.dependencies import RELEASE_S, clears_in_s
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.standing import Serving
from bluegreen.core.verdict import Goal, Until, has_failed_for, verdict
from tests.support.worlds import released

NOW = datetime(2026, 1, 1, tzinfo=UTC)
V1, V2, V3 = "v1", "v2", "v3"
OK, FAILED, PAUSED, WAITS = Exit.OK, Exit.DEGRADED, Exit.PAUSED, None


def on(revision, declared=V2, **facts):
    serving = Serving(revision, **facts.pop("serving", {}))
    return Progress(declared, serving=serving, routes=(Route("edge", revision),), **facts)


def old(revision, state):
    return (OldRevision(revision, revision, state),)


def attempt(phase, **fields):
    return Record(phase, **{"stable": V1, "current": V2, **fields})


RELEASED = attempt(Healthy(V2, NOW), stable=V2)
STARTING = attempt(Progressing(V2, NOW))
ABORTED = attempt(Degraded(V2, NOW, Reason.ABORTED, "why"))
STALLED = attempt(Degraded(V2, NOW, Reason.PROGRESS_DEADLINE, "why"))
AT_PAUSE = attempt(Paused(V2, NOW, PauseReason.PERSON, gate="promotion"))
AT_WINDOW = attempt(Paused(V2, NOW, PauseReason.GATE, gate="window"))
AT_DEPENDENCY = attempt(Paused(V2, NOW, PauseReason.GATE, gate="after/api"))
CLEARING = evolve(AT_DEPENDENCY, findings=Findings(clears_in_s=30))
LATER = attempt(Progressing(V3, NOW), stable=V2, current=V3)
CALLED_OFF = attempt(Healthy(V1, NOW), current=V1, queued=V2, called_off=CalledOff(V2, "ann"))
DOWN = {"shortfall": "none available", "is_down": True, "serving": {"lacks_replicas": True}}
UNREAD = Progress(V2, serving=Serving(has_unread_parts=True), routes=(Route("edge", error="timeout"),))

HEALTHY = Goal(revision=V2)
RETIRED = Goal(Until.RETIRED, V2)
DEPENDENCY = Goal(Until.RETIRED, V2, has_dependents=True)
ABORT = Goal(revision=V2, rollback=True)

ROWS = {
    "released": (HEALTHY, RELEASED, on(V2), OK),
    "a router is on the old revision": (HEALTHY, RELEASED, on(None), WAITS),
    "a router cannot be read": (HEALTHY, RELEASED, UNREAD, WAITS),
    "the workloads cannot be read": (HEALTHY, RELEASED, Progress(error="timeout"), WAITS),
    "a late switch may land": (HEALTHY, RELEASED, on(V2, is_switching=True), WAITS),
    "the preview is open": (HEALTHY, RELEASED, on(V2, open_previews=("edge",)), WAITS),
    "the live revision is dead": (HEALTHY, RELEASED, on(V2, **DOWN), WAITS),
    "a retry has not started": (HEALTHY, evolve(ABORTED, request=Request("retry", V2, "", NOW)), on(V1), WAITS),
    "paused": (HEALTHY, AT_PAUSE, on(V1), PAUSED),
    "paused as asked": (Goal(Until.PAUSED, V2), AT_PAUSE, on(V1), OK),
    "paused in an outage": (HEALTHY, AT_PAUSE, on(V1, **DOWN), WAITS),
    "promoted as asked": (Goal(Until.PROMOTED, V2), attempt(Promoting(V2, NOW)), on(V2), OK),
    "the calendars may be readable soon": (HEALTHY, AT_WINDOW, on(V1, awaits_calendars=True), WAITS),
    "a dependency needs an operator": (HEALTHY, AT_DEPENDENCY, on(V1), PAUSED),
    "a dependency drains": (HEALTHY, CLEARING, on(V1), WAITS),
    "stalled": (HEALTHY, STALLED, on(V1), FAILED),
    "rolling back": (HEALTHY, ABORTED, on(V2), WAITS),
    "rolled back": (HEALTHY, ABORTED, on(V1), FAILED),
    "the bad revision has yet to stop": (HEALTHY, ABORTED, on(V1, owes_rollback=True), WAITS),
    "failed in an outage": (RETIRED, ABORTED, on(V1, old=old(V2, Retirement.DELAYED), **DOWN), FAILED),
    "a probe is unconfirmed": (
        HEALTHY,
        evolve(ABORTED, findings=Findings(rollback=Rollback.DONE)),
        on(V1, unconfirmed_probes=("edge",)),
        WAITS,
    ),
    "the spec is invalid": (HEALTHY, STARTING, on(V1, spec_error="typo"), FAILED),
    "an undo ignores that": (HEALTHY, evolve(STARTING, undo=Undo(V2, "", NOW)), on(V1, spec_error="typo"), WAITS),
    "an undo keeps it out": (HEALTHY, STARTING, on(V1, overruled=Overruled(V2, "rejected")), FAILED),
    "aborted while it waited": (HEALTHY, CALLED_OFF, on(V1), FAILED),
    "replaced": (HEALTHY, STARTING, on(V1, V3), FAILED),
    "replaced after its release": (HEALTHY, LATER, on(V2, V3), OK),
    "replaced, and the next has failed": (HEALTHY, evolve(LATER, phase=ABORTED.phase), on(V2, V3), OK),
    "replaced before the routers confirm it": (HEALTHY, LATER, on(None, V3), WAITS),
    "replaced, and the next is promoted": (HEALTHY, evolve(LATER, phase=Promoting(V3, NOW)), on(V3, V3), FAILED),
    "the old revision is delayed": (RETIRED, RELEASED, on(V2, old=old(V1, Retirement.DELAYED)), WAITS),
    "the old revision is stopping": (RETIRED, RELEASED, on(V2, old=old(V1, Retirement.STOPPING)), WAITS),
    "clients stay connected": (RETIRED, RELEASED, on(V2, old=old(V1, Retirement.CONNECTED)), OK),
    "pods are terminating": (RETIRED, RELEASED, on(V2, old=old(V1, Retirement.LINGERING)), OK),
    "a hook is due": (RETIRED, RELEASED, on(V2, awaits_hooks=True), WAITS),
    "a hook is never due": (RETIRED, RELEASED, on(V2, awaits_hooks=True, old=old(V1, Retirement.KEPT)), OK),
    "a failure, and an earlier delay": (RETIRED, ABORTED, on(V1, old=old("v0", Retirement.DELAYED)), FAILED),
    "a failure, and its own delay": (RETIRED, ABORTED, on(V1, old=old(V2, Retirement.DELAYED)), WAITS),
    "a dependency has connections": (DEPENDENCY, RELEASED, on(V2, old=old(V1, Retirement.CONNECTED)), WAITS),
    "a dependency has pods": (DEPENDENCY, RELEASED, on(V2, old=old(V1, Retirement.LINGERING)), WAITS),
    "a dependency has no replicas": (DEPENDENCY, STARTING, on(V1, serving={"is_scaled_to_zero": True}), PAUSED),
    "abort: done": (ABORT, ABORTED, on(V1), OK),
    "abort: still routed": (ABORT, ABORTED, on(V2), WAITS),
    "abort: unread": (ABORT, ABORTED, UNREAD, WAITS),
    "abort: the stable revision is dead": (ABORT, ABORTED, on(V1, **DOWN), WAITS),
    "abort: the bad revision has yet to stop": (ABORT, ABORTED, on(V1, owes_rollback=True), WAITS),
    "abort: a hook is due": (ABORT, evolve(ABORTED, findings=Findings(hooks_due=True)), on(V1), WAITS),
    "abort: nothing to return to": (ABORT, evolve(ABORTED, stable=None), on(V2), FAILED),
    "abort: released again": (ABORT, STARTING, on(V1), FAILED),
    "abort: of a waiting revision": (ABORT, CALLED_OFF, on(V1), OK),
    "abort: a newer one starts": (ABORT, evolve(LATER, stable=V1), on(V1, V3), OK),
    "abort: a newer one is live": (ABORT, evolve(LATER, stable=V1), on(V3, V3), FAILED),
}


@pytest.mark.parametrize(("goal", "record", "progress", "code"), ROWS.values(), ids=ROWS)
def test_the_verdict(goal, record, progress, code):
    assert verdict(goal, record, progress).code is code


@pytest.mark.parametrize(
    ("record", "progress", "has_failed"),
    [
        (ABORTED, on(V2), True),
        (STARTING, on(V1), False),
        (STARTING, on(V1, overruled=Overruled(V2, "rejected")), True),
        (evolve(ABORTED, current=V3), on(V1), False),
    ],
)
def test_a_timeout_reports_only_the_failure_of_the_declared_revision(record, progress, has_failed):
    assert has_failed_for(HEALTHY, record, progress) is has_failed


@pytest.mark.parametrize(
    ("record", "end"),
    [
        (STARTING, None),
        (CLEARING, GateEnd.ITSELF),
        (evolve(AT_PAUSE, phase=evolve(AT_PAUSE.phase, until=NOW)), GateEnd.ITSELF),
        (AT_PAUSE, GateEnd.PROMOTE),
        (AT_DEPENDENCY, GateEnd.APPROVE),
        (attempt(Promoting(V2, NOW, "", PauseReason.INCONCLUSIVE, "postPromotionAnalysis", NOW)), GateEnd.APPROVE),
        (attempt(Paused(V2, NOW, PauseReason.PERSON, gate="unfit")), GateEnd.OVERRULE),
        (attempt(Paused(V2, NOW, PauseReason.PERSON, gate="approval/business")), GateEnd.APPROVAL),
        (attempt(Paused(V2, NOW, PauseReason.GATE, gate="declaration/prePromotion")), GateEnd.REPAIR),
        (attempt(Paused(V2, NOW, PauseReason.SPEC)), GateEnd.RESUME),
    ],
)
def test_how_a_gate_ends(record, end):
    assert gate_end(record) is end


@pytest.mark.parametrize(
    ("record", "template", "seconds"),
    [
        (RELEASED, V2, 0),
        (RELEASED, V3, 0),
        (evolve(RELEASED, retained=(Retained("v0", 10), Retained(V1, 30))), V2, 30),
        (evolve(RELEASED, retained=(Retained(V1, None),)), V2, None),
        (STARTING, V2, RELEASE_S),
        (evolve(AT_PAUSE, phase=evolve(AT_PAUSE.phase, until=NOW)), V2, RELEASE_S),
        (AT_PAUSE, V2, None),
        (ABORTED, V2, None),
        (ABORTED, V3, 0),
    ],
)
def test_when_a_dependency_clears_by_itself(record, template, seconds):
    assert clears_in_s(record, WorkloadsState(template)) == seconds


@pytest.mark.parametrize("progress", [UNREAD, on(V2, old=old(V1, Retirement.DELAYED), overruled=Overruled(V2, "no"))])
def test_a_published_progress_reads_back_whole(progress):
    assert load_value(dump_value(progress), Progress) == progress


def test_an_old_revision_without_a_delay_is_kept():
    play = released()
    record = evolve(play.memory, retained=(Retained(play.memory.previous, None),))
    assert [old.state for old in progress_of(play.rollout, record, play.look(), play.now).old] == [Retirement.KEPT]
