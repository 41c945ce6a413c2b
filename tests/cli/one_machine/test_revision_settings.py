"""A revision starts with the directory, environment and user that it was declared with, whichever process starts it."""

import json
import os
import pwd
import shutil
import signal
import sqlite3
import sys
import tempfile
import urllib.error
import urllib.request
from contextlib import closing
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.runtime.user import User, read_user
from tests.backends.local.support import APP, rows
from tests.cli.support import Manifest, read_until
from tests.support.waiting import until_blocking

COMMAND = [sys.executable, "-S", APP]
drill = pytest.mark.search
pytestmark = pytest.mark.real
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


def get(manifest, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{manifest.port}{path}", timeout=30) as reply:
            return json.load(reply)
    except urllib.error.HTTPError as response:
        response.close()
        return {}
    except OSError:
        return {}


def crash(manifest):
    """Kill the live replica, and wait until another process has replaced it."""
    pid = get(manifest, "/me")["pid"]
    os.kill(pid, signal.SIGKILL)
    until_blocking(lambda: get(manifest, "/me").get("pid", pid) != pid)


def serve(cli, *options):
    read_until(cli.start("serve", *options), "live traffic")


def program(folder, name="shop-server"):
    """Create a program that only a PATH with `folder` finds."""
    folder.mkdir(parents=True)
    (folder / name).write_text(f"#!/bin/sh\nexec {' '.join(COMMAND)}\n")
    (folder / name).chmod(0o755)
    return f"{folder}:{SYSTEM_PATH}"


def link(path, target):
    path.unlink(missing_ok=True)
    path.symlink_to(target)


@pytest.mark.nightly
@drill
@pytest.mark.parametrize("linked", ["manifest", "workingDir", "image"])
def test_a_replica_restarts_in_its_own_release_after_a_link_has_moved(cli, manifest, tmp_path, linked):
    def release(number, command, code):
        folder = tmp_path / f"release-{number}"
        folder.mkdir()
        link(tmp_path / "current", folder)
        if linked == "manifest":
            file = Manifest(tmp_path / "current" / "shop.yaml", manifest.port, manifest.preview_port).write(
                f"shop:v{number}", command=command
            )
        elif linked == "workingDir":
            file = manifest.write(f"shop:v{number}", command=command, container={"workingDir": "current"})
        else:
            file = manifest.write("current", command=["sh", "-c", 'cd "$BLUEGREEN_IMAGE" && exec "$@"', "sh", *command])
        cli("run", "-f", file, code=code)

    release(1, COMMAND, 0)
    release(2, ["false"], 3)
    serve(cli)
    crash(manifest)
    assert get(manifest, "/me")["folder"] == str(tmp_path / "release-1")


@drill
def test_a_stopped_revision_starts_again_with_its_own_directory_and_command(cli, manifest, tmp_path):
    def release(number, image):
        (folder := tmp_path / f"release-{number}").mkdir()
        policy = {"local": {"command": [*COMMAND, f"release {number}"]}}
        file = Manifest(folder / "shop.yaml", manifest.port, manifest.preview_port)
        return cli("run", "-f", file.write(image, container={"command": None}, policy=policy))

    release(1, "shop:v1")
    release(2, "shop:v2")
    cli("undo")
    answer = get(manifest, "/me")
    assert (answer["folder"], answer["args"]) == (str(tmp_path / "release-1"), ["release 1"])

    warnings = release(3, "shop:v1").stderr
    assert f"keeps running in {tmp_path / 'release-1'}, not in {tmp_path / 'release-3'}" in warnings
    assert "keeps its earlier spec.local.command" in warnings


@pytest.mark.nightly
@drill
def test_replicas_and_hooks_get_the_environment_of_the_shell_that_released_them(cli, manifest, tmp_path, monkeypatch):
    def shell(path, home):
        monkeypatch.setenv("PATH", path)
        monkeypatch.setenv("HOME", home)

    first, second = program(tmp_path / "venv-1"), program(tmp_path / "venv-2")
    hook = {"name": "migrate", "command": ["sh", "-c", f"command -v shop-server >> {tmp_path}/found"]}
    file = manifest.write(command=["shop-server"], policy={"hooks": {"beforePreview": [hook]}})
    shell(first, "/home/first")
    monkeypatch.delenv("LANG", raising=False)
    cli("run", "-f", file)
    shell(SYSTEM_PATH, "/home/supervisor")
    monkeypatch.setenv("LANG", "C.UTF-8")
    serve(cli)
    crash(manifest)
    environment = get(manifest, "/env")
    assert [environment.get(name) for name in ("PATH", "HOME", "LANG")] == [first, "/home/first", None]

    shell(second, "/home/second")
    cli("set", "image", "shop:v2")
    assert get(manifest, "/env")["PATH"] == second
    shell(SYSTEM_PATH, "/home/cron")
    cli("set", "image", "shop:v3")
    assert get(manifest, "/env")["PATH"] == second
    assert [Path(line).parent.name for line in (tmp_path / "found").read_text().split()] == ["venv-1", *["venv-2"] * 2]


@pytest.mark.nightly
@drill
def test_a_release_from_a_shell_with_only_system_directories_gets_the_supervisors_path(
    cli, manifest, tmp_path, monkeypatch
):
    cli("run", "-f", manifest.write(command=COMMAND))
    monkeypatch.setenv("PATH", path := program(tmp_path / "venv"))
    serve(cli)
    monkeypatch.setenv("PATH", SYSTEM_PATH)
    cli("run", "-f", manifest.write(command=["shop-server"]))
    assert get(manifest, "/env")["PATH"] == path


@pytest.mark.nightly
@drill
def test_a_revision_that_was_never_ready_is_retried_with_a_corrected_path(cli, manifest, tmp_path, monkeypatch):
    cli("run", "-f", manifest.write(command=COMMAND))
    monkeypatch.setenv("PATH", program(tmp_path / "wrong", "other"))
    cli("run", "-f", manifest.write(command=["shop-server"]), code=3)
    monkeypatch.setenv("PATH", path := program(tmp_path / "right"))
    cli("retry")
    assert get(manifest, "/env")["PATH"] == path


@pytest.mark.nightly
@drill
def test_a_revision_of_an_earlier_version_starts_as_it_did_then(cli, manifest, tmp_path, monkeypatch):
    """It gets the supervisor's environment, and its security context is ignored."""
    file = manifest.write(command=COMMAND, container={"securityContext": {"runAsUser": os.geteuid()}})
    cli("run", "-f", file)
    with closing(sqlite3.connect(local.place(cli.state_dir, "shop").database)) as database:
        database.execute("DROP TABLE declarations")
    assert "Up to date" in cli("run", "-f", file).stdout
    monkeypatch.setenv("HOME", "/home/supervisor")
    serve(cli)
    crash(manifest)
    assert get(manifest, "/env")["HOME"] == "/home/supervisor"


def can_change_user():
    return os.geteuid() == 0 and int(Path("/proc/self/uid_map").read_text().split()[2]) > 65534


@pytest.mark.servers
def test_replicas_and_their_probes_run_as_the_declared_user(cli, manifest):
    assert can_change_user(), "this test needs root"
    account = pwd.getpwnam("nobody")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        shutil.copy(APP, folder)
        container = {
            "workingDir": folder,
            "securityContext": {"runAsUser": account.pw_uid, "runAsGroup": 4242, "runAsNonRoot": True},
            "readinessProbe": {"exec": {"command": ["sh", "-c", f"test $(id -u) = {account.pw_uid}"]}},
        }
        command = ["sh", "-c", "echo reopened >> /dev/stdout && exec /usr/bin/python3 app.py"]
        cli("run", "-f", manifest.write(command=command, container=container))
        until_blocking(lambda: bool(get(manifest, "/env")))
        assert get(manifest, "/env")["HOME"] == account.pw_dir
    [replica] = rows(cli.state_dir)
    status = dict(line.split(":", 1) for line in Path(f"/proc/{replica.pid}/status").read_text().splitlines())
    assert [set(status[name].split()) for name in ("Uid", "Gid", "Groups")] == [
        {str(account.pw_uid)},
        {"4242"},
        {"4242"},
    ]
    assert "reopened" in cli("logs").stdout


@pytest.mark.servers
def test_run_as_non_root_is_refused_as_root_before_anything_is_created(cli, manifest):
    file = manifest.write(command=COMMAND, container={"securityContext": {"runAsNonRoot": True}})
    assert "the replicas would run as root" in cli("run", "-f", file, code=2).stderr.splitlines()[-1]
    assert not cli.state_dir.exists()


def template(pod=None, container=None):
    return {"spec": {"securityContext": pod, "containers": [{"securityContext": container}]}}


@pytest.mark.parametrize(
    ("own", "pod", "container", "user", "reported"),
    [
        (0, None, None, None, []),
        (0, {"runAsUser": 7001, "supplementalGroups": [9]}, {"runAsUser": 7002}, User(7002, 7002, (9,)), []),
        (0, {"runAsUser": 7001, "fsGroup": 5}, {"runAsGroup": 7}, User(7001, 7), ["fsGroup"]),
        (0, {"runAsNonRoot": True}, None, None, ["runAsNonRoot"]),
        (0, {"runAsNonRoot": True}, {"runAsNonRoot": False}, None, []),
        (0, {"runAsUser": "www-data"}, None, None, ["runAsUser"]),
        (7001, {"runAsUser": 7001, "runAsNonRoot": True}, None, None, []),
        (7001, {"runAsUser": 7002}, None, None, ["runAsUser"]),
    ],
)
def test_the_security_context_selects_a_user_or_is_reported(monkeypatch, own, pod, container, user, reported):
    monkeypatch.setattr(os, "geteuid", lambda: own)
    found, findings = read_user(template(pod, container))
    assert found == user
    assert [problem.path[-1] for problem in (*findings.problems, *findings.warnings)] == reported
