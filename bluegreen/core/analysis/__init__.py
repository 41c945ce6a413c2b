"""Analysis: measurements and conditions to a gate's answer. Pure: what measures is elsewhere.

    Analysis (what is declared) + outcomes -> AnalysisRun (what came of it) -> a gate's answer

Verdicts are Argo's where Argo's are sound. Beyond them: no data, NaN or infinity, several series and a failed query are
not taken for one another; ending a run never makes a success of it; a metric of which nothing succeeded has not.

Where to read on: `measurement` (what one counts as), `verdict` (how a metric and a run stand), `run` (what to measure
next, and when), `gate` (a run as a gate), `comparison` (the new revision's values against the active one's).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.core.analysis.comparison import Compared, compare
from bluegreen.core.analysis.gate import AnalysisGate
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.run import Progress, RunContext, advance, definition_of, resolve_args
from bluegreen.core.analysis.verdict import settled, verdict

__all__ = [
    "AnalysisGate",
    "Compared",
    "Progress",
    "RunContext",
    "advance",
    "compare",
    "definition_of",
    "judge",
    "resolve_args",
    "settled",
    "verdict",
]


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
