"""What is legal, and well known to go wrong: a table of rules.

    objects = ObjectIndex(everything, KINDS).around(rollout)
    warnings_of(Surroundings(rollout, objects)) -> [Finding(problem, owner)]

`lint`, `run` and the controller say the same, from here. The rollout has been checked; the objects beside it have not:
they are read leniently, and whatever shape they have, no rule fails.

To read: `table`, with a row for each rule, then `rule`; `part` reads any JSON, `surroundings` finds what belongs to the
rollout, and `ways` how requests get to a Service. The functions of the rules are in `pods`, `traffic`,
`load_balancers`, `workloads` and `analyses`.
`allowances` reads the annotation by which people allow what a rule warns of.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.errors import Problem
from bluegreen.lint import ingress_paths as ways
from bluegreen.lint import load_balancers, workloads
from bluegreen.lint.allowances import ALLOW, Allowance, allowances_of, allowed_rules
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Finding, Hit, Rule
from bluegreen.lint.surroundings import ObjectIndex, Surroundings, name_of
from bluegreen.lint.table import RULES

__all__ = [
    "ALLOW",
    "KINDS",
    "RULES",
    "Allowance",
    "Finding",
    "ObjectIndex",
    "Part",
    "Rule",
    "Surroundings",
    "allowances_of",
    "allowed_rules",
    "name_of",
    "warnings_of",
]

KINDS: Final = frozenset((*ways.KINDS, *workloads.KINDS, "DestinationRule", load_balancers.BINDING))
"""The kinds of objects that some rule reads."""


def warnings_of(around: Surroundings) -> Iterator[Finding]:
    """All that the rules find. Paths are those of the object that a finding is about."""
    for rule in RULES:
        if rule.check is not None and (around.cluster or rule.everywhere):
            for hit in rule.check(around):
                yield _finding(rule, hit)


def _finding(rule: Rule, hit: Hit) -> Finding:
    message = rule.message.format_map(hit.words)
    remedy = rule.remedy.format_map(hit.words)
    return Finding(Problem(hit.at.path, message, remedy, rule.name), hit.at.owner)
