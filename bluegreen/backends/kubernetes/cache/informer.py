"""The informer cache: all objects of a kind in memory, kept current by one list and one watch (see `reflector`).

There are two ways to learn of changes: pass a callback (`heard`) that is called with each changed object, or await
`newer`, which returns once something has changed after a given resourceVersion. Listeners read again when notified, so
an extra notification is harmless. None is ever missed: after a failed watch everything is listed again, and missing
objects count as deleted.

Listeners subscribe by keys that the code calls *marks*. A mark stands for one object, all objects with a label value,
or a whole namespace. If a change alters an object's label, the listeners for the old and the new value are notified.
"""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import takewhile
from typing import Final

from bluegreen.backends.kubernetes.cache.entry import INDEXED_LABELS, CachedObject, is_newer
from bluegreen.backends.kubernetes.cache.label_index import LabelIndex
from bluegreen.backends.kubernetes.cache.label_selector import Term, parse_selector
from bluegreen.backends.kubernetes.cache.reflector import reflect
from bluegreen.backends.kubernetes.cache.shared_lists import SharedLists
from bluegreen.backends.kubernetes.cache.unseen_versions import UnseenVersions
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, SERVICE, Kind, Object, labels_of
from bluegreen.errors import BackendError

type Mark = str
SELECTORS: Final = {POD: HASH_LABEL}
"""For these kinds, only objects that have the label are watched."""
QUIET: Final = frozenset({POD})
"""Kinds whose changes are not passed to handlers. A ReplicaSet's status reports the same with less noise."""
_UNREPORTED: Final = re.compile(r'"readinessGates":|"(?:exitCode|restartCount)":[1-9]')
"""Matches the pods that are passed on anyway. No ReplicaSet reports a wait for a gate, or a crash of an unready pod."""
REMEMBERED_S: Final = 30.0
"""Seconds for which a deletion or a label change is remembered, for callers that read the object before it."""


class CacheMiss(BackendError):
    """The cache cannot answer this read at the moment. The caller has to read from the API server."""


class CacheLags(CacheMiss):
    """The cache holds older data than an API response has already shown. It usually catches up within milliseconds."""


type Handler = Callable[[Informer, CachedObject, Iterable[Mark]], None]
"""Called with each changed or deleted object, and the marks of the change."""
type _Waiter = asyncio.Future[BackendError | None]


def _ignore(*_: object) -> None:
    """Do nothing. This is the default handler."""


