"""Logs of any size are read and rotated in constant memory and disk space."""

import errno
import os
import random
import threading
import tracemalloc
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from bluegreen.backends.local import place
from bluegreen.backends.local.state import log_files, log_times, logs
from bluegreen.backends.local.state.log_times import LogKeeper, read_lines
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId
from tests.support.waiting import until

MIB = 1024 * 1024


@pytest.fixture
def where(tmp_path: Path) -> Place:
    """A rollout's folder."""
    made = place(tmp_path, "shop")
    made.create()
    return made


@pytest.fixture
def path(where: Place, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The empty log of a replica. Readers do not wait for timestamps, and `poll` waits for every rotation."""
    monkeypatch.setattr(log_times, "TIMESTAMP_DELAY_S", 0)
    monkeypatch.setattr(log_times, "ROTATION_WAIT_S", 60)
    log = logs.log_path(where, RevisionId("abc"), 1)
    log.touch()
    return log


@pytest.fixture
def traced() -> Iterator[None]:
    """Measure the memory that the test allocates."""
    tracemalloc.start()
    yield
    tracemalloc.stop()


def append(path: Path, text: str) -> None:
    """Append to a log, as a replica does."""
    with path.open("a", encoding="utf-8") as file:
        file.write(text)


def numbered(start: int, end: int) -> list[str]:
    """Return lines of 1,000 bytes with their newline."""
    return [f"{number:0999}" for number in range(start, end)]


async def texts(where: Place, lines: int | None = None) -> list[str]:
    """Return the last lines of all logs."""
    return [line.text async for line in read_lines(where, None, lines=lines)]


@pytest.mark.search
@pytest.mark.usefixtures("traced")
async def test_a_line_of_200_mb_is_read_and_rotated_in_little_memory(where: Place, path: Path) -> None:
    append(path, "first\n")
    os.truncate(path, 200 * MIB)
    append(path, "the end")
    assert [text[-7:] for text in await texts(where, 1)] == ["the end"]
    assert sum([len(line.text) async for line in read_lines(where, None, lines=None)]) == 200 * MIB + 6
    assert logs.last_lines(path, 0) == "the end"
    LogKeeper(where).poll()
    assert sum(file.stat().st_size for file in where.logs.iterdir()) < 9 * MIB
    assert logs.last_line(path) == "the end"
    assert tracemalloc.get_traced_memory()[1] < 30 * MIB


async def test_the_last_lines_are_those_of_a_full_read(
    where: Place, path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log_files, "BLOCK_BYTES", 4)
    monkeypatch.setattr(log_files, "LINE_BYTES", 12)
    choices = random.Random(1)
    for _ in range(30):
        older, newer = (["x" * choices.randrange(11) for _ in range(choices.randrange(5))] for _ in range(2))
        unfinished = choices.choice([[], ["half"]])
        log_files.older_log(path).write_text("".join(f"{line}\n" for line in older))
        path.write_text("".join([*(f"{line}\n" for line in newer), *unfinished]))
        count = choices.randrange(1, 10)
        assert await texts(where) == older + newer + unfinished
        assert await texts(where, count) == (older + newer + unfinished)[-count:]


async def test_a_long_line_is_split_between_characters(where: Place, path: Path) -> None:
    line = "\N{EURO SIGN}" * (MIB // 2)
    append(path, f"{line}\n")
    parts = await texts(where)
    assert (len(parts), "".join(parts) == line) == (2, True)


@pytest.mark.search
async def test_a_rotation_keeps_the_inode_and_the_last_whole_lines_with_their_times(where: Place, path: Path) -> None:
    inode = path.stat().st_ino
    for number, lines in enumerate((numbered(0, 11_000), numbered(11_000, 12_000)), start=1):
        append(path, "\n".join([*lines, ""]))
        log_files.add_timestamp(path, path.stat().st_size, number, about=False)
    LogKeeper(where).poll()
    assert (path.stat().st_ino, path.stat().st_size) == (inode, 0)
    assert log_files.older_log(path).stat().st_mode & 0o777 == 0o600
    kept = [(int(line.text), line.at.timestamp()) async for line in read_lines(where, None, lines=None)]
    assert kept == [(number, 1 if number < 11_000 else 2) for number in range(12_000 - 8 * MIB // 1000, 12_000)]
    since = datetime.fromtimestamp(2, UTC)
    assert len([line async for line in read_lines(where, None, lines=None, since=since)]) == 1000


@pytest.mark.search
async def test_a_slow_reader_gets_each_line_once_across_a_rotation(where: Place, path: Path) -> None:
    append(path, "\n".join([*numbered(0, 9000), ""]))
    seen = []
    async for line in read_lines(where, None, lines=None):
        seen.append(int(line.text))
        if len(seen) == 1000:
            assert log_files.rotate(path)
    assert seen == list(range(9000))


def test_a_crash_report_has_the_output_that_was_just_rotated(path: Path) -> None:
    append(path, "an earlier run\n")
    start = path.stat().st_size
    append(path, "Traceback\n")
    assert log_files.rotate(path, limit=5)
    append(path, "KeyError\n")
    assert logs.last_lines(path, start, lines=2) == "Traceback\nKeyError"


def test_a_log_is_rotated_even_if_the_disk_has_no_room_for_timestamps(where: Place, path: Path) -> None:
    os.truncate(path, 5 * MIB)
    keeper = LogKeeper(where)

    def full(*_arguments: object, **_options: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(log_files, "add_timestamp", full)
        with pytest.raises(OSError, match="No space"):
            keeper.poll()
    assert path.stat().st_size == 0


def test_a_reader_postpones_a_rotation_but_not_for_ever(path: Path) -> None:
    with log_files.unrotated(path):
        append(path, "x" * 15)
        assert not log_files.rotate(path, limit=10)
        append(path, "x" * 15)
        assert log_files.rotate(path, limit=10)


async def test_polling_does_not_wait_for_a_slow_rotation(where: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    path = logs.log_path(where, RevisionId("abc"), 1)
    path.touch()
    os.truncate(path, 5 * MIB)
    may_finish = threading.Event()
    rotate = log_files.rotate
    monkeypatch.setattr(log_files, "rotate", lambda log: may_finish.wait(30) and rotate(log))
    keeper = LogKeeper(where)
    keeper.poll()
    keeper.poll()
    assert path.stat().st_size == 5 * MIB
    may_finish.set()
    await until(lambda: log_files.size_of(log_files.older_log(path)) == 5 * MIB)
