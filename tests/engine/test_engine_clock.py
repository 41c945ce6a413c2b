"""Clocks that a program passes to the engine."""

import pytest

from bluegreen.engine.clock import Clock, with_uptime
from tests.support.worlds import START


class OldClock:
    """Has the members of `Clock` under their old names, without inheriting from it."""

    started_at = START

    def now(self) -> object:
        return START

    def lived_s(self) -> float:
        return 7.0


def test_a_duck_typed_clock_with_only_lived_s_works_with_a_warning() -> None:
    with pytest.warns(DeprecationWarning, match=r"Clock\.lived_s is now Clock\.uptime_s"):
        clock = with_uptime(OldClock())
    assert (clock.started_at, clock.now(), clock.uptime_s()) == (START, START, 7.0)


def test_a_clock_with_uptime_s_is_used_as_it_is() -> None:
    clock = Clock(monotonic=lambda: 0.0)
    assert with_uptime(clock) is clock
