"""The requests that bluegreen's commands leave in a Rollout's status, and what the controller makes of them."""

import json

import pytest
from attrs import evolve

from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.command_requests import REQUEST_PREFIX, CommandRequest, argo_fields, request_types
from bluegreen.controller.status.record_condition import as_stored
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Degraded, Paused, PauseReason, rejection_of
from bluegreen.core.spec import ApprovalRule, OnNoData
from tests.controller.objects import declared, patched, status_now
from tests.controller.status.test_client_requests import waiting
from tests.support.analyses import answer, before, metric
from tests.support.worlds import V1, V2, V3, healthy


def with_requests(play, *commands, **fields):
    """Return the Rollout object after a client has sent each command."""
    body = declared(play.rollout, status_now(play))
    for number, command in enumerate(commands):
        known = {"revision": play.memory.current, "attempt": play.memory.attempt, "by": "ann"}
        request = CommandRequest(str(number), command, **(known | fields))
        argo = argo_fields(request, play.memory)
        body = patched(body, conditions=[*body["status"]["conditions"], request.condition(play.now)], **argo)
    return body


def reconcile(play, body):
    """Apply the requests, check that the next status has none left, and return the new history entries."""
    known = len(play.memory.history)
    play.record = apply_client_requests(body, play.memory, play.now, play.rollout)
    written = {**body, "status": status_now(play, body)}
    assert not request_types(written)
    assert apply_client_requests(written, play.memory, play.now, play.rollout) is play.record
    return [(entry.what, entry.by, entry.why) for entry in play.memory.history[known:]]


def aborted():
    play = waiting()
    reconcile(play, with_requests(play, "abort"))
    play.go(10)
    return play


def test_a_request_is_recorded_once_with_its_reason_and_an_unverified_name():
    play = waiting()
    body = with_requests(play, "abort", reason="errors")
    assert body["status"]["abort"] is True
    assert reconcile(play, body) == [("Aborted", "ann (unverified)", "errors")]
    play.go(10)
    assert reconcile(play, with_requests(play, "retry")) == [("Retried", "ann (unverified)", "")]
    play.go(10)
    assert reconcile(play, with_requests(play, "promote")) == [("Promoted", "ann (unverified)", "")]
    play.go(60)
    assert set(play.live().values()) == {V2}


@pytest.mark.parametrize(
    ("command", "details", "field"),
    [
        ("promote-full", {}, {"promoteFull": True}),
        ("promote", {}, {"pauseConditions": None}),
        ("promote", {}, {"pauseConditions": []}),
        ("approve", {"gate": PROMOTION, "reason": "checked"}, {"pauseConditions": None}),
    ],
)
def test_a_request_that_argos_field_repeats_is_recorded_once_with_its_author_and_reason(command, details, field):
    alone = waiting()
    expected = reconcile(alone, with_requests(alone, command, **details))
    assert [by for _, by, _ in expected] == ["ann (unverified)"]
    play = waiting()
    assert reconcile(play, patched(with_requests(play, command, **details), **field)) == expected
    play.go(60)
    assert set(play.live().values()) == {V2}


@pytest.mark.parametrize("other", [{"gate": "another"}, {"gate": PROMOTION, "attempt": 99}])
def test_a_request_for_something_else_does_not_cancel_argos_field(other):
    play = waiting()
    reconcile(play, patched(with_requests(play, "approve", **other), pauseConditions=None))
    play.go(60)
    assert set(play.live().values()) == {V2}


def test_a_promotion_in_both_forms_repeats_an_inconclusive_analysis_and_keeps_the_next_pause():
    play = before(metric(count=1, on_no_data=OnNoData.INCONCLUSIVE), auto_promotion_enabled=False)
    play.finish(next(iter(play.running)), [])
    play.go(5)
    reconcile(play, patched(with_requests(play, "promote"), pauseConditions=None))
    play.go(5)
    answer(play, 1.0)
    play.go(60)
    assert set(play.live().values()) == {V1}
    assert play.phase(Paused).reason is PauseReason.PERSON


def test_a_promotion_can_be_requested_before_the_pause():
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.step()
    assert not isinstance(play.memory.phase, Paused)
    reconcile(play, with_requests(play, "promote"))
    play.go(60)
    assert set(play.live().values()) == {V2}


@pytest.mark.parametrize("stale", [{"revision": V1}, {"attempt": 99}])
def test_a_request_for_another_revision_or_attempt_changes_only_the_history(stale):
    play = waiting()
    earlier = play.memory
    ((what, _, why),) = reconcile(play, with_requests(play, "abort", **stale))
    assert (what, "check the status and try again" in why) == ("Ignored", True)
    assert evolve(play.memory, history=()) == evolve(earlier, history=())


