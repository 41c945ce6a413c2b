"""Records Kubernetes Events on Rollout objects. `kubectl describe` shows them, and users' triggers wait for them.

A normal release creates the same six Events as Argo's controller, in the same order, so existing triggers and tests
keep working.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from hashlib import sha256
from types import TracebackType
from typing import Any, Final, Self

from attrs import define

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, Kind, Object
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.status.parser import format_time
from bluegreen.core.caches import LruDict
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")

EVENT: Final = Kind("v1", "Event", "events")
COMPONENT: Final = "bluegreen-controller"
QUEUED_MAX: Final = 20_000
"""The maximum number of queued Events, unless there are many rollouts. Further Events are dropped."""
PER_RELEASE: Final = 10
"""The number of Events that the queue has room for per rollout, so that all rollouts can be released at once."""
KEPT_MAX: Final = 4000
"""The number of Events whose counts are kept in memory, besides two for each rollout."""
REPEAT_S: Final = 60.0
"""The minimum time between two updates of the same Event, in seconds."""
RETRY_S = 5.0
"""Seconds before a failed write is retried."""
PAUSE_S: Final = 0.02
"""Seconds before the next Event after any failure, because a server that is down refuses requests at once."""
OLD_S = 600.0
"""Seconds after which a queued Event is no longer retried."""
WARN_EVERY_S: Final = 600.0
"""The minimum time between two warnings that Events cannot be written, in seconds."""
FLUSH_S: Final = 2.0
"""The time allowed for writing queued Events at shutdown, in seconds."""
MESSAGE_MAX: Final = 1024
"""The maximum length of an Event's message, in characters."""


@define(eq=False)
class _QueuedEvent:
    """An Event, the object that it belongs to, and the number of times that it has occurred."""

    name: str
    involved_object: Mapping[str, Any]
    event: RolloutEvent
    first: datetime
    last: datetime
    count: int = 0
    created: bool = False
    """True if the Event exists in the API server."""
    due_s: float = 0.0
    queued_at_s: float = 0.0


class EventRecorder:
    """Writes Kubernetes Events in the background during its `async with` block, so they never delay or fail a release.

    `api` should not be the API connection that releases use, for two reasons. Events must not use up that connection's
    rate limit. And queued Events must still be written after this controller has lost the leader election.
    """

    def __init__(self, api: Api) -> None:
        self._api = api
        self._entries: LruDict[str, _QueuedEvent] = LruDict(KEPT_MAX, per_rollout=2)
        self._queue: dict[str, _QueuedEvent] = {}
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._warned_at_s = -math.inf
        self._closing = False

    async def __aenter__(self) -> Self:
        self._task = asyncio.create_task(self._write_queued(), name="event recorder")
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._task is not None  # set by `__aenter__`
        self._closing = True
        self._wake.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(FLUSH_S):
                await self._task

    def record(self, declared: Object, event: RolloutEvent) -> None:
        """Queue an Event for this Rollout object. Never blocks."""
        now = datetime.now(UTC)
        now_s = asyncio.get_running_loop().time()
        name = _event_name(declared, event)
        entry = self._queue.get(name) or self._entries.get(name)
        entry = entry or _QueuedEvent(name, _involved_object(declared), event, now, now)
        if name not in self._queue:
            if len(self._queue) >= max(QUEUED_MAX, PER_RELEASE * LruDict.rollouts):
                self._warn(f"{len(self._queue)} Events are already waiting to be written, so new ones are dropped")
                return
            self._queue[name] = entry
            entry.queued_at_s = now_s
        entry.event = event
        entry.last = now
        entry.count = entry.count + 1
        self._entries.keep(name, entry)
        self._wake.set()

    async def _write_queued(self) -> None:
        """Write one Event at a time. That keeps their order, and slows down when the API server is busy."""
        clock = asyncio.get_running_loop().time
        while self._queue or not self._closing:
            self._wake.clear()
            entry = self._next_entry(clock())
            wait_s = entry.due_s - clock() if entry else math.inf
            if entry is None or (wait_s > 0 and not self._closing):
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._wake.wait(), wait_s if entry else None)
                continue
            del self._queue[entry.name]
            await self._try_write(entry)

    def _next_entry(self, now_s: float) -> _QueuedEvent | None:
        """Return the next queued Event to write: the first one that is due, or else the one that is due soonest."""
        due = next((entry for entry in self._queue.values() if entry.due_s <= now_s), None)
        return due or min(self._queue.values(), key=lambda entry: entry.due_s, default=None)

    async def _try_write(self, entry: _QueuedEvent) -> None:
        clock = asyncio.get_running_loop().time
        try:
            await self._write(entry)
            entry.due_s = clock() + REPEAT_S
        except Exception as error:  # no error may stop the remaining Events
            await asyncio.sleep(0 if self._closing else PAUSE_S)
            if isinstance(error, NotFound) or "being terminated" in str(error):
                return  # its namespace is being deleted
            self._warn(str(error) or type(error).__name__)
            transient = isinstance(error, BackendError) and not error.permanent
            if transient and not self._closing and clock() - entry.queued_at_s < OLD_S:
                entry.due_s = clock() + RETRY_S
                self._queue.setdefault(entry.name, entry)

    async def _write(self, entry: _QueuedEvent) -> None:
        namespace = entry.involved_object["namespace"]
        if entry.created:
            with suppress(NotFound):  # the API server deletes Events after an hour
                await self._api.patch(EVENT, namespace, entry.name, _mutable_fields(entry))
                return
        try:
            await self._api.create(EVENT, namespace, _body(entry))
        except AlreadyExists:  # an earlier process created it; an empty patch returns its count
            before = await self._api.patch(EVENT, namespace, entry.name, {})
            entry.count += before.get("count") or 0
            entry.created = True
            await self._api.patch(EVENT, namespace, entry.name, _mutable_fields(entry))
        entry.created = True

    def _warn(self, reason: str) -> None:
        now_s = asyncio.get_running_loop().time()
        if now_s - self._warned_at_s >= WARN_EVERY_S:
            self._warned_at_s = now_s
            log.warning("cannot write Kubernetes Events (releases are not affected): %s", reason)


def _event_name(declared: Object, event: RolloutEvent) -> str:
    """Return the name of the Event object. Every process derives the same name for the same Event."""
    metadata = declared["metadata"]
    identity = metadata["uid"], event.reason, event.about or event.message
    return f"{metadata['name'][:200].rstrip('-.')}.{sha256(repr(identity).encode()).hexdigest()[:16]}"


def _involved_object(declared: Object) -> dict[str, Any]:
    metadata = declared["metadata"]
    return {
        "apiVersion": declared.get("apiVersion", ROLLOUT.version),
        "kind": declared.get("kind", ROLLOUT.name),
        "namespace": metadata["namespace"],
        "name": metadata["name"],
        "uid": metadata["uid"],
    }


def _mutable_fields(entry: _QueuedEvent) -> dict[str, Any]:
    message = entry.event.message
    return {
        "message": message if len(message) <= MESSAGE_MAX else f"{message[: MESSAGE_MAX - 1]}…",
        "count": entry.count,
        "lastTimestamp": format_time(entry.last),
    }


def _body(entry: _QueuedEvent) -> dict[str, Any]:
    return {
        "metadata": {"name": entry.name, "namespace": entry.involved_object["namespace"]},
        "involvedObject": entry.involved_object,
        "reason": entry.event.reason,
        "type": "Warning" if entry.event.warning else "Normal",
        "source": {"component": COMPONENT},
        "reportingComponent": COMPONENT,
        "firstTimestamp": format_time(entry.first),
        **_mutable_fields(entry),
    }
