"""A work queue of keys to reconcile, with deduplication, delays, backoff, a rate limit per key, and fairness."""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import AsyncGenerator, Hashable
from contextlib import asynccontextmanager
from itertools import filterfalse, islice
from math import inf
from typing import Final

from attrs import frozen

from bluegreen.core.units import backoff_s
from bluegreen.engine.act import TIMER_S

RATE_LIMIT: Final = 20
"""The maximum number of times per second that one key is handed out, so that it cannot starve other keys.

This is also the burst size. After a burst, the key waits for its next slot rather than for the rest of the second.
"""
BEHIND_S: Final = 0.1
"""The queue is behind if a key has been due for more than this many seconds."""
DEFER_S: Final = 2.0
"""Seconds by which `defer` delays a key, so that one reconcile handles many changes."""
YIELD_S: Final = 10.0
"""Seconds for which low-priority work yields to other work."""
STUCK_S: Final = 3.0
"""Seconds after which a key no longer counts as occupying a worker. It is then most likely waiting for a slow write."""
INTERRUPT_S: Final = 0.5
"""Seconds that interrupted work still has to finish, which is enough unless it waits for a slow request."""
FIRST_BACKOFF_S = 0.1
"""The backoff after the first failure, in seconds. It doubles with each consecutive failure."""
LAST_BACKOFF_S = 30.0
"""The maximum backoff, in seconds."""


@frozen
class WorkTiming:
    """The timing of one processed key, in seconds.

    `waited_s` is how long the key was due before it was taken, and `took_s` is how long the work took. `again_s` is the
    delay until the key is due again, or None if it was not requeued.
    """

    waited_s: float
    took_s: float
    again_s: float | None


