"""The checks that make up a verification report. Each answers a question such as "Can a release get stuck?".

A check is a function that takes the simulation results (`Evidence`) and yields findings (`Answer`). It yields none if
it does not apply to the rollout.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from bluegreen.testing.verification.questions import gates, progress, thresholds, traffic, windows
from bluegreen.testing.verification.report import Answer, Evidence

QUESTIONS: Final[tuple[Callable[[Evidence], Iterator[Answer]], ...]] = (
    progress.check_stuck,
    windows.check_windows,
    gates.check_no_data,
    thresholds.check_good_values,
    thresholds.check_bad_metrics,
    traffic.check_bad_build_duration,
    traffic.check_rollback_time,
    traffic.check_retention,
    gates.check_skippable_gates,
    progress.check_preview_capacity,
    traffic.check_router_disagreement,
    progress.check_invariants,
)
