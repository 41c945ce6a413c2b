"""A read-only API client that answers from the informer's cache."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from typing import Any

from bluegreen.backends.kubernetes.cache.informer import CacheLags, CacheMiss, Informer, Informers, Mark
from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.api import Api, keep_all
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest


class CachedClient(Api):
    """Answers `get` and `list`, and refuses the rest. `marks` is what its answers depended on.

    No answer is older than what this process has seen live: `CacheLags` is raised instead.
    """

    live = False

    def __init__(self, informers: Informers) -> None:
        self._informers = informers
        self.namespace = ""
        self.marks: set[Mark] = set()

    async def get(self, kind: Kind, namespace: str, name: str, part: str = "") -> Object:
        """One object. Raises `NotFound` when there is none, and `CacheMiss` when that is not known."""
        informer = self._known(kind)
        self._depend(informer, [informer.mark(namespace, name)])
        if (found := informer.get(namespace, name)) is None:
            raise NotFound(f"there is no {kind.name} {namespace}/{name}")
        return found

    async def list(
        self,
        kind: Kind,
        namespace: str,
        *,
        labels: str = "",
        fields: str = "",
        keep: Callable[[Object], Any] = keep_all,
    ) -> tuple[list[Any], str]:
        """The objects that match, and the version of the cache."""
        informer = self._known(kind)
        if fields.startswith("metadata.name="):
            name = fields.removeprefix("metadata.name=")
            self._depend(informer, [informer.mark(namespace, name)])
            found = [one for one in (informer.get(namespace, name),) if one]
        else:
            selector = parse_selector(labels)
            self._depend(informer, informer.marks(namespace, selector))
            found = list(informer.select(namespace, selector))
        return [keep(one) for one in found], informer.version

    async def _call(self, ask: ApiRequest, read: Callable[[bytes], Awaitable[Any]]) -> Any:
        raise CacheMiss(f"{ask.verb} {ask.what}: that takes a live look")

    def _depend(self, informer: Informer, marks: Collection[Mark]) -> None:
        self.marks.update(marks)
        if informer.lags(marks):
            raise CacheLags(f"the {informer.kind.plural} have changed, and the watch has yet to say so")

    def _known(self, kind: Kind) -> Informer:
        informer = self._informers.of(kind)
        if informer.refusal:
            raise informer.refusal.with_traceback(None)
        if not informer.known.is_set():
            raise CacheMiss(f"the {kind.plural} are not known yet")
        return informer
