"""The protocol for compiled conditions, and their errors."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import BluegreenError


class ConditionError(BluegreenError):
    """Raised when a condition is invalid.

    `line` and `column` start at 1. `remedy` suggests a fix, or is empty. The string form shows the condition with a
    caret under the error.
    """

    def __init__(self, message: str, source: str, line: int = 1, column: int = 1, remedy: str = "") -> None:
        self.message = message
        self.source = source
        self.line = line
        self.column = column
        self.remedy = remedy
        lines = source.splitlines() or [""]
        source_line = lines[min(line, len(lines)) - 1]
        excerpt = f"{source_line}\n{' ' * (column - 1)}^" if len(source_line) <= 200 else ""
        super().__init__("\n".join(part for part in (message, excerpt, remedy) if part))


@frozen
class Fault:
    """The result of a condition that could not be evaluated on the given values. `message` gives the reason."""

    message: str


class Program(Protocol):
    """A compiled condition. Evaluating it has no side effects and is deterministic."""

    @property
    def source(self) -> str:
        """The condition as the user wrote it."""
        ...

    @property
    def cel(self) -> str:
        """The condition translated to the Common Expression Language (CEL), in which it is evaluated."""
        ...

    @property
    def first_only(self) -> bool:
        """Whether the condition reads only `result[0]` of a list result, apart from checking if the list is empty."""
        ...

    @property
    def list_fault(self) -> str:
        """An error message if the condition cannot be evaluated when `result` is a list, or "" if it can.

        For example, `result > 0.9` needs a number. Providers such as Prometheus return lists.
        """
        ...

    @property
    def minds(self) -> frozenset[str]:
        """The special values that the condition tests for: `NaN` if it calls isNaN, `Inf` if it calls isInf."""
        ...

    def evaluate(self, variables: Mapping[str, JSON]) -> bool | Fault:
        """Return whether the condition holds, or a `Fault` with the reason if it cannot be evaluated. Never raises.

        `variables` holds `result` (the measured value, which may contain NaN) and `labels` (its time series labels).
        """
        ...

    def mismatch(self, result: JSON) -> str:
        """Return an error message if every `==` and `!=` on `result` compares it with a value of a different type.

        For example, `result == "1"` can never be true when `result` is a number. Return "" if the types match in at
        least one such comparison, or if the condition has no such comparison. Never raises.

        A field of `result` is a mismatch if it differs from the value that it is compared with only by quotes.
        """
        ...

    def explain(self, variables: Mapping[str, JSON]) -> str:
        """Explain briefly why the condition is true or false: `0.962 < 0.99` for `result[0] >= 0.99`. Never raises."""
        ...
