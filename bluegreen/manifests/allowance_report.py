"""Report `bluegreen.dev/allow` entries that have no effect: an unknown rule, no reason, or no matching warning."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from bluegreen.errors import did_you_mean
from bluegreen.lint import ALLOW, RULES
from bluegreen.manifests.schema.fields import Field

_NAMES: Final = dict.fromkeys(rule.name for rule in RULES)


def report_allowances(objects: Sequence[Field]) -> None:
    """Report the ineffective `bluegreen.dev/allow` entries of all objects. Call this after all warnings are known."""
    for obj in objects:
        at = obj.descend(("metadata", "annotations", ALLOW))
        for allowance in obj.problems.allowances.of(obj.value):
            mark = at.document.within(at.path, allowance.index)
            if allowance.rule not in _NAMES:
                remedy = did_you_mean(allowance.rule, _NAMES, "see docs/lint.md for the rule names")
                obj.problems.warn(at.document.source, at.path, mark, f"unknown lint rule {allowance.rule}", remedy)
            elif not allowance.reason:
                message = f"a reason is required to allow {allowance.rule}"
                obj.problems.warn(at.document.source, at.path, mark, message, f"write {allowance.rule}: REASON")
            elif not allowance.used:
                message = f"line {mark.line + 1} allows {allowance.rule}, but there is no such warning"
                obj.problems.note(at.document.source.name, message)
