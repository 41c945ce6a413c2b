"""The workqueue: keys that wait to be reconciled, each once however often it is added, with delays, back-off, a rate
limit for each key, and fairness."""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import Hashable
from typing import Final, Generic, TypeVar

from attrs import frozen

from bluegreen.engine.act import TIMER_S

K = TypeVar("K", bound=Hashable)

RATE_LIMIT: Final = 20
"""So often a second a key is given out at most, however often it is added: the others want to be reconciled too. It may
be so often at once, too; after that it waits for its next turn, never for the rest of the second."""
BEHIND_S: Final = 0.1
FIRST_BACKOFF_S = 0.05
LAST_BACKOFF_S = 30.0


@frozen
class WorkTiming:
    """How long a key had been due before it was taken, how long the work took, and in how many seconds the key is due
    again, if that is known."""

    waited_s: float
    took_s: float
    again_s: float | None


class WorkQueue(Generic[K]):
    """A queue with a time for each key. The key that has been due longest is next, and no key is given out twice at the
    same time.

    What is urgent goes first. Times are those of the running loop. `take` gives a key out, and `done` has to be called
    for it, whatever happened.
    """

    def __init__(self) -> None:
        self._due: dict[K, float] = {}
        self._heap: list[tuple[float, int, K]] = []
        self._number = 0
        self._in_hand: dict[K, tuple[float, float]] = {}
        """Of each key that is out: since when it was due, and since when it is out."""
        self._urgent: dict[K, None] = {}
        """Keys that go first, in this order."""
        self._failures: dict[K, int] = {}
        self._rested: dict[K, float] = {}
        """When each key will have all its turns again."""
        self._changed = asyncio.Event()

    def __len__(self) -> int:
        """How many keys wait, those with a delay included."""
        return len(self._due)

    def due(self) -> int:
        """How many keys are due and wait to be taken."""
        now = asyncio.get_running_loop().time()
        return sum(at <= now and key not in self._in_hand for key, at in self._due.items())

    def is_behind(self) -> bool:
        """Whether a key has been due for longer than `BEHIND_S`, and waits to be taken."""
        while self._heap and self._due.get(self._heap[0][2]) != self._heap[0][0]:
            heapq.heappop(self._heap)  # it was taken, or made due earlier
        return bool(self._heap) and self._heap[0][0] < asyncio.get_running_loop().time() - BEHIND_S

    def in_hand_s(self) -> list[float]:
        """For how long each key has been out."""
        now = asyncio.get_running_loop().time()
        return [now - since for _, since in self._in_hand.values()]

    def is_out(self, key: K) -> bool:
        """Whether it was taken, and is not done yet."""
        return key in self._in_hand

    def add(self, key: K, after_s: float = 0.0, *, urgent: bool = False) -> None:
        """Makes the key due after so many seconds, unless it is due earlier already. An urgent one goes first."""
        if urgent:
            self._urgent[key] = None
        at = asyncio.get_running_loop().time() + after_s
        if key in self._rested:
            at = max(at, self._rested[key] - (RATE_LIMIT - 1) / RATE_LIMIT)
        if at < self._due.get(key, float("inf")):
            self._due[key] = at
            if key not in self._in_hand:
                self._push(key, at)

    def drop(self, key: K) -> None:
        """Forgets a key whose object is gone."""
        self._due.pop(key, None)
        self._urgent.pop(key, None)
        self._failures.pop(key, None)
        self._rested.pop(key, None)

    async def take(self) -> K:
        """Waits for the next key that is due."""
        while True:
            self._changed.clear()
            now = asyncio.get_running_loop().time()
            for key in self._urgent:
                if key not in self._in_hand and self._due.get(key, now + 1) <= now:
                    return self._give_out(key, now)
            while self._heap and self._heap[0][0] <= now:
                at, _, key = heapq.heappop(self._heap)
                if self._due.get(key) == at and key not in self._in_hand:
                    return self._give_out(key, now)
            wait_s = max(self._heap[0][0] - now, TIMER_S) if self._heap else None
            try:
                async with asyncio.timeout(wait_s):
                    await self._changed.wait()
            except TimeoutError:
                continue

    def done(self, key: K, again_s: float | None = None, *, failed: bool = False) -> WorkTiming:
        """Takes a key back. `again_s` requeues it after so many seconds. After a failure a growing back-off does, if
        that is longer."""
        if failed:
            times = self._failures[key] = self._failures.get(key, 0) + 1
            again_s = max(min(FIRST_BACKOFF_S * 2 ** min(times, 20), LAST_BACKOFF_S), again_s or 0.0)
        else:
            self._failures.pop(key, None)
        if again_s is not None:
            self.add(key, again_s)
        due, since = self._in_hand.pop(key)
        if key in self._due:
            self._push(key, self._due[key])
        return WorkTiming(since - due, asyncio.get_running_loop().time() - since, again_s)

    def _give_out(self, key: K, now: float) -> K:
        self._urgent.pop(key, None)
        self._in_hand[key] = self._due.pop(key), now
        self._rested[key] = max(self._rested.get(key, now), now) + 1 / RATE_LIMIT
        return key

    def _push(self, key: K, at: float) -> None:
        self._number += 1
        heapq.heappush(self._heap, (at, self._number, key))
        self._changed.set()
