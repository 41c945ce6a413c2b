"""What rejects a revision, what a rejected pod template does, and what lifts the rejection."""

import json

import pytest
from attrs import evolve

from bluegreen import Healthy, Paused
from bluegreen.backends.memory.objects import revision_of
from bluegreen.codec import dump_record, load_record
from bluegreen.core import commands
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.record import Reason, Rejection, rejection_of
from bluegreen.core.rejections import LIMIT, with_rejection
from bluegreen.core.spec import Hook, HookPoint, OnFailure
from tests.support.worlds import V1, V2, V3, Play, Says, healthy, released, rollout, template


def fails(revision, stage):
    return Says("verify", lambda release, _: No("errors") if release.revision == revision else Yes(""), stage)


def apply(play, *images, **fields):
    for image in images:
        play.apply(image, **fields)
        play.go(100)


def undone():
    play = released()
    play.undo()
    return play


def aborted_live():
    play = released()
    play.command(commands.abort)
    return play


def aborted_preview():
    play = healthy(auto_promotion_enabled=False)
    apply(play, "v2")
    play.command(commands.abort)
    play.apply(auto_promotion_enabled=True)
    return play


def failed_after_promotion(**fields):
    play = healthy(gates=(fails(V2, Stage.POST_PROMOTION),), **fields)
    apply(play, "v2")
    play.apply(gates=())
    return play


def frozen():
    return failed_after_promotion(on_failure=OnFailure.FREEZE)


REJECTED = [undone, aborted_live, aborted_preview, failed_after_promotion, frozen]


@pytest.mark.parametrize("scene", REJECTED)
def test_a_rejected_template_starts_no_replica_and_no_hook(scene):
    play = scene()
    apply(play, "v1")
    hooks = tuple(
        Hook("step", point, "command", {"argv": ["x"]}) for point in (HookPoint.BEFORE_PREVIEW, HookPoint.ON_ABORT)
    )
    apply(play, "v2", hooks=hooks, replicas=3)
    assert (play.reason, play.live(), play.wanted(), play.running) == (Reason.REJECTED, {"edge": V1}, {V1: 3}, set())


@pytest.mark.parametrize("scene", REJECTED)
def test_a_retry_releases_a_rejected_revision_with_its_gates(scene):
    play = scene()
    apply(play, "v1", "v2", auto_promotion_enabled=False)
    play.command(commands.retry)
    play.go(5)
    assert (play.phase(Paused).revision, play.live(), play.memory.rejections) == (V2, {"edge": V1}, ())


@pytest.mark.parametrize(
    ("scene", "live"), [(undone, V3), (aborted_live, V3), (aborted_preview, V2), (failed_after_promotion, V2)]
)
def test_only_an_operators_rejection_of_a_live_revision_outlasts_a_later_release(scene, live):
    play = scene()
    play.go(100)
    apply(play, "v3", "v2", revision_history_limit=0)
    assert play.live() == {"edge": live}


def test_an_undo_after_an_automatic_rollback_makes_the_rejection_last():
    play = failed_after_promotion()
    play.undo()
    play.go(100)
    apply(play, "v3", "v2")
    assert play.live() == {"edge": V3}


def test_an_old_rejected_template_is_no_rollback_from_the_stable_revision():
    play = undone()
    play.go(100)
    apply(play, "v3", "v2")
    assert (play.memory.is_return, V3 in play.memory.proven) == (False, True)
    play.undo()
    play.go(1)
    assert play.phase(Healthy).revision == V3


def test_a_revert_rejects_nothing():
    play = released()
    apply(play, "v1", "v2")
    assert play.phase(Healthy).revision == V2


def test_a_stopped_job_rejects_nothing():
    play = healthy(auto_promotion_enabled=False)
    apply(play, "v2")
    play.command(commands.interrupt)
    assert commands.interrupt(play.memory, V2, "ann", play.now) is play.memory
    apply(play, "v1", "v2", auto_promotion_enabled=True)
    assert play.phase(Healthy).revision == V2


