"""The time limit of the fuzz tests ends a block wherever the timer happens to expire."""

from __future__ import annotations

import sys
import time

import pytest

from tests.fuzz.bounds import TookTooLong, bounded


def spin() -> None:
    end = time.process_time() + 5
    while time.process_time() < end:
        sum(range(10_000))  # the timer counts user time only, and reading the clock is system time


class SlowFinalizer:
    def __del__(self) -> None:
        spin()


class FailingFinalizer:
    def __del__(self) -> None:
        raise KeyError


def test_a_limit_that_expires_in_a_finalizer_still_ends_the_block() -> None:
    def work() -> None:
        SlowFinalizer()
        spin()

    with pytest.raises(TookTooLong), bounded(0.05):
        work()


def test_other_errors_of_finalizers_are_still_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    reported = []
    monkeypatch.setattr(sys, "unraisablehook", lambda error: reported.append(error.exc_type))
    with bounded():
        FailingFinalizer()
    assert reported == [KeyError]
