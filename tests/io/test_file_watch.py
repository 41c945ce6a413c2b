"""Waiting for changes of files."""

import asyncio
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from bluegreen.io import file_watch
from bluegreen.io.file_watch import FileWatch


def overwrite_with_the_same_size_and_time(file: Path) -> None:
    before = file.stat()
    while file.stat().st_ctime_ns == before.st_ctime_ns:  # until the file system's clock has advanced
        file.write_text("new")
        os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


CHANGES: dict[str, Callable[[Path], object]] = {
    "written": lambda file: file.write_text("longer"),
    "overwritten as by cp -p": overwrite_with_the_same_size_and_time,
    "truncated": lambda file: os.truncate(file, 0),
    "removed": lambda file: file.unlink(),
    "replaced": lambda file: file.with_name("other").rename(file),
    "its directory is removed": lambda file: shutil.rmtree(file.parent),
    "its directory is moved": lambda file: file.parent.rename(file.parent.with_name("moved")),
    "a directory above is moved": lambda file: file.parents[2].rename(file.parents[2].with_name("moved")),
}


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A file with a neighbour. Only a change of metadata can end a wait."""
    monkeypatch.setattr(file_watch, "POLL_S", 0.01)
    monkeypatch.setattr(file_watch, "RECENT_S", 0)
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 3600)
    path = tmp_path / "a" / "b" / "c" / "file"
    path.parent.mkdir(parents=True)
    path.write_text("old")
    path.with_name("other").write_text("other")
    return path


@pytest.mark.parametrize("change", CHANGES)
async def test_a_change_is_reported_even_if_the_file_is_open(file: Path, change: str) -> None:
    with file.open(), FileWatch([file]) as watch:
        assert not watch.changed.done()
        CHANGES[change](file)
        await asyncio.wait_for(watch.changed, 60)


@pytest.mark.parametrize("change", CHANGES)
async def test_a_directory_changes_with_its_entries(file: Path, change: str) -> None:
    file.with_name("dangling").symlink_to("missing")
    with FileWatch([file.parent]) as watch:
        CHANGES[change](file)
        await asyncio.wait_for(watch.changed, 60)


async def test_a_missing_path_changes_when_it_is_created(file: Path) -> None:
    with FileWatch([file.parent / "x" / "y"]) as watch:
        assert not watch.changed.done()
        (file.parent / "x" / "y").mkdir(parents=True)
        await asyncio.wait_for(watch.changed, 60)


async def test_reading_and_other_files_do_not_end_the_wait(file: Path) -> None:
    with FileWatch([file]) as watch, FileWatch([file.parent]) as directory:
        file.read_text()
        file.with_name("other").unlink()
        await asyncio.wait_for(directory.changed, 60)
        await asyncio.sleep(2 * file_watch.POLL_S)
        assert not watch.changed.done()
        file.write_text("longer")
        await asyncio.wait_for(watch.changed, 60)


async def test_a_file_that_was_just_written_is_reported_because_a_second_write_may_have_the_same_time(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_watch, "RECENT_S", 1)
    file.write_text("new")
    with FileWatch([file]) as watch:
        await asyncio.wait_for(watch.changed, 60)


async def test_a_change_that_does_not_show_is_found_by_the_safety_check(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 0.01)
    with FileWatch([file]) as watch:
        await asyncio.wait_for(watch.changed, 60)
