"""A load generator that runs in its own process: `python -m examples.demo.load URL`.

Connections are kept alive. Every second request is a POST, which clients and proxies do not retry silently. Every 0.1
seconds, a line of JSON reports the totals for each image that has responded. Times come from the monotonic clock. The
process exits on SIGTERM or when its parent exits.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
import time
from collections import defaultdict

import aiohttp

CONNECTIONS = 10
REQUESTS_PER_S = 200
REPORT_S = 0.1
TIMEOUT_S = 5.0
NO_RESPONSE = "no answer"


class Tally:
    """Counts the successful and failed responses of each image, and records its first and last response time."""

    def __init__(self) -> None:
        self._counts: dict[str, dict[str, float]] = defaultdict(lambda: {"ok": 0, "failed": 0, "first": 0, "last": 0})

    def add(self, image: str, *, ok: bool) -> None:
        """Record one response at the current time."""
        count = self._counts[image]
        now = time.monotonic()
        count["ok" if ok else "failed"] += 1
        count["first"] = count["first"] or now
        count["last"] = now

    def line(self) -> str:
        """Return the current totals as a line of JSON."""
        return json.dumps(self._counts)


async def send_request(session: aiohttp.ClientSession, url: str, number: int, tally: Tally) -> None:
    """Send one request and record its result."""
    try:
        async with session.request("POST" if number % 2 else "GET", url) as reply:
            tally.add((await reply.text()).strip() or NO_RESPONSE, ok=reply.status == 200)
    except aiohttp.ClientError, TimeoutError:
        tally.add(NO_RESPONSE, ok=False)


async def connection(url: str, tally: Tally, offset_s: float) -> None:
    """Send requests at a steady rate over one connection."""
    every_s = CONNECTIONS / REQUESTS_PER_S
    timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=1), timeout=timeout) as session:
        due = time.monotonic() + offset_s
        number = 0
        while True:
            await asyncio.sleep(max(due - time.monotonic(), 0))
            await send_request(session, url, number, tally)
            due = due + every_s
            number = number + 1


async def report(tally: Tally) -> None:
    """Print the totals periodically, until the parent process exits."""
    parent = os.getppid()
    while os.getppid() == parent:
        print(tally.line(), flush=True)
        await asyncio.sleep(REPORT_S)


async def main(url: str) -> None:
    """Send requests until stopped, and then print the final totals."""
    tally = Tally()
    every_s = 1 / REQUESTS_PER_S
    working = [asyncio.create_task(connection(url, tally, number * every_s)) for number in range(CONNECTIONS)]
    reporting = asyncio.create_task(report(tally))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, reporting.cancel)
    await asyncio.wait([reporting, *working], return_when=asyncio.FIRST_COMPLETED)
    for task in (reporting, *working):
        task.cancel()
    await asyncio.gather(*working, return_exceptions=True)
    print(tally.line(), flush=True)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
