"""Commands that only read change nothing, for any user and any condition of the disk or the state."""

import json
import os
import shlex
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest

from bluegreen.core.exit_code import Exit
from tests.cli.state.support import Shop, files_of
from tests.cli.support import BLUEGREEN, PATIENCE_S, ROOT

pytestmark = [pytest.mark.search, pytest.mark.real]

READERS = ["list", "get shop", "status shop", "logs shop", "history shop", "report shop"]
NOBODY = 65534
ON_A_SMALL_DISK = """
disk=$1 state=$2 fault=$3; shift 3
mount -t tmpfs -o size=2m tmpfs "$disk" && cp -a "$state/." "$disk" && rm -r "$state" || exit 99
eval "$fault"
"$@" list -o json --state-dir "$disk"
"$@" set image shop shop:v2 --state-dir "$disk"
"""


def read_all(shop: Shop) -> None:
    before = files_of(shop.cli.state_dir)
    for command in READERS:
        shop.cli(*command.split())
    assert files_of(shop.cli.state_dir) == before


def test_readers_neither_migrate_nor_repair_the_state_of_an_earlier_version(shop: Shop) -> None:
    shop.release()
    with closing(sqlite3.connect(shop.place.database)) as database:
        database.executescript("DROP TABLE declarations; ALTER TABLE replicas DROP COLUMN output")
    shop.place.folder.chmod(0o750)
    shop.place.database.chmod(0o640)
    read_all(shop)


@pytest.mark.nightly
def test_readers_see_what_a_killed_writer_left_in_the_log_and_do_not_move_it(shop: Shop) -> None:
    shop.release()
    sql = "UPDATE replicas SET reason = 'only in the log'"
    script = f"import os, sqlite3, sys; c = sqlite3.connect(sys.argv[1]); c.execute({sql!r}); c.commit(); os._exit(0)"
    subprocess.run([sys.executable, "-c", script, shop.place.database], check=True)
    for _ in ("with SQLite's index", "without it"):
        read_all(shop)
        assert "only in the log" in shop.cli("get", "shop", "-o", "json").stdout
        (shop.place.folder / "state.db-shm").unlink(missing_ok=True)


def test_root_reads_the_state_of_another_user_and_refuses_to_write_it(shop: Shop) -> None:
    if os.geteuid():
        pytest.skip("only root can give a directory to another user")
    shop.release()
    for path in (shop.cli.state_dir, *shop.cli.state_dir.rglob("*")):
        os.chown(path, NOBODY, NOBODY, follow_symlinks=False)
    before = files_of(shop.cli.state_dir)
    read_all(shop)
    till = shop.root / "till.yaml"
    till.write_text(shop.manifest.path.read_text().replace("shop", "till"))
    for command in ("set image shop shop:v2", "pause", "delete --yes", f"run -f {shop.file()}", f"run -f {till}"):
        assert "belongs to user nobody, not to root" in shop.cli(*command.split(), code=Exit.BACKEND).stderr
    assert files_of(shop.cli.state_dir) == before
    assert shop.manifest.live() == "shop:v1"


@pytest.mark.sampled("full")
@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        ('mount -o remount,ro,bind "$disk"', "the file system is read-only"),
        ('head -c 3000000 /dev/zero > "$disk/filler" 2> /dev/null', "the disk is full"),
    ],
    ids=["read-only", "full"],
)
def test_on_an_unwritable_disk_readers_work_and_writers_name_the_cause(shop: Shop, fault: str, cause: str) -> None:
    unshare = ["unshare", "-m" if os.geteuid() == 0 else "-rm"]
    if not shutil.which("unshare") or subprocess.run([*unshare, "true"], check=False).returncode:
        pytest.skip("this user cannot create a mount namespace")
    shop.release()
    disk = shop.root / "disk"
    disk.mkdir()
    command = [*unshare, "sh", "-c", ON_A_SMALL_DISK, "sh", str(disk), str(shop.cli.state_dir), fault, *BLUEGREEN]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == Exit.BACKEND, shlex.join(command) + done.stderr
    assert json.JSONDecoder().raw_decode(done.stdout)[0][0]["phase"] == "Healthy"
    assert cause in done.stderr
    assert "backup" not in done.stderr