def test_undo_to_a_rejected_revision_releases_it_with_its_gates_and_rejects_nothing():
    play = undone()
    apply(play, None, auto_promotion_enabled=False)
    play.undo(V2)
    play.go(100)
    assert (play.phase(Paused).revision, play.memory.rejections) == (V2, ())


def test_a_frozen_revision_is_no_longer_rejected_once_the_next_release_has_made_it_stable():
    play = frozen()
    apply(play, "v3", "v2", auto_promotion_enabled=False)
    assert play.phase(Healthy).revision == V2


def test_the_record_drops_a_rejection_that_does_not_last_first():
    lasting = [Rejection(f"old-{number}", "ann", served=True) for number in range(LIMIT - 1)]
    record = evolve(healthy().memory, rejections=(*lasting, Rejection(V2)))
    record = with_rejection(record, V3)
    assert record.rejections == (*lasting, Rejection(V3))


# Helm charts.


def chart(image, version, checksum=None):
    labels = {"app": "shop", "helm.sh/chart": f"shop-{version}", "app.kubernetes.io/version": version}
    annotations = {"annotations": {"checksum/config": checksum}} if checksum else {}
    return {**template(image), "metadata": {"labels": labels, **annotations}}


def upgrade(play, image, version, checksum=None):
    play.rollout = play.rollout.with_template(chart(image, version, checksum))
    play.go(100)
    return revision_of(play.rollout.template)


def undone_chart(image, good_checksum=None, bad_checksum=None):
    play = Play(rollout().with_template(chart("v1", "1", good_checksum)))
    play.go(60)
    upgrade(play, image, "2", bad_checksum)
    play.undo()
    play.go(100)
    return play, play.memory.stable


def test_a_new_chart_version_does_not_release_a_rejected_image():
    play, good = undone_chart("v2")
    upgrade(play, "v2", "3")
    assert (play.reason, play.wanted()) == (Reason.REJECTED, {good: 2})
    fixed = upgrade(play, "v3", "4")
    assert play.live() == {"edge": fixed}


def test_a_retry_lifts_the_rejection_for_later_chart_versions():
    play, _ = undone_chart("v2")
    upgrade(play, "v2", "3")
    play.command(commands.retry)
    play.go(100)
    later = upgrade(play, "v2", "4")
    assert (play.live(), play.memory.rejections) == ({"edge": later}, ())


def test_the_labels_count_if_nothing_else_tells_the_rejected_revision_from_a_good_one():
    play, _ = undone_chart("v1")
    later = upgrade(play, "v1", "3")
    assert play.live() == {"edge": later}
    upgrade(play, "v1", "2")
    assert play.reason is Reason.REJECTED


def test_the_labels_still_count_after_a_later_release():
    play, _ = undone_chart("v1")
    upgrade(play, "v3", "3")
    reverted = upgrade(play, "v1", "4")
    assert play.live() == {"edge": reverted}


def undone_past_a_twin():
    """Revisions 2 and 3 have the same image, and `undo` has gone back to revision 1."""
    play = Play(rollout().with_template(chart("v1", "1")))
    play.go(60)
    upgrade(play, "v2", "2")
    upgrade(play, "v2", "3")
    play.undo(1)
    play.go(100)
    return play


@pytest.mark.parametrize("has_later_release", [False, True])
@pytest.mark.parametrize("version", ["2", "5"])
def test_an_image_that_was_stable_under_two_chart_versions_stays_out(version, has_later_release):
    play = undone_past_a_twin()
    good = upgrade(play, "v3", "4") if has_later_release else play.memory.stable
    upgrade(play, "v2", version)
    assert play.live() == {"edge": good}


def test_an_image_that_an_operator_has_brought_back_is_released_under_later_chart_versions():
    play = undone_past_a_twin()
    play.undo(2)
    play.go(100)
    later = upgrade(play, "v2", "4")
    assert play.live() == {"edge": later}


