"""What people are shown of a rollout: who has the traffic, why it waits, what cannot be seen, and no secret."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from attrs import evolve
from rich.console import Console

from bluegreen import Degraded, Healthy, Paused, Record, Rollout, RouterState, Snapshot
from bluegreen.cli.output.progress import UnreadyReasons, changes
from bluegreen.cli.output.render import countdown, tree
from bluegreen.core.record import Findings, PauseReason, Reason, Retained
from bluegreen.core.snapshot import (
    EVERYTHING,
    ActionFailure,
    Foreign,
    LayerSeen,
    Observed,
    RevisionState,
    Shown,
    Unobserved,
    WorkloadsState,
)
from bluegreen.core.spec import BlueGreen, PolicySource, RevisionId, RolloutPolicy
from bluegreen.views.rollout import RolloutView, outage, summary, view_of

NOW = datetime(2030, 1, 1, 12, 0, tzinfo=UTC)
OLD, NEW = RevisionId("aaa"), RevisionId("bbb")
ENV = [{"name": "PASSWORD", "value": "correct-horse"}]
ROLLOUT = Rollout("shop", BlueGreen("shop"), replicas=2)


def template(image: str) -> dict[str, object]:
    """A pod template with a secret in it."""
    return {"spec": {"containers": [{"name": "shop", "image": image, "env": ENV, "args": ["--key=correct-horse"]}]}}


def state(revision: RevisionId, ordinal: int, available: int = 2, **more: Any) -> RevisionState:
    """A revision of two replicas."""
    made = RevisionState(revision, ordinal, 2, available, "v1", addresses=("127.0.0.1:1",) * available)
    return evolve(made, template=template(f"shop:v{ordinal}"), **more)


def look(shown: Shown, *revisions: RevisionState, declared: RevisionId = NEW) -> Snapshot:
    """One layer and these revisions."""
    layer = LayerSeen("edge", Observed(RouterState(shown, "v1", probed=True), NOW))
    return Snapshot(Observed(WorkloadsState(declared, revisions), NOW), (layer,), NOW)


PAUSED = Record(Paused(NEW, NOW, PauseReason.PERSON, "waits"), stable=OLD, current=NEW, attempt=2)
BOTH = look(OLD, state(OLD, 1), state(NEW, 2))


def view(record: Record | None = PAUSED, snapshot: Snapshot = BOTH, *, driver: int | None = 42) -> RolloutView:
    """The rollout at noon."""
    return view_of(ROLLOUT, record, snapshot, NOW, driver)


def drawn(shown: RolloutView, now: datetime = NOW) -> str:
    """The tree, as text."""
    console = Console(width=200, record=True, color_system=None, file=None)
    with console.capture() as captured:
        console.print(tree(shown, now))
    return captured.get()


def test_the_tree_says_who_has_the_traffic_and_what_is_waited_for() -> None:
    text = drawn(view())
    assert "shop  Paused (BlueGreenPause)  waits" in text
    assert "Supervised by process 42" in text
    assert "router edge  live traffic on revision 1 (aaa)" in text
    assert "revision 2 (bbb)  shop:v2  current  2 of 2 available" in text
    assert "revision 1 (aaa)  shop:v1  stable, live  2 of 2 available" in text
    assert "replica at 127.0.0.1:1" in text


def test_nothing_of_a_template_is_shown_but_its_images() -> None:
    everything = drawn(view()) + json.dumps(view().data()) + summary(view()) + "".join(changes(None, view()))
    assert "shop:v2" in everything
    assert "correct-horse" not in everything


def test_countdowns_run() -> None:
    clock = evolve(PAUSED, phase=Paused(NEW, NOW, PauseReason.CLOCK, "waits", until=NOW + timedelta(seconds=90)))
    assert "continues in 1m 30s" in drawn(view(clock))
    assert "continues in 30s" in drawn(view(clock), NOW + timedelta(seconds=60))
    kept = Record(Healthy(NEW, NOW), stable=NEW, current=NEW, previous=OLD, retained=(Retained(OLD, 20, NOW),))
    assert "scales down in 20s" in drawn(view(kept))
    assert countdown(NOW, NOW) == "any moment now"
    assert countdown(None, NOW) == ""


def test_what_cannot_be_seen_is_said_and_never_shown_as_nothing() -> None:
    unseen = Unobserved(NOW, "connection refused")
    blind = Snapshot(unseen, (LayerSeen("edge", unseen),), NOW)
    text = drawn(view(snapshot=blind))
    assert "Cannot observe the workloads: connection refused" in text
    assert "router edge  cannot be observed: connection refused" in text
    assert "nothing" not in text
    assert "No active revision" not in text
    assert "live traffic unknown" in summary(view(snapshot=blind))


def test_a_slot_that_shows_no_revision_of_ours_is_put_in_words() -> None:
    assert "live traffic on every revision at once" in drawn(view(snapshot=look(EVERYTHING)))
    assert "live traffic on an unmanaged target: 10.0.0.9" in drawn(view(snapshot=look(Foreign("10.0.0.9"))))


@pytest.mark.parametrize(
    ("route", "replicas", "phase"),
    [(NEW, 2, "Healthy"), (OLD, 2, "Progressing"), (EVERYTHING, 2, "Progressing"), (OLD, 0, "Healthy")],
)
def test_a_rollout_is_healthy_only_if_its_stable_revision_has_all_the_traffic(route, replicas, phase) -> None:
    record = Record(Healthy(NEW, NOW), stable=NEW, current=NEW, previous=OLD)
    shown = view_of(evolve(ROLLOUT, replicas=replicas), record, look(route, state(OLD, 1), state(NEW, 2)), NOW, None)
    assert shown.phase == phase
    assert ("router edge" in shown.message, NEW in shown.message) == (phase != "Healthy",) * 2


@pytest.mark.parametrize(("stable", "is_named"), [(NEW, True), (OLD, False)])
def test_an_outage_names_a_router_that_routes_to_a_scaled_down_revision(stable, is_named) -> None:
    record = Record(Healthy(stable, NOW), stable=stable, current=stable)
    cause = outage(view(record, look(OLD, state(OLD, 1, available=0, replicas=0), state(NEW, 2))))
    assert "revision 1" in cause
    assert ("router edge" in cause) == is_named


def test_nobody_drives_and_not_begun_are_said() -> None:
    text = drawn(view(evolve(PAUSED, current=OLD), driver=None))
    assert "No supervisor is running: crashed replicas will not be restarted. Start one with bluegreen serve" in text
    assert "The release of revision 2 (bbb) has not started yet" in text
    assert "no state has been saved for this rollout yet" in drawn(view(None))


def test_a_line_for_each_change_and_none_for_what_stays() -> None:
    before = view()
    assert changes(before, view()) == []
    moved = view(evolve(PAUSED, phase=Healthy(NEW, NOW)), look(NEW, state(OLD, 1, replicas=0), state(NEW, 2)))
    assert changes(before, moved) == [
        "Healthy",
        "Router edge: live traffic on revision 2 (bbb)",
        "Revision 1 (aaa): scaled down",
    ]
    assert changes(before, view(snapshot=look(OLD, state(OLD, 1), state(NEW, 2, available=1)))) == [
        "Revision 2 (bbb): 1 of 2 available"
    ]


def test_what_the_world_refuses_is_told_once() -> None:
    refused = evolve(BOTH, troubles=(ActionFailure("point active of layer edge", "423 locked", NOW),))
    assert changes(view(), view(snapshot=refused)) == ["error: cannot point active of router edge: 423 locked"]
    assert changes(view(snapshot=refused), view(snapshot=refused)) == []
    assert "error: cannot point active of router edge: 423 locked" in drawn(view(snapshot=refused))


def test_why_replicas_are_not_ready_is_told_once_it_lasts() -> None:
    reasons = UnreadyReasons()

    def after(seconds: int) -> RolloutView:
        why = (f"crash loop: next start in {60 - seconds} s",)
        shown = view(snapshot=look(OLD, state(OLD, 1), state(NEW, 2, available=0, reasons=why)))
        return evolve(shown, at=NOW + timedelta(seconds=seconds))

    assert reasons.due(after(0)) == []
    assert reasons.due(after(2)) == []
    assert reasons.due(after(4)) == ["Revision 2 (bbb): crash loop: next start in 56 s"]
    assert reasons.due(after(5)) == [], "a countdown is no news"
    assert reasons.due(evolve(view(), at=NOW + timedelta(seconds=6))) == []
    assert reasons.due(after(7)) == [], "it has to last again"
    assert len(reasons.due(after(11))) == 1


def test_one_line_says_the_phase_the_traffic_and_why() -> None:
    degraded = evolve(PAUSED, phase=Degraded(NEW, NOW, Reason.ABORTED, "by ann", "aborted by ann"))
    assert summary(view(degraded)) == ("shop: Degraded (Aborted); live traffic on revision 1 (aaa): aborted by ann")


def test_where_a_value_of_the_policy_comes_from_is_said_once_a_default_counts() -> None:
    own = RolloutPolicy(settle_seconds=9, sources={"settleSeconds": PolicySource.ROLLOUT})
    near = evolve(own, drain_min_seconds=7.5, sources={**own.sources, "drain.minSeconds": PolicySource.NAMESPACE})
    shown = [view_of(evolve(ROLLOUT, policy=one), PAUSED, BOTH, NOW, 42) for one in (own, near)]
    assert "policy" not in drawn(shown[0])
    text = drawn(shown[1])
    assert "rollout policy: settleSeconds 9\n" in text.replace("  ", "")
    assert "namespace default: drain.minSeconds 7.5" in text
    assert "built in: drain.maxSeconds none, layerDeadlineSeconds 120, onFailure rollback" in text
    policy = json.loads(json.dumps(shown[1].data()))["policy"]
    assert policy["drain.minSeconds"] == {"value": 7.5, "source": "namespace"}
    assert policy["onFailure"] == {"value": "rollback", "source": "builtIn"}


def test_a_live_revision_that_was_deleted_during_an_outage_gets_its_remedy() -> None:
    down = evolve(PAUSED, findings=Findings(outage=True))
    deleted = look(OLD, state(NEW, 2))
    assert view(down, deleted).message.count("promote --full") == 1
    reported = evolve(down, phase=evolve(down.phase, message=view(down, deleted).message))
    assert view(reported, deleted).message == reported.phase.message


@pytest.mark.parametrize(
    "advice",
    [
        "Use retry to start a new attempt, or release a fix",
        "Use abort to roll back, or promote --full to accept the new revision",
        "Use promote --full to send traffic to revision bbb",
        "Use promote to measure again, approve --gate check to continue, or abort to roll back",
        "Use resume to send traffic to revision bbb",
    ],
)
def test_a_message_keeps_its_facts_but_not_its_advice_once_another_revision_is_declared(advice: str) -> None:
    message = f"a cause. {advice}; a router's error"
    record = evolve(PAUSED, phase=evolve(PAUSED.phase, message=message))
    assert view(record).message == message
    assert view(record, look(OLD, state(OLD, 1), state(NEW, 2), declared=OLD)).message == "a cause; a router's error"


def test_the_tree_shows_a_routers_note_once() -> None:
    note = "the route is hidden"
    for warning in ("", note):
        layer = LayerSeen("edge", Observed(RouterState(OLD, "v1", note=note, _warning=warning), NOW))
        assert drawn(view(snapshot=evolve(BOTH, layers=(layer,)))).count(note) == 1
