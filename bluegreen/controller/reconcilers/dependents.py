"""Which objects to reconcile when something in the cache changes."""

from __future__ import annotations

from collections.abc import Iterable, Set

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.controller.reconcilers.context import ObjectKey


class Dependents:
    """For each mark, the objects whose last reconcile depended on it."""

    def __init__(self) -> None:
        self._keys: dict[Mark, ObjectKey | set[ObjectKey]] = {}
        """Most marks have one, which is kept without a set: there are eight for each rollout."""

    def of(self, marks: Iterable[Mark]) -> set[ObjectKey]:
        """Those that depend on any of these marks."""
        return {key for mark in marks for key in self._of(mark)}

    def update(self, key: ObjectKey, before: Set[Mark], after: Set[Mark]) -> None:
        """The object depends on other marks from now on."""
        for mark in before ^ after:
            keys = self._of(mark)
            (keys.add if mark in after else keys.discard)(key)
            if keys:
                self._keys[mark] = keys if len(keys) > 1 else keys.pop()
            else:
                self._keys.pop(mark, None)

    def _of(self, mark: Mark) -> set[ObjectKey]:
        found = self._keys.get(mark)
        return {found} if isinstance(found, ObjectKey) else found or set()
