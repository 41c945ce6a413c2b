"""Reports allowances that allow nothing: without a reason, with a name that no rule has, or for what does not occur."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from bluegreen.errors import did_you_mean
from bluegreen.lint import ALLOW, RULES
from bluegreen.manifests.schema.fields import Field

_NAMES: Final = dict.fromkeys(one.name for one in RULES)


def report_allowances(objects: Sequence[Field]) -> None:
    """Reports those of all objects, once all warnings are known."""
    for one in objects:
        at = one.descend(("metadata", "annotations", ALLOW))
        for each in one.problems.allowances.of(one.value):
            mark = at.document.within(at.path, each.index)
            if each.rule not in _NAMES:
                remedy = did_you_mean(each.rule, _NAMES, "docs/lint.md has the names")
                one.problems.warn(at.document.source, at.path, mark, f"no rule is called {each.rule}", remedy)
            elif not each.reason:
                message = f"{each.rule} is not allowed without a reason"
                one.problems.warn(at.document.source, at.path, mark, message, f"write {each.rule}: REASON")
            elif not each.used:
                message = f"line {mark.line + 1} allows {each.rule}, which does not occur here"
                one.problems.note(at.document.source.name, message)
