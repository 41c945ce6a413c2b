"""Damaged, restored, copied and moved state, one case at a time. `test_damage_drill.py` varies the moment."""

import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys

import pytest

from bluegreen import deploy
from bluegreen.backends import local
from bluegreen.backends.local.state.lock import is_doomed
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import RevisionId
from bluegreen.hooks.command import CommandHooks
from tests.cli.state.support import Shop, copy_tree, files_of, garbage
from tests.cli.support import APP, BLUEGREEN, ROOT, Cli, environment
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.search, pytest.mark.real]


def test_a_deletion_that_did_not_begin_has_no_later_effect(shop: Shop) -> None:
    shop.release()
    with local.DriverLock(shop.place):
        waiting, _ = shop.start("delete", "shop", "--yes")
        until_blocking(lambda: is_doomed(shop.place))
        waiting.kill()
        waiting.wait()
    replicas = shop.replicas()
    assert shop.listed()["shop"]["phase"] == "Healthy"
    shop.release()
    assert (shop.replicas(), shop.manifest.live()) == (replicas, "shop:v1")


@pytest.mark.nightly
def test_an_empty_database_is_refused_and_the_same_revision_can_be_released_without_it(shop: Shop) -> None:
    shop.release()
    with shop.under_load():
        os.truncate(shop.place.database, 0)
        before = files_of(shop.cli.state_dir)
        assert "the file is empty" in shop.cli("run", "-f", shop.file(), code=Exit.BACKEND).stderr
        assert files_of(shop.cli.state_dir) == before
        shop.place.database.unlink()
        failed = shop.cli("run", "-f", shop.file("shop:v2", command=["false"]), code=Exit.DEGRADED)
        assert "starts again without its history" in failed.stderr
        shop.release()
    assert len(shop.replicas()) == 1


def test_an_unknown_replica_keeps_its_traffic_until_another_revision_is_ready(shop: Shop) -> None:
    gate = shop.root / "gate"
    waits = ["sh", "-c", f'until test -e {gate}; do sleep 0.1; done; exec "$@"', "sh", sys.executable, "-S", str(APP)]
    gate.touch()
    shop.release(command=[*waits, f"{shop.root}/"])
    backup = shop.back_up()
    shop.release("shop:v2")
    (unknown,) = shop.replicas()
    gate.unlink()
    with shop.under_load():
        shutil.copyfile(backup / "default.shop/state.db", shop.place.database)
        _, output = shop.serve()
        until_blocking(lambda: "is not in the database" in output.read_text() and len(shop.replicas()) > 1)
        assert shop.manifest.live() == "shop:v2"
        gate.touch()
        until_blocking(lambda: unknown not in shop.replicas())
        assert shop.manifest.live() == "shop:v1"


@pytest.mark.nightly
def test_a_release_pauses_beside_unknown_replicas_and_reports_an_outage_only_once_they_exit(shop: Shop) -> None:
    shop.release()
    (unknown,) = shop.replicas()
    for path in shop.place.folder.glob("state.db*"):
        path.unlink()
    file = shop.file("shop:v2", strategy={"autoPromotionEnabled": False}, policy={"settleSeconds": 0})
    with shop.under_load():
        run = shop.cli("run", "-f", file, "--timeout", "60", code=Exit.PAUSED).stdout
        status = shop.cli("status", code=Exit.PAUSED).stdout
        assert "To continue: bluegreen promote shop" in run
        assert "To continue: bluegreen promote shop" in status
        report = deploy(file, state_dir=shop.cli.state_dir, timeout_s=60)
        assert report.exit_code == Exit.PAUSED
        assert (shop.listed()["shop"]["down"], shop.listed()["shop"]["available"]) == (False, None)
        for text in (run, status, report.why, shop.cli("abort").stdout, shop.cli("get").stdout):
            assert "serves live traffic unsupervised" in text
            assert not re.search("nothing available|but has|no replica|--full", text), text
        shop.cli("retry", "--timeout", "60", code=Exit.PAUSED)
        assert shop.manifest.live() == "shop:v1"
    os.kill(unknown, signal.SIGKILL)
    until_blocking(lambda: "has 0 of 1 replica available" in shop.listed()["shop"]["message"])
    shop.cli("status", "--timeout", "0", code=Exit.TIMED_OUT)
    shop.cli("promote")
    assert shop.manifest.live() == "shop:v2"


