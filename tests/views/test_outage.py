"""A rollout is shown as down only if its live traffic is known to reach no replica."""

import pytest
from attrs import evolve

from bluegreen import Snapshot
from bluegreen.cli.output.progress import changes
from bluegreen.cli.output.render import tree
from bluegreen.cli.output.screen import Screen
from bluegreen.core.snapshot import EVERYTHING, LayerSeen, Nothing, Unobserved
from bluegreen.views.rollout import outage
from tests.views.test_rollout_view import BOTH, NEW, NOW, OLD, PAUSED, look, state, view

DEAD = look(OLD, state(OLD, 1, 0), state(NEW, 2))
NO_REPLICA = "live revision 1 (shop:v1) has 0 of 2 replicas available"


def unreachable(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with a router whose API does not answer."""
    return evolve(snapshot, layers=(LayerSeen("edge", Unobserved(NOW, "connection refused")),))


@pytest.mark.parametrize(
    ("snapshot", "cause"),
    [
        (BOTH, ""),
        (DEAD, NO_REPLICA),
        (look(OLD, state(OLD, 1, 1)), ""),
        (look(OLD, state(OLD, 1, 0, ready=1)), ""),
        (look(NEW, state(OLD, 1, 0), state(NEW, 2)), ""),
        (look(EVERYTHING, state(OLD, 1, 0), state(NEW, 2)), ""),
        (look(OLD, state(NEW, 2)), "live revision aaa was deleted"),
        (look(Nothing(), state(OLD, 1)), "router edge routes to no revision"),
        (unreachable(DEAD), ""),
        (unreachable(look(OLD, state(OLD, 1, 0))), NO_REPLICA),
        (evolve(BOTH, workloads=Unobserved(NOW, "timeout")), ""),
    ],
)
def test_an_outage_is_reported_only_if_it_is_certain(snapshot: Snapshot, cause: str) -> None:
    shown = view(PAUSED, snapshot)
    assert (outage(shown), shown.data()["down"]) == (cause, bool(cause))


def test_a_rollout_that_is_not_meant_to_serve_is_not_down() -> None:
    assert outage(evolve(view(PAUSED, DEAD), wanted=0)) == ""
    assert outage(view(evolve(PAUSED, stable=None), look(Nothing(), state(NEW, 1, 0)))) == ""


def test_progress_output_reports_an_outage_once() -> None:
    down = view(PAUSED, DEAD, driver=None)
    assert f"Down: {NO_REPLICA}; no supervisor is running" in changes(view(), down)
    assert changes(down, down) == []


def test_a_pipe_gets_the_end_of_a_long_message_where_the_remedy_is(capsys) -> None:
    message = "exceeded quota; " * 1000 + "apply its pod template again"
    Screen().draw(tree(evolve(view(), message=message), NOW, ""))
    printed = capsys.readouterr().out
    assert message in printed
    assert len(printed) < 2 * len(message), "lines are not padded"
