"""A supervisor's connection notices when its database or its lock is no longer the one at the path."""

import os
import shutil
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from bluegreen.backends.local import DriverLock, Place, place
from bluegreen.backends.local.state.faults import StateReplaced
from bluegreen.backends.local.state.lock import require_held
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.spec import RevisionId


def add(store: StateStore, revision: str) -> None:
    store.add(RevisionId(revision), {}, command=("true",), port=None, folder="/")


CHANGES: dict[str, Callable[[Place, Path], object]] = {
    "overwritten by an older copy": lambda where, older: shutil.copyfile(older, where.database),
    "replaced by an older copy": lambda where, older: older.rename(where.database),
    "emptied": lambda where, _: os.truncate(where.database, 0),
    "removed": lambda where, _: where.database.unlink(),
    "moved": lambda where, _: where.folder.rename(where.state_dir / "moved"),
    "without its lock file": lambda where, _: (where.folder / "driver.lock").unlink(),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=list(CHANGES))
def test_a_supervisor_can_neither_read_nor_write_state_that_was_replaced(
    tmp_path: Path, change: Callable[[Place, Path], object]
) -> None:
    where = place(tmp_path, "shop")
    where.create()
    with DriverLock(where) as lock, closing(StateStore(where)) as store, closing(StateStore(where)) as other:
        add(store, "v1")
        older = Path(shutil.copyfile(where.database, tmp_path / "older.db"))
        add(other, "v2")
        os.utime(where.database, (0, 0))  # the next write changes the time, however soon it comes
        store.pin(partial(require_held, lock))
        assert not store.is_replaced()
        change(where, older)
        assert store.is_replaced()
        with pytest.raises(StateReplaced):
            store.replicas()
        with pytest.raises(StateReplaced):
            add(store, "v3")


def test_the_file_is_complete_without_its_log_while_it_is_open(tmp_path: Path) -> None:
    where = place(tmp_path, "shop")
    copy = place(tmp_path, "copy")
    where.create()
    copy.create()
    with closing(StateStore(where)) as store:
        add(store, "v1")
        shutil.copyfile(where.database, copy.database)
    with closing(StateStore(copy)) as store:
        assert [row.id for row in store.revisions()] == ["v1"]
