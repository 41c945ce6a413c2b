"""Without -v, progress omits routine steps, but explains every wait and failure. The tests run in virtual time."""

import asyncio
import re
from datetime import timedelta
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen.cli.output.progress import UnreadyReasons, changes
from bluegreen.cli.output.screen import Screen
from bluegreen.core.snapshot import EVERYTHING
from bluegreen.testing import virtual_time
from tests.cli.in_memory import Machine, play
from tests.views.test_rollout_view import NEW, OLD, look, state, view

STARTING = evolve(view(), phase="Progressing", reason="", message="the cause")


@pytest.mark.parametrize("is_served", [False, True])
def test_a_quick_release_prints_replicas_traffic_and_the_result(tmp_path: Path, is_served: bool) -> None:
    machine = Machine(tmp_path)

    async def releases() -> list[str]:
        return [(await machine("set", "image", "shop", *words)).text for words in (["v2"], ["v3", "-v"])]

    async def scenario() -> list[str]:
        await machine("run", "-f", machine.write())
        machine.worlds["shop"].ready_after_s = 1
        if not is_served:
            return await releases()
        async with machine.served():
            return await releases()

    brief, verbose = play(scenario(), machine)
    steps = re.findall(r"(?m)^[\d:]+ shop: (\w+)", brief)
    assert sorted(steps) == ["Healthy", "Live", "Revision", "Revision"], brief
    assert ("router" in brief.lower(), "router" in verbose.lower()) == (False, True)
    assert ("run by process" in brief, "run by process" in verbose) == (False, is_served)


def test_a_supervisor_that_does_not_act_is_named_during_the_wait(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def scenario() -> str:
        await machine("run", "-f", machine.write())
        machine.drivers["shop"] = 4242
        return (await machine("set", "image", "shop", "v2", "--timeout", "1m")).text

    assert "4242" in play(scenario(), machine).partition("Timed out")[0]


@pytest.mark.parametrize(("messages", "each_s", "is_printed"), [(1, 1, False), (1, 10, True), (10, 1, True)])
def test_a_phase_that_lasts_is_explained(
    messages: int, each_s: int, is_printed: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    async def scenario() -> None:
        with Screen(brief=True) as screen:
            for number in range(messages):
                screen.show(evolve(STARTING, message=f"the cause {number}"))
                await asyncio.sleep(each_s)
        await asyncio.sleep(60)

    virtual_time.run(scenario())
    assert ("the cause" in capsys.readouterr().out) == is_printed


@pytest.mark.parametrize(
    "problem",
    [
        {"phase": "Degraded"},
        {"phase": "Paused"},
        {"phase": "Promoting", "reason": "Gate"},
        {"troubles": ("refused",)},
        {"workloads_error": "refused"},
        {"layers": (evolve(STARTING.layers[0], error="refused"),)},
        {"revisions": view(snapshot=look(OLD, state(OLD, 1, available=1))).revisions},
    ],
)
def test_a_problem_is_printed_at_once(problem: dict[str, object]) -> None:
    assert changes(None, STARTING, brief=True) == []
    assert "the cause" in changes(None, evolve(STARTING, **problem), brief=True)[0]


def test_one_of_several_routers_is_named() -> None:
    (edge,) = STARTING.layers
    (line,) = changes(None, evolve(STARTING, layers=(edge, evolve(edge, name="mesh", active=NEW))), brief=True)
    assert "mesh" in line


@pytest.mark.parametrize(("stable", "lines"), [(None, 0), (OLD, 1)])
def test_a_route_to_every_revision_is_expected_only_before_the_first_promotion(stable, lines) -> None:
    shown = evolve(STARTING, stable=stable, layers=view(snapshot=look(EVERYTHING)).layers)
    assert len(changes(None, shown, brief=True)) == lines


@pytest.mark.parametrize("converged", [False, True])
def test_a_routers_note_explains_a_wait_once(converged) -> None:
    shown = evolve(STARTING, layers=(evolve(STARTING.layers[0], converged=converged, note="no response"),))
    reasons = UnreadyReasons()
    lines = [reasons.due(evolve(shown, at=shown.at + timedelta(seconds=seconds))) for seconds in (0, 10, 20)]
    assert ["no response" in str(line) for line in lines] == [False, not converged, False]