def test_rejected_chart_versions_count_towards_the_history_limit():
    play, _ = undone_chart("v2")
    play.apply(revision_history_limit=2)
    for version in range(3, 10):
        upgrade(play, "v2", str(version))
    assert len(play.world.revisions) == 4


def test_a_value_that_the_api_server_drops_does_not_release_a_rejected_image():
    play, good = undone_chart("v2")
    relabelled = chart("v2", "3")
    relabelled["spec"]["priorityClassName"] = ""
    play.rollout = play.rollout.with_template(relabelled)
    play.go(100)
    assert (play.live(), play.world.revisions[play.memory.current].wanted) == ({"edge": good}, 0)


@pytest.mark.parametrize(
    ("undone", "declared", "is_released"),
    [
        pytest.param("v2", ("v2", "3", "new"), False, id="the checksum may follow the chart version"),
        pytest.param("v2", ("v2", "3", "bad"), False, id="the checksum covers only the data"),
        pytest.param("v2", ("v2", "2", "new"), True, id="a setting has changed"),
        pytest.param("v2", ("v3", "3", "new"), True, id="the image has changed"),
        pytest.param("v1", ("v1", "3", "new"), False, id="the undone setting may be back"),
        pytest.param("v1", ("v1", "3", "bad"), False, id="the undone setting is back"),
        pytest.param("v1", ("v1", "3", "good"), True, id="the good setting is back"),
        pytest.param("v1", ("v1", "2", "new"), True, id="the undone setting is corrected"),
    ],
)
def test_a_checksum_counts_only_within_one_chart_version(undone, declared, is_released):
    play, good = undone_chart(undone, "good", "bad")
    revision = upgrade(play, *declared)
    assert play.live() == {"edge": revision if is_released else good}


def test_a_new_checksum_does_not_release_an_image_whose_revision_is_gone():
    play, _ = undone_chart("v2", "good", "bad")
    undone = play.memory.rejections[0].revision
    play.apply(revision_history_limit=0)
    upgrade(play, "v3", "3", "third")
    good = upgrade(play, "v4", "4", "fourth")
    assert undone not in play.world.revisions
    upgrade(play, "v2", "5", "fifth")
    assert (play.reason, play.live()) == (Reason.REJECTED, {"edge": good})


def test_a_retry_of_another_checksum_lets_later_chart_versions_in_but_not_the_undone_one():
    play, _ = undone_chart("v2", "good", "bad")
    upgrade(play, "v2", "3", "third")
    play.command(commands.retry)
    play.go(100)
    later = upgrade(play, "v2", "4", "fourth")
    assert play.live() == {"edge": later}
    upgrade(play, "v2", "2", "bad")
    assert (play.reason, play.live()) == (Reason.REJECTED, {"edge": later})


def test_a_revert_to_the_settings_before_the_undone_ones_is_released_and_lifts_nothing():
    play, good = undone_chart("v1", "good", "bad")
    upgrade(play, "v3", "3", "third")
    upgrade(play, "v1", "1", "good")
    assert play.live() == {"edge": good}
    upgrade(play, "v1", "4", "fourth")
    assert (play.reason, play.live()) == (Reason.REJECTED, {"edge": good})


def test_a_checksum_counts_if_only_the_labels_told_the_rejected_revision_from_the_good_one():
    play, _ = undone_chart("v1", "same", "same")
    later = upgrade(play, "v1", "3", "new")
    assert play.live() == {"edge": later}


# Records of schema 2.


def from_schema_2(record):
    stored = json.loads(dump_record(evolve(record, rejections=(), released_at=None, retained=())))
    return load_record(json.dumps({**stored, "schema": 2}))


@pytest.mark.parametrize("scene", [aborted_live, aborted_preview, failed_after_promotion, frozen])
def test_the_failed_attempt_of_a_record_of_schema_2_is_rejected(scene):
    play = scene()
    play.go(100)
    assert from_schema_2(play.memory).rejections == (rejection_of(play.memory, V2),)


def test_a_record_of_schema_2_knows_when_its_last_release_completed():
    play = released()
    play.go(100)
    assert from_schema_2(play.memory) == play.memory