def test_delete_stops_every_process_without_the_database_and_spares_a_reader_of_the_logs(shop: Shop) -> None:
    """One process has no marker, as after setting its title, and one has no descriptor of a log."""
    sleeper = f"{sys.executable} -S -c 'import time; time.sleep(300)' {shop.root}/"
    script = f'setsid env -i {sleeper} & setsid {sleeper} > /dev/null 2>&1 & exec "$@"'
    shop.release(command=["sh", "-c", script, "sh", sys.executable, "-S", str(APP), f"{shop.root}/"])
    until_blocking(lambda: len(shop.replicas()) == 3)
    garbage(shop.place.database, random.Random(0))
    with next(shop.place.logs.glob("*.log")).open() as log:
        reader = subprocess.Popen(["sleep", "300"], stdin=log, start_new_session=True, text=True)
    shop.cli.started.append(reader)
    shop.cli("delete", "shop", "--yes")
    assert (shop.processes(), reader.poll(), list(shop.cli.state_dir.iterdir())) == (set(), None, [])


@pytest.mark.nightly
def test_a_copy_never_controls_the_processes_and_a_moved_directory_does(shop: Shop) -> None:
    shop.release()
    processes = shop.processes()
    copy = Cli(shop.root / "copy")
    copy_tree(shop.cli.state_dir, copy.state_dir)
    with shop.under_load():
        for moved_to in ("state", "state.moved"):
            shop.cli.state_dir = shop.cli.state_dir.rename(shop.root / moved_to)
            for command in ("delete --yes", "set image shop:v2", f"run -f {shop.file()}"):
                assert f"is a copy of {shop.place.folder}" in copy(*command.split(), code=Exit.BACKEND).stderr
        os.truncate(copy.state_dir / "default.shop/state.db", 0)
        assert "is a copy of" in copy("delete", "--yes", code=Exit.BACKEND).stderr
        assert "was moved to" in Cli(shop.root / "state")("delete", "--yes", code=Exit.BACKEND).stderr
        shop.release()
        assert shop.processes() == processes
    shop.cli("delete", "--yes")
    assert shop.processes() == set()


@pytest.mark.nightly
def test_serve_supervises_a_rollout_beside_damaged_ones_and_takes_a_replaced_lock_again(shop: Shop) -> None:
    shop.release()
    for name, content in (("default.bank", b""), ("default.till", b"garbage" * 1000)):
        (shop.cli.state_dir / name).mkdir()
        (shop.cli.state_dir / name / "state.db").write_bytes(content)
    copy_tree(shop.place.folder, shop.cli.state_dir / "default.shop.bak")
    phases = {name: row["phase"] for name, row in shop.listed().items()}
    assert phases == {"bank": "Unknown", "shop": "Healthy", "shop.bak": "Unknown", "till": "Unknown"}
    serve, _ = shop.serve()
    (shop.place.folder / "driver.lock").unlink()
    shop.wait_for_supervisor(serve)
    (crashed,) = shop.replicas()
    os.kill(crashed, signal.SIGKILL)
    until_blocking(lambda: crashed not in shop.replicas() and shop.manifest.live() == "shop:v1")


