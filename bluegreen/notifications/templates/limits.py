"""The limits of a template, and the budget that enforces them during one rendering."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates.errors import ExpressionFailed

TEMPLATE_MAX: Final = 16 * 1024
"""Maximum length of a template, in characters."""
OUTPUT_MAX: Final = 64 * 1024
"""Maximum length of the rendered text, in characters."""
STEPS_MAX: Final = 10_000
"""Maximum number of statements, operands and loop iterations in one rendering."""
WORK_MAX: Final = 1024 * 1024
"""Maximum number of characters that functions read and write in one rendering."""
DEPTH_MAX: Final = 50
"""Maximum nesting of blocks, parentheses and template calls, and of lists and maps that are printed."""
PATTERN_MAX: Final = 1000
"""Maximum length of a regular expression, in characters."""
ITEM_COST: Final = 16
"""The number of characters that one item of a list or a map counts as."""


class RenderBudget:
    """The remaining budget of one rendering. Each method raises `ExpressionFailed` when a limit is exceeded.

    A function whose result can be much larger than its arguments calls `spend` before it builds the result.
    """

    def __init__(self) -> None:
        self._steps = STEPS_MAX
        self._work = WORK_MAX

    def step(self, count: int = 1) -> None:
        """Count steps of the evaluation."""
        self._steps -= count
        if self._steps < 0:
            raise ExpressionFailed(f"the template takes more than {STEPS_MAX} steps", "use fewer or shorter loops")

    def spend(self, characters: int) -> None:
        """Count characters that a function reads or writes."""
        self._work -= max(characters, 0)
        if self._work < 0:
            raise ExpressionFailed(
                f"the template's functions process more than {WORK_MAX} characters", "use fewer or smaller values"
            )

    def read(self, value: JSON, depth: int = 0) -> None:
        """Count a value with everything in it. A list that occurs twice counts twice, because it is printed twice."""
        if depth > DEPTH_MAX:
            raise ExpressionFailed(f"a value is nested deeper than {DEPTH_MAX} levels", "use a part of the value")
        self.spend(ITEM_COST + depth + (len(value) if isinstance(value, str) else 0))
        if isinstance(value, dict | list):
            for item in value:
                self.read(item, depth + 1)
        if isinstance(value, dict):
            for item in value.values():
                self.read(item, depth + 1)
