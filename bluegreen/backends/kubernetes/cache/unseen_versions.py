"""Tracks resourceVersions seen in API responses but not yet in the cache, to prevent stale reads."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.cache.entry import is_newer


class UnseenVersions:
    """The latest resourceVersion that this process has read or written for each object, until the watch delivers it.

    Versions are compared only within one kind.
    """

    def __init__(self) -> None:
        self._versions: dict[tuple[str, str], tuple[str, tuple[str, ...]]] = {}
        """Keyed by namespace and name: the version, and the marks of the reads that would return the object."""
        self._marks: dict[str, set[tuple[str, str]]] = {}

    def add(self, key: tuple[str, str], version: str, marks: Iterable[str]) -> None:
        """Record that the API server returned this version, which the cache does not have yet."""
        if key in self._versions:
            if not is_newer(version, self._versions[key][0]):
                return
            self._drop(key)
        self._versions[key] = version, tuple(marks)
        for mark in self._versions[key][1]:
            self._marks.setdefault(mark, set()).add(key)

    def arrived(self, key: tuple[str, str], version: str) -> None:
        """Record that the cache has received this version."""
        if key in self._versions and not is_newer(self._versions[key][0], version):
            self._drop(key)

    def listed(self, version: str, *, restored: bool = False) -> None:
        """Record that the cache is complete up to `version`. Responses received during a slow list may be newer.

        `restored` means that the cluster's versions went backwards, so the pending ones will never arrive.
        """
        for key, (unseen, _) in list(self._versions.items()):
            if restored or not (unseen.isdecimal() and is_newer(unseen, version)):
                self._drop(key)

    def any(self, marks: Iterable[str]) -> bool:
        """Return True if, for any of these marks, the cache is behind a version that this process has seen."""
        return bool(self._marks) and any(mark in self._marks for mark in marks)

    def _drop(self, key: tuple[str, str]) -> None:
        for mark in self._versions.pop(key)[1]:
            self._marks[mark].discard(key)
            if not self._marks[mark]:
                del self._marks[mark]
