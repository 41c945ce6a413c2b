"""A program under libfaketime has the wrong time of day, and otherwise runs normally."""

import os
import subprocess
import sys
import time

import pytest

from tests.support.machine_clock import MachineClock, skewed_clock

# The main thread may take the GIL from the worker only after waiting 100 s for it, so the worker finishes first.
WAITS_FOR_THE_GIL = """
import sys, threading, time
sys.setswitchinterval(100)
finished = []
threading.Thread(target=lambda: finished.append(sum(1 for _ in range(2_000_000)))).start()
print(bool(finished), time.time())
"""


@pytest.mark.real
@pytest.mark.parametrize("adjustable", [False, True])
@pytest.mark.parametrize("skew_s", [-3600, 600])
def test_the_wall_clock_is_shifted_and_a_timed_wait_does_not_expire_early(tmp_path, skew_s, adjustable):
    clock = MachineClock(tmp_path / "clock")
    clock.set(skew_s)
    environment = {**os.environ, **(clock.variables if adjustable else skewed_clock(skew_s))}

    before = time.time()
    output = subprocess.check_output([sys.executable, "-c", WAITS_FOR_THE_GIL], env=environment, text=True)
    waited, shown = output.split()

    assert waited == "True"
    assert before <= float(shown) - skew_s <= time.time()
