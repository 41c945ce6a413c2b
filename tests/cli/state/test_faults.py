"""State that cannot be used is reported with its real cause, and `serve` notices its repair."""

import asyncio
import os
import tempfile
from collections.abc import Generator
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.state import access, database, inventory
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.cli.commands import run
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.supervise import SupervisorSource
from bluegreen.client.stores.local import LocalRollout
from bluegreen.engine.events import Failed
from bluegreen.errors import PermanentBackendError, RecordDamaged, RecordError
from bluegreen.io import file_watch

NOBODY = 65534


def created(state_dir: Path) -> Place:
    place = local.place(state_dir, "shop")
    place.create()
    database.create(place.database)
    return place


@contextmanager
def as_nobody() -> Generator[None]:
    os.seteuid(NOBODY)
    try:
        yield
    finally:
        os.seteuid(0)


def test_state_that_root_restored_names_its_owner_and_chown(monkeypatch: pytest.MonkeyPatch) -> None:
    if os.geteuid():
        pytest.skip("only root can give a directory to another user")
    monkeypatch.setattr(inventory, "lost_rollouts", lambda _state_dir: [place])  # its processes are running
    refusal = "belongs to user root, not to nobody.*sudo chown -R nobody"
    with tempfile.TemporaryDirectory(dir="/tmp") as state_dir:  # pytest's own is private
        place = created(Path(state_dir))
        with as_nobody(), pytest.raises(PermanentBackendError, match=refusal):
            inventory.require_state(place)
        for folder in (place.state_dir, place.folder):
            os.chown(folder, NOBODY, NOBODY)
        with as_nobody(), pytest.raises(PermanentBackendError, match=refusal):
            database.connect(place.database, durable=False)
        place.database.chmod(0o644)
        with as_nobody(), pytest.raises(PermanentBackendError, match=refusal):
            access.require_writable(place)


@pytest.mark.parametrize("sql", ["INSERT INTO stored (id, version) VALUES (1, 'again')", "SELECT typo FROM stored"])
async def test_an_unexpected_sql_error_ends_the_command_and_is_not_damage(tmp_path: Path, sql: str) -> None:
    connection = database.connect(created(tmp_path).database, durable=False)
    with closing(connection), pytest.raises(RecordError, match=r"^unexpected SQL error.*Keep the database") as raised:
        connection.execute(sql)
    assert not isinstance(raised.value, RecordDamaged)
    screen = Mock()
    observer = SupervisorSource(Mock(), Mock(), screen, is_endless=True)
    observer(Failed("observe, decide and save", raised.value, 1.0))
    with pytest.raises(RecordError) as ended:
        await observer.read()
    assert ended.value is raised.value
    screen.failure.assert_not_called()  # the caller prints the error


async def test_only_a_restore_ends_the_delay_before_serve_retries(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(run, "RETRY_S", 0.0)
    place = created(tmp_path)
    with StopSignal() as stop:
        waiting = asyncio.create_task(run._wait_to_retry(LocalRollout(place), stop, 3600))
        await asyncio.sleep(file_watch.RECENT_S + 0.5)
        assert not waiting.done(), "what the failed attempt wrote is no change"
        place.database.write_bytes(place.database.read_bytes())
        await asyncio.wait_for(waiting, 60)


def test_a_database_that_is_emptied_while_a_supervisor_opens_it_is_not_taken_for_a_new_one(tmp_path: Path) -> None:
    path = created(tmp_path).database
    with closing(database.connect(path, durable=False)) as connection:
        os.truncate(path, 0)
        with pytest.raises(RecordDamaged, match="the file is empty"):
            connection.pin(lambda: None)
    assert path.stat().st_size == 0
