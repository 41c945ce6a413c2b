"""Tracks which objects must be reconciled when a cache entry changes."""

from __future__ import annotations

from collections.abc import Iterable, Set

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.controller.reconcilers.context import ObjectKey


class Dependents:
    """Maps each cache mark to the objects whose last reconcile depended on it."""

    def __init__(self) -> None:
        self._keys: dict[Mark, ObjectKey | set[ObjectKey]] = {}
        """A single key is stored without a set, to save memory. Most marks have one key, and a rollout has eight."""

    def of(self, marks: Iterable[Mark]) -> set[ObjectKey]:
        """Return the objects that depend on any of these marks."""
        return {key for mark in marks for key in self._of(mark)}

    def update(self, key: ObjectKey, before: Set[Mark], after: Set[Mark]) -> None:
        """Change the object's dependencies from the marks `before` to the marks `after`."""
        for mark in before ^ after:
            keys = self._of(mark)
            (keys.add if mark in after else keys.discard)(key)
            if keys:
                self._keys[mark] = keys if len(keys) > 1 else keys.pop()
            else:
                self._keys.pop(mark, None)

    def _of(self, mark: Mark) -> set[ObjectKey]:
        keys = self._keys.get(mark)
        return {keys} if isinstance(keys, ObjectKey) else keys or set()
