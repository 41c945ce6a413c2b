"""Track the `bluegreen.dev/allow` annotations that suppress lint warnings, and which of their entries were used."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import JSON
from bluegreen.lint import Allowance, Part, allowances_of


class Allowances:
    """The entries of all `bluegreen.dev/allow` annotations in the manifests. Each entry suppresses one lint rule."""

    def __init__(self) -> None:
        self._known: dict[int, tuple[Mapping[str, JSON], list[Allowance]]] = {}
        self.rollout: Mapping[str, JSON] | None = None
        """The Rollout being checked. Its entries also apply to warnings in the objects related to it."""

    def of(self, obj: Mapping[str, JSON]) -> list[Allowance]:
        """Return the entries of an object's `bluegreen.dev/allow` annotation, each of which suppresses a lint rule.

        Repeated calls return the same entry objects, so they remember whether they have suppressed a warning.
        """
        if id(obj) not in self._known:
            self._known[id(obj)] = obj, list(allowances_of(Part(obj)))
        return self._known[id(obj)][1]

    def allow(self, rule: str, obj: Mapping[str, JSON]) -> bool:
        """Return True if a `bluegreen.dev/allow` annotation suppresses the lint rule `rule` for this object.

        The annotation may be on the object itself or on the Rollout being checked. Matching entries are marked as used,
        so that unused ones can be reported later.
        """
        objects = [obj] if self.rollout is None or self.rollout is obj else [obj, self.rollout]
        matching = [entry for owner in objects for entry in self.of(owner) if entry.rule == rule and entry.reason]
        for entry in matching:
            entry.used = True
        return bool(matching)
