"""Tracks which objects must be reconciled when a cache entry changes."""

from __future__ import annotations

from collections.abc import Iterable, Set

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.controller.reconcilers.context import ObjectKey


class Dependents:
    """An index from informer cache entries to the objects that must be reconciled when such an entry changes.

    A cache entry is identified by a string called a `Mark`. An object depends on the entries that its last reconcile
    read.
    """

    def __init__(self) -> None:
        self._keys: dict[Mark, ObjectKey | set[ObjectKey]] = {}
        """A single key is stored without a set, to save memory. Most marks have one key, and a rollout has eight."""

    def of(self, marks: Iterable[Mark]) -> set[ObjectKey]:
        """Return the keys of the objects whose last reconcile read any of the cache entries identified by `marks`."""
        return {key for mark in marks for key in self._of(mark)}

    def update(self, key: ObjectKey, before: Set[Mark], after: Set[Mark]) -> None:
        """Replace the cache entries that the object `key` depends on. `before` is the old set, and `after` the new."""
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
