"""Conditions on measurements: CEL, and the expr-lang that Argo's users write, checked once and evaluated purely.

    source -> tokens -> syntax tree, in CEL's terms -> type check -> CEL text -> cel-python

- `compiled` raises `ConditionError` for whatever can be known to be wrong without values. Evaluating never raises.
- The parser translates what expr-lang only writes differently, and refuses the rest, with what to write instead.
- Work is bounded by counts, not by time: length, depth and parts of the source, steps of an evaluation.
- cel-python is imported when the first condition is evaluated: most programs that load a manifest evaluate none.

Where to read on: `ports` (what a condition can do), `functions` (what may be called), `tokens`, `parser` and `names`
(reading), `syntax_tree` (and its CEL), `type_check`, `engine`, `evaluator` and `operations` (cel-python, corrected).
"""

from __future__ import annotations

from functools import lru_cache

from bluegreen.core.conditions.engine import CelEngine
from bluegreen.core.conditions.ports import ConditionEngine, ConditionError, Fault, Program

__all__ = ["VARIABLES", "CelEngine", "ConditionEngine", "ConditionError", "Fault", "Program", "compiled"]

VARIABLES = ("result", "labels")
"""What a condition may speak of: the measurement's result, and what its series are called."""


@lru_cache(maxsize=1024)
def compiled(source: str) -> Program:
    """The condition, checked and ready. Raises `ConditionError` for one that cannot be used."""
    return CelEngine().compile(source, VARIABLES)
