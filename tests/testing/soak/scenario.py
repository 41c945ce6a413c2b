"""One soak test scenario (a rollout, a simulated environment and faults), and the code that runs and checks it."""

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
_LIMITS: Final = ("ACTION_MAX_AGE_S", "ACT_TIMEOUT_S", "PREPARE_TIMEOUT_S")


@frozen
class SoakScenario:
    """The inputs of one soak test run: a rollout, its simulated environment (`world`), and the faults to inject.

    The engine normally abandons an action that starts too late or takes too long. `unhurried=True` turns that off, so
    that a stalled call takes effect minutes late. This tests that the engine is safe even without those time limits.

    `polls_s` is the engine's polling interval while it is idle, in seconds. A long interval tests that change
    notifications and timers alone keep a release moving.
    """

    rollout: Rollout
    world: SimulatedWorld
    faults: Faults
    unhurried: bool = False
    polls_s: float = POLL_SETTLED_S

    def play(self) -> Trace:
        """Simulate the scenario for at least one virtual hour, and return its trace (the log of events).

        The same scenario always gives the same trace.
        """
        for_s = max(long_enough_s(self.rollout), HOUR_S - self.faults.last_s)
        with _time_limits(self.unhurried, self.polls_s):
            return simulate(self.rollout, self.world, self.faults, for_s=for_s)


@frozen
class SoakFailure:
    """A failed soak run: the number of the violated invariant (0 if the engine raised an exception), and a message."""

    invariant: int
    sentence: str


def play_and_check(scenario: SoakScenario) -> tuple[Trace | None, SoakFailure | None]:
    """Simulate a soak scenario, check the engine's invariants, and return (log of events, first failure or None).

    If the simulation raises an exception, that is the failure, and the log is None.
    """
    try:
        trace = scenario.play()
    except Exception as error:  # Any exception from an engine is a finding of the soak test.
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
