"""What live answers have shown that the informer cache does not have yet: a cache must never lead back in time."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.cache.entry import is_newer


class UnseenVersions:
    """The newest resourceVersion that this process has read or written of each object, until the watch gets there.

    Versions are only compared with others of the same kind.
    """

    def __init__(self) -> None:
        self._versions: dict[tuple[str, str], tuple[str, tuple[str, ...]]] = {}
        """By namespace and name: the version, and the marks of whoever would ask for the object."""
        self._marks: dict[str, set[tuple[str, str]]] = {}

    def add(self, key: tuple[str, str], version: str, marks: Iterable[str]) -> None:
        """A live answer has shown this version, which the cache does not have."""
        if key in self._versions:
            if not is_newer(version, self._versions[key][0]):
                return
            self._drop(key)
        self._versions[key] = version, tuple(marks)
        for mark in self._versions[key][1]:
            self._marks.setdefault(mark, set()).add(key)

    def arrived(self, key: tuple[str, str], version: str) -> None:
        """The cache has this version."""
        if key in self._versions and not is_newer(self._versions[key][0], version):
            self._drop(key)

    def listed(self, version: str, *, restored: bool = False) -> None:
        """The cache has everything up to this version: a long list may be older than answers that came meanwhile.
        `restored`: the cluster's versions have gone back, so that those from before will never arrive."""
        for key, (unseen, _) in list(self._versions.items()):
            if restored or not (unseen.isdecimal() and is_newer(unseen, version)):
                self._drop(key)

    def any(self, marks: Iterable[str]) -> bool:
        """Whether an answer with these marks would be older than one that this process has had."""
        return bool(self._marks) and any(mark in self._marks for mark in marks)

    def _drop(self, key: tuple[str, str]) -> None:
        for mark in self._versions.pop(key)[1]:
            self._marks[mark].discard(key)
            if not self._marks[mark]:
                del self._marks[mark]
