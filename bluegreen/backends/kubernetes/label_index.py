"""An informer's objects by the value of their one indexed label."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.informer_entry import CachedObject


class LabelIndex:
    """Those without the label have the empty value. Adding and removing take the same time however many have one."""

    def __init__(self) -> None:
        self._namespaces: dict[str, dict[str, CachedObject | dict[str, CachedObject]]] = {}
        """Most values have one object, which is kept without a dict: there are some for each rollout."""

    def of(self, namespace: str, value: str) -> Iterable[CachedObject]:
        """The objects with this value, in the order in which they were added."""
        found = self._namespaces.get(namespace, {}).get(value, {})
        return (found,) if isinstance(found, CachedObject) else found.values()

    def add(self, one: CachedObject) -> None:
        """Adds an object that is not there."""
        values, value = self._namespaces.setdefault(one.namespace, {}), one.label or ""
        there = values.setdefault(value, one)
        if isinstance(there, dict):
            there[one.name] = one
        elif there is not one:
            values[value] = {there.name: there, one.name: one}

    def remove(self, one: CachedObject) -> None:
        """Removes an object that is there."""
        values, value = self._namespaces[one.namespace], one.label or ""
        there = values[value]
        if isinstance(there, dict) and len(there) > 1:
            del there[one.name]
        else:
            del values[value]
        if not values:
            del self._namespaces[one.namespace]
