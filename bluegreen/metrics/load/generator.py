"""Sends requests on schedule and counts their results.

This module may depend only on the standard library, so that the load generator's process starts quickly.
"""

from __future__ import annotations

import asyncio
import random
import socket
import ssl
from collections import Counter
from itertools import accumulate
from typing import TYPE_CHECKING, NamedTuple

from bluegreen.metrics.load.histogram import Histogram
from bluegreen.metrics.load.http1 import HttpConnection, MalformedResponse, TargetedRequest

if TYPE_CHECKING:
    from bluegreen.core.spec import JSON


class LoadSchedule(NamedTuple):
    """The requests that a load test sends, and their timing.

    A test can mix several kinds of request, such as different URL paths. For kind `i`, `weights[i]` is its relative
    share of the traffic, and `targets[i]` holds one ready-made request for each server address.
    """

    rate: float
    requests: int
    duration_s: float
    connections: int
    timeout_s: float
    seed: int | None
    weights: list[float]
    targets: list[list[TargetedRequest]]


class LoadGenerator:
    """Runs one load test.

    Latency is measured from when a request was due, not from when a connection became free. A stalled server therefore
    cannot hide its delay (coordinated omission). If the generator itself falls behind schedule, the server is not
    blamed: latency is measured from when the request was queued, and the generator's delay is reported separately.

    The timeout starts when a request is sent. A request that waits longer than the timeout for a free connection is
    not sent, and counts as an error.
    """

    def __init__(self, schedule: LoadSchedule) -> None:
        self._schedule = schedule
        secure = any(request.tls for targets in schedule.targets for request in targets)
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
        """Send all requests, wait until each has a response or has timed out, and return the result."""
        loop = asyncio.get_running_loop()
        tasks = min(self._schedule.connections, self._schedule.requests)
        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(tasks):
                    group.create_task(self._send_due_requests(loop))
                await asyncio.sleep(0)  # let every task start waiting for a request
                self._began = self._ended = loop.time()
                await self._pace(loop)
                for _ in range(tasks):
                    self._due.put_nowait(None)
        finally:
            for connection in self._idle:
                connection.close()
        return self._result()

    async def _pace(self, loop: asyncio.AbstractEventLoop) -> None:
        """Queue each request at the time when it is due."""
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

    async def _send_due_requests(self, loop: asyncio.AbstractEventLoop) -> None:
        """Send queued requests one at a time. One such task runs for each allowed connection."""
        while (queued := await self._due.get()) is not None:
            due, request = queued
            error = "unsent"
            if loop.time() - due <= self._schedule.timeout_s:
                error = await self._send(request)
            self._ended = loop.time()
            if error:
                self._errors[error] += 1
            if error in _WITH_LATENCY:
                self._latencies.add((self._ended - due) * 1e6)

    async def _send(self, request: TargetedRequest) -> str:
        """Send a request and read the whole response. Return the kind of error, or an empty string if there is none."""
        self._busy += 1
        try:
            async with asyncio.timeout(self._schedule.timeout_s):
                connection = self._idle_connection(request) or await HttpConnection.connect(request, self._tls)
                status = await connection.send(request)
        except (OSError, MalformedResponse) as error:
            return _error_kind(error)
        finally:
            self._busy -= 1
        if connection.usable:
            self._idle.append(connection)
        self._statuses[str(status)] += 1
        self._succeeded += request.succeeded(status)
        return ""

    def _idle_connection(self, request: TargetedRequest) -> HttpConnection | None:
        """Return an idle connection to the request's host and port, or None if there is none.

        The most recently used connection is preferred, so that few connections stay in use. If there is none and the
        connection limit is reached, an idle connection to another host is closed to make room for a new one.
        """
        for index in range(len(self._idle) - 1, -1, -1):
            if self._idle[index].place == (request.host, request.port):
                connection = self._idle.pop(index)
                if connection.usable:
                    return connection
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
"""The results that count towards latency: a response, or a full timeout. A fast refusal would distort it."""


def _error_kind(error: OSError | MalformedResponse) -> str:
    """Return the category of a failed request's error. The load test's result counts errors by category."""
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
