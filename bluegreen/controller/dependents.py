"""Which objects to reconcile when something in the cache changes."""

from __future__ import annotations

from collections.abc import Iterable, Set

from bluegreen.backends.kubernetes.informer import Mark
from bluegreen.controller.dependencies import ObjectKey


class Dependents:
    """For each mark, the objects whose last reconcile depended on it."""

    def __init__(self) -> None:
        self._keys: dict[Mark, set[ObjectKey]] = {}

    def of(self, marks: Iterable[Mark]) -> set[ObjectKey]:
        """Those that depend on any of these marks."""
        return {key for mark in marks for key in self._keys.get(mark, ())}

    def update(self, key: ObjectKey, before: Set[Mark], after: Set[Mark]) -> None:
        """The object depends on other marks from now on."""
        for mark in before - after:
            if keys := self._keys.get(mark):
                keys.discard(key)
                if not keys:
                    del self._keys[mark]
        for mark in after - before:
            self._keys.setdefault(mark, set()).add(key)
