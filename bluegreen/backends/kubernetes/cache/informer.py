"""The informer cache: all objects of a kind in memory, kept up to date by one list and one watch (see `reflector`).

There are two kinds of listener: a handler (`heard`) is called with each object that has changed; `newer` returns once
something is newer than what its caller has seen. Whoever is notified looks again, so both may be notified once too
often, but never once too seldom: after a watch that failed everything is listed anew, and what is missing then has been
deleted.

What a listener depends on is named by *marks*: an object by its name, the objects that have a label's value, or all of
a namespace. A change has the marks of the object as it is and as it was.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections import deque
from collections.abc import Callable, Collection, Coroutine, Iterable, Iterator, Mapping
from itertools import takewhile
from typing import Any, Final, TypeAlias

from bluegreen.backends.kubernetes.cache.entry import INDEXED_LABELS, CachedObject, is_newer
from bluegreen.backends.kubernetes.cache.label_index import LabelIndex
from bluegreen.backends.kubernetes.cache.label_selector import Term, parse_selector
from bluegreen.backends.kubernetes.cache.reflector import reflect
from bluegreen.backends.kubernetes.cache.shared_lists import SharedLists
from bluegreen.backends.kubernetes.cache.unseen_versions import UnseenVersions
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, Kind, Object, labels_of
from bluegreen.errors import BackendError

Mark: TypeAlias = str
SELECTORS: Final = {POD: HASH_LABEL}
"""Of these kinds only objects with this label are watched."""
QUIET: Final = frozenset({POD})
"""Kinds whose changes reach no handler: what matters of them shows in a ReplicaSet's status, with less noise."""
REMEMBERED_S: Final = 30.0
"""That an object went, or changed its label, is remembered so long: for those who looked before."""


class CacheMiss(BackendError):
    """The cache does not know this, or not yet, or not any more: it takes a live look."""


class CacheLags(CacheMiss):
    """This process has seen something newer live. The watch brings it, mostly within milliseconds."""


Handler: TypeAlias = "Callable[[Informer, CachedObject, Iterable[Mark]], None]"
"""Called with each object that has changed or gone, and the marks of the change."""
_Waiter: TypeAlias = "asyncio.Future[BackendError | None]"


def _ignore(*_: object) -> None:
    """The handler of an informer that needs none."""


