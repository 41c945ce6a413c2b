"""A scenario of the soak: a rollout, a world and faults, played and held against the invariants."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import ExitStack, contextmanager
from typing import Final
from unittest.mock import patch

from attrs import frozen

from bluegreen.core.spec import Rollout
from bluegreen.engine.driver import POLL_SETTLED_S
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Faults, SimulatedWorld, simulate
from bluegreen.testing.simulator.simulation import long_enough_s
from bluegreen.testing.trace import Trace

HOUR_S: Final = 3600.0
_LIMITS: Final = ("FRESH_S", "ACT_TIMEOUT_S", "PREPARE_TIMEOUT_S")


@frozen
class SoakScenario:
    """All that one run is made of.

    `unhurried`: engines begin actions, and wait for them, as late and as long as they like. What they do is late then
    by minutes, where a stalled call would else have been given up; no safety rests on those limits. `polls_s`: an
    engine that has settled looks again after so long at the latest; where that is long, it acts because it was told
    to, or meant to, or not at all.
    """

    rollout: Rollout
    world: SimulatedWorld
    faults: Faults
    unhurried: bool = False
    polls_s: float = POLL_SETTLED_S

    def play(self) -> Trace:
        """Plays it: the faults, and then at least a virtual hour in all. The same scenario gives the same trace."""
        for_s = max(long_enough_s(self.rollout), HOUR_S - self.faults.last_s)
        with _time_limits(self.unhurried, self.polls_s):
            return simulate(self.rollout, self.world, self.faults, for_s=for_s)


@frozen
class SoakFailure:
    """What a run breaks: the number of the invariant (0: the engine raised something), and a sentence."""

    invariant: int
    sentence: str


def play_and_check(scenario: SoakScenario) -> tuple[Trace | None, SoakFailure | None]:
    """The trace (None where an engine raised something), and the first thing that is wrong with it."""
    try:
        trace = scenario.play()
    except Exception as error:  # whatever an engine raises at all is what the soak is for
        return None, SoakFailure(0, f"{type(error).__name__}: {error}")
    for sentence in invariants.violations(trace):
        return trace, SoakFailure(int(sentence.split()[1]), sentence)
    return trace, None


@contextmanager
def _time_limits(unhurried: bool, polls_s: float) -> Generator[None]:
    with ExitStack() as patched:
        patched.enter_context(patch("bluegreen.engine.driver.POLL_SETTLED_S", polls_s))
        for limit in _LIMITS if unhurried else ():
            patched.enter_context(patch(f"bluegreen.engine.act.{limit}", 1e9))
        yield
