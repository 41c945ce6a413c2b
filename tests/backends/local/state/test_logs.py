"""What replicas write: bounded, and found again."""

import asyncio
from pathlib import Path

import pytest

from bluegreen.backends.local import place
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.state import logs as local_logs
from bluegreen.backends.local.state.log_files import rotate
from bluegreen.backends.local.state.logs import replica_logs
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId
from bluegreen.io.processes import spawn

REVISION = RevisionId("abc")


@pytest.fixture
def where(tmp_path: Path) -> Place:
    """A rollout's place."""
    made = place(tmp_path, "shop")
    made.create()
    return made


async def test_a_log_that_grows_is_cut_while_its_program_writes_and_the_one_before_is_kept(where: Place) -> None:
    path = local_logs.log_path(where, REVISION, 1)
    script = (
        "i=0; while [ $i -lt 3000 ]; do i=$((i+1)); echo line $i of this log; done; "
        "while true; do echo still here; sleep 0.02; done"
    )
    running = spawn(["sh", "-c", script], {"PATH": "/usr/bin:/bin"}, folder="/", log=path)
    try:
        async with asyncio.timeout(60):
            while local_logs.last_line(path) != "still here":
                rotate(path, limit=10_000)
                await asyncio.sleep(0.001)
        rotate(path, limit=10_000)
        assert path.stat().st_size < 200_000
        assert path.with_name("abc-1.log.1").stat().st_size > 10_000
        assert b"\0" not in path.read_bytes(), "the program goes on where the cut log ends"
        assert len(list(where.logs.iterdir())) == 2
    finally:
        process.kill(running)


def test_the_last_line_is_one_a_terminal_can_bear(where: Place) -> None:
    path = local_logs.log_path(where, REVISION, 1)
    assert local_logs.last_line(path) == ""
    path.write_bytes(b"first\n\x1b[31mred\x07 \xff alert\x1b[0m\n\n  \n")
    assert local_logs.last_line(path) == "red \N{REPLACEMENT CHARACTER} alert"
    path.write_text("x" * 1000)
    assert len(local_logs.last_line(path)) == 200


def test_logs_are_listed_by_revision_and_replica(where: Place) -> None:
    for revision, number in (("other", 1), ("abc", 10), ("abc", 2)):
        local_logs.log_path(where, RevisionId(revision), number).touch()
    assert [(log.revision, log.number) for log in replica_logs(where)] == [("abc", 2), ("abc", 10), ("other", 1)]
    assert [log.number for log in replica_logs(where, REVISION)] == [2, 10]
