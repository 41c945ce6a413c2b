"""Checks of the facts in a message, such as a name, a value or suggested code, that hold however it is worded."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

import pytest

from bluegreen.core.conditions import Fault, compiled
from bluegreen.core.conditions.evaluator import evaluate
from bluegreen.core.conditions.operations import EvaluationError


def missing(facts: Iterable[str], message: str) -> list[str]:
    """Return the facts that the message lacks. A part of a longer word or number does not count."""
    return [fact for fact in facts if not re.search(rf"(?!\B\w){re.escape(fact)}(?<!\w\B)", message)]


def fault_message(source: str, result: Any) -> str:
    """Return the message of the condition's fault, which must come from a check.

    Any exception becomes a `Fault`, so the type alone would not show that a check is missing.
    """
    program = compiled(source)
    variables = {"result": result, "labels": {}}
    with pytest.raises(EvaluationError) as raised:
        evaluate(program.cel, variables, not_finite=bool(program.minds))
    assert program.evaluate(variables) == Fault(str(raised.value))
    return str(raised.value)
