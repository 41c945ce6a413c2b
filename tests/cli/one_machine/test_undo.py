"""`undo` with real processes, whose files may be gone."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.cli.one_machine.test_replica_secrets import FROM_SECRET, save
from tests.cli.one_machine.test_revision_settings import COMMAND, get, program, serve
from tests.cli.support import Manifest

pytestmark = [pytest.mark.real, pytest.mark.search]


def state(cli):
    with closing(sqlite3.connect(cli.state_dir / "default.shop" / "state.db")) as database:
        return list(database.iterdump())


@pytest.mark.nightly
def test_undo_rolls_back_once(cli, manifest):
    for image in ("shop:good", "shop:bad"):
        cli("run", "-f", manifest.write(image, strategy={"scaleDownDelaySeconds": 600}), "--until", "healthy")
    assert cli("undo").stdout.startswith("Rolling back to revision 1 ")
    for second in ("undo", "abort"):
        assert "--to-revision" in cli(second, code=2).stderr
        assert manifest.live() == "shop:good"


@pytest.mark.sampled("secret")
@pytest.mark.parametrize("gone", ["directory", "program", "script", "image", "plain image", "secret"])
def test_a_stopped_revision_that_cannot_start_is_refused_before_any_write(cli, manifest, tmp_path, gone):
    old = tmp_path / "release-1"
    program(old)
    (old / "build-1").mkdir()
    (old / "current").symlink_to("build-1")
    save(old / "secrets")
    shutil.copy(old / "shop-server", old / "start.sh")
    command = ["sh", "start.sh"] if gone == "script" else ["./shop-server"]
    image = "build-1" if gone == "plain image" else "current"
    file = Manifest(old / "shop.yaml", manifest.port, manifest.preview_port)
    cli(
        "run",
        "-f",
        file.write(image, command=command, container=FROM_SECRET),
    )
    copy = cli.state_dir / "default.shop" / "secrets" / f"{get(manifest, '/env')['BLUEGREEN_REVISION']}.json"
    cli("run", "-f", manifest.write("shop:v2", command=COMMAND))
    paths = {"directory": old, "program": old / "shop-server", "script": old / "start.sh", "image": old / "build-1"}
    path = paths.get(gone.removeprefix("plain "), copy)
    path.rename(tmp_path / "aside")
    before = state(cli)
    assert str(path) in cli("undo", "--timeout", "20", code=2).stderr
    assert state(cli) == before
    (tmp_path / "aside").rename(path)
    cli("undo")
    assert get(manifest, "/me")["folder"] == str(old)


def test_a_running_revision_takes_the_traffic_although_its_files_and_a_hooks_secret_are_gone(cli, manifest, tmp_path):
    program(old := tmp_path / "release-1")
    delay = {"scaleDownDelaySeconds": 600}
    cli("run", "-f", manifest.write("shop:v1", command=[str(old / "shop-server")], strategy=delay))
    pid = get(manifest, "/me")["pid"]
    hook = {"name": "migrate", "command": ["true"], **FROM_SECRET}
    file = manifest.write("shop:v2", command=COMMAND, strategy=delay, policy={"hooks": {"beforePreview": [hook]}})
    cli("run", "-f", file, "--secrets", save(tmp_path / "vault"), "--until", "healthy")
    shutil.rmtree(old)
    shutil.rmtree(tmp_path / "vault")
    (cli.state_dir / "default.shop" / "secrets" / "applied.json").unlink()
    (warning,) = (line for line in cli("undo").stdout.splitlines() if line.startswith("warning"))
    assert str(old / "shop-server") in warning
    assert get(manifest, "/me")["pid"] == pid


@pytest.mark.nightly
def test_a_secret_that_only_a_stopped_supervisor_had_must_be_given(cli, manifest, tmp_path):
    cli("run", "-f", manifest.write(command=COMMAND))
    serve(cli, "--secrets", secrets := save(tmp_path / "credentials"))
    cli("run", "-f", manifest.write("shop:v2", command=COMMAND, container=FROM_SECRET))
    cli("run", "-f", manifest.write("shop:v3", command=COMMAND))
    cli.started[0].terminate()
    cli.started[0].wait(60)
    assert "Secret shop/PASSWORD" in cli("undo", "--timeout", "20", code=2).stderr
    cli("undo", "--secrets", secrets)
    assert get(manifest, "/env")["BLUEGREEN_IMAGE"] == "shop:v2"
