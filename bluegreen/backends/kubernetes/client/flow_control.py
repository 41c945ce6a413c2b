"""How often, and how many at once, a connection asks the API server: as much as that answers promptly, and what cannot
wait first.

The server shares its time out by itself (API Priority and Fairness), and refuses with 429 what is too much for it. Here
the calls in flight are bounded. The bound grows while answers are prompt, and shrinks when they are slow or refused.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import IntEnum
from math import inf
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import LEASE, SERVICE
from bluegreen.backends.kubernetes.client.request_info import ApiRequest

LEAST = 4
FIRST = 16
MOST = 64
"""The bound of calls in flight: the smallest, the one that a connection begins with, and the largest."""
SLOW_S: Final = 1.0
"""An answer that takes longer says that the server has too much to do. Mostly it takes milliseconds."""
SHRINKS: Final = 0.7
READS: Final = frozenset({"get", "list", "watch"})
TRAFFIC_GROUPS: Final = frozenset({"networking.istio.io", "gateway.networking.k8s.io"})
_urgent: ContextVar[bool] = ContextVar("urgent", default=False)


class Rank(IntEnum):
    """What goes first when calls have to wait."""

    URGENT = 0
    """The Lease, what moves traffic, and all that an abort needs."""
    WRITE = 1
    READ = 2


def rank_of(ask: ApiRequest) -> Rank:
    """The rank of a request."""
    if _urgent.get() or ask.kind is LEASE:
        return Rank.URGENT
    if ask.verb in READS:
        return Rank.READ
    return Rank.URGENT if ask.kind is SERVICE or ask.kind.group in TRAFFIC_GROUPS else Rank.WRITE


def is_urgent() -> bool:
    """Whether the calls of this task go first."""
    return _urgent.get()


@contextmanager
def urgent(wanted: bool = True) -> Iterator[None]:
    """All calls of this block, and of the tasks that it starts, go first."""
    before = _urgent.set(wanted)
    try:
        yield
    finally:
        _urgent.reset(before)


class FlowControl:
    """Bounds the calls in flight of one connection. `enter` before a call, and `leave` after it, whatever became of
    it."""

    def __init__(self) -> None:
        self.bound = float(FIRST)
        self.in_flight = 0
        self._waiting = tuple(deque[asyncio.Future[None]]() for _ in Rank)
        self._paused_until_s = self._shrunk_at_s = -inf

    async def enter(self, rank: Rank) -> None:
        """Returns when the call may be sent."""
        if self._has_room(rank) and not any(self._waiting[: rank + 1]):
            self.in_flight += 1
            return
        turn = asyncio.get_running_loop().create_future()
        self._waiting[rank].append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if turn.done() and not turn.cancelled():  # its turn came at the same moment
                self.in_flight -= 1
                self._let_in()
            raise

    def leave(self, took_s: float) -> None:
        """The call is over, after so many seconds."""
        if took_s > SLOW_S:
            self._shrink()
        elif self.in_flight >= int(self.bound):
            self.bound = min(self.bound + 1 / self.bound, MOST)
        self.in_flight -= 1
        self._let_in()

    def refused(self, retry_after_s: float) -> None:
        """The server has too much to do, and wants to be left alone for so long. What is urgent is sent even so."""
        loop = asyncio.get_running_loop()
        self._shrink()
        self._paused_until_s = max(self._paused_until_s, loop.time() + retry_after_s)
        loop.call_at(self._paused_until_s, self._let_in)

    def _shrink(self) -> None:
        """At most once in the time that a slow answer takes: calls that were in flight together tell the same."""
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._shrunk_at_s + SLOW_S:
            self.bound = max(self.bound * SHRINKS, LEAST)
            self._shrunk_at_s = now_s

    def _has_room(self, rank: Rank) -> bool:
        paused = rank is not Rank.URGENT and asyncio.get_running_loop().time() < self._paused_until_s
        return self.in_flight < int(self.bound) and not paused

    def _let_in(self) -> None:
        for rank in Rank:
            waiting = self._waiting[rank]
            while waiting and self._has_room(rank):
                if not (turn := waiting.popleft()).done():
                    self.in_flight += 1
                    turn.set_result(None)


class RateLimiter:
    """A token bucket: `burst` calls at once, then `per_second`; first come, first served."""

    def __init__(self, per_second: float, burst: int) -> None:
        self._each_s = 1 / per_second
        self._burst_s = burst / per_second
        self._queue = asyncio.Lock()
        self._full_at = 0.0
        """When the bucket will be full again, on the loop's clock: what was taken is still to come."""

    async def acquire(self) -> None:
        """Returns when the next call may be made: without a pause while fewer were made than are allowed."""
        loop = asyncio.get_running_loop()
        async with self._queue:
            if (wait_s := self._full_at + self._each_s - self._burst_s - loop.time()) > 0:
                await asyncio.sleep(wait_s)
            self._full_at = max(self._full_at, loop.time()) + self._each_s
