"""The typed facts that a decision stores beside its sentences."""

from datetime import timedelta

from attrs import evolve

from bluegreen import Promoting
from bluegreen.core import commands
from bluegreen.core.gates import Stage
from bluegreen.core.record import ApprovalKind, EntryKind, Findings, Rollback, UnmetNeed, WaiverKind
from bluegreen.core.snapshot import ApprovalDecision, Key, Unobserved
from bluegreen.core.spec import ApprovalRule, Hook, HookPoint, Window, WindowKind
from tests.core.decide.test_dependencies import Pair
from tests.support.worlds import START, V1, V2, Says, healthy, released


def facts(play, kind, *names):
    """Return the named fields of each history entry of this kind."""
    return [tuple(getattr(entry, name) for name in names) for entry in play.memory.history if entry.kind is kind]


def test_a_rollback_is_requested_then_switching_then_done():
    play = released()
    play.command(commands.abort)
    seen = [play.memory.findings, play.step(act=False).record.findings, play.go().record.findings]
    assert seen == [Findings(rollback=one) for one in (Rollback.REQUESTED, Rollback.SWITCHING, Rollback.DONE)]
    play.command(commands.retry)
    assert play.go().record.findings == Findings()


def test_a_rollback_to_a_dead_revision_is_blocked_until_that_recovers():
    play = released()
    play.world.fail(V1)
    play.command(commands.abort)
    assert play.go(60).record.findings == Findings(outage=True, rollback=Rollback.BLOCKED)
    play.world.fail(V2)
    assert play.go(60).record.findings == Findings(outage=True, rollback=Rollback.BLOCKED)
    play.world.recover(V1)
    assert play.go(60).record.findings == Findings(rollback=Rollback.DONE)


def test_an_outage_lasts_while_the_live_revision_is_down():
    play = healthy()
    play.world.fail(V1)
    assert play.go(1).record.findings == Findings(outage=True)
    play.world.recover(V1)
    assert play.go(60).record.findings == Findings()


def test_a_promotion_is_suspended_until_it_has_replicas_again():
    play = released(gates=(Says("soak", stage=Stage.POST_PROMOTION),))
    play.apply(replicas=0)
    assert play.go(60).record.findings == Findings(suspended=True)
    play.apply(replicas=2)
    assert play.go(60).record.findings == Findings()
    play.phase(Promoting)


def test_only_a_window_with_a_known_end_opens():
    play = healthy()
    play.apply("v2", windows=(Window(WindowKind.DENY, start=START),))
    assert play.go(10).record.findings == Findings()
    play.apply(windows=(Window(WindowKind.DENY, start=START, end=START + timedelta(days=1)),))
    assert play.go(10).record.findings == Findings(window_opens=True)


def test_approvals_are_unknown_then_verified_then_withdrawn():
    def decide_with(approvals):
        play.alter = lambda snapshot: evolve(snapshot, approvals=approvals)
        record = play.go(10).record
        return record.findings.approvals_unknown, [approval.kind for approval in record.approvals]

    play = healthy()
    play.apply("v2", approvals=(ApprovalRule("qa", min_approvals=2),))
    assert decide_with(Unobserved(START, "forbidden")) == (True, [])
    assert decide_with((ApprovalDecision("qa", V2, 2, "bob", approved=True),)) == (False, [ApprovalKind.VERIFIED])
    assert decide_with(()) == (False, [ApprovalKind.WITHDRAWN])
    assert facts(play, EntryKind.APPROVED, "what", "gate", "by") == [("Approved qa", "qa", "bob")]


def test_a_dependency_that_went_back_is_an_unmet_need():
    pair = Pair()
    older = pair.api.memory.stable
    pair.release_api("2.1", 60)
    pair.release_web()
    pair.release_api("1.0", 60)
    assert pair.web.go(10).record.findings == Findings(unmet_needs=(UnmetNeed(V2, "after/api", older),))


def test_the_history_says_how_each_attempt_began_and_what_it_replaced():
    play = released()
    play.apply("v1")
    play.go(5)
    assert facts(play, EntryKind.STARTED, "waiver") == [
        (WaiverKind.FIRST_DEPLOYMENT,),
        (None,),
        (WaiverKind.FAST_TRACK,),
    ]
    assert facts(play, EntryKind.PROMOTING, "revision", "stable") == [(V1, None), (V2, V1), (V1, V2)]


def test_a_hook_succeeds_only_by_its_own_result():
    play = healthy()
    play.apply("v2", hooks=tuple(Hook(name, HookPoint.BEFORE_PREVIEW, "command", {"command": ["x"]}) for name in "ab"))
    play.go(1)
    play.finish(Key(V2, 2, "beforePreview/a"))
    play.command(commands.approve, gate="beforePreview/b")
    play.go(1)
    assert facts(play, EntryKind.GATE_PASSED, "what", "hook_succeeded") == [
        ("Gate beforePreview/a said yes", True),
        ("Gate beforePreview/b said yes", False),
    ]


def test_a_note_of_the_backend_is_a_retry():
    play = healthy()
    seen = play.look().workloads
    play.alter = lambda snapshot: evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, note="labelling")))
    assert play.go(1).record.findings == Findings(backend_retries=True)
