"""Backoffs, plurals and durations."""

import pytest

from bluegreen.core import units


@pytest.mark.parametrize(("failures", "delay_s"), [(-1, 0), (0, 0), (1, 0.5), (2, 1), (5, 8), (6, 15), (10**6, 15)])
def test_a_backoff_doubles_from_the_first_delay_to_the_longest(failures, delay_s):
    assert units.backoff_s(failures, 0.5, 15) == delay_s


def test_only_a_count_of_one_is_singular():
    assert [units.plural(count, "run") for count in (0, 1, 2, 40000)] == ["0 runs", "1 run", "2 runs", "40000 runs"]
    assert units.plural(40000, "run", ",") == "40,000 runs"
