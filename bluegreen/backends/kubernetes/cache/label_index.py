"""An informer's objects by the value of their one indexed label."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.cache.entry import CachedObject


class LabelIndex:
    """Those without the label have the empty value. Adding and removing take the same time however many have one."""

    def __init__(self) -> None:
        self._objects: dict[tuple[str, str], CachedObject | dict[str, CachedObject]] = {}
        """By namespace and value. Most have one object, which is kept without a dict: there are thousands."""

    def of(self, namespace: str, value: str) -> Iterable[CachedObject]:
        """The objects with this value, in the order in which they were added."""
        found = self._objects.get((namespace, value), {})
        return (found,) if isinstance(found, CachedObject) else found.values()

    def add(self, one: CachedObject) -> None:
        """Adds an object that is not there."""
        there = self._objects.setdefault(key := (one.namespace, one.label or ""), one)
        if isinstance(there, dict):
            there[one.name] = one
        elif there is not one:
            self._objects[key] = {there.name: there, one.name: one}

    def remove(self, one: CachedObject) -> None:
        """Removes an object that is there."""
        there = self._objects[key := (one.namespace, one.label or "")]
        if isinstance(there, dict) and len(there) > 1:
            del there[one.name]
        else:
            del self._objects[key]
