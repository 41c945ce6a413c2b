"""Waits for the result of whichever release is declared, and changes nothing. This is `bluegreen status`."""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.client.client import Follower, Reading
from bluegreen.client.job.limits import WaitLimits
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.core.verdict import Ending, Goal
from bluegreen.engine.clock import Clock

STATUS: Final = Goal(only_reads=True)


async def wait_for_result(follower: Follower, output: ProgressOutput, stop: StopSignal) -> tuple[Reading, Ending]:
    """Return the last reading and the ending of the wait. There is always one reading, however slow."""
    limits = WaitLimits(None, Clock())
    last = Reading(None)

    async def judge(reading: Reading) -> Ending:
        nonlocal last
        last = reading
        ending = reading.ending(STATUS)
        overdue = limits.ending(reading.record, is_rolling_back=False) if reading.record else None
        return ending.if_final() or overdue or ending

    ending = await follower.follow(STATUS, judge, output, stop, None)
    if stop.received is not None and ending.code is stop.received:
        ending = evolve(ending, code=last.stop_code(STATUS, stop.received))
    return last, ending
