"""The time line: who had the traffic, with how many replicas, in which phase, and why."""

from __future__ import annotations

import pytest

from bluegreen.testing.simulator import (
    Ask,
    Build,
    Crash,
    Faults,
    LayerBehaviour,
    PointElsewhere,
    SimulatedWorld,
    simulate,
)
from bluegreen.testing.trace import Trace
from bluegreen.testing.trace.timeline import Row, format_clock, timeline_lines, timeline_rows
from tests.support.worlds import rollout

DECLARED = rollout(layers=("edge", "mesh"), scale_down_delay_seconds=60)


STORY = """\
time  phase        live traffic            available           why
0:00  Healthy      stable                  stable 2/2
0:00  Healthy      stable                  stable 2/2          a person: applies v2
0:00  Progressing  stable                  stable 2/2          waiting for revision v2 to become available
0:00  Progressing  stable                  stable 2/2, v2 0/2  waiting for revision v2 to become available
0:10  Progressing  stable                  stable 2/2, v2 2/2  waiting for revision v2 to become available
0:10  Promoting    stable                  stable 2/2, v2 2/2  switching router edge to revision v2
0:10  Promoting    edge: v2, mesh: stable  stable 2/2, v2 2/2  switching router edge to revision v2
0:10  Promoting    edge: v2, mesh: stable  stable 2/2, v2 2/2  switching router mesh to revision v2
0:10  Promoting    v2                      stable 2/2, v2 2/2  switching router mesh to revision v2
0:15  Healthy      v2                      stable 2/2, v2 2/2
1:15  Healthy      v2                      v2 2/2"""


def played(*happenings: object, **world: object) -> Trace:
    """A release of v2 on two layers."""
    return simulate(DECLARED, SimulatedWorld.of(DECLARED, Build("v2", 10), **world), Faults(happenings))  # type: ignore[arg-type]


def lines(trace: Trace) -> str:
    """The time line as text."""
    return "\n".join(timeline_lines(trace.since_release, trace.names))


def rows(trace: Trace) -> list[Row]:
    """The time line as data."""
    return list(timeline_rows(trace.since_release, trace.names))


def test_a_release_reads_from_top_to_bottom() -> None:
    assert lines(played(layers={"mesh": LayerBehaviour(converge_after_s=5)})) == STORY


def test_nothing_is_said_twice() -> None:
    found = rows(played())
    assert all(
        one.who or (one.phase, one.live, one.replicas, one.why) != (other.phase, other.live, other.replicas, other.why)
        for one, other in zip(found[1:], found, strict=False)
        if not other.who
    )


def test_what_people_faults_and_outsiders_do_is_said_by_name() -> None:
    told = lines(played(Crash(5), PointElsewhere(40, "edge", "stable"), Ask(50, "abort")))
    for words in (
        "A: is killed",
        "an outsider: points the active route of router edge at stable",
        "a person: requests abort",
    ):
        assert words in told
    assert "aborted by" in told
    assert "the faults" not in told


def test_no_line_has_the_hash_of_a_revision() -> None:
    trace = played(Ask(50, "abort"))
    told = lines(trace)
    assert not [revision for revision in trace.names if revision in told]


def test_rows_are_data() -> None:
    row = next(one for one in rows(played()) if one.phase == "Promoting")
    assert row.data() == {
        "at": 10.0,
        "who": "",
        "phase": "Promoting",
        "live": {"edge": "stable", "mesh": "stable"},
        "replicas": {"stable": {"available": 2, "replicas": 2}, "v2": {"available": 2, "replicas": 2}},
        "why": "switching router edge to revision v2",
    }


@pytest.mark.parametrize(
    ("seconds", "shown"),
    [(0, "0:00"), (5.04, "0:05"), (65.5, "1:05.5"), (3600, "1:00:00"), (86399.96, "24:00:00"), (-1, "-0:01")],
)
def test_moments_are_short(seconds: float, shown: str) -> None:
    assert format_clock(seconds) == shown