class WorkQueue[K: Hashable]:
    """A queue in which each key has a due time. The key that has been due the longest is taken first.

    Urgent keys go before all others. A key is never handed out twice at the same time. After `take` has returned a key,
    always call `done` for it, even after an error. Times come from the running event loop.
    """

    def __init__(self) -> None:
        self._due: dict[K, float] = {}
        self._heap: list[tuple[float, int, K]] = []
        self._number = 0
        self._in_progress: dict[K, tuple[float, float]] = {}
        """For each key that is being processed: the time at which it was due, and the time at which it was taken."""
        self._urgent: dict[K, None] = {}
        """The urgent keys, in the order in which they are taken."""
        self._taken_as_urgent = set[K]()
        self._deferred: dict[K, float] = {}
        """The time from which each deferred key may be taken if no other is due, earliest first."""
        self._limits: dict[K, asyncio.Timeout] = {}
        """For each key in an `interruptible` block: the timeout that interrupts it."""
        self._failures: dict[K, int] = {}
        self._refilled_at: dict[K, float] = {}
        """The time at which each key's rate limit allows a full burst again."""
        self._changed = asyncio.Event()

    def __len__(self) -> int:
        """Return the number of queued keys, including those that are not due yet."""
        return len(self._due)

    def due(self) -> int:
        """Return the number of keys that are due and waiting to be taken."""
        now = asyncio.get_running_loop().time()
        return sum(at <= now and key not in self._in_progress for key, at in self._due.items())

    def is_behind(self) -> bool:
        """Return True if the workers are not keeping up: a due key has waited for more than `BEHIND_S` seconds."""
        while self._heap and self._due.get(self._heap[0][2]) != self._heap[0][0]:
            heapq.heappop(self._heap)  # a stale entry: the key was taken, or rescheduled to an earlier time
        return bool(self._heap) and self._heap[0][0] < asyncio.get_running_loop().time() - BEHIND_S

    def in_hand_s(self) -> list[float]:
        """Return, for each key that a worker is processing now, the seconds since the worker took it."""
        now = asyncio.get_running_loop().time()
        return [now - since for _, since in self._in_progress.values()]

    def is_out(self, key: K) -> bool:
        """Return True if the key has been taken and `done` has not been called for it yet."""
        return key in self._in_progress

    def add(self, key: K, after_s: float = 0.0, *, urgent: bool = False) -> None:
        """Schedule the key in `after_s` seconds, unless it is already due earlier. An urgent key is taken first."""
        if urgent:
            self._urgent[key] = None
            self._changed.set()
        at = asyncio.get_running_loop().time() + after_s
        if key in self._refilled_at:
            at = max(at, self._refilled_at[key] - (RATE_LIMIT - 1) / RATE_LIMIT)
        if at < self._due.get(key, float("inf")):
            self._due[key] = at
            if key not in self._in_progress:
                self._push(key, at)

    def defer(self, key: K) -> None:
        """Schedule the key in `DEFER_S` seconds. It yields to all other keys until `YIELD_S` seconds have passed."""
        self._deferred.setdefault(key, asyncio.get_running_loop().time() + DEFER_S)
        self.add(key, YIELD_S)
        self._changed.set()

    @asynccontextmanager
    async def interruptible(self, key: K) -> AsyncGenerator[None]:
        """Process a key in this block, which `interrupt` can end early. The block then ends without an error."""
        limit = self._limits[key] = asyncio.timeout(None)
        try:
            async with limit:
                yield
        except TimeoutError:
            if not limit.expired():
                raise
        finally:
            del self._limits[key]

    def interrupt(self, key: K) -> None:
        """Cancel the work on a key soon and queue the key as urgent, unless that work is itself urgent."""
        limit = self._limits.get(key)
        if limit and limit.when() is None and key not in self._taken_as_urgent:
            limit.reschedule(asyncio.get_running_loop().time() + INTERRUPT_S)
            self.add(key, urgent=True)

    def drop(self, key: K) -> None:
        """Remove a key whose object no longer exists."""
        self._due.pop(key, None)
        self._urgent.pop(key, None)
        self._deferred.pop(key, None)
        self._failures.pop(key, None)
        self._refilled_at.pop(key, None)

    async def take(self, workers: int | None = None) -> K:
        """Wait until a key is due and one of `workers` is free, and return the key. None means no limit.

        Urgent keys have as many workers again in reserve.
        """
        while True:
            self._changed.clear()
            now = asyncio.get_running_loop().time()
            free_at = self._free_at(workers)
            wake_at = inf
            for key in self._urgent:
                if key not in self._in_progress and key in self._due:
                    at = max(self._due[key], self._free_at(workers and 2 * workers))
                    if at <= now:
                        return self._hand_out(key, now)
                    wake_at = min(wake_at, at)
            while self._heap and max(self._heap[0][0], free_at) <= now:
                at, _, key = heapq.heappop(self._heap)
                if self._due.get(key) == at and key not in self._in_progress:
                    return self._hand_out(key, now)
            wake_at = min(wake_at, max(self._heap[0][0], free_at) if self._heap else inf)
            if (deferred := next(filterfalse(self.is_out, self._deferred), None)) is not None:
                if (at := max(self._deferred[deferred], free_at)) <= now:
                    self._due[deferred] = now  # the time for which it has yielded is no sign of a backlog
                    return self._hand_out(deferred, now)
                wake_at = min(wake_at, at)
            wait_s = None if wake_at == inf else max(wake_at - now, TIMER_S)
            try:
                async with asyncio.timeout(wait_s):
                    await self._changed.wait()
            except TimeoutError:
                continue

    def done(self, key: K, again_s: float | None = None, *, failed: bool = False) -> WorkTiming:
        """Mark a key as processed. Return how long it waited, how long the work took, and when it is due again.

        `again_s` requeues the key after that many seconds. If `failed` is set, the key is requeued with exponential
        backoff, or after `again_s` if that is longer.
        """
        if failed:
            failures = self._failures[key] = self._failures.get(key, 0) + 1
            again_s = max(backoff_s(failures, FIRST_BACKOFF_S, LAST_BACKOFF_S), again_s or 0.0)
        else:
            self._failures.pop(key, None)
        if again_s is not None:
            self.add(key, again_s)
        due, since = self._in_progress.pop(key)
        self._taken_as_urgent.discard(key)
        self._changed.set()
        if key in self._due:
            self._push(key, self._due[key])
        return WorkTiming(since - due, asyncio.get_running_loop().time() - since, again_s)

    def _free_at(self, workers: int | None) -> float:
        """Return the time from which fewer than `workers` keys occupy a worker, if none is done before."""
        if workers is None or len(self._in_progress) < workers:
            return -inf
        _, since = next(islice(reversed(self._in_progress.values()), workers - 1, None))
        return since + STUCK_S

    def _hand_out(self, key: K, now: float) -> K:
        if key in self._urgent:
            del self._urgent[key]
            self._taken_as_urgent.add(key)
        self._deferred.pop(key, None)
        self._in_progress[key] = self._due.pop(key), now
        self._refilled_at[key] = max(self._refilled_at.get(key, now), now) + 1 / RATE_LIMIT
        return key

    def _push(self, key: K, at: float) -> None:
        self._number += 1
        heapq.heappush(self._heap, (at, self._number, key))
        self._changed.set()