@pytest.mark.parametrize("commands", [("promote", "abort"), ("abort", "promote-full"), ("abort", "retry")])
def test_an_abort_wins_over_requests_that_wait_with_it_and_each_is_in_the_history(commands):
    play = waiting()
    assert len(reconcile(play, with_requests(play, *commands))) >= 2
    play.go(60)
    assert isinstance(play.memory.phase, Degraded)
    assert set(play.live().values()) == {V1}


def test_an_abort_of_argos_plugin_cancels_a_retry_that_waits():
    play = aborted()
    reconcile(play, patched(with_requests(play, "retry"), abort=True))
    assert play.memory.request is None


def test_a_repeated_abort_does_not_block_a_retry():
    play = aborted()
    assert [what for what, _, _ in reconcile(play, with_requests(play, "abort", "retry"))] == ["Ignored", "Retried"]


@pytest.mark.parametrize("gate", ["approval/business", "approver/business", "business", "window", "unknown"])
def test_a_request_cannot_stand_in_for_a_verified_approval(gate):
    play = waiting()
    body = with_requests(play, "approve", gate=gate)
    policy = evolve(play.rollout.policy, approvals=(ApprovalRule("business"), ApprovalRule("window")))
    record = apply_client_requests(body, play.memory, play.now, evolve(play.rollout, policy=policy))
    assert (record.approvals, record.history[-1].what) == ((), "Ignored")


def test_argos_promote_at_an_approval_gate_is_ignored_once_with_the_command_to_use():
    play = waiting()
    play.record = evolve(play.memory, phase=Paused(V2, play.now, PauseReason.PERSON, gate="approval/business"))
    body = patched(declared(play.rollout, status_now(play)), pauseConditions=None)
    ((what, _, why),) = reconcile(play, body)
    assert (what, play.memory.approvals) == ("Ignored", ())
    assert why.endswith(f"bluegreen approve {play.rollout.name} --gate business --backend kubernetes -n default")


@pytest.mark.parametrize(("command", "is_rejected"), [("abort", True), ("interrupt", False)])
def test_an_interrupt_is_an_abort_that_rejects_nothing(command, is_rejected):
    play = waiting()
    assert [what for what, _, _ in reconcile(play, with_requests(play, command))] == ["Aborted"]
    assert (bool(rejection_of(play.memory, V2)), play.memory.interrupted) == (is_rejected, not is_rejected)


@pytest.mark.parametrize("stale", [{"revision": V1}, {"attempt": 99}])
def test_an_interrupt_does_not_stop_the_release_of_another_job(stale):
    play = waiting()
    assert [what for what, _, _ in reconcile(play, with_requests(play, "interrupt", **stale))] == ["Ignored"]


def test_an_undo_holds_in_a_later_attempt():
    play = waiting()
    reconcile(play, with_requests(play, "undo", revision=V1, attempt=0, undone=(V2,)))
    assert (play.memory.undo.target, rejection_of(play.memory, V2).by) == (V1, "ann (unverified)")


@pytest.mark.parametrize(("target", "undone"), [(V1, (V2, V3)), (V2, ())], ids=["back", "aborted revision"])
def test_an_undo_that_waits_behind_an_abort_counts_unless_it_would_reverse_that(target, undone):
    play = waiting()
    body = with_requests(play, "abort")
    body["status"]["conditions"].append(CommandRequest("x", "undo", target, undone=undone).condition(play.now))
    reconcile(play, body)
    assert ({rejection.revision for rejection in play.memory.rejections}, play.memory.request) == ({V2, *undone}, None)


MALFORMED_UNDOS = [
    json.dumps({"command": "undo", "revision": V1, "undone": undone})
    for undone in (V2, None, {V2: 1}, [5], [""], [[V2]], [V1], ["a", "b", "c", V2])
]


@pytest.mark.parametrize(
    "message",
    [
        None,
        "{",
        "[]",
        '{"attempt": 1e999}',
        '{"command": 5}',
        '{"reason": {}}',
        '{"command": "undo"}',
        *MALFORMED_UNDOS,
    ],
)
def test_a_malformed_request_is_removed_and_does_not_block_an_abort(message):
    play = waiting()
    body = with_requests(play, "abort")
    body["status"]["conditions"].insert(0, {"type": f"{REQUEST_PREFIX}x", "message": message})
    assert [what for what, _, _ in reconcile(play, body)] == ["Ignored", "Aborted"]


def test_text_in_a_request_cannot_make_the_record_unstorable():
    play = waiting()
    reconcile(play, with_requests(play, "abort", reason="\ud800" * 100_000, by="a\n" * 100_000))
    text, _ = as_stored(play.memory)
    assert len(json.dumps(json.loads(text), ensure_ascii=False).encode()) < 10_000
