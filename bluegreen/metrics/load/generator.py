"""Sending requests when they are due, and counting what becomes of each.

It imports the standard library alone: `sender` says why.
"""

from __future__ import annotations

import asyncio
import random
import socket
import ssl
from collections import Counter
from itertools import accumulate
from typing import TYPE_CHECKING, NamedTuple

from bluegreen.io.http1 import HttpConnection, MalformedResponse, TargetedRequest
from bluegreen.metrics.load.histogram import Histogram

if TYPE_CHECKING:
    from bluegreen.core.spec import JSON


class LoadSchedule(NamedTuple):
    """What is sent, and when. `targets` has a list for each of the `weights`: one kind of request at each place."""

    rate: float
    requests: int
    duration_s: float
    connections: int
    timeout_s: float
    seed: int | None
    weights: list[float]
    targets: list[list[TargetedRequest]]


class LoadGenerator:
    """One load, while it runs.

    Latency counts from the moment a request was due, not from when a connection was free for it: a server that stalls
    cannot hide it by keeping us waiting (coordinated omission). Where this process itself was late, it counts from when
    it came to the request, and how late that was is a figure of its own. The timeout counts from when a request was
    sent; one that no connection was free for in as long a time is not sent any more, and counts as an error.
    """

    def __init__(self, schedule: LoadSchedule) -> None:
        self._schedule = schedule
        secure = any(one.tls for targets in schedule.targets for one in targets)
        self._tls = ssl.create_default_context() if secure else None
        self._due: asyncio.Queue[tuple[float, TargetedRequest] | None] = asyncio.Queue()
        self._idle: list[HttpConnection] = []
        self._busy = 0
        self._latencies = Histogram()
        self._late = Histogram()
        self._statuses: Counter[str] = Counter()
        self._errors: Counter[str] = Counter()
        self._succeeded = 0
        self._began = self._ended = 0.0

    async def run(self) -> JSON:
        """Sends everything, waits for the last answer or its timeout, and gives the result."""
        loop = asyncio.get_running_loop()
        tasks = min(self._schedule.connections, self._schedule.requests)
        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(tasks):
                    group.create_task(self._send_what_is_due(loop))
                await asyncio.sleep(0)  # until all of them wait for a request
                self._began = self._ended = loop.time()
                await self._pace(loop)
                for _ in range(tasks):
                    self._due.put_nowait(None)
        finally:
            for connection in self._idle:
                connection.close()
        return self._result()

    async def _pace(self, loop: asyncio.AbstractEventLoop) -> None:
        """Hands each request over at the moment it is due."""
        schedule = self._schedule
        choice = random.Random(self._schedule.seed)
        weights = list(accumulate(schedule.weights))
        for number in range(schedule.requests):
            targets = choice.choices(schedule.targets, cum_weights=weights)[0]
            due = self._began + number / schedule.rate
            if (early_s := due - loop.time()) > 0:
                await asyncio.sleep(early_s)
            now = loop.time()
            self._late.add((now - due) * 1e6)
            self._due.put_nowait((now, targets[number % len(targets)]))

    async def _send_what_is_due(self, loop: asyncio.AbstractEventLoop) -> None:
        """One at a time; as many tasks do this as there may be connections."""
        while (request := await self._due.get()) is not None:
            due, one = request
            error = "unsent"
            if loop.time() - due <= self._schedule.timeout_s:
                error = await self._send(one)
            self._ended = loop.time()
            if error:
                self._errors[error] += 1
            if error in _WITH_LATENCY:
                self._latencies.add((self._ended - due) * 1e6)

    async def _send(self, one: TargetedRequest) -> str:
        """Sends it and reads the answer to its end. Empty, or what kind of error it ended in."""
        self._busy += 1
        try:
            async with asyncio.timeout(self._schedule.timeout_s):
                connection = self._idle_connection(one) or await HttpConnection.to(one, self._tls)
                status = await connection.ask(one)
        except (OSError, MalformedResponse) as error:
            return _error_kind(error)
        finally:
            self._busy -= 1
        if connection.usable:
            self._idle.append(connection)
        self._statuses[str(status)] += 1
        self._succeeded += one.succeeded(status)
        return ""

    def _idle_connection(self, one: TargetedRequest) -> HttpConnection | None:
        """The connection to this place that was used last, so that no more are opened than are needed; else room for
        another one."""
        for index in range(len(self._idle) - 1, -1, -1):
            if self._idle[index].place == (one.host, one.port):
                found = self._idle.pop(index)
                if found.usable:
                    return found
        if len(self._idle) + self._busy > self._schedule.connections:
            self._idle.pop(0).close()
        return None

    def _result(self) -> JSON:
        count = self._schedule.requests
        latencies = self._latencies
        took_s = max(self._ended - self._began, self._schedule.duration_s)
        return {
            "count": count,
            "rps": sum(self._statuses.values()) / took_s,
            "success": self._succeeded / count,
            "statuses": dict(sorted(self._statuses.items())),
            "p50": latencies.quantile_ms(0.5),
            "p90": latencies.quantile_ms(0.9),
            "p99": latencies.quantile_ms(0.99),
            "p999": latencies.quantile_ms(0.999),
            "max": latencies.max_ms,
            "late": self._late.quantile_ms(0.99),
            "errors": dict(sorted(self._errors.items())),
        }


_WITH_LATENCY = ("", "timeout", "unsent")
"""What has a latency: an answer, and the lack of one for the whole timeout. A refusal is quick, and says nothing."""


def _error_kind(error: OSError | MalformedResponse) -> str:
    """A word for what went wrong."""
    match error:
        case TimeoutError():
            return "timeout"
        case ConnectionRefusedError():
            return "refused"
        case ConnectionError():
            return "reset"
        case socket.gaierror():
            return "dns"
        case ssl.SSLError():
            return "tls"
        case OSError():
            return "unreachable"
        case MalformedResponse():
            return "invalid"
