"""Evaluates Kubernetes label selectors against cached objects."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.caches import memoized

_TERM: Final = re.compile(
    r"\s*+(?:(?P<no>!)\s*+)?(?P<key>[\w./-]+)\s*+(?:(?P<equal>==?|!=)\s*+(?P<value>[\w.-]*)"
    r"|(?P<among>in|notin)\s*+\((?P<values>[^)]*)\))?\s*+(?:,|$)"
)


@frozen
class Term:
    """One requirement of a label selector: a label must have one of `values`, or any value if `values` is None.

    `positive=False` negates the requirement.
    """

    key: str
    values: frozenset[str] | None = None
    positive: bool = True

    def holds(self, labels: Mapping[str, str]) -> bool:
        """Return True if the labels satisfy this requirement."""
        has = self.key in labels if self.values is None else labels.get(self.key) in self.values
        return has is self.positive


@memoized(1024, per_rollout=8)
def parse_selector(selector: str) -> tuple[Term, ...]:
    """Parse a selector such as `app=shop,!old,color in (blue,green)`. Raises `ValueError` if it is invalid."""
    terms = list[Term]()
    at = 0
    while at < len(selector):
        if not (term := _TERM.match(selector, at)):
            raise ValueError(f"invalid label selector: {selector!r}")
        at = term.end()
        values = None
        if term["equal"]:
            values = frozenset({term["value"]})
        elif term["among"]:
            values = frozenset(value.strip() for value in term["values"].split(","))
        terms.append(Term(term["key"], values, not (term["no"] or term["equal"] == "!=" or term["among"] == "notin")))
    return tuple(terms)
