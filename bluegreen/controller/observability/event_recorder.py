"""Records Kubernetes Events on Rollout objects: `kubectl describe` shows them, and people's triggers wait for them.

An ordinary release makes six, those of Argo's controller in its order, and so do triggers and tests find them.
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
from bluegreen.controller.runtime.lru_dict import LruDict
from bluegreen.controller.status.parser import format_time
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")

EVENT: Final = Kind("v1", "Event", "events")
COMPONENT: Final = "bluegreen-controller"
AT_ONCE = 50
EVERY_S = 1.0
"""The rate limit for Events, beside that for releases. One after the other they take half the processor time that they
would at even intervals, here and in the API server."""
QUEUED_MAX: Final = 20_000
"""So many Events wait to be written at most, those of 3,000 releases; further ones are dropped."""
KEPT_MAX: Final = 4000
"""The counts of so many Events are kept."""
REPEAT_S: Final = 60.0
"""The same Event is updated this often at most."""
RETRY_S = 5.0
OLD_S = 600.0
"""A failed write is tried again at this interval, until the Event is this old."""
COMPLAIN_S: Final = 600.0
"""How often the log says that Events cannot be written."""
FLUSH_S: Final = 2.0
"""When the controller ends, so long it may take to write what waits."""
MESSAGE_MAX: Final = 1024


@define(eq=False)
class _QueuedEvent:
    """An Event with the object that it belongs to, and how often it has happened."""

    name: str
    about: Mapping[str, Any]
    event: RolloutEvent
    first: datetime
    last: datetime
    count: int = 0
    created: bool = False
    """Whether the server has it."""
    due_s: float = 0.0
    queued_at_s: float = 0.0


class EventRecorder:
    """Writes Events in the background, for as long as its block lasts. No release waits for it, or fails with it.

    `api` is a connection of its own: Events must not use up the rate limit of releases, and are written even after
    another controller has taken the lead.
    """

    def __init__(self, api: Api) -> None:
        self._api = api
        self._entries: LruDict[str, _QueuedEvent] = LruDict(KEPT_MAX)
        self._queue: dict[str, _QueuedEvent] = {}
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._complained_s = -math.inf
        self._ending = False

    async def __aenter__(self) -> Self:
        self._task = asyncio.create_task(self._write_queued(), name="event recorder")
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._task is not None  # it was entered
        self._ending = True
        self._wake.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(FLUSH_S):
                await self._task

    def record(self, declared: Object, event: RolloutEvent) -> None:
        """Queues an Event about this Rollout object. Returns at once."""
        now = datetime.now(UTC)
        now_s = asyncio.get_running_loop().time()
        name = _name(declared, event)
        entry = self._queue.get(name) or self._entries.get(name)
        entry = entry or _QueuedEvent(name, _involved_object(declared), event, now, now)
        if name not in self._queue:
            if len(self._queue) >= QUEUED_MAX:
                self._complain(f"more than {QUEUED_MAX} wait for the server")
                return
            self._queue[name] = entry
            entry.queued_at_s = now_s
        entry.event = event
        entry.last = now
        entry.count = entry.count + 1
        self._entries.keep(name, entry)
        self._wake.set()

    async def _write_queued(self) -> None:
        clock = asyncio.get_running_loop().time
        left = AT_ONCE
        refill_s = 0.0
        while self._queue or not self._ending:
            if not left and not self._ending:
                await asyncio.sleep(refill_s - clock())
            self._wake.clear()
            entry = self._next(clock())
            wait_s = entry.due_s - clock() if entry else math.inf
            if entry is None or (wait_s > 0 and not self._ending):
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._wake.wait(), wait_s if entry else None)
                continue
            if clock() >= refill_s:
                left = AT_ONCE
                refill_s = clock() + EVERY_S
            left = max(left - 1, 0)
            del self._queue[entry.name]
            await self._try(entry)

    def _next(self, now_s: float) -> _QueuedEvent | None:
        """The first one that is due, or else the one that will be first. Of a long queue that is mostly the head."""
        due = next((one for one in self._queue.values() if one.due_s <= now_s), None)
        return due or min(self._queue.values(), key=lambda one: one.due_s, default=None)

    async def _try(self, entry: _QueuedEvent) -> None:
        clock = asyncio.get_running_loop().time
        try:
            await self._write(entry)
            entry.due_s = clock() + REPEAT_S
        except Exception as error:  # whatever it was: the others are to be written
            if isinstance(error, NotFound) or "being terminated" in str(error):
                return  # its namespace is being deleted
            self._complain(str(error) or type(error).__name__)
            passes = isinstance(error, BackendError) and not error.permanent
            if passes and not self._ending and clock() - entry.queued_at_s < OLD_S:
                entry.due_s = clock() + RETRY_S
                self._queue.setdefault(entry.name, entry)

    async def _write(self, entry: _QueuedEvent) -> None:
        namespace = entry.about["namespace"]
        if entry.created:
            with suppress(NotFound):  # the server forgets Events after an hour
                await self._api.patch(EVENT, namespace, entry.name, _changes(entry))
                return
        try:
            await self._api.create(EVENT, namespace, _body(entry))
        except AlreadyExists:  # written before this process began: what a patch of nothing returns has its count
            before = await self._api.patch(EVENT, namespace, entry.name, {})
            entry.count += before.get("count") or 0
            entry.created = True
            await self._api.patch(EVENT, namespace, entry.name, _changes(entry))
        entry.created = True

    def _complain(self, why: str) -> None:
        now_s = asyncio.get_running_loop().time()
        if now_s - self._complained_s >= COMPLAIN_S:
            self._complained_s = now_s
            log.warning("Events are not written: %s", why)


def _name(declared: Object, event: RolloutEvent) -> str:
    """The Event's name, which is the same for the same Event in every process."""
    metadata = declared["metadata"]
    what = metadata["uid"], event.reason, event.about or event.message
    return f"{metadata['name'][:200].rstrip('-.')}.{sha256(repr(what).encode()).hexdigest()[:16]}"


def _involved_object(declared: Object) -> dict[str, Any]:
    metadata = declared["metadata"]
    return {
        "apiVersion": declared.get("apiVersion", ROLLOUT.version),
        "kind": declared.get("kind", ROLLOUT.name),
        "namespace": metadata["namespace"],
        "name": metadata["name"],
        "uid": metadata["uid"],
    }


def _changes(entry: _QueuedEvent) -> dict[str, Any]:
    message = entry.event.message
    return {
        "message": message if len(message) <= MESSAGE_MAX else f"{message[: MESSAGE_MAX - 1]}…",
        "count": entry.count,
        "lastTimestamp": format_time(entry.last),
    }


def _body(entry: _QueuedEvent) -> dict[str, Any]:
    return {
        "metadata": {"name": entry.name, "namespace": entry.about["namespace"]},
        "involvedObject": entry.about,
        "reason": entry.event.reason,
        "type": "Warning" if entry.event.warning else "Normal",
        "source": {"component": COMPONENT},
        "reportingComponent": COMPONENT,
        "firstTimestamp": format_time(entry.first),
        **_changes(entry),
    }
