"""Track which warnings the manifests suppress, and which suppressions were used."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import JSON
from bluegreen.lint import Allowance, Part, allowances_of


class Allowances:
    """The `bluegreen.dev/allow` entries of all objects in the manifests."""

    def __init__(self) -> None:
        self._known: dict[int, tuple[Mapping[str, JSON], list[Allowance]]] = {}
        self.rollout: Mapping[str, JSON] | None = None
        """The Rollout being checked. Its entries also apply to warnings in the objects related to it."""

    def of(self, obj: Mapping[str, JSON]) -> list[Allowance]:
        """Return the allow entries of an object. They are cached, so their `used` flags persist."""
        if id(obj) not in self._known:
            self._known[id(obj)] = obj, list(allowances_of(Part(obj)))
        return self._known[id(obj)][1]

    def allow(self, rule: str, obj: Mapping[str, JSON]) -> bool:
        """Return True if the object or the current Rollout allows the rule, and mark the matching entries as used."""
        objects = [obj] if self.rollout is None or self.rollout is obj else [obj, self.rollout]
        matching = [entry for owner in objects for entry in self.of(owner) if entry.rule == rule and entry.reason]
        for entry in matching:
            entry.used = True
        return bool(matching)
