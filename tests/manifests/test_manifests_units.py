"""Durations and quantities."""

from decimal import Decimal

import pytest

from bluegreen.core.units import UnitError, duration_s, quantity
from tests.manifests.problems import mentions


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("30s", 30),
        ("5m", 300),
        ("1h30m", 5400),
        ("1.5h", 5400),
        (".5s", 0.5),
        ("2.s", 2),
        ("500ms", 0.5),
        ("1h0m0.25s", 3600.25),
        ("10us", 1e-5),
        ("10µs", 1e-5),
        ("3ns", 3e-9),
        ("-1m", -60),
        ("+1m", 60),
        ("0", 0),
    ],
)
def test_a_duration_is_read_as_go_reads_it(text: str, seconds: float) -> None:
    assert duration_s(text) == pytest.approx(seconds)


@pytest.mark.parametrize(
    "text", ["", "s", "1", "30 s", "1d", "1h 30m", "1..5s", "--1s", "1e3s", "٣s", "9" * 5000 + "s"]
)
def test_what_is_no_duration_is_refused(text: str) -> None:
    with pytest.raises(UnitError):
        duration_s(text)


def test_a_duration_beyond_gos_reach_is_refused() -> None:
    assert duration_s("2562047h") > 9e9
    with pytest.raises(UnitError):
        duration_s("2562048h")


def test_a_number_without_a_unit_is_told_which_unit() -> None:
    with pytest.raises(UnitError) as caught:
        duration_s("30")
    assert caught.value.remedy.endswith(" 30s")


@pytest.mark.parametrize(
    ("value", "amount"),
    [
        ("500m", "0.5"),
        ("512Mi", 512 * 2**20),
        ("1Gi", 2**30),
        ("1.5Gi", 1.5 * 2**30),
        ("2k", 2000),
        ("1E", 10**18),
        ("1E3", 1000),
        ("1e3", 1000),
        ("12e-1", "1.2"),
        ("100n", "1e-7"),
        ("-1u", "-1e-6"),
        ("1Ei", 2**60),
        (2, 2),
        (0.5, "0.5"),
    ],
)
def test_a_quantity_is_read_as_kubernetes_reads_it(value: str | float, amount: str | float) -> None:
    assert quantity(value) == Decimal(amount)


@pytest.mark.parametrize(
    "value", ["", "half", "1 core", "512MB", "1Ki i", "1K", "Mi", "1e9999", "9" * 100, True, None, [1]]
)
def test_what_is_no_quantity_is_refused(value: object) -> None:
    with pytest.raises(UnitError):
        quantity(value)


def test_megabytes_are_told_both_spellings() -> None:
    with pytest.raises(UnitError) as caught:
        quantity("512MB")
    assert mentions(caught.value.remedy, "512M", "512Mi")
