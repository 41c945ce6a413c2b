"""A revision that lacks a port with live traffic is not promoted. If it is live, that is an outage."""

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Promoting
from bluegreen.core import commands
from bluegreen.core.gates import Stage
from bluegreen.core.outages import unserved_routers
from bluegreen.core.progress import progress_of
from bluegreen.core.record import Reason, Rollback
from bluegreen.core.restrictions.dependencies import dependency_state
from bluegreen.core.snapshot import MissingPort
from bluegreen.core.spec import RevisionId
from tests.core.decide.test_refusals import refuse
from tests.support.worlds import V1, V2, V3, Play, Says, healthy, released

TEXT = "the port is missing"


def lacks(play: Play, revision: RevisionId, *owners: RevisionId, is_certain: bool = False) -> None:
    ports = (MissingPort("edge", revision, TEXT, frozenset(owners), is_certain),)

    def alter(snapshot):
        seen = snapshot.workloads
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, _missing_ports=ports)))

    play.alter = alter


def test_the_revision_does_not_start_until_it_has_the_port() -> None:
    play = healthy()
    lacks(play, V2, V1)
    play.apply("v2")
    play.go(1000)
    assert TEXT in play.phase(Degraded).why
    assert (play.reason, play.wanted(), play.live()) == (Reason.BACKEND, {V1: 2}, {"edge": V1})
    lacks(play, V3)
    play.go(60)
    assert play.live() == {"edge": V2}


def test_a_long_hold_does_not_use_up_the_progress_deadline() -> None:
    play = healthy(progress_deadline_abort=True)
    play.apply("v2", gates=(Says("migration", stage=Stage.PRE_PREVIEW),))
    play.go(10)
    lacks(play, V2, V1)
    play.go(1000)
    lacks(play, V3)
    play.apply(gates=())
    play.go(60)
    assert play.live() == {"edge": V2}


def test_a_port_that_is_lost_just_before_the_switch_holds_it() -> None:
    play = healthy()
    router = refuse(play, "edge", V2)
    lacks(play, V3)  # the refusal is not reported, so the router is only slow to add the revision
    play.apply("v2")
    play.go(20)
    play.phase(Promoting)
    lacks(play, V2, V1)
    del router.prepare
    play.go(60)
    assert (play.reason, play.live()) == (Reason.BACKEND, {"edge": V1})


@pytest.mark.parametrize("is_certain", [False, True])
def test_after_a_full_promotion_only_a_certain_loss_is_an_outage(is_certain: bool) -> None:
    play = healthy()
    lacks(play, V2, V1, is_certain=is_certain)
    play.apply("v2")
    play.go(10)
    play.command(commands.promote_full)
    play.go(60)
    play.phase(Healthy)
    assert (play.live(), play.memory.findings.outage) == ({"edge": V2}, is_certain)


def test_an_undo_is_not_held_but_is_an_outage() -> None:
    play = released()
    lacks(play, V1, V2)
    play.undo()
    play.go(60)
    assert (play.live(), play.memory.findings.outage) == ({"edge": V1}, True)
    assert TEXT in play.memory.phase.message
    assert unserved_routers(play.rollout, play.look()) == ["edge"]
    assert progress_of(play.rollout, play.memory, play.look(), play.now).shortfall == TEXT
    assert dependency_state("shop", "default", play.memory, play.look().workloads.value).obstacle == "is down"


def test_an_abort_is_not_held_but_its_rollback_is_not_done() -> None:
    play = released()
    lacks(play, V1, V2)
    play.command(commands.abort)
    play.go(60)
    findings = play.memory.findings
    assert (play.live(), findings.outage, findings.rollback) == ({"edge": V1}, True, Rollback.BLOCKED)
    assert TEXT in play.phase(Degraded).message
