"""Waiting for changes of files."""

import asyncio
import errno
import os
import shutil
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pytest

from bluegreen.io import file_watch
from bluegreen.io.file_watch import FileWatch

CHANGES: dict[str, Callable[[Path], object]] = {
    "written": lambda file: file.write_text("new"),
    "truncated": lambda file: os.truncate(file, 0),
    "removed": lambda file: file.unlink(),
    "replaced": lambda file: file.with_name("other").rename(file),
    "its directory is removed": lambda file: shutil.rmtree(file.parent),
    "its directory is moved": lambda file: file.parent.rename(file.parent.with_name("moved")),
    "a directory above is moved": lambda file: file.parents[2].rename(file.parents[2].with_name("moved")),
}


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A file with a neighbour. Only an event can end a wait."""
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 3600)
    path = tmp_path / "a" / "b" / "c" / "file"
    path.parent.mkdir(parents=True)
    path.write_text("old")
    path.with_name("other").write_text("other")
    return path


def inotify_instances() -> int:
    """Count the inotify instances of this process."""
    return sum("inotify" in os.path.realpath(link) for link in Path("/proc/self/fd").iterdir())


@pytest.mark.parametrize("change", CHANGES)
async def test_a_change_is_reported_even_if_the_file_is_open(file: Path, change: str) -> None:
    with file.open(), FileWatch([file]) as watch:
        assert not watch.changed.done()
        CHANGES[change](file)
        await asyncio.wait_for(watch.changed, 60)


async def test_a_missing_path_changes_when_a_directory_on_the_way_is_created(file: Path) -> None:
    with FileWatch([file.parent / "x" / "y" / "z"]) as watch:
        assert not watch.changed.done()
        (file.parent / "x").mkdir()
        await asyncio.wait_for(watch.changed, 60)


async def test_reading_and_other_files_do_not_end_the_wait(file: Path) -> None:
    with FileWatch([file]) as watch, FileWatch([file.parent]) as directory:
        file.read_text()
        file.with_name("other").write_text("new")
        file.with_name("other").unlink()
        await asyncio.wait_for(directory.changed, 60)
        assert not watch.changed.done()
        file.write_text("new")
        await asyncio.wait_for(watch.changed, 60)


async def test_all_watches_share_one_inotify_instance_and_release_it(file: Path) -> None:
    before = inotify_instances()
    with ExitStack() as watches:
        for number in range(200):
            watches.enter_context(FileWatch([file.with_name(str(number))]))
        assert inotify_instances() == before + 1
    assert inotify_instances() == before


async def test_a_watch_that_has_reported_receives_no_more_events(file: Path) -> None:
    before = inotify_instances()
    with FileWatch([file]) as watch:
        file.write_text("new")
        await asyncio.wait_for(watch.changed, 60)
        assert inotify_instances() == before


async def test_every_watch_reports_when_the_kernel_has_dropped_events(file: Path) -> None:
    limit = int(Path("/proc/sys/fs/inotify/max_queued_events").read_text())
    if limit > 100_000:
        pytest.skip("the kernel's queue is too long to fill")
    busy = file.parents[1]
    with FileWatch([busy]), FileWatch([file]) as watch:
        with (busy / "1").open("wb", 0) as first, (busy / "2").open("wb", 0) as second:
            for _ in range(limit // 2 + 1):  # the kernel merges equal events that follow each other
                first.write(b"x")
                second.write(b"x")
        file.write_text("new")
        await asyncio.wait_for(watch.changed, 60)


async def test_a_change_without_an_event_is_found_by_the_safety_check(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 0.01)
    with FileWatch([file]) as watch:
        await asyncio.wait_for(watch.changed, 60)


@pytest.mark.parametrize(("function", "code"), [("inotify_init1", errno.EMFILE), ("inotify_add_watch", errno.ENOSPC)])
async def test_the_caller_polls_and_one_warning_is_logged_when_inotify_is_exhausted(
    file: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, function: str, code: int
) -> None:
    call = file_watch._call

    def exhausted(name: str, *arguments: int | bytes) -> int:
        if name == function:
            raise OSError(code, os.strerror(code))
        return call(name, *arguments)

    monkeypatch.setattr(file_watch, "_call", exhausted)
    file_watch._warn_of_limits.cache_clear()
    before = inotify_instances()
    for _ in range(2):
        with FileWatch([file]) as watch:
            assert watch.changed.done()
    assert inotify_instances() == before
    assert caplog.text.count("fs.inotify.max_user_instances") == 1