class Informer:
    """Caches the objects of one kind, in one namespace or in all.

    `labels` is the label selector of the watch. An object that stops matching it leaves the cache like a deleted one.
    """

    def __init__(self, kind: Kind, heard: Handler = _ignore, namespace: str = "", labels: str = "") -> None:
        self.kind = kind
        self.labels = labels or SELECTORS.get(kind, "")
        self._selector = parse_selector(self.labels)
        self.size = 0
        """The number of cached objects."""
        self._namespace = namespace
        self._prefix = f"{kind.plural}.{kind.group} "
        self.known = asyncio.Event()
        """Set once the first list has completed, or the kind has turned out to be unavailable."""
        self.refusal: BackendError | None = None
        """The reason why the kind cannot be watched, or None."""
        self.version = ""
        """The resourceVersion up to which the cache is complete."""
        self._handler = heard
        self._label = INDEXED_LABELS.get(kind)
        self._objects: dict[str, dict[str, CachedObject]] = {}
        self._labelled = LabelIndex()
        self._removals: deque[tuple[float, str, Collection[Mark]]] = deque()
        """Recent deletions and label changes, which cached objects do not show: time, resourceVersion and marks."""
        self._waiting: dict[Mark, dict[_Waiter, str]] = {}
        """The waiters for each mark, with the resourceVersion that each has seen."""
        self._unseen = UnseenVersions()

    def get(self, namespace: str, name: str) -> Object | None:
        """Return an object from the cache, or None."""
        cached = self._objects.get(namespace, {}).get(name)
        return cached.body if cached else None

    def has(self, namespace: str, name: str) -> bool:
        """Return True if the cache holds this object. Unlike `get`, this does not decode it."""
        return name in self._objects.get(namespace, ())

    def select(self, namespace: str, selector: tuple[Term, ...]) -> Iterator[Object]:
        """Yield the cached objects that match a label selector."""
        for cached in self._candidates(namespace, selector):
            body = cached.body
            labels = labels_of(body)
            if all(term.holds(labels) for term in selector):
                yield body

    def everywhere(self) -> Iterator[CachedObject]:
        """Yield the cached objects of all namespaces."""
        for by_name in self._objects.values():
            yield from by_name.values()

    def marks(self, namespace: str, selector: tuple[Term, ...]) -> list[Mark]:
        """Return the keys to subscribe to in order to be notified when an object that matches `selector` changes."""
        values = self._values(selector)
        if values is None:
            return [self._mark(namespace, "")]
        return [self._mark(namespace, f"={value}") for value in values]

    def mark(self, namespace: str, name: str) -> Mark:
        """Return the key to subscribe to in order to be notified when the named object changes."""
        return self._mark(namespace, f"/{name}")

    def has_strays(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return True if the cache may hold an object that has all of `labels` but belongs to no rollout yet.

        Such an object lacks the label that the cache is indexed by, which for ReplicaSets holds the rollout's name. The
        check only searches each object's JSON text for `labels`, so it is quick but may give false positives.
        """
        pairs = [f"{json.dumps(key)}:{json.dumps(value)}" for key, value in labels.items()]
        return any(all(pair in cached.text for pair in pairs) for cached in self._labelled.of(namespace, ""))

    def answered(self, one: Object) -> None:
        """Record an object that the API server returned, so that the cache never serves an older version of it."""
        metadata = one["metadata"]
        key = (metadata.get("namespace", ""), metadata["name"])
        version = metadata["resourceVersion"]
        cached = self._objects.get(key[0], {}).get(key[1])
        labels = labels_of(one)
        label = labels.get(self._label or "", "")
        watched = self.known.is_set() and not self.refusal and all(term.holds(labels) for term in self._selector)
        if watched and is_newer(version, cached.version if cached else self.version):
            self._unseen.add(key, version, (self.mark(*key), self._mark(key[0], ""), self._mark(key[0], f"={label}")))

    def lags(self, marks: Iterable[Mark]) -> bool:
        """Return True if the cache is known to be out of date for any of the objects that `marks` select.

        Each mark selects one object, all objects with a label value, or a whole namespace. The cache is out of date if
        an API response had a newer version of such an object than the watch has delivered so far.
        """
        return self._unseen.any(marks)

    async def newer(self, version: str, namespace: str = "", *, name: str = "", labels: str = "") -> None:
        """Wait until an object has changed after the resourceVersion `version`.

        With `name`, only that object counts. Otherwise any object counts that may match the selector `labels`, either
        now or before the change.

        `version` is the resourceVersion of a list that the caller read, or of an object that it wrote. `namespace` is
        optional if the informer watches only one.

        Raises `BackendError` if the kind cannot be watched.
        """
        if self.refusal:
            raise self.refusal.with_traceback(None)
        namespace = namespace or self._namespace
        selector = parse_selector(labels)
        marks = [self.mark(namespace, name)] if name else self.marks(namespace, selector)
        if self._has_changed(version, namespace, name, selector) or self._was_removed(version, marks):
            return
        waiter: _Waiter = asyncio.get_running_loop().create_future()
        for mark in marks:
            self._waiting.setdefault(mark, {})[waiter] = version
        try:
            if error := await waiter:
                raise error.with_traceback(None)
        finally:
            for mark in marks:
                del self._waiting[mark][waiter]
                if not self._waiting[mark]:
                    del self._waiting[mark]

    # The methods of `ReflectorStore`.

    def kept(self, one: Object) -> CachedObject:
        """Convert a Kubernetes object from the API server to the `CachedObject` that the cache stores."""
        return CachedObject.of(self.kind, one, self._label)

    def listed(self, found: list[CachedObject], version: str) -> None:
        """Replace the cache's content with a complete list, and notify listeners of the differences.

        This also wakes every task that is waiting for changes after a resourceVersion that the cache had not reached
        yet. While the watch was down, that task's object may have been created and deleted again, and the list would
        show no difference.
        """
        known = self.version
        self.refusal = None
        before = {(cached.namespace, cached.name): cached for cached in self.everywhere()}
        for cached in found:
            if before.pop((cached.namespace, cached.name), None) != cached:
                self.changed("MODIFIED", cached, cached.version)
        for gone in before.values():
            self.changed("DELETED", gone, version)
        self.version = version
        self.known.set()
        self._unseen.listed(version, restored=is_newer(known, version))
        self._wake(
            [waiter for waiters in self._waiting.values() for waiter, seen in waiters.items() if is_newer(seen, known)]
        )

    def changed(self, what: str, one: CachedObject, version: str) -> None:
        """Apply a watch event to the cache, and notify listeners. `what` is `ADDED`, `MODIFIED` or `DELETED`.

        If the object's indexed label changed, the listeners for both the old and the new value are notified.
        """
        self.version = version
        self._unseen.arrived((one.namespace, one.name), version)
        before = self._objects.get(one.namespace, {}).pop(one.name, None)
        if before is not None:
            self._labelled.remove(before)
        if what != "DELETED":
            self._objects.setdefault(one.namespace, {})[one.name] = one
            self._labelled.add(one)
        elif not self._objects.get(one.namespace):
            self._objects.pop(one.namespace, None)
        self.size += (what != "DELETED") - (before is not None)
        labels = {entry.label for entry in (before, one) if entry and entry.label is not None}
        by_label = (self._mark(one.namespace, f"={label}") for label in labels)
        marks = [self.mark(one.namespace, one.name), self._mark(one.namespace, ""), *by_label]
        if what == "DELETED" or (before is not None and before.label != one.label):
            self._remember_removal(version, marks)
        for mark in marks:
            self._wake([waiter for waiter, seen in self._waiting.get(mark, {}).items() if is_newer(version, seen)])
        if self.kind not in QUIET or _UNREPORTED.search(one.text):
            self._handler(self, one, marks)

    def passed(self, version: str) -> None:
        """Record a watch `BOOKMARK` event, which confirms that the cache is up to date as of this resourceVersion."""
        self.version = version

    def failed(self, error: BackendError) -> None:
        """Record that the kind cannot be watched, and raise `error` in every task that is waiting in `newer`."""
        self.refusal = error
        self.known.set()
        self._wake([waiter for waiters in self._waiting.values() for waiter in waiters], error)

    def _wake(self, waiters: Iterable[_Waiter], error: BackendError | None = None) -> None:
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(error)

    def _has_changed(self, version: str, namespace: str, name: str, selector: tuple[Term, ...]) -> bool:
        by_name = self._objects.get(namespace, {})
        candidates = self._candidates(namespace, selector) if not name else [by_name[name]] if name in by_name else []
        return any(is_newer(cached.version, version) for cached in candidates)

    def _was_removed(self, version: str, marks: Collection[Mark]) -> bool:
        newest_first = takewhile(lambda change: is_newer(change[1], version), reversed(self._removals))
        return any(mark in left for _, _, left in newest_first for mark in marks)

    def _remember_removal(self, version: str, marks: Collection[Mark]) -> None:
        now = time.monotonic()
        while self._removals and self._removals[0][0] < now - REMEMBERED_S:
            self._removals.popleft()
        self._removals.append((now, version, marks))

    def _candidates(self, namespace: str, selector: tuple[Term, ...]) -> list[CachedObject]:
        values = self._values(selector)
        if values is None:
            return list(self._objects.get(namespace, {}).values())
        return [cached for value in sorted(values) for cached in self._labelled.of(namespace, value)]

    def _values(self, selector: tuple[Term, ...]) -> frozenset[str] | None:
        """Return the values that `selector` allows for the label that the cache indexes by, or None for any value."""
        restrictions = (
            term.values for term in selector if term.key == self._label and term.positive and term.values is not None
        )
        return next(restrictions, None)

    def _mark(self, namespace: str, rest: str) -> Mark:
        return f"{self._prefix}{namespace}{rest}"


class Informers:
    """The informers of one connection, each started on first use. Use it as an async context manager.

    `namespace` is the default namespace to watch (empty: all). `heard` is a callback for changed objects. `selectors`
    has a label selector for each kind of which only some objects are watched.
    """

    def __init__(
        self, api: Api, namespace: str = "", heard: Handler = _ignore, selectors: Mapping[Kind, str] | None = None
    ) -> None:
        self._api = api
        self._selectors = selectors or {}
        self._namespace = namespace
        self.is_namespaced = bool(namespace)
        self._handler = heard
        self._informers: dict[tuple[Kind, str], Informer] = {}
        api.on_answer = self._on_answer
        self.in_force: dict[tuple[str, str], tuple[str, object]] = {}
        """For each Service, by namespace and name: the last version seen to have propagated, and what it selected."""
        self.lists = SharedLists()
        self._tasks: list[asyncio.Task[None]] = []

    def of(self, kind: Kind, namespace: str = "") -> Informer:
        """Return the shared informer for this kind and namespace, starting it if necessary."""
        key = kind, "" if (kind, "") in self._informers else namespace or self._namespace
        if key not in self._informers:
            informer = self._informers[key] = Informer(kind, self._on_change, key[1], self._selectors.get(kind, ""))
            watching = reflect(self._api, *key, informer, labels=informer.labels)
            self._tasks.append(asyncio.create_task(watching, name=f"watch {kind.plural} {key[1]}"))
        return self._informers[key]

    def synced(self, kind: Kind, namespace: str) -> Informer | None:
        """Return the informer for this kind and namespace if it is running and synced, else None."""
        informer = self._informers.get((kind, "")) or self._informers.get((kind, namespace))
        return informer if informer and informer.known.is_set() and not informer.refusal else None

    async def newer(self, kind: Kind, namespace: str, version: str, *, name: str = "", labels: str = "") -> None:
        """Wait until an object of this kind has changed after the resourceVersion `version`. See `Informer.newer`."""
        await self.of(kind, namespace).newer(version, namespace, name=name, labels=labels)

    def _on_change(self, informer: Informer, cached: CachedObject, marks: Iterable[Mark]) -> None:
        if informer.kind is SERVICE and not informer.has(cached.namespace, cached.name):
            self.in_force.pop((cached.namespace, cached.name), None)
        self._handler(informer, cached, marks)

    def _on_answer(self, kind: Kind, obj: Object) -> None:
        for key in ((kind, ""), (kind, obj.get("metadata", {}).get("namespace", ""))):  # discovery has no metadata
            if key in self._informers:
                self._informers[key].answered(obj)

    def alive(self) -> bool:
        """Return True if all informers are still running."""
        return not any(task.done() for task in self._tasks)

    async def __aenter__(self) -> Informers:
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, self.lists.close(), return_exceptions=True)
