"""Label selectors, as the API server takes them, for objects that are in memory."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from attrs import frozen

_TERM: Final = re.compile(
    r"\s*(?:(?P<no>!)\s*)?(?P<key>[\w./-]+)\s*(?:(?P<equal>==?|!=)\s*(?P<value>[\w.-]*)"
    r"|(?P<among>in|notin)\s*\((?P<values>[^)]*)\))?\s*(?:,|$)"
)


@frozen
class Term:
    """One condition: the label has one of these values (None: any at all), or, when not `positive`, has not."""

    key: str
    values: frozenset[str] | None = None
    positive: bool = True

    def holds(self, labels: Mapping[str, str]) -> bool:
        """Whether these labels fulfil it."""
        has = self.key in labels if self.values is None else labels.get(self.key) in self.values
        return has is self.positive


@lru_cache(maxsize=1024)
def parse_selector(selector: str) -> tuple[Term, ...]:
    """The conditions of a selector such as `app=shop,!old,color in (blue,green)`. Raises ValueError if it is none."""
    found = list[Term]()
    at = 0
    while at < len(selector):
        if not (term := _TERM.match(selector, at)):
            raise ValueError(f"no label selector: {selector!r}")
        at = term.end()
        values = None
        if term["equal"]:
            values = frozenset({term["value"]})
        elif term["among"]:
            values = frozenset(one.strip() for one in term["values"].split(","))
        found.append(Term(term["key"], values, not (term["no"] or term["equal"] == "!=" or term["among"] == "notin")))
    return tuple(found)
