"""The annotation by which people allow what a rule warns of: `bluegreen.dev/allow: "no-prestop: the proxy retries"`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from attrs import define

from bluegreen.core.spec import JSON
from bluegreen.lint.part import Part

ALLOW: Final = "bluegreen.dev/allow"
"""A line for each rule: its name, a colon, and the reason, without which it does not count."""


def allowed_rules(*objects: JSON) -> set[str]:
    """The rules that any of these objects allows, with a reason."""
    return {one.rule for each in objects for one in allowances_of(Part(each)) if one.reason}


@define(eq=False)
class Allowance:
    """One line of the annotation. `index`: where it begins in the text. `used`: it has allowed something."""

    rule: str
    reason: str
    index: int
    used: bool = False


def allowances_of(one: Part) -> Iterator[Allowance]:
    """The allowances on an object."""
    index = 0
    for line in one.at("metadata", "annotations", ALLOW).text.splitlines(keepends=True):
        rule, _, reason = line.partition(":")
        if rule.strip():
            yield Allowance(rule.strip(), reason.strip(), index + len(line) - len(line.lstrip()))
        index += len(line)
