"""Compile and evaluate metric conditions, written in CEL or in the expr-lang syntax that Argo Rollouts uses.

    source -> tokens -> syntax tree (in CEL terms) -> type check -> CEL text -> cel-python

- `compiled` raises `ConditionError` for every error that can be detected without values. Evaluation is pure and never
  raises.
- The parser translates expr-lang constructs that have a CEL equivalent. It rejects the rest and suggests a replacement.
- Work is limited by counts, not by time: the length, depth and node count of the source, and the evaluation steps.
- cel-python is imported on the first evaluation, because most programs that load a manifest evaluate no condition.

Modules: `ports` (the interface), `functions` (the built-in functions), `tokens`, `parser` and `names` (parsing),
`syntax_tree` (the tree and its CEL text), `type_check`, and `engine`, `evaluator` and `operations` (evaluation with a
corrected cel-python).
"""

from __future__ import annotations

from bluegreen.core.caches import memoized
from bluegreen.core.conditions.engine import CelEngine
from bluegreen.core.conditions.ports import ConditionError as ConditionError
from bluegreen.core.conditions.ports import Fault as Fault
from bluegreen.core.conditions.ports import Program

VARIABLES = ("result", "labels")
"""The variables available in a condition: the result of the measurement, and the labels of its series."""


@memoized(1024, per_rollout=16)
def compiled(source: str) -> Program:
    """Compile a condition, with caching. Raises `ConditionError` if the condition is invalid."""
    return CelEngine().compile(source, VARIABLES)
