"""Trace scripts: text files that describe what happens to a rollout, and that run as tests.

    # A bad build is aborted before it gets live traffic.
    rollout: replicas 2, autoPromotionEnabled false

    > apply v2
      0:00  Progressing v2: v2 is becoming available
    > tick 5s
      ...
    > check
      9:05  all invariants hold

A line that starts with `> ` is a command. The indented lines below it are its complete and exact expected output.
Scripts run on the real engine, in virtual time. `python -m bluegreen.testing.scripts FILES` runs them, and `--rewrite`
updates their expected output. Call `check` to run a script from your own tests.

Modules, in the order in which they process a script
    parser           splits the script into settings and steps
    initial_scene    builds the rollout and the simulated environment from the settings
    grammar          matches each step to an entry of `commands`, which defines the whole language
    runtime          runs the commands in the simulator
    transcript       produces the output lines
    runner           compares the output with the lines in the file
"""

from __future__ import annotations

from bluegreen.testing.scripts.parser import ScriptError
from bluegreen.testing.scripts.runner import Differs, check

__all__ = ["Differs", "ScriptError", "check"]