def back_up_as_the_manual_says(shop: Shop) -> subprocess.CompletedProcess[str]:
    recipe = (ROOT / "docs/how-to/backup-and-restore.md").read_text().split("```sh\n")[1].split("```")[0]
    lines = [
        f'bluegreen() {{ (cd {shlex.quote(str(ROOT))} && {shlex.join(BLUEGREEN)} "$@"); }}',
        f'python3() {{ {shlex.quote(sys.executable)} "$@"; }}',
        f"STATE={shlex.quote(str(shop.place.folder))}",
        recipe.partition("\n")[2],
    ]
    command = ["sh", "-c", "\n".join(lines)]
    return subprocess.run(command, cwd=shop.root, env=environment(), capture_output=True, text=True, check=False)


@pytest.mark.nightly
def test_a_backup_at_another_path_takes_over_the_proxy_once_the_original_is_gone(shop: Shop) -> None:
    shop.release()
    processes = shop.processes()
    assert back_up_as_the_manual_says(shop).returncode == 0
    with shop.under_load():
        shutil.rmtree(shop.cli.state_dir)
        shop.cli.state_dir = shop.root / "state.new"
        shop.cli.state_dir.mkdir()
        (shop.root / "backup").rename(shop.place.folder)
        shop.release()
        assert shop.processes() == processes
    shop.cli("delete", "--yes")
    assert shop.processes() == set()


def test_the_backup_fails_without_a_database_and_creates_none(shop: Shop) -> None:
    shop.place.create()
    (shop.place.folder / "home").touch()
    failed = back_up_as_the_manual_says(shop)
    assert (failed.returncode, "the file is missing" in failed.stderr) == (Exit.BACKEND, True)
    assert not shop.place.database.exists()
    assert not (shop.root / "backup").exists()


async def test_delete_stops_a_command_hook_whose_folder_was_removed(shop: Shop) -> None:
    shop.place.create()
    argv = [sys.executable, "-S", "-c", "import time; time.sleep(120)", f"{shop.root}/"]
    hooks = CommandHooks(shop.place.folder / local.HOOKS)
    await hooks.start(Key(RevisionId("v1"), 1, "migrate", 0), {"argv": argv})
    until_blocking(lambda: bool(shop.replicas()))
    shutil.rmtree(shop.place.folder)
    shop.cli("delete", "shop", "--yes")
    assert shop.replicas() == set()


@pytest.mark.nightly
def test_serve_reaps_the_processes_that_delete_stopped(shop: Shop) -> None:
    shop.release()
    killed = shop.processes()
    for pid in killed:
        os.kill(pid, signal.SIGKILL)
    shop.serve()
    until_blocking(lambda: not killed & shop.processes() and shop.manifest.live() == "shop:v1")
    children = shop.processes()
    shop.cli("delete", "--yes")
    until_blocking(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in children))


def test_messages_about_a_copy_or_a_renamed_folder_name_a_step_that_helps(shop: Shop) -> None:
    shop.release()
    copy = Cli(shop.root / "copy")
    copy_tree(shop.cli.state_dir, copy.state_dir)
    for command in ("get", "list"):
        done = copy(command)
        assert "is a copy of" in " ".join((done.stdout + done.stderr).split())
        assert "bluegreen serve" not in done.stdout + done.stderr
    beside = shop.cli.state_dir / "default.shop.old"
    copy_tree(shop.place.folder, beside)
    assert f"`rm -r {beside}`" in shop.cli("delete", "shop.old", "--yes", code=Exit.BACKEND).stderr
    shutil.rmtree(beside)
    shop.place.folder.rename(beside)
    assert f"`mv {beside} {shop.place.folder}`" in shop.cli("get", "shop", code=Exit.BACKEND).stderr
    beside.rename(shop.place.folder)


def test_list_explains_a_damaged_database_with_commands_for_its_state_directory(shop: Shop) -> None:
    shop.place.create()
    shop.place.database.touch()
    explanation = shop.cli("list").stderr
    option = f"--state-dir {shop.cli.state_dir}`"
    for part in ("the file is empty", "not even the proxy", "--image", f"-f FILE {option}", f"delete shop {option}"):
        assert part in explanation
