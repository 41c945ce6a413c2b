"""Indexes an informer's objects by the value of one label."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.cache.entry import CachedObject


class LabelIndex:
    """An index by label value, with constant-time add and remove. Objects without the label have the empty value."""

    def __init__(self) -> None:
        self._objects: dict[tuple[str, str], CachedObject | dict[str, CachedObject]] = {}
        """Keyed by namespace and value. Most of the thousands of keys have one object, stored without a dict."""

    def of(self, namespace: str, value: str) -> Iterable[CachedObject]:
        """Return the objects with this label value, in insertion order."""
        entry = self._objects.get((namespace, value), {})
        return (entry,) if isinstance(entry, CachedObject) else entry.values()

    def add(self, cached: CachedObject) -> None:
        """Add an object that is not in the index yet."""
        entry = self._objects.setdefault(key := (cached.namespace, cached.label or ""), cached)
        if isinstance(entry, dict):
            entry[cached.name] = cached
        elif entry is not cached:
            self._objects[key] = {entry.name: entry, cached.name: cached}

    def remove(self, cached: CachedObject) -> None:
        """Remove an object that is in the index."""
        entry = self._objects[key := (cached.namespace, cached.label or "")]
        if isinstance(entry, dict) and len(entry) > 1:
            del entry[cached.name]
        else:
            del self._objects[key]
