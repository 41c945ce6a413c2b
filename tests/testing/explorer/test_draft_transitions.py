"""With `drafts` a search has engines whose cache lags."""

import pytest

from bluegreen.testing.explorer import Scope
from bluegreen.testing.explorer.draft_transitions import DraftTransitions
from bluegreen.testing.explorer.states import WORKLOADS
from bluegreen.testing.explorer.successors import WORLD_SHIFT, StateGraph
from tests.testing.explorer.__main__ import main
from tests.testing.explorer.scopes import CALM, quick


def test_a_cache_may_lack_what_its_own_engine_has_written() -> None:
    graph = StateGraph(Scope(quick(), drafts=True, **CALM), liveness=False)
    space, engines = graph.space, DraftTransitions(graph.space)
    (saved,) = engines.steps(graph.first() >> WORLD_SHIFT, space.engines.intern(space.idle))
    (ensured,) = engines.steps(saved.world, saved.engine)
    assert space.worlds.values[ensured.world].workloads == ((1, 1), (1, 0))
    assert space.engines.values[ensured.engine].cache[WORKLOADS].value == ((1, 1), None)


@pytest.mark.nightly
@pytest.mark.parametrize("flags", [[], ["--drafts"]])
def test_the_command_line_searches_drafts_when_it_is_told(flags: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--states", "10000", "--engines", "1", "--begins", "promoting", *flags]) == 0
    assert ("saved: a draft" in capsys.readouterr().out) == bool(flags)
