"""Which warnings the objects of the manifests allow, and which allowances were needed."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import JSON
from bluegreen.lint import Allowance, Part, allowances_of


class Allowances:
    """The allowances of all objects, by the annotation `bluegreen.dev/allow` of each."""

    def __init__(self) -> None:
        self._known: dict[int, tuple[Mapping[str, JSON], list[Allowance]]] = {}
        self.rollout: Mapping[str, JSON] | None = None
        """The Rollout object that warnings are about for the time being, wherever they stand."""

    def of(self, one: Mapping[str, JSON]) -> list[Allowance]:
        """Those of one object, always the same ones."""
        if id(one) not in self._known:
            self._known[id(one)] = one, list(allowances_of(Part(one)))
        return self._known[id(one)][1]

    def allow(self, rule: str, one: Mapping[str, JSON]) -> bool:
        """Whether a warning about this object is allowed, there or on the Rollout. What allows it was needed."""
        objects = [one] if self.rollout is None or self.rollout is one else [one, self.rollout]
        found = [each for owner in objects for each in self.of(owner) if each.rule == rule and each.reason]
        for each in found:
            each.used = True
        return bool(found)
