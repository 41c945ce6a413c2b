"""The wording of text output: routing, hooks, crash logs, durations, times and revision numbers."""

from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen import Degraded, Paused, Progressing, Promoting, Record, RouterState, Snapshot
from bluegreen.cli.output.progress import changes, no_supervisor_notice
from bluegreen.cli.output.render import countdown
from bluegreen.core.record import Entry, GateMemory, PauseReason, Reason
from bluegreen.core.snapshot import NOTHING, Key, LayerSeen, Observed, Outcome
from bluegreen.core.spec import BlueGreen, Hook, HookPoint, RolloutPolicy
from bluegreen.views.history import history_rows, history_table
from bluegreen.views.rollout import RolloutView, summary, view_of
from bluegreen.views.text import format_time, with_revision_numbers
from tests.support.schema_1 import migrated
from tests.views.test_rollout_view import BOTH, NEW, NOW, OLD, PAUSED, ROLLOUT, drawn, look, state, view

HOOK = "beforePreview/migrate"
KEY = Key(NEW, 2, HOOK)
RESULT = 'done: {"exitCode": 0, "output": "Operations to…'
WITH_HOOK = evolve(ROLLOUT, policy=RolloutPolicy(hooks=(Hook("migrate", HookPoint.BEFORE_PREVIEW, "command"),)))
WITH_PREVIEW = evolve(ROLLOUT, strategy=BlueGreen("shop", "shop-preview", auto_promotion_enabled=False))
RUNNING = evolve(
    PAUSED,
    phase=Paused(NEW, NOW, PauseReason.GATE, "stored message", HOOK),
    gates=(GateMemory(HOOK, NEW, 2, NOW),),
    asked=(KEY,),
)


def routed(router: RouterState, snapshot: Snapshot = BOTH) -> Snapshot:
    """Return the snapshot with a router in this state."""
    return evolve(snapshot, layers=(LayerSeen("edge", Observed(router, NOW)),))


def hook_view(record: Record, snapshot: Snapshot = BOTH, after_s: int = 0) -> RolloutView:
    """Return the view of the rollout that has a hook."""
    return view_of(WITH_HOOK, record, snapshot, NOW + timedelta(seconds=after_s), 42)


def finished(answer: str, reason: str, error: str = "") -> Record:
    """Return the record after the hook has finished."""
    outcome = Outcome(KEY, NOW, NOW, value=None if error else {"exitCode": 0, "output": "Operations"}, error=error)
    return evolve(PAUSED, gates=(GateMemory(HOOK, NEW, 2, NOW, answer, reason),), outcomes=(outcome,))


@pytest.mark.parametrize(("probed", "result"), [(True, "Routing verified"), (False, "Routing propagated")])
def test_routing_is_called_verified_only_if_it_was_probed(probed: bool, result: str) -> None:
    before, after = (
        view(snapshot=routed(RouterState(NEW, "v1", converged=done, probed=probed))) for done in (False, True)
    )
    assert changes(before, after) == [f"{result}: router edge routes to revision 2 (bbb)"]


def test_a_first_deployment_has_no_active_revision_yet() -> None:
    first = view(evolve(PAUSED, stable=None), look(NOTHING, state(NEW, 1)))
    assert "No active revision yet (router edge)" in changes(None, first)
    assert "router edge  No active revision yet" in drawn(first)
    assert "; no active revision yet" in summary(first)
    assert first.data()["layers"][0]["active"] == "nothing"
    assert "No active revision (router edge)" in changes(None, view(snapshot=look(NOTHING)))


def test_the_supervisor_notice_for_a_cluster_does_not_mention_restarts() -> None:
    assert no_supervisor_notice(" --backend kubernetes", local=False) == (
        "No supervisor is running: releases and scale-downs will not continue. "
        "Start one with bluegreen serve --backend kubernetes"
    )


def test_a_running_hook_is_shown_instead_of_the_pause() -> None:
    running = hook_view(RUNNING)
    assert changes(None, running)[0] == f"Running hook {HOOK}"
    assert f"shop  Running hook {HOOK}\n" in drawn(running)
    assert summary(running) == f"shop: Running hook {HOOK}; live traffic on revision 1 (aaa)"
    data = running.data()
    assert (data["phase"], data["reason"], data["message"]) == ("Paused", "Gate", "stored message")
    assert data.keys().isdisjoint({"activity", "cause"})
    assert data["gates"][0].keys() == {"name", "answer", "why", "asked_at", "run"}
    promoting = evolve(RUNNING, phase=Promoting(NEW, NOW, "moved", PauseReason.GATE, HOOK))
    assert hook_view(promoting, routed(RouterState(NEW, "v1"))).activity == f"Running hook {HOOK}"


def test_a_running_hook_does_not_hide_a_problem() -> None:
    retried = evolve(RUNNING, asked=(evolve(KEY, number=1),))
    outage = look(OLD, state(OLD, 1, available=0), state(NEW, 2))
    misrouted = routed(RouterState(NEW, "v1"))
    late = hook_view(RUNNING, after_s=100_000)
    for shown in (hook_view(retried), hook_view(RUNNING, outage), late):
        assert changes(None, shown)[0].startswith("Paused (Gate): stored message")
    assert "wrong route" in changes(None, hook_view(RUNNING, misrouted))[0]