class Informer:
    """All objects of one kind, of a namespace or of all."""

    def __init__(self, kind: Kind, heard: Handler = _ignore, namespace: str = "") -> None:
        self.kind = kind
        self._namespace = namespace
        self._prefix = f"{kind.plural}.{kind.group} "
        self.known = asyncio.Event()
        """Set once everything was listed, or is known not to be there to be listed."""
        self.refusal: BackendError | None = None
        """Why the kind cannot be watched."""
        self.version = ""
        """Up to which resourceVersion everything is known."""
        self._heard = heard
        self._label = INDEXED_LABELS.get(kind)
        self._objects: dict[str, dict[str, CachedObject]] = {}
        self._labelled = LabelIndex()
        self._left: deque[tuple[float, str, Collection[Mark]]] = deque()
        """Changes that today's objects do not show: when, in which resourceVersion, and their marks."""
        self._waiting: dict[Mark, dict[_Waiter, str]] = {}
        """Who waits, and which resourceVersion each has seen."""
        self._unseen = UnseenVersions()

    def get(self, namespace: str, name: str) -> Object | None:
        """One object, if it is there."""
        found = self._objects.get(namespace, {}).get(name)
        return found.body if found else None

    def select(self, namespace: str, selector: tuple[Term, ...]) -> Iterator[Object]:
        """The objects that a selector selects."""
        for one in self._candidates(namespace, selector):
            body = one.body
            labels = labels_of(body)
            if all(term.holds(labels) for term in selector):
                yield body

    def everywhere(self) -> Iterator[CachedObject]:
        """All objects of all namespaces."""
        for inside in self._objects.values():
            yield from inside.values()

    def marks(self, namespace: str, selector: tuple[Term, ...]) -> list[Mark]:
        """What the answer to `select` depends on."""
        values = self._values(selector)
        return [self._mark(namespace, "")] if values is None else [self._mark(namespace, f"={one}") for one in values]

    def mark(self, namespace: str, name: str) -> Mark:
        """What an answer about this object depends on."""
        return self._mark(namespace, f"/{name}")

    def has_strays(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Whether there may be objects with these labels that lack the one by which objects are found."""
        pairs = [f"{json.dumps(key)}:{json.dumps(value)}" for key, value in labels.items()]
        return any(all(pair in one.text for pair in pairs) for one in self._labelled.of(namespace, ""))

    def answered(self, one: Object) -> None:
        """A live answer has shown this object."""
        metadata = one["metadata"]
        key = (metadata.get("namespace", ""), metadata["name"])
        version = metadata["resourceVersion"]
        there = self._objects.get(key[0], {}).get(key[1])
        label = labels_of(one).get(self._label or "", "")
        watched = self.known.is_set() and not self.refusal and (label or self.kind not in SELECTORS)
        if watched and is_newer(version, there.version if there else self.version):
            self._unseen.add(key, version, (self.mark(*key), self._mark(key[0], ""), self._mark(key[0], f"={label}")))

    def lags(self, marks: Iterable[Mark]) -> bool:
        """Whether an answer that depends on these marks would be older than one that this process has had."""
        return self._unseen.any(marks)

    async def newer(self, version: str, namespace: str = "", *, name: str = "", labels: str = "") -> None:
        """Returns once the object of this name, or one that the selector may select (or did), has changed after
        `version`: a resourceVersion that the caller has seen, of a list, or of an object that it wrote. The namespace
        may be left out where the informer has only one.

        Raises `BackendError` where the kind cannot be watched.
        """
        if self.refusal:
            raise self.refusal.with_traceback(None)
        namespace = namespace or self._namespace
        selector = parse_selector(labels)
        marks = [self.mark(namespace, name)] if name else self.marks(namespace, selector)
        if self._has_changed(version, namespace, name, selector) or self._has_left(version, marks):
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

    # What the reflector calls.

    def kept(self, one: Object) -> CachedObject:
        """What is kept of an object."""
        return CachedObject.of(self.kind, one, self._label)

    def listed(self, found: list[CachedObject], version: str) -> None:
        """Notifies of what differs from what was known. Waiters that have seen something later than that are woken as
        well: it may be gone without a trace."""
        known = self.version
        self.refusal = None
        before = {(one.namespace, one.name): one for one in self.everywhere()}
        for one in found:
            if before.pop((one.namespace, one.name), None) != one:
                self.changed("MODIFIED", one, one.version)
        for gone in before.values():
            self.changed("DELETED", gone, version)
        self.version = version
        self.known.set()
        self._unseen.listed(version, restored=is_newer(known, version))
        self._wake([one for some in self._waiting.values() for one, seen in some.items() if is_newer(seen, known)])

    def changed(self, what: str, one: CachedObject, version: str) -> None:
        """Notifies those who depend on the object, as it is or as it was."""
        self.version = version
        self._unseen.arrived((one.namespace, one.name), version)
        before = self._objects.get(one.namespace, {}).pop(one.name, None)
        if before is not None:
            self._labelled.remove(before)
        if what != "DELETED":
            self._objects.setdefault(one.namespace, {})[one.name] = one
            self._labelled.add(one)
        labels = {entry.label for entry in (before, one) if entry and entry.label is not None}
        by_label = (self._mark(one.namespace, f"={label}") for label in labels)
        marks = [self.mark(one.namespace, one.name), self._mark(one.namespace, ""), *by_label]
        if what == "DELETED" or (before is not None and before.label != one.label):
            self._remember(version, marks)
        for mark in marks:
            self._wake([waiter for waiter, seen in self._waiting.get(mark, {}).items() if is_newer(version, seen)])
        if self.kind not in QUIET:
            self._heard(self, one, marks)

    def passed(self, version: str) -> None:
        """Nothing else has happened up to here."""
        self.version = version

    def failed(self, error: BackendError) -> None:
        """The kind cannot be watched; all waiters get this error."""
        self.refusal = error
        self.known.set()
        self._wake([waiter for some in self._waiting.values() for waiter in some], error)

    def _wake(self, waiters: Iterable[_Waiter], error: BackendError | None = None) -> None:
        for one in waiters:
            if not one.done():
                one.set_result(error)

    def _has_changed(self, version: str, namespace: str, name: str, selector: tuple[Term, ...]) -> bool:
        inside = self._objects.get(namespace, {})
        found = self._candidates(namespace, selector) if not name else [inside[name]] if name in inside else []
        return any(is_newer(one.version, version) for one in found)

    def _has_left(self, version: str, marks: Collection[Mark]) -> bool:
        newest_first = takewhile(lambda change: is_newer(change[1], version), reversed(self._left))
        return any(mark in left for _, _, left in newest_first for mark in marks)

    def _remember(self, version: str, marks: Collection[Mark]) -> None:
        now = time.monotonic()
        while self._left and self._left[0][0] < now - REMEMBERED_S:
            self._left.popleft()
        self._left.append((now, version, marks))

    def _candidates(self, namespace: str, selector: tuple[Term, ...]) -> list[CachedObject]:
        values = self._values(selector)
        if values is None:
            return list(self._objects.get(namespace, {}).values())
        return [one for value in sorted(values) for one in self._labelled.of(namespace, value)]

    def _values(self, selector: tuple[Term, ...]) -> frozenset[str] | None:
        """What the indexed label may be; None when the selector does not say."""
        found = (one.values for one in selector if one.key == self._label and one.positive and one.values is not None)
        return next(found, None)

    def _mark(self, namespace: str, rest: str) -> Mark:
        return f"{self._prefix}{namespace}{rest}"


class Informers:
    """The informers of a connection, each begun when it is first asked for. An async context manager.

    `namespace` is watched where none is asked for (empty: all of them). `heard` is called with every change.
    """

    def __init__(self, api: Api, namespace: str = "", heard: Handler = _ignore) -> None:
        self._api = api
        self._namespace = namespace
        self._heard = heard
        self._informers: dict[tuple[Kind, str], Informer] = {}
        api.on_answer = self._on_answer
        self.in_force: dict[tuple[str, str], tuple[str, object]] = {}
        """By namespace and name: the last version of a Service that was seen to be in force, and what it selected."""
        self.lists = SharedLists()
        self._tasks: list[asyncio.Task[None]] = []

    def of(self, kind: Kind, namespace: str = "") -> Informer:
        """The informer that has this kind in this namespace, shared by all who ask."""
        key = kind, "" if (kind, "") in self._informers else namespace or self._namespace
        if key not in self._informers:
            informer = self._informers[key] = Informer(kind, self._heard, key[1])
            watching = reflect(self._api, *key, informer, labels=SELECTORS.get(kind, ""))
            self._tasks.append(asyncio.create_task(watching, name=f"watch {kind.plural} {key[1]}"))
        return self._informers[key]

    def synced(self, kind: Kind, namespace: str) -> Informer | None:
        """The informer that has all objects of this kind in this namespace already, if there is one."""
        found = self._informers.get((kind, "")) or self._informers.get((kind, namespace))
        return found if found and found.known.is_set() and not found.refusal else None

    async def newer(self, kind: Kind, namespace: str, version: str, *, name: str = "", labels: str = "") -> None:
        """As `Informer.newer`, in the informer of this kind and namespace."""
        await self.of(kind, namespace).newer(version, namespace, name=name, labels=labels)

    def _on_answer(self, kind: Kind, one: Object) -> None:
        for key in ((kind, ""), (kind, one["metadata"].get("namespace", ""))):
            if key in self._informers:
                self._informers[key].answered(one)

    def alive(self) -> bool:
        """Whether all of them still watch."""
        return not any(task.done() for task in self._tasks)

    async def __aenter__(self) -> Informers:
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, self.lists.close(), return_exceptions=True)


async def first_of(*waits: Coroutine[Any, Any, None]) -> None:
    """Returns when the first of them does, or raises what it raised. The others are cancelled."""
    tasks = [asyncio.create_task(one) for one in waits]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for one in done:
            one.result()
    finally:
        for one in tasks:
            one.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
