"""Tracks resourceVersions seen in API responses but not yet in the cache, to prevent stale reads."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.cache.entry import is_newer


class UnseenVersions:
    """Remembers for which objects an API response had a newer resourceVersion than the informer cache has.

    An entry is dropped when the watch delivers that version. Versions are compared only within one kind.
    """

    def __init__(self) -> None:
        self._versions: dict[tuple[str, str], tuple[str, tuple[str, ...]]] = {}
        """Keyed by namespace and name: the version, and the marks of the reads that would return the object."""
        self._marks: dict[str, set[tuple[str, str]]] = {}

    def add(self, key: tuple[str, str], version: str, marks: Iterable[str]) -> None:
        """Record that an API response had this resourceVersion of an object, which the cache does not have yet.

        `key` is the object's namespace and name. `marks` are strings that identify the cache lookups that would return
        the object: by name, by label value or by namespace. Those lookups count as stale until the cache catches up.
        """
        if key in self._versions:
            if not is_newer(version, self._versions[key][0]):
                return
            self._drop(key)
        self._versions[key] = version, tuple(marks)
        for mark in self._versions[key][1]:
            self._marks.setdefault(mark, set()).add(key)

    def arrived(self, key: tuple[str, str], version: str) -> None:
        """Record that the watch has delivered this resourceVersion of the object `key` (namespace and name)."""
        if key in self._versions and not is_newer(self._versions[key][0], version):
            self._drop(key)

    def listed(self, version: str, *, restored: bool = False) -> None:
        """Record that a list request has refreshed the whole cache, up to the resourceVersion `version`.

        Tracked objects stop counting as stale, unless an API response showed them at a version newer than `version`.
        That can happen while a slow list request is running.

        Pass `restored=True` if the cluster's resourceVersions went backwards, as after a restore from backup. All
        tracked versions are then forgotten.
        """
        for key, (unseen, _) in list(self._versions.items()):
            if restored or not (unseen.isdecimal() and is_newer(unseen, version)):
                self._drop(key)

    def any(self, marks: Iterable[str]) -> bool:
        """Return True if the cache is stale for any of `marks`.

        Each mark is a key that stands for one object, all objects with a label value, or a whole namespace. The cache
        is stale if an API response had a newer version of such an object than the watch has delivered so far.
        """
        return bool(self._marks) and any(mark in self._marks for mark in marks)

    def _drop(self, key: tuple[str, str]) -> None:
        for mark in self._versions.pop(key)[1]:
            self._marks[mark].discard(key)
            if not self._marks[mark]:
                del self._marks[mark]
