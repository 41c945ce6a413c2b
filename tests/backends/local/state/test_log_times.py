"""When the lines of replicas' logs were written, and all of them by time."""

import asyncio
import os
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from bluegreen.backends.local import place
from bluegreen.backends.local.state import log_times
from bluegreen.backends.local.state.log_files import rotate
from bluegreen.backends.local.state.log_times import LogKeeper, LogLine, read_lines
from bluegreen.backends.local.state.logs import log_path
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId
from tests.support.waiting import until

OLD, NEW = RevisionId("aaa"), RevisionId("bbb")
NOON = datetime(2026, 1, 2, 12, tzinfo=UTC)


@pytest.fixture
def where(tmp_path: Path) -> Place:
    """A rollout's place."""
    made = place(tmp_path, "shop")
    made.create()
    return made


class Writer:
    """Writes lines at moments that the test chooses, while somebody drives."""

    def __init__(self, where: Place, monkeypatch: pytest.MonkeyPatch) -> None:
        self.where, self.keeper, self.monkeypatch = where, LogKeeper(where), monkeypatch
        self.keeper.poll()

    def write(self, second: float, revision: RevisionId, text: str) -> None:
        """Appends to the log of the revision's only replica."""
        moment = (NOON + timedelta(seconds=second)).timestamp()
        with log_path(self.where, revision, 1).open("a") as file:
            file.write(text)
        with self.monkeypatch.context() as patched:
            patched.setattr(log_times.time, "time", lambda: moment)
            self.keeper.poll()


@pytest.fixture
def writer(where: Place, monkeypatch: pytest.MonkeyPatch) -> Writer:
    """Writes into the logs."""
    return Writer(where, monkeypatch)


def told(lines: list[LogLine]) -> list[tuple[float, str]]:
    """Seconds after noon, and the text."""
    return [((line.at - NOON).total_seconds(), line.text) for line in lines]


async def read(where: Place, *revisions: RevisionId, **how) -> list[LogLine]:
    """All lines of these revisions, or of all."""
    return [line async for line in read_lines(where, revisions or None, **{"lines": None, **how})]


async def test_lines_of_all_replicas_come_by_time(where: Place, writer: Writer) -> None:
    writer.write(1, OLD, "one\ntwo\n")
    writer.write(2, NEW, "three\n")
    writer.write(3, OLD, "four\r\n")
    found = await read(where)
    assert told(found) == [(1, "one"), (1, "two"), (2, "three"), (3, "four")]
    assert [line.log.revision for line in found] == [OLD, OLD, NEW, OLD]
    assert not any(line.about for line in found)
    assert told(await read(where, lines=1)) == [(2, "three"), (3, "four")]
    assert told(await read(where, since=NOON + timedelta(seconds=2))) == [(2, "three"), (3, "four")]
    assert told(await read(where, NEW)) == [(2, "three")]
    assert await read(where, lines=0) == []


async def test_what_was_written_while_nobody_drove_has_the_file_s_time_about(where: Place, writer: Writer) -> None:
    writer.write(1, OLD, "seen\n")
    path = log_path(where, OLD, 1)
    with path.open("a") as file:
        file.write("unseen\n")
    os.utime(path, (0, (NOON + timedelta(seconds=50)).timestamp()))
    for _ in range(2):  # before the next driver has come, and after
        found = await read(where)
        assert told(found) == [(1, "seen"), (50, "unseen")]
        assert [line.about for line in found] == [False, True]
        writer.keeper = LogKeeper(where)
        writer.keeper.poll()
    writer.write(60, OLD, "seen again\n")
    found = await read(where)
    assert told(found)[1:] == [(50, "unseen"), (60, "seen again")]
    assert [line.about for line in found] == [False, True, False]


async def test_times_stay_with_their_lines_when_a_log_is_cut(where: Place, writer: Writer) -> None:
    path = log_path(where, OLD, 1)
    writer.write(1, OLD, "one\n")
    writer.write(2, OLD, "two\n")
    assert rotate(path, limit=5)
    writer.keeper.poll()
    writer.write(3, OLD, "three\n")
    assert told(await read(where)) == [(1, "one"), (2, "two"), (3, "three")]
    assert told(await read(where, lines=2)) == [(2, "two"), (3, "three")]


async def test_a_log_keeps_its_order_when_the_clock_is_set_back(where: Place, writer: Writer) -> None:
    writer.write(3600, OLD, "first\n")
    writer.write(1, OLD, "second\n")
    assert [line.text for line in await read(where)] == ["first", "second"]


async def test_new_lines_are_followed_across_a_cut_each_once(where: Place, writer: Writer) -> None:
    path = log_path(where, OLD, 1)
    writer.write(1, OLD, "old\nlast\n")
    seen: list[LogLine] = []

    async def follow() -> None:
        async for line in read_lines(where, None, lines=1, follow=True):
            seen.append(line)

    async def sees(*texts: str) -> None:
        await until(lambda: len(seen) >= len(texts))
        assert [line.text for line in seen] == list(texts)

    reading = asyncio.create_task(follow())
    await sees("last")
    writer.write(2, OLD, "half a ")
    await asyncio.sleep(0.6)
    writer.write(3, OLD, "line\nbefore the cut\n")
    assert rotate(path, limit=5)
    writer.keeper.poll()
    writer.write(4, NEW, "another\n")
    writer.write(5, OLD, "after\n")
    await sees("last", "half a line", "before the cut", "another", "after")
    assert told(seen) == [(1, "last"), (3, "half a line"), (3, "before the cut"), (4, "another"), (5, "after")]
    with path.open("a") as file:
        file.write("nobody notes this\n")
    await sees("last", "half a line", "before the cut", "another", "after", "nobody notes this")
    assert seen[-1].about
    reading.cancel()
    await asyncio.wait([reading])
