"""Benchmark the accuracy of the `load` provider: against wrk, and against known delays at 5,000 requests per second."""

from __future__ import annotations

import asyncio
import os
import re
import resource
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from bluegreen.metrics import Context
from bluegreen.metrics.load import Load

RATE = 5000
DURATION_S = 10
CONNECTIONS = 200
DELAY_MS = 5.0
SLOW_MS = 50.0
SLOW_SHARE = 0.02
"""The share of responses that take 50 ms instead of 5 ms. With one in fifty, the true 99th percentile is 50 ms."""
WRK_S = 3
WRK_ROUNDS = 5
_SERVER = """
import asyncio, sys
delay, slow, every = (float(argument) for argument in sys.argv[1:4])
loop, count = None, 0
ANSWER = b"HTTP/1.1 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\nok"

class Server(asyncio.Protocol):
    def connection_made(self, transport):
        self.transport = transport
    def data_received(self, data):
        global count
        for _ in range(data.count(b"\\r\\n\\r\\n")):
            count += 1
            held = slow if every and count % every == 0 else delay
            if held:
                loop.call_later(held, self.transport.write, ANSWER)
            else:
                self.transport.write(ANSWER)

async def main():
    global loop
    loop = asyncio.get_running_loop()
    server = await loop.create_server(Server, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()

asyncio.run(main())
"""


def _pin(pid: int, core: int) -> None:
    cores = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(pid, {cores[core % len(cores)]})


def _quantile(values: Sequence[float], share: float) -> float:
    return sorted(values)[min(int(len(values) * share), len(values) - 1)]


async def _bare(port: int, count: int) -> tuple[float, float]:
    """Return the server's own p50 and p99 latency in ms, from sequential requests on one plain connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    took: list[float] = []
    for _ in range(count):
        began = time.perf_counter()
        writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        await reader.readuntil(b"ok")
        took.append((time.perf_counter() - began) * 1000)
    writer.close()
    return _quantile(took, 0.5), _quantile(took, 0.99)


async def _loaded(port: int, rate: float, duration_s: float, connections: int) -> dict[str, Any]:
    load = Load(Context("shop", preview="shop", services={"shop": f"http://127.0.0.1:{port}"}))
    result: dict[str, Any] = await load.measure({"rate": rate, "duration": duration_s, "connections": connections})
    return result


@contextmanager
def _server(delay_ms: float, slow_ms: float = 0, every: int = 0) -> Iterator[tuple[int, int]]:
    """Start a test server and yield its port and pid. It responds after `delay_ms`, or `slow_ms` once in `every`."""
    arguments = [str(delay_ms / 1000), str(slow_ms / 1000), str(every)]
    server = subprocess.Popen([sys.executable, "-c", _SERVER, *arguments], stdout=subprocess.PIPE, text=True)
    try:
        assert server.stdout is not None
        yield int(server.stdout.readline()), server.pid
    finally:
        server.terminate()
        server.wait()


def _wrk(port: int) -> tuple[float, float, float]:
    """Run wrk, and return its requests per second and its p50 and p99 latency in ms."""
    command = ["wrk", "-t1", "-c1", f"-d{WRK_S}s", "--latency", f"http://127.0.0.1:{port}/"]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    unit_ms = {"us": 0.001, "ms": 1.0, "s": 1000.0}
    shares = dict(re.findall(r"^ +(\d+)% +([\d.]+[a-z]+)$", output, re.MULTILINE))
    p50, p99 = (float(shares[key].rstrip("mus")) * unit_ms[shares[key].lstrip("0123456789.")] for key in ("50", "99"))
    return float(re.findall(r"Requests/sec: +([\d.]+)", output)[0]), p50, p99


def _compare_with_wrk() -> None:
    """Print the latencies that wrk and `load` report for the same idle server, at the rate of one wrk connection."""
    if not shutil.which("wrk"):
        print("wrk is not installed, so it is not compared; on Debian, run: apt-get install wrk")
        return
    for delay_ms in (10.0, 2.0):
        wrk_latencies = list[tuple[float, float]]()
        load_latencies = list[tuple[float, float]]()
        late = list[float]()
        with _server(delay_ms) as (port, _):
            for _ in range(WRK_ROUNDS):
                rate, p50, p99 = _wrk(port)
                wrk_latencies.append((p50, p99))
                reading = asyncio.run(_loaded(port, rate, WRK_S, 50))
                load_latencies.append((reading["p50"], reading["p99"]))
                late.append(reading["late"])
        print(f"a server that answers after {delay_ms:g} ms, medians of {WRK_ROUNDS} rounds:")
        for name, result in (("wrk", wrk_latencies), ("load", load_latencies)):
            p50, p99 = (statistics.median(latencies[index] for latencies in result) for index in (0, 1))
            print(f"  {name}: p50 {p50:.2f}, p99 {p99:.2f} ms")
        print(f"  load's own send delay was {statistics.median(late):.2f} ms (p99), which it has subtracted")


def _children_cpu_s() -> float:
    """Return the CPU time of finished child processes, in seconds. `load` sends its requests from a child process."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def _measure(delay_ms: float, slow_ms: float, every: int) -> tuple[tuple[float, float], dict[str, Any], float, float]:
    """Return the bare latencies, the result of `load`, the share of a core that it used, and its duration."""
    with _server(delay_ms, slow_ms, every) as (port, pid):
        _pin(pid, 1)
        bare = asyncio.run(_bare(port, 500))
        began = time.perf_counter()
        used = _children_cpu_s()
        reading = asyncio.run(_loaded(port, RATE, DURATION_S, CONNECTIONS))
        took_s = time.perf_counter() - began
        return bare, reading, (_children_cpu_s() - used) / took_s, took_s


def main() -> None:
    """Print the reported and the true latencies, for a server without delay and for one with known delays."""
    _compare_with_wrk()
    allowed = os.sched_getaffinity(0)
    _pin(0, 0)
    try:
        for description, delay_ms, slow_ms, every in (
            ("a server that answers at once", 0.0, 0.0, 0),
            (f"answers after {DELAY_MS:g} ms, one in fifty after {SLOW_MS:g} ms", DELAY_MS, SLOW_MS, 50),
        ):
            bare, reading, core, took_s = _measure(delay_ms, slow_ms, every)
            truth_ms = slow_ms or bare[1]
            print(f"{description}: one plain connection sees p50 {bare[0]:.2f} ms, p99 {bare[1]:.2f} ms")
            print(
                f"  load at {RATE}/s for {DURATION_S} s: {reading['rps']:.0f}/s answered,"
                f" success {reading['success']:.4f}, p50 {reading['p50']:.2f}, p90 {reading['p90']:.2f},"
                f" p99 {reading['p99']:.2f}, max {reading['max']:.1f} ms;"
                f" {core:.0%} of a core; errors {reading['errors']}"
            )
            each_us = core * took_s / max(sum(reading["statuses"].values()), 1) * 1e6
            print(f"  {each_us:.0f} µs of CPU time per response")
            if reading["errors"].get("unsent") and core < 0.8:
                print("  (other processes kept the CPU busy: run this again on an idle machine)")
            print(f"  p99 error: {reading['p99'] - truth_ms:+.2f} ms, ratio {reading['p99'] / truth_ms:.2f} x")
    finally:
        os.sched_setaffinity(0, allowed)
