"""Compare problems by their place and their facts, so that a message can be reworded without changing a test.

An expected problem is written as `LINE:COLUMN PATH | FACT | FACT`. The position is optional. `PATH` is the end of the
dotted path, and is left out only if the problem has none. A fact is a value or a name in the message or the remedy.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pytest

from bluegreen.errors import Problem, SpecError
from bluegreen.manifests import ManifestProblem
from bluegreen.manifests.syntax.problems import dotted

_FORMS = {"quote": "quote[sd]?", "tab": "tabs?"}


def mentions(text: str, *facts: str) -> bool:
    """Return True if the text has each fact as a whole word."""
    return all(re.search(rf"(?<![\w-]){_FORMS.get(fact, re.escape(fact))}(?!-?\w)", text) for fact in facts)


def matches(problem: Problem, expected: str) -> bool:
    """Return True if the problem has the expected place and facts."""
    place, *facts = (part.strip() for part in expected.split("|"))
    if position := re.match(r"(\d+):(\d+) ?", place):
        assert isinstance(problem, ManifestProblem)
        if (problem.line, problem.column) != (int(position[1]), int(position[2])):
            return False
        place = place[position.end() :]
    has_path = f".{dotted(problem.path)}".endswith(f".{place}")
    return has_path and mentions(f"{problem.message} {problem.remedy}", *facts)


def assert_exactly(problems: Sequence[Problem], *expected: str) -> None:
    """Assert that these are all the problems, in this order."""
    shown = "\n".join(map(str, problems))
    assert len(problems) == len(expected), f"expected {expected}, found:\n{shown}"
    for problem, description in zip(problems, expected, strict=True):
        assert matches(problem, description), f"expected {description}, found:\n{problem}"


def assert_among(problems: Sequence[Problem], expected: str) -> None:
    """Assert that one of the problems is the expected one."""
    shown = "\n".join(map(str, problems))
    assert any(matches(problem, expected) for problem in problems), f"expected {expected}, found:\n{shown}"


@contextmanager
def refused(*expected: str, others: bool = False) -> Iterator[None]:
    """Assert that the block raises `SpecError` with exactly these problems, or with `others` beside them."""
    with pytest.raises(SpecError) as caught:
        yield
    if others:
        for description in expected:
            assert_among(caught.value.problems, description)
    else:
        assert_exactly(caught.value.problems, *expected)
