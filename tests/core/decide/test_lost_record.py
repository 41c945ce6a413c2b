"""A backup is restored without the record. Its objects come back in any order, and no revision skips a gate."""

from itertools import permutations
from typing import Any

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Paused, Progressing, Promoting
from bluegreen.backends.memory.objects import NEVER, MemoryRevision
from bluegreen.core import commands
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Observed, Shown, Snapshot
from bluegreen.core.spec import RevisionId
from tests.support.worlds import V1, V2, V3, Play, Says, healthy, released

FAILING = (Says("smoke", No("errors")),)
GONE = RevisionId("gone")


def lose_record(play: Play, *, has_history: bool | None = None) -> Play:
    """Start another engine without a record. The backend reports `has_history`."""

    def report(snapshot: Snapshot) -> Snapshot:
        seen = snapshot.workloads
        assert isinstance(seen, Observed)
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, has_history=has_history)))

    play.record = None
    play.alter = report
    play.restart()
    return play


def failed_release(*, keeps_replicas: bool, **fields: Any) -> Play:
    """Return a rollout in which v1 is live and v2 has failed its gate."""
    play = healthy(gates=FAILING, abort_scale_down_delay_seconds=1000 if keeps_replicas else 1, **fields)
    play.apply("v2")
    play.go(20)
    assert (V2 in play.wanted()) == keeps_replicas
    return play


@pytest.mark.parametrize("keeps_replicas", [True, False], ids=["v2 running", "v2 scaled down"])
@pytest.mark.parametrize("route", [V1, EVERYTHING, NOTHING], ids=["pinned", "everything", "nothing"])
@pytest.mark.parametrize(
    ("gap_s", "has_history", "marked"), [(1, None, True), (8, True, False)], ids=["quickly", "slowly and unmarked"]
)
def test_a_failed_revision_is_never_promoted_in_any_order_of_restore(
    marked: bool, keeps_replicas: bool, route: Shown, gap_s: int, has_history: bool | None
) -> None:
    for order in permutations((V1, V2, "edge")):
        play = failed_release(keeps_replicas=keeps_replicas)
        play.world.revisions[V1].marked_stable = marked
        play.world.revisions[V1].ready_after_s = 15
        play.world.revisions[V2].ready_after_s = play.world.ready_after_s = 5
        for name in order:
            play.world.take_away(name)
        lose_record(play, has_history=has_history)
        for name in order:
            play.world.put_back(name, route)
            play.go(gap_s)
            assert play.live()["edge"] != V2, order
        play.go(60)
        assert (play.live(), play.memory.stable) == ({"edge": V1}, V1), order
        play.phase(Degraded)


def test_a_failed_revision_gets_no_replicas_while_the_router_selects_every_revision() -> None:
    play = failed_release(keeps_replicas=False)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.world.fail(V1, for_s=100)
    lose_record(play).go(99)
    assert play.wanted() == {V1: 2}


def test_a_retry_or_a_new_template_is_no_first_deployment_while_the_stable_revision_is_missing() -> None:
    play = failed_release(keeps_replicas=False)
    play.world.take_away(V1)
    play.world.point_elsewhere("edge", NOTHING)
    lose_record(play).go(60)
    play.command(commands.retry)
    play.go(60)
    play.apply("v3")
    play.go(60)
    assert play.live() == {"edge": NOTHING}
    assert "live traffic reaches no replica. Restore the stable revision" in play.phase(Degraded).message


@pytest.mark.parametrize("is_retried", [False, True])
def test_a_new_template_is_no_first_deployment_after_one_that_was_found_running(is_retried: bool) -> None:
    play = healthy(gates=FAILING)
    play.world.revisions[V1].marked_stable = False
    play.world.fail(V1, for_s=1000)
    play.world.point_elsewhere("edge", NOTHING)
    lose_record(play).go(5)
    if is_retried:
        play.command(commands.abort)
        play.command(commands.retry)
        play.go(5)
    assert play.memory.waived()
    play.apply("v2")
    play.go(60)
    assert (play.live(), play.reason) == ({"edge": NOTHING}, Reason.GATE_FAILED)


def without_revisions(gates: tuple[Says, ...] = FAILING) -> Play:
    """Return a restored rollout without its revisions, whose router selects every revision. Its template is v2."""
    play = failed_release(keeps_replicas=False, progress_deadline_seconds=100)
    play.apply(gates=gates)
    play.world.take_away(V1)
    play.world.take_away(V2)
    play.world.point_elsewhere("edge", EVERYTHING)
    return lose_record(play, has_history=True)


@pytest.mark.parametrize(("wait_s", "phase"), [(50, Progressing), (200, Degraded)])
def test_a_revision_is_not_started_where_it_would_get_traffic_before_its_gates(wait_s: int, phase: type) -> None:
    play = without_revisions((Says("smoke", Yes("no errors")),))
    play.go(wait_s)
    assert play.wanted() == {}
    message = play.phase(phase).message
    assert "router edge would send it live traffic before its gates pass" in message
    assert message.endswith("use promote --full to skip the gates")
    play.world.put_back(V1, V1)
    play.go(20)
    assert (play.live(), play.memory.previous) == ({"edge": V2}, V1)