def test_a_hook_result_is_shown_without_its_json() -> None:
    done = hook_view(finished("yes", RESULT))
    assert changes(hook_view(RUNNING), done)[0] == "Hook migrate succeeded"
    assert f"hook {HOOK}  succeeded\n" in drawn(done)
    assert done.data()["gates"][0]["why"] == RESULT
    ignored = hook_view(finished("yes", "ignored: exit code 3", "exit code 3"))
    assert changes(hook_view(RUNNING), ignored)[0] == f"Gate {HOOK} passed: ignored: exit code 3"
    failed = hook_view(finished("no", "exit code 3", "exit code 3"))
    assert changes(hook_view(RUNNING), failed)[0] == "Hook migrate failed: exit code 3"


def test_the_wait_for_the_preview_names_the_revision_by_number() -> None:
    record = evolve(PAUSED, phase=Progressing(NEW, NOW, "stored message"))
    behind = RouterState(OLD, "v1", preview=OLD)

    def first_line(snapshot: Snapshot) -> str:
        return changes(None, view_of(WITH_PREVIEW, record, snapshot, NOW, 42))[0]

    assert first_line(routed(behind)) == "Waiting for the preview Service to route to revision 2"
    starting = look(OLD, state(OLD, 1), state(NEW, 2, available=1))
    arrived = RouterState(OLD, "v1", preview=NEW, preview_followed=True)
    for snapshot in (routed(behind, starting), routed(arrived), BOTH):
        assert first_line(snapshot) == "Progressing: stored message"


@pytest.mark.parametrize("indent", ["", "    "])
def test_a_crash_log_is_printed_once_indented_and_before_the_advice(indent: str) -> None:
    cause = f"revision bbb cannot start: last output:\n{indent}Traceback\n{indent}no such table"

    def degraded(advice: str) -> RolloutView:
        return view(evolve(PAUSED, phase=Degraded(NEW, NOW, Reason.NOT_AVAILABLE, cause, f"{cause}; {advice}")))

    first, later = degraded("rolling back"), degraded("use retry")
    title = "Degraded (RevisionNotAvailable): revision 2 cannot start: last output"
    assert changes(view(), first) == [f"{title}:\n    Traceback\n    no such table\nRolling back"]
    assert changes(first, later) == [f"{title} (see above)\nUse retry"]
    assert summary(later, with_log=False).endswith("last output (see above)\nUse retry")
    assert summary(later).endswith("\n    no such table\nUse retry")


@pytest.mark.parametrize(
    ("seconds", "text"), [(12, "12s"), (60, "1m"), (245, "4m 5s"), (3601, "1h"), (7380, "2h 3m"), (99988, "1d 3h")]
)
def test_a_countdown_has_at_most_two_units(seconds: int, text: str) -> None:
    assert countdown(NOW + timedelta(seconds=seconds), NOW) == f"in {text}"


def test_a_time_on_another_day_includes_the_date() -> None:
    tomorrow = NOW + timedelta(days=1)
    assert format_time(NOW, NOW) == f"{NOW.astimezone():%H:%M:%S}"
    assert format_time(tomorrow, NOW) == f"{tomorrow.astimezone():%Y-%m-%d %H:%M:%S}"


def test_ids_are_kept_in_commands_object_names_and_for_unknown_revisions() -> None:
    message = "revision bbb failed in shop-bbb-x; revision ccc; retry --revision bbb"
    assert with_revision_numbers(message, {"bbb": 2}) == message.replace("revision bbb", "revision 2", 1)


def test_history_text_has_revision_numbers_and_translates_stored_text() -> None:
    earlier = NOW - timedelta(hours=1)
    entries = (
        Entry(earlier, f"Gate {HOOK} said yes", OLD, why=RESULT),
        Entry(earlier, f"Gate {HOOK} said yes", OLD, why="hook succeeded"),
        Entry(earlier, f"Gate {HOOK} said yes", OLD, why="approved by ann"),
        Entry(NOW, f"Gate {HOOK} said yes", NEW, why="done"),
        Entry(NOW, "Gate qa said no", NEW, why="revision bbb is slow"),
        Entry(NOW, "Gate onAbort/notify said no", NEW, why="exit code 1"),
    )
    record = migrated(evolve(finished("yes", "done"), history=entries))
    assert [row[1:] for row in history_table(record, {NEW: 2})] == [
        ("Hook migrate succeeded", "aaa", "-", ""),
        ("Hook migrate succeeded", "aaa", "-", ""),
        (f"Gate {HOOK} passed", "aaa", "-", "approved by ann"),
        ("Hook migrate succeeded", "2 (bbb)", "-", ""),
        ("Gate qa failed", "2 (bbb)", "-", "revision 2 is slow"),
        ("Hook notify failed", "2 (bbb)", "-", "exit code 1"),
    ]
    assert [(row["what"], row["why"]) for row in history_rows(record)] == [(entry.what, entry.why) for entry in entries]


def test_the_summary_of_a_failed_hook_quotes_the_last_line_of_its_output() -> None:
    title = f"gate {HOOK} failed: exit code 1:"
    cause = f"{title} Traceback:\n  File migrate.py\nKeyError: 'id'"
    failed = view(evolve(PAUSED, phase=Degraded(NEW, NOW, Reason.GATE_FAILED, cause, f"{cause}; use retry")))
    assert failed.message_text() == f"{title}\n    Traceback:\n      File migrate.py\n    KeyError: 'id'\nUse retry"
    assert summary(failed, with_log=False).endswith(f"{title} KeyError: 'id' (see above)\nUse retry")


def test_an_extra_replica_is_not_shown_as_three_of_two() -> None:
    restarting = view(PAUSED, look(OLD, state(OLD, 1, 3), state(NEW, 2)))
    assert changes(view(), restarting) == ["Revision 1 (aaa): 3 available (2 desired)"]
    assert "3 available (2 desired)" in drawn(restarting)
