"""An upgrade on one machine, from the last release with record schema 1. No request through the proxy may fail."""

import json
import os
import signal
import sqlite3
import subprocess
from contextlib import closing

import pytest

from bluegreen.backends.local import DriverLock
from bluegreen.cli.exit_codes import Exit
from tests.cli.commands.test_freeze import HOLIDAYS
from tests.cli.conftest import manifest
from tests.cli.state.conftest import shop
from tests.cli.support import PATIENCE_S, ROOT, environment
from tests.compat.releases import REFUSAL, SCHEMA_1_RELEASE, command_of
from tests.compat.scenario import machine_record
from tests.support.waiting import until_blocking

__all__ = ["manifest", "shop"]

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(400)]
MANUAL = {"strategy": {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600}, "policy": {"settleSeconds": 0}}
"""Releases wait for `promote`, and can be aborted after it."""


class OldVersion:
    """The released command, on the state directory of `shop`. `shop.cli` is the checkout's command."""

    def __init__(self, shop, release=SCHEMA_1_RELEASE):
        self._shop = shop
        self._command = command_of(release)

    def __call__(self, *words, code=Exit.OK):
        """Run a command, check its exit code, and return its output."""
        process, output = self.start(*words)
        assert process.wait(PATIENCE_S) == code, output.read_text()
        return output.read_text()

    def start(self, *words):
        """Start a command, and return it with the file that gets its output."""
        cli = self._shop.cli
        output = self._shop.root / f"output-{len(cli.started)}"
        with output.open("w") as file:
            command = [*self._command, *words, "--state-dir", cli.state_dir]
            cli.started.append(subprocess.Popen(command, env=environment(), stdout=file, stderr=file))
        return cli.started[-1], output

    def serve(self):
        """Start `bluegreen serve`, and wait until it has the rollout's lock."""
        serve, output = self.start("serve")
        self._shop.wait_for_supervisor(serve)
        return serve, output


@pytest.fixture
def old(shop):
    return OldVersion(shop)


def record(shop):
    return machine_record(shop.cli.state_dir)


def standing(shop):
    """Return the stored schema, the stored phase, and the image that answers live requests."""
    stored = record(shop)
    return stored.get("schema", 1), stored["phase"]["phase"], shop.manifest.live()


def events(shop):
    return [entry["what"] for entry in record(shop)["history"]]


def everything(shop):
    """Return the content of the database, the proxy's configuration, and the processes."""
    with closing(sqlite3.connect(shop.place.database)) as database:
        rows = list(database.iterdump())
    configurations = {path: path.read_bytes() for path in shop.place.folder.glob("proxy/**/*.json")}
    assert configurations
    return rows, configurations, shop.processes()


def hook(shop, point):
    """Return a policy with a hook that adds its image to the file `hooked`, and then waits while `hold` exists."""
    script = f"echo $BLUEGREEN_IMAGE >> {shop.root}/hooked; while test -e {shop.root}/hold; do sleep 0.1; done"
    return {"settleSeconds": 0, "hooks": {point: [{"name": "work", "command": ["sh", "-c", script]}]}}


def hooked(shop):
    path = shop.root / "hooked"
    return path.read_text().split() if path.exists() else []


def test_the_new_version_finishes_a_release_and_the_old_one_then_changes_nothing(shop, old):
    old("run", "-f", shop.file(policy={"settleSeconds": 0}))
    with shop.under_load() as answers:
        (shop.root / "hold").touch()
        file = shop.file("shop:v2", policy=hook(shop, "beforePromotion"))
        run, output = old.start("run", "-f", file)
        until_blocking(lambda: hooked(shop), output.read_text)
        run.kill()
        run.wait()
        before = record(shop)
        replicas = shop.replicas()
        assert (before.get("schema", 1), shop.manifest.live(), len(replicas)) == (1, "shop:v1", 2)

        run, output = shop.start("run", "-f", file)
        shop.wait_for_supervisor(run)
        (shop.root / "hold").unlink()
        assert run.wait(PATIENCE_S) == Exit.OK, output.read_text()
        assert standing(shop) == (2, "Healthy", "shop:v2")
        assert (record(shop)["attempt"], hooked(shop)) == (before["attempt"], ["shop:v2"])
        assert events(shop)[: len(before["history"])] == [entry["what"] for entry in before["history"]]
        assert shop.replicas() <= replicas

        untouched = everything(shop)
        assert old("abort", code=Exit.BACKEND) in (ROOT / "docs" / "how-to" / "upgrade.md").read_text()
        for words in (["undo"], ["run", "-f", shop.file("shop:next")]):
            assert REFUSAL in old(*words, code=Exit.BACKEND)
        _, output = old.start("serve")
        until_blocking(lambda: REFUSAL in output.read_text(), output.read_text)
        assert everything(shop) == untouched
    assert set(answers) == {"shop:v1", "shop:v2"}


