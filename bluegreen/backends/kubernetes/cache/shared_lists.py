"""One live list for many who ask at about the same time.

The API server answers a list with a selector by going through all objects of the namespace, and lets it wait for up to
100 ms after another one. So while one list is under way, those who ask in the same namespace gather, and the next one
has all their values in its selector. Each answer is of a list that was sent after it was asked for: it is live.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Collection, Mapping
from contextlib import suppress
from contextvars import Context
from typing import Final, TypeAlias

from attrs import define, field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.flow_control import is_urgent
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, labels_of
from bluegreen.errors import BackendError

VALUES_MAX: Final = 50
"""In one selector. With 63 characters each they are within the 4 KiB that proxies take for a URL."""
GATHER_S: Final = 0.25
"""Nobody waits longer for a list that is under way: that one may never be answered."""
Listed: TypeAlias = tuple[list[Object], str]
"""Objects, and the resourceVersion of their list."""
_Answer: TypeAlias = "asyncio.Future[Listed | None]"
"""None: the shared list has failed."""


@frozen
class _ListScope:
    """What lists must have in common to be one."""

    api: Api
    kind: Kind
    namespace: str
    label: str


@define
class _Gathering:
    """How many lists of a scope are under way, who waits for the next one with which value, and until when."""

    under_way: int = 0
    waiting: dict[_Answer, str] = field(factory=dict)
    timer: asyncio.TimerHandle | None = None


class SharedLists:
    """Those of one connection."""

    def __init__(self) -> None:
        self._gatherings: dict[_ListScope, _Gathering] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    async def labelled(self, api: Api, kind: Kind, namespace: str, label: str, value: str) -> Listed:
        """As `Api.list` with the selector `LABEL=VALUE`. What is urgent waits for nobody, and nobody gets an error
        that is another's."""
        scope = _ListScope(api, kind, namespace, label)
        if not api.live or is_urgent():
            return await _list(scope, [value])
        if scope in self._gatherings:
            return await self._join(scope, value) or await _list(scope, [value])
        self._gatherings[scope] = _Gathering(under_way=1)
        try:
            return await _list(scope, [value])
        finally:
            self._ended(scope)

    async def close(self) -> None:
        """Cancels the lists that are under way for others. Who has waited for one asks alone."""
        while self._tasks:
            for one in self._tasks:
                one.cancel()
            await asyncio.wait(self._tasks)

    def _join(self, scope: _ListScope, value: str) -> _Answer:
        loop = asyncio.get_running_loop()
        gathering = self._gatherings[scope]
        answer: _Answer = loop.create_future()
        gathering.waiting[answer] = value
        gathering.timer = gathering.timer or loop.call_later(GATHER_S, self._send, scope)
        if len(gathering.waiting) == VALUES_MAX:
            self._send(scope)
        return answer

    def _send(self, scope: _ListScope) -> None:
        """Sends a list for all who wait: in a task of its own, since each of them may stop waiting."""
        gathering = self._gatherings[scope]
        if gathering.timer:
            gathering.timer.cancel()
        waiting = {answer: value for answer, value in gathering.waiting.items() if not answer.done()}
        gathering.waiting = {}
        gathering.timer = None
        if not waiting:
            return

        def ended(task: asyncio.Task[None]) -> None:
            self._tasks.discard(task)
            for answer in waiting:
                if not answer.done():
                    answer.set_result(None)
            self._ended(scope)

        gathering.under_way += 1
        task = asyncio.create_task(_share(scope, waiting), context=Context())
        self._tasks.add(task)
        task.add_done_callback(ended)

    def _ended(self, scope: _ListScope) -> None:
        gathering = self._gatherings[scope]
        gathering.under_way -= 1
        self._send(scope)
        if not gathering.under_way:
            del self._gatherings[scope]


async def _share(scope: _ListScope, waiting: Mapping[_Answer, str]) -> None:
    """Gives each what has its value, and after a failure nothing."""
    with suppress(BackendError):
        found, version = await _list(scope, set(waiting.values()))
        by_value = defaultdict[str, list[Object]](list)
        for one in found:
            by_value[labels_of(one)[scope.label]].append(one)
        for answer, value in waiting.items():
            if not answer.done():
                answer.set_result((list(by_value[value]), version))


async def _list(scope: _ListScope, values: Collection[str]) -> Listed:
    listed = ",".join(sorted(values))
    labels = f"{scope.label}={listed}" if len(values) == 1 else f"{scope.label} in ({listed})"
    return await scope.api.list(scope.kind, scope.namespace, labels=labels)