@pytest.mark.parametrize("wait_s", [50, 200])
def test_promote_full_starts_a_revision_that_waits_for_the_stable_one(wait_s: int) -> None:
    play = without_revisions()
    play.go(wait_s)
    play.command(commands.promote_full)
    play.go(60)
    assert play.live() == {"edge": V2}


def test_a_revision_without_gates_does_not_wait_for_the_stable_one() -> None:
    play = without_revisions(())
    play.go(60)
    assert play.live() == {"edge": V2}


def test_a_failed_revision_that_is_restored_before_the_stable_one_is_not_adopted() -> None:
    play = failed_release(keeps_replicas=True)
    play.world.take_away(V1)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.apply("v3")
    lose_record(play).go(10)
    assert play.memory.stable is None


def test_a_rollout_that_was_scaled_to_zero_is_no_first_deployment() -> None:
    play = failed_release(keeps_replicas=False)
    play.apply(replicas=0)
    play.go(60)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.world.revisions[V1].marked_stable = True
    lose_record(play).apply(replicas=2)
    play.go(60)
    assert play.live() == {"edge": V1}


def test_a_mark_on_a_revision_that_has_been_replaced_is_ignored() -> None:
    play = released()
    play.go(100)
    play.world.revisions[V1].marked_stable = True
    lose_record(play).go(10)
    assert (play.memory.stable, play.wanted()) == (V2, {V2: 2})


@pytest.mark.parametrize("marked", [True, False], ids=["marked", "unmarked"])
def test_a_revision_that_had_the_traffic_still_has_to_pass_its_post_promotion_gates(marked: bool) -> None:
    play = released(gates=(Says("verify", stage=Stage.POST_PROMOTION),))
    play.world.revisions[V1].marked_stable = marked
    lose_record(play).go(100)
    assert play.phase(Promoting).gate == "verify"
    assert (play.memory.stable, play.wanted()) == (V1 if marked else None, {V1: 2, V2: 2})


@pytest.mark.parametrize("missing", [(V1,), (V1, V2)], ids=["v1 is late", "both are late"])
def test_post_promotion_gates_apply_while_the_revision_to_roll_back_to_is_missing(missing: tuple[str, ...]) -> None:
    play = released(gates=(Says("verify", stage=Stage.POST_PROMOTION),))
    for revision in missing:
        play.world.take_away(revision)
    lose_record(play, has_history=True).go(100)
    assert play.phase(Promoting).gate == "verify"


@pytest.mark.parametrize(("is_ready", "phase"), [(False, Healthy), (True, Paused)])
def test_the_workload_of_a_workload_ref_is_stable_only_if_it_is_available(is_ready: bool, phase: type) -> None:
    play = Play(auto_promotion_enabled=False)
    play.world.point_elsewhere("edge", EVERYTHING)
    workload = MemoryRevision(RevisionId("workload"), 0, None, play.world.token(), 0 if is_ready else NEVER)
    play.world.revisions[workload.id] = workload
    play.world.scale(workload, 2)
    play.go(10)
    play.phase(phase)


@pytest.mark.parametrize("declared", ["v1", "v2", "v3"])
def test_of_two_routers_that_disagree_the_last_one_names_the_stable_revision(declared: str) -> None:
    play = healthy(layers=("outer", "inner"), auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.world.point_elsewhere("outer", V2)
    play.apply(declared)
    lose_record(play).go(10)
    assert (play.memory.stable, play.live()) == (V1, {"outer": V1, "inner": V1})


def test_a_first_deployment_gives_way_to_a_stable_revision_that_is_restored_during_its_promotion() -> None:
    play = failed_release(keeps_replicas=False)
    play.world.revisions[V1].marked_stable = True
    play.world.take_away(V1)
    play.world.take_away(V2)
    play.world.point_elsewhere("edge", NOTHING)
    play.world.layers["edge"].converge_after_s = 10
    lose_record(play).go(1)
    play.phase(Promoting)
    play.world.put_back(V1)
    play.go(60)
    assert play.live() == {"edge": V1}
    play.phase(Degraded)


def test_a_revision_that_had_all_traffic_is_created_again_without_gates() -> None:
    play = released()
    play.go(100)
    play.apply(auto_promotion_enabled=False)
    play.world.take_away(V2)
    lose_record(play, has_history=True).go(10)
    play.phase(Healthy)


@pytest.mark.parametrize(("has_history", "phase"), [(False, Healthy), (None, Paused), (True, Paused)])
def test_a_route_to_a_missing_revision_is_a_leftover_only_for_a_new_rollout(
    has_history: bool | None, phase: type
) -> None:
    play = Play(auto_promotion_enabled=False)
    play.world.point_elsewhere("edge", GONE)
    play.apply("v3")
    lose_record(play, has_history=has_history).go(10)
    play.phase(phase)
    assert play.live() == {"edge": V3 if phase is Healthy else GONE}