def test_the_old_supervisor_carries_out_new_commands_until_it_is_restarted(shop, old):
    old("run", "-f", shop.file(**MANUAL))
    serve, output = old.serve()
    with shop.under_load():
        old("set", "image", "shop:v2", code=Exit.PAUSED)
        assert json.loads(shop.cli("get", "-o", "json").stdout)["phase"] == "Paused"
        for command, code, phase, live in (
            ("abort", Exit.OK, "Degraded", "shop:v1"),
            ("retry", Exit.PAUSED, "Paused", "shop:v1"),
            ("pause", Exit.OK, "Paused", "shop:v1"),
            ("resume", Exit.PAUSED, "Paused", "shop:v1"),
            ("promote", Exit.OK, "Healthy", "shop:v2"),
            ("undo", Exit.OK, "Healthy", "shop:v1"),
            ("set image shop:next", Exit.PAUSED, "Paused", "shop:v1"),
        ):
            shop.cli(*command.split(), code=code)
            assert standing(shop) == (1, phase, live), command
            shop.wait_for_supervisor(serve)
        serve.terminate()
        assert serve.wait(PATIENCE_S) == Exit.OK
        assert "error" not in output.read_text()

        before = record(shop)
        _, output = shop.serve()
        until_blocking(lambda: "Paused" in output.read_text(), output.read_text)  # printed after a decision
        assert record(shop) == before
        shop.cli("promote")
        assert standing(shop) == (2, "Healthy", "shop:next")


@pytest.mark.sampled("restarted")
@pytest.mark.parametrize("fate", ["restarted", "continued"])
def test_an_abort_waits_for_an_old_supervisor_that_is_stalled(shop, old, fate):
    old("run", "-f", shop.file(**MANUAL))
    serve, _ = old.serve()
    with shop.under_load():
        shop.cli("run", "-f", shop.file("shop:v2", **MANUAL), code=Exit.PAUSED)
        shop.cli("promote")
        with closing(sqlite3.connect(shop.place.database, timeout=PATIENCE_S)) as database:
            database.execute("BEGIN IMMEDIATE")  # so that the supervisor does not stop inside a write
            serve.send_signal(signal.SIGSTOP)
            os.waitpid(serve.pid, os.WUNTRACED)
        abort, output = shop.start("abort")
        until_blocking(lambda: "Aborted" in events(shop), output.read_text)
        abort.kill()  # it would run the rollout itself once the supervisor is gone
        abort.wait()
        assert standing(shop) == (1, "Degraded", "shop:v2")

        if fate == "restarted":
            serve.kill()
            shop.serve()
        else:
            serve.send_signal(signal.SIGCONT)
        expected = (2 if fate == "restarted" else 1, "Degraded", "shop:v1")
        until_blocking(lambda: standing(shop), holds=expected.__eq__)


@pytest.mark.nightly
def test_the_old_version_adopts_the_live_revision_once_the_record_is_removed(shop, old):
    policy = hook(shop, "beforePreview")
    shop.release(policy=policy)
    with shop.under_load() as answers:
        shop.release("shop:v2", policy=policy)
        serve, _ = shop.serve()
        until_blocking(lambda: len(shop.replicas()) == 1)
        serve.terminate()
        serve.wait(PATIENCE_S)
        processes = shop.processes()

        with closing(sqlite3.connect(shop.place.database, isolation_level=None)) as database:
            database.execute("UPDATE stored SET record = NULL")
        old.serve()
        old("status")
        assert standing(shop) == (1, "Healthy", "shop:v2")
        assert events(shop) == ["Adopted", "Started", "Completed"]
        assert (shop.processes(), hooked(shop)) == (processes, ["shop:v1", "shop:v2"])
        old("undo")
        assert standing(shop) == (1, "Healthy", "shop:v1")
    assert set(answers) == {"shop:v1", "shop:v2"}


@pytest.mark.sampled("ea02583")
@pytest.mark.parametrize("release", ["e6d8419", "ea02583"])
def test_a_freeze_is_refused_until_a_supervisor_that_ignores_it_is_restarted(shop, release):
    old = OldVersion(shop, release)
    old("run", "-f", shop.file(**MANUAL))
    serve, _ = old.serve()
    calendar = shop.root / "holidays.yaml"
    calendar.write_text(HOLIDAYS)
    for words in (["--why", "outage"], ["-f", str(calendar)]):
        assert f"process {serve.pid} " in shop.cli("freeze", *words, code=Exit.BAD_INPUT).stderr
    assert not (shop.cli.state_dir / "calendars").exists()
    serve.kill()
    serve.wait()
    shop.cli("freeze", "--why", "no supervisor")
    with DriverLock(shop.place):  # a new supervisor that has only just started
        assert f"process {os.getpid()} " not in shop.cli("freeze", "--why", "outage").stderr
        assert int((shop.place.folder / "driver.lock").read_text()) == os.getpid()  # as older versions read it


@pytest.mark.nightly
def test_a_supervisor_that_reads_calendars_but_states_no_version_can_be_frozen(shop, old):
    old("run", "-f", shop.file(policy={"settleSeconds": 0}))
    serve, _ = old.serve()
    assert f"process {serve.pid} " in shop.cli("freeze", "--why", "year\xa0end\u200d").stderr
    assert "(year end)" in old("run", "-f", shop.file("shop:v2", policy={"settleSeconds": 0}), code=Exit.PAUSED)
    assert shop.manifest.live() == "shop:v1"
