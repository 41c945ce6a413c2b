"""The demo does what it says, and leaves nothing behind however it ends."""

import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import aiohttp
import pytest

from examples.demo.chart import COLORS
from examples.demo.customers import Count, Customers, customers
from examples.demo.load import Tally, send_request
from examples.demo.report import BAD, GOOD, Report
from tests.metrics.servers.running import free_port

ROOT = Path(__file__).parents[2]
DEMO = [sys.executable, "-m", "examples.demo"]
pytestmark = pytest.mark.timeout(180)


def processes_of(folder: str) -> list[str]:
    """The commands of the processes that work in, or were told of, this folder."""
    found: list[str] = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            words = (process / "cmdline").read_bytes() + (process / "environ").read_bytes()
        except OSError:
            continue  # it has ended, or is not ours
        if folder.encode() in words:
            found.append((process / "cmdline").read_text())
    return found


@pytest.mark.real
@pytest.mark.nightly
def test_a_good_build_fails_no_request_and_a_bad_one_is_rolled_back(tmp_path: Path) -> None:
    chart = tmp_path / "build" / "demo.svg"
    done = subprocess.run([*DEMO, chart], check=False, cwd=ROOT, capture_output=True, text=True, timeout=170)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Unknown child process" not in done.stderr
    assert "Failed requests during the release of v2: 0\n" in done.stdout
    assert "Live traffic ended on demo:v2." in done.stdout
    assert "  gate postPromotionAnalysis failed: metric errors expected " in done.stdout, "why v3 was taken back"
    rows = [line.split() for line in done.stdout.splitlines() if line.startswith("demo:v")]
    failed = {row[0]: int(row[2]) for row in rows}
    assert failed["demo:v1"] == failed["demo:v2"] == 0
    assert failed["demo:v3"] > 0
    bars = [shape.get("fill") for shape in ElementTree.parse(chart).iter() if shape.get("x") and shape.get("y") != "15"]
    in_order = list(dict.fromkeys(color for color in bars if color))
    assert in_order == list(COLORS.values()), "the chart shows v1, v2, v3, and only then failed requests"
    assert processes_of(done.stdout.split("files are in ")[1].split()[0]) == []


@pytest.mark.sampled("SIGINT")
@pytest.mark.search
@pytest.mark.real
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM], ids=lambda one: one.name)
def test_stopped_in_the_middle_it_leaves_nothing_behind(how: signal.Signals) -> None:
    demo = subprocess.Popen(DEMO, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        assert demo.stdout is not None
        folder = next(line for line in demo.stdout if "files are in " in line).split("files are in ")[1].strip()
        assert any("v2 starts" in line for line in demo.stdout)
        assert processes_of(folder), "the proxy was told of the folder"
        demo.send_signal(how)
        _, said = demo.communicate(timeout=60)
    finally:
        demo.kill()
    assert (demo.returncode, said) == (130, "The demo was interrupted.\n")
    assert not Path(folder).exists()
    assert processes_of(folder) == []


@pytest.mark.parametrize(
    ("failed_by_v2", "ended_on", "good"),
    [(0, GOOD, True), (1, GOOD, False), (None, GOOD, False), (0, BAD, False), (0, f"{GOOD}, which is failing", False)],
)
def test_it_went_well_only_if_nothing_failed_and_the_good_build_has_the_traffic(
    failed_by_v2: int | None, ended_on: str, good: bool
) -> None:
    report = Report(failed_by_v2=failed_by_v2, ended_on=ended_on)
    assert report.good is good
    assert report.text(Customers()).endswith("\nThe demo succeeded.") is good


async def test_a_customer_who_gets_no_answer_counts_it_as_failed() -> None:
    tally, there = Tally(), Customers()
    async with aiohttp.ClientSession() as session:
        await send_request(session, f"http://127.0.0.1:{free_port()}/", 0, tally)
    there.read(tally.line().encode())
    assert there.failed == 1
    assert there.of("no answer").first > 0
    assert there.of(GOOD) == Count()


async def test_an_answer_that_is_cut_short_counts_as_failed() -> None:
    async def cut(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\ndemo:v2")
        writer.close()

    server = await asyncio.start_server(cut, "127.0.0.1", 0)
    host, port = server.sockets[0].getsockname()
    tally, there = Tally(), Customers()
    async with server, aiohttp.ClientSession() as session:
        await send_request(session, f"http://{host}:{port}/", 1, tally)
    there.read(tally.line().encode())
    assert (there.failed, there.requests) == (1, 1)


@pytest.mark.real
async def test_the_load_generator_is_signalled_once_and_reaped_by_asyncio(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    sent: list[int] = []
    kill = os.kill

    def record(pid: int, number: int) -> None:
        sent.append(number)
        kill(pid, number)

    monkeypatch.setattr(os, "kill", record)
    monkeypatch.setattr(subprocess.Popen, "poll", lambda _self: pytest.fail("poll() can reap the process"))
    async with customers(f"http://127.0.0.1:{free_port()}/"):
        pass
    assert sent == [signal.SIGTERM]
    assert "Unknown child process" not in caplog.text
