"""What clients request through a Rollout object's status: each request is carried out once."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

import pytest
from attrs import evolve
from hypothesis import given

from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.core import commands
from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.gates import PROMOTION, ManualGate
from bluegreen.core.record import Degraded, Paused, PauseReason, Promoting, Record, has_ended
from bluegreen.errors import CommandError
from tests.controller.lives import Life, lives
from tests.controller.objects import PLUGIN, declared, patched, status_now, stored
from tests.core.decide import test_retirement_hooks as hooks
from tests.support.worlds import V1, V2, Play, healthy, released

BY = f"client {PLUGIN}"


def asked(play: Play, **patch: Any) -> None:
    """A client patches the status, and the controller does what it asks for, then decides."""
    body = patched(declared(play.rollout, status_now(play)), **patch)
    play.record = apply_client_requests(body, play.memory, play.now)
    assert apply_client_requests({**body, "status": status_now(play, body)}, play.memory, play.now) is play.record
    play.go(60)


def waiting(**fields: Any) -> Play:
    """v2 waits for a person while v1 is live."""
    play = healthy(auto_promotion_enabled=False, **fields)
    play.apply("v2")
    play.go(10)
    return play


def told(play: Play) -> list[tuple[str, str]]:
    """What happened since the newest attempt began, and who asked for it."""
    names = [one.what for one in play.memory.history]
    began = len(names) - 1 - names[::-1].index("Started")
    return [(one.what, one.by) for one in play.memory.history[began + 1 :] if one.by]


# Each of them.


def test_promote_ends_the_pause_and_the_release_is_live() -> None:
    play = waiting()
    asked(play, pauseConditions=None)
    assert set(play.live().values()) == {V2}
    assert told(play) == [("Promoted", "a client")]  # who removed a field is not known


def test_promote_full_skips_the_gates_that_remain() -> None:
    play = waiting()
    asked(play, promoteFull=True)
    assert set(play.live().values()) == {V2}
    assert told(play) == [("PromotedFully", BY)]


def test_an_abort_after_the_promotion_takes_traffic_back_while_the_last_revision_runs() -> None:
    play = released(scale_down_delay_seconds=600)
    play.go(60)
    asked(play, abort=True)
    assert set(play.live().values()) == {V1}
    assert told(play) == [("Aborted", BY)]


@pytest.mark.parametrize("patch", [False, None])
def test_retry_begins_a_new_attempt_with_all_its_gates(patch: bool | None) -> None:
    """The plugin writes false, Argo CD removes the field."""
    play = waiting()
    asked(play, abort=True)
    play.phase(Degraded)
    asked(play, abort=patch)
    play.phase(Paused)
    assert set(play.live().values()) == {V1}


def test_retry_runs_a_failed_after_retirement_hook_again_and_moves_no_traffic() -> None:
    play = hooks.started()
    hooks.finish(play, "lock timeout")
    failed = set(play.running)
    asked(play, abort=False)
    assert [one.by for one in play.memory.history if one.what == "Retried"] == [BY]
    assert [key.run for key in set(play.running) - failed] == [hooks.GATE]
    assert set(play.live().values()) == {V2}


def test_promote_says_yes_to_whatever_gate_waits_for_a_person() -> None:
    play = healthy(gates=(ManualGate("quality"),))
    play.apply("v2")
    play.go(10)
    asked(play, pauseConditions=None)
    assert set(play.live().values()) == {V2}
    assert told(play) == [("Approved quality", "a client")]


# What is dropped.


def test_an_order_for_an_older_revision_does_nothing_to_a_newer_one() -> None:
    play = waiting()
    old = patched(declared(play.rollout, status_now(play)), abort=True, promoteFull=True)
    play.apply("v3")
    play.go(10)
    record = apply_client_requests(old, play.memory, play.now)
    assert (record.phase, record.waiver) == (play.memory.phase, play.memory.waiver)
    assert (record.history[-1].what, record.history[-1].by) == ("Ignored", BY)
    assert V2 in record.history[-1].why


def test_an_abort_with_nothing_to_go_back_to_is_noted_once() -> None:
    play = healthy()
    asked(play, abort=True)
    assert [one.what for one in play.memory.history if one.what == "Ignored"] == ["Ignored"]
    assert set(play.live().values()) == {V1}


def test_retry_begins_anew_what_was_late_too() -> None:
    play = healthy(progress_deadline_seconds=60, auto_promotion_enabled=False)
    play.world.set_ready_after("v2", 300)
    play.apply("v2")
    play.go(100)
    attempt = play.memory.attempt
    play.phase(Degraded)
    asked(play, abort=False)
    assert play.memory.attempt == attempt + 1


def test_an_abort_makes_whatever_else_was_asked_for_void() -> None:
    play = waiting()
    asked(play, abort=True, promoteFull=True, pauseConditions=None)
    assert isinstance(play.memory.phase, Degraded)
    assert set(play.live().values()) == {V1}


def test_the_newest_writer_of_a_field_is_who_asked() -> None:
    play = waiting()
    body = patched(declared(play.rollout, status_now(play)), by="old", abort=True)
    body["metadata"]["managedFields"][0]["time"] = "2020-01-01T00:00:00Z"
    record = apply_client_requests(patched(body, by="argocd-server", abort=True), play.memory, play.now)
    assert record.history[-1].by == "client argocd-server"


# The round trip, on whatever the engine comes to.


@pytest.mark.property
@given(lives())
def test_an_object_that_nobody_touched_gives_no_order_and_no_other_status(life: Life) -> None:
    for one in life:
        body = stored(declared(one.rollout), one.rollout, one.record, one.snapshot, one.now)
        assert apply_client_requests(body, one.record, one.now) is one.record
        later = one.now + timedelta(days=1)
        assert stored(body, one.rollout, one.record, one.snapshot, later) == body


@pytest.mark.property
@given(lives())
def test_what_a_client_asks_for_is_exactly_the_command_and_asked_once(life: Life) -> None:
    for one in life:
        body = stored(declared(one.rollout), one.rollout, one.record, one.snapshot, one.now)
        for what, patch_of in PATCHES.items():
            patch = patch_of(body["status"])
            after = apply_client_requests(patched(body, **patch), one.record, one.now)
            assert _remembered(after) == _remembered(expected(what, one.record, one.now) if patch else one.record)
            again = stored(patched(body, **patch), one.rollout, after, None, one.now)
            assert apply_client_requests(again, after, one.now) is after


PATCHES: dict[str, Callable[[dict[str, Any]], dict[str, Any]]] = {
    "promote": lambda status: {"pauseConditions": None} if status.get("pauseConditions") else {},
    "promote --full": lambda status: (
        {"promoteFull": True} if status.get("currentPodHash") != status.get("stableRS") else {}
    ),
    "abort": lambda status: {} if status.get("abort") else {"abort": True},  # the same value is no write
    "retry": lambda _: {"abort": False},
    "retry of Argo CD": lambda status: {"abort": None} if status.get("abort") else {},
}
"""What Argo's clients send, by what they see."""


