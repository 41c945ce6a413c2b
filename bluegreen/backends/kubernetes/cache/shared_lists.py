"""Batches concurrent uncached list requests into one.

Lists with a label selector are expensive: the API server scans the whole namespace, and may delay a list by up to 100
ms after another. So while one list is in flight, other callers in the same namespace queue up. They then share one
request, with a selector such as `app in (shop,cart)`. Every result comes from a request sent after the call, so it is
never stale.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Collection, Mapping
from contextlib import suppress
from contextvars import Context
from typing import Final

from attrs import define, field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.flow_control import is_urgent
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, labels_of
from bluegreen.errors import BackendError

VALUES_MAX: Final = 50
"""Maximum label values in one selector. At 63 characters each, the URL stays within the 4 KiB that proxies accept."""
GATHER_S: Final = 0.25
"""Maximum seconds to queue behind a list that is in flight, since that list may hang."""
type Listed = tuple[list[Object], str]
"""The listed objects, and the resourceVersion of the list."""
type _Result = asyncio.Future[Listed | None]
"""The result is None if the shared request failed."""


@frozen
class _ListScope:
    """The parameters that list requests must share to be batched."""

    api: Api
    kind: Kind
    namespace: str
    label: str


@define
class _Batch:
    """The state of one group of mergeable list requests: the requests in flight, the queued callers, and a timer."""

    in_flight: int = 0
    waiting: dict[_Result, str] = field(factory=dict)
    timer: asyncio.TimerHandle | None = None


class SharedLists:
    """Batches the concurrent list requests of one connection."""

    def __init__(self) -> None:
        self._batches: dict[_ListScope, _Batch] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    async def labelled(self, api: Api, kind: Kind, namespace: str, label: str, value: str) -> Listed:
        """List the objects that have `label=value`, like `Api.list`, but share one request with concurrent callers.

        A call that is marked as urgent (see `flow_control.urgent`) sends its own request immediately. If a shared
        request fails, each caller retries with its own request, so any error that it gets is from that request.
        """
        scope = _ListScope(api, kind, namespace, label)
        if not api.live or is_urgent():
            return await _list(scope, [value])
        if scope in self._batches:
            return await self._join(scope, value) or await _list(scope, [value])
        self._batches[scope] = _Batch(in_flight=1)
        try:
            return await _list(scope, [value])
        finally:
            self._ended(scope)

    async def close(self) -> None:
        """Cancel the batched list requests in flight. Each waiting caller then sends its own request."""
        while self._tasks:
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks)

    def _join(self, scope: _ListScope, value: str) -> _Result:
        loop = asyncio.get_running_loop()
        batch = self._batches[scope]
        result: _Result = loop.create_future()
        batch.waiting[result] = value
        batch.timer = batch.timer or loop.call_later(GATHER_S, self._send, scope)
        if len(batch.waiting) == VALUES_MAX:
            self._send(scope)
        return result

    def _send(self, scope: _ListScope) -> None:
        """Send one list request for all queued callers.

        The request runs in a separate task, so that cancelling one caller does not cancel it for the others.
        """
        batch = self._batches[scope]
        if batch.timer:
            batch.timer.cancel()
        waiting = {result: value for result, value in batch.waiting.items() if not result.done()}
        batch.waiting = {}
        batch.timer = None
        if not waiting:
            return

        def ended(task: asyncio.Task[None]) -> None:
            self._tasks.discard(task)
            for result in waiting:
                if not result.done():
                    result.set_result(None)
            self._ended(scope)

        batch.in_flight += 1
        task = asyncio.create_task(_share(scope, waiting), context=Context())
        self._tasks.add(task)
        task.add_done_callback(ended)

    def _ended(self, scope: _ListScope) -> None:
        batch = self._batches[scope]
        batch.in_flight -= 1
        self._send(scope)
        if not batch.in_flight:
            del self._batches[scope]


async def _share(scope: _ListScope, waiting: Mapping[_Result, str]) -> None:
    """Send one list request for all `waiting` callers, and give each caller the objects with its label value.

    If the request fails, no caller gets a result from it.
    """
    with suppress(BackendError):
        objects, version = await _list(scope, set(waiting.values()))
        by_value = defaultdict[str, list[Object]](list)
        for obj in objects:
            by_value[labels_of(obj)[scope.label]].append(obj)
        for result, value in waiting.items():
            if not result.done():
                result.set_result((list(by_value[value]), version))


async def _list(scope: _ListScope, values: Collection[str]) -> Listed:
    listed = ",".join(sorted(values))
    labels = f"{scope.label}={listed}" if len(values) == 1 else f"{scope.label} in ({listed})"
    return await scope.api.list(scope.kind, scope.namespace, labels=labels)
