"""Backoffs, plurals and durations."""

import pytest

from bluegreen.core import units


@pytest.mark.parametrize(("failures", "delay_s"), [(-1, 0), (0, 0), (1, 0.5), (2, 1), (5, 8), (6, 15), (10**6, 15)])
def test_a_backoff_doubles_from_the_first_delay_to_the_longest(failures, delay_s):
    assert units.backoff_s(failures, 0.5, 15) == delay_s


def test_only_a_count_of_one_is_singular():
    assert [units.plural(count, "run") for count in (0, 1, 2, 40000)] == ["0 runs", "1 run", "2 runs", "40000 runs"]
    assert units.plural(40000, "run", ",") == "40,000 runs"


@pytest.mark.parametrize(
    ("text", "seconds"), [("90", 90), ("250ms", 0.25), ("1m5s", 65), ("1.5h", 5400), ("1y1w1d", 373 * 86400)]
)
def test_the_parts_of_a_duration_are_added(text, seconds):
    assert units.total_s(text) == seconds
    assert units.total_ns(text) == seconds * 10**9


def test_nanoseconds_are_exact_and_truncated():
    assert units.total_ns("2562047h1us1.9ns") == 2562047 * 3600 * 10**9 + 1001


@pytest.mark.parametrize("text", ["90", "1d", "1w", "1y", "1h30"])
def test_a_go_duration_has_only_go_s_units(text):
    with pytest.raises(units.UnitError):
        units.duration_s(text)


@pytest.mark.parametrize(
    ("seconds", "with_days", "in_a_manifest"),
    [(0, "0s", "0s"), (0.5, "0.5s", "0.5s"), (3603, "1h3s", "1h3s"), (86460.001, "1d1m0.001s", "24h1m0.001s")],
)
def test_a_duration_is_written_without_its_empty_parts(seconds, with_days, in_a_manifest):
    assert (units.duration_text(seconds), units.duration_text(seconds, "hms")) == (with_days, in_a_manifest)