def expected(what: str, record: Record, now: datetime) -> Record:
    """The record after the same command, given by itself; as it was, where that is illegal."""
    current, phase = record.current, record.phase
    assert current is not None
    try:
        match what:
            case "promote" if isinstance(phase, Paused) and phase.gate == UNFIT_GATE:
                return record  # only `bluegreen approve` passes it
            case "promote" if isinstance(phase, Paused | Promoting) and phase.gate != PROMOTION:
                if phase.reason is not PauseReason.INCONCLUSIVE:
                    return commands.approve(record, current, "", now, gate=phase.gate)
                return commands.promote(record, current, "", now)
            case "promote":
                return commands.promote(record, current, "", now)
            case "promote --full":
                return commands.promote_full(record, current, "", now)
            case "abort" if record.is_return and not has_ended(record):
                return record  # only `bluegreen abort --revision` cancels a rollback
            case "abort":
                return commands.abort(record, current, "", now)
            case _:
                return commands.retry(record, current, "", now)
    except CommandError:
        return record


def _remembered(record: Record) -> Any:
    """What a record says, but for who asked, and the history."""

    def nobody(one: Any) -> Any:
        return evolve(one, by="") if one else one

    approvals, phase = tuple(nobody(one) for one in record.approvals), record.phase
    if isinstance(phase, Degraded) and phase.why.startswith("aborted by"):
        phase = evolve(phase, why="aborted", message="")
    parts = {"waiver": nobody(record.waiver), "request": nobody(record.request), "history": ()}
    parts["rejections"] = tuple(evolve(one, by=one.by and "an operator") for one in record.rejections)
    gates = tuple(evolve(one, run=None) for one in record.gates)
    return evolve(record, phase=phase, approvals=approvals, gates=gates, called_off=nobody(record.called_off), **parts)
