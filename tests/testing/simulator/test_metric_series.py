"""Series: what is said of a build at each moment."""

from __future__ import annotations

from bluegreen.testing.simulator import Piece, Series, Silence, flapping, ramp, spike, steady, step


def test_what_was_never_said_to_be_bad_is_good() -> None:
    assert [Series().at(0), steady().at(1e9), step(10).at(9.9)] == [0, 0, 0]


def test_a_step_stays() -> None:
    assert [step(10).at(10), step(10).at(1e6)] == [1, 1]


def test_a_spike_passes_and_so_does_a_gap() -> None:
    assert [spike(10, 5).at(at) for at in (9, 10, 14.9, 15)] == [0, 1, 1, 0]
    assert spike(10, 5, Silence.NO_DATA).at(12) is Silence.NO_DATA


def test_a_ramp_gets_worse_and_ends_at_the_worst() -> None:
    assert [ramp(10, 20).at(at) for at in (0, 10, 20, 30, 99)] == [0, 0, 0.5, 1, 1]


def test_flapping_goes_on_for_ever() -> None:
    assert [flapping(10).at(at) for at in (0, 4.9, 5, 9.9, 10, 1e6 + 6)] == [0, 0, 1, 1, 0, 1]


def test_when_it_is_bad_for_the_first_time() -> None:
    began = [one.bad_from_s for one in (steady(1.0), step(5), spike(3, 1), ramp(10, 20), flapping(4))]
    assert began == [0, 5, 3, 30, 2]
    slow = Series((Piece(0, 0.5, 0.01), Piece(20, 0.0)))
    assert [one.bad_from_s for one in (steady(), Series(), step(5, Silence.NAN), slow)] == [None] * 4
    assert Series((Piece(7, 1.0),), every_s=5).bad_from_s is None


def test_what_can_get_bad_is_bad_and_silence_alone_is_not() -> None:
    assert [one.bad for one in (step(5), ramp(0, 9), flapping(2), spike(0, 1))] == [True] * 4
    assert [one.bad for one in (steady(), Series(), steady(Silence.NAN))] == [False] * 3
