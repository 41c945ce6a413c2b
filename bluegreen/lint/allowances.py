"""Parse the annotation that suppresses a lint warning: `bluegreen.dev/allow: "no-prestop: the proxy retries"`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from attrs import define

from bluegreen.core.spec import JSON
from bluegreen.lint.part import Part

ALLOW: Final = "bluegreen.dev/allow"
"""The annotation that suppresses lint warnings. Each line is `RULE: REASON`; a line without a reason has no effect."""


def allowed_rules(*objects: JSON) -> set[str]:
    """Return the lint rules that the objects' `bluegreen.dev/allow` annotations suppress, by name.

    An entry counts only if it gives a reason, as in `no-prestop: the proxy retries`.
    """
    return {allowance.rule for obj in objects for allowance in allowances_of(Part(obj)) if allowance.reason}


@define(eq=False)
class Allowance:
    """One line of the `bluegreen.dev/allow` annotation, which suppresses one lint rule.

    `index` is the character offset of the line's text within the annotation's value. `used` becomes True once the line
    has suppressed a warning.
    """

    rule: str
    reason: str
    index: int
    used: bool = False


def allowances_of(one: Part) -> Iterator[Allowance]:
    """Yield an `Allowance` for each line of an object's `bluegreen.dev/allow` annotation."""
    index = 0
    for line in one.at("metadata", "annotations", ALLOW).text.splitlines(keepends=True):
        rule, _, reason = line.partition(":")
        if rule.strip():
            yield Allowance(rule.strip(), reason.strip(), index + len(line) - len(line.lstrip()))
        index += len(line)
