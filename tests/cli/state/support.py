"""Releases a rollout, damages its state, and observes its processes and traffic independently of bluegreen."""

import http.client
import json
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable, Generator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

from attrs import define

from bluegreen.backends import local
from bluegreen.backends.local.state.state_dir import Place
from tests.cli.support import APP, BLUEGREEN, ROOT, Cli, Manifest, environment
from tests.support.waiting import until_blocking


@define
class Shop:
    """The rollout `shop` in a state directory of its own."""

    cli: Cli
    manifest: Manifest

    @property
    def place(self) -> Place:
        """The rollout's location."""
        return local.place(self.cli.state_dir, "shop")

    @property
    def root(self) -> Path:
        """The test's temporary directory."""
        return self.manifest.path.parent

    def file(self, image: str = "shop:v1", **fields: Any) -> str:
        """Write the manifest. The replicas' last argument identifies them as this test's."""
        fields.setdefault("command", [sys.executable, "-S", str(APP), f"{self.root}/"])
        fields["strategy"] = {"scaleDownDelaySeconds": 0, "abortScaleDownDelaySeconds": 1, **fields.get("strategy", {})}
        return self.manifest.write(image, **fields)

    def release(self, image: str = "shop:v1", **fields: Any) -> subprocess.CompletedProcess[str]:
        """Release an image with `bluegreen run`."""
        return self.cli("run", "-f", self.file(image, **fields))

    def start(self, *words: str) -> tuple[subprocess.Popen[str], Path]:
        """Start a command, and return it with the file that gets its output."""
        output = self.root / f"output-{len(self.cli.started)}"
        with output.open("w") as file:
            command = [*BLUEGREEN, *words, "--state-dir", str(self.cli.state_dir)]
            started = subprocess.Popen(command, cwd=ROOT, env=environment(), stdout=file, stderr=file, text=True)
        self.cli.started.append(started)
        return started, output

    def serve(self) -> tuple[subprocess.Popen[str], Path]:
        """Start `bluegreen serve`, and wait until it has the rollout's lock."""
        serve, output = self.start("serve")
        self.wait_for_supervisor(serve)
        return serve, output

    def wait_for_supervisor(self, command: subprocess.Popen[str]) -> None:
        """Wait until the command has the rollout's lock."""
        until_blocking(lambda: local.DriverLock(self.place).holder() == command.pid)

    def listed(self) -> dict[str, dict[str, Any]]:
        """Return the rows of `bluegreen list` by name."""
        return {row["name"]: row for row in json.loads(self.cli("list", "-o", "json").stdout)}

    def replicas(self) -> set[int]:
        """Return the pids of the running replicas."""
        return _matching(lambda folder: f"\0{self.root}/\0" in (folder / "cmdline").read_text(errors="replace"))

    def processes(self) -> set[int]:
        """Return the pids of the running replicas and proxies."""
        return self.replicas() | _matching(lambda folder: os.readlink(folder / "fd/1").startswith(f"{self.root}/state"))

    def back_up(self) -> Path:
        """Copy the state directory, with a consistent database, and return the copy."""
        backup = self.root / "backup"
        copy_tree(self.cli.state_dir, backup)
        for path in backup.glob("*/state.db*"):
            path.unlink()
        with (
            closing(sqlite3.connect(self.place.database)) as source,
            closing(sqlite3.connect(backup / "default.shop/state.db")) as target,
        ):
            source.backup(target)
        return backup

    @contextmanager
    def under_load(self) -> Generator[Counter[str]]:
        """Send POST requests, which no proxy repeats, and count the answers. Fail if any request fails."""
        answers: Counter[str] = Counter()
        done = threading.Event()

        def send() -> None:
            while not done.wait(0.01):
                answers[_post(self.manifest.port)] += 1

        sender = threading.Thread(target=send)
        sender.start()
        try:
            until_blocking(lambda: bool(answers))
            yield answers
            sent = answers.copy().total()
            until_blocking(lambda: answers.copy().total() > sent + 2)
        finally:
            done.set()
            sender.join()
        assert all(answer.startswith("shop:") for answer in answers), answers


def _post(port: int) -> str:
    try:
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("POST", "/", b"x")
            response = connection.getresponse()
            return response.read().decode().strip() if response.status == 200 else f"status {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__


def _matching(matches: Callable[[Path], bool]) -> set[int]:
    found = set()
    for name in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            if matches(Path("/proc", name)):
                found.add(int(name))
    return found


def files_of(folder: Path) -> dict[str, tuple[int, ...]]:
    """Return the mode, owner, size and modification time of the folder and of everything in it."""
    statuses = {str(path): path.lstat() for path in (folder, *folder.rglob("*"))}
    return {path: (one.st_mode, one.st_uid, one.st_size, one.st_mtime_ns) for path, one in statuses.items()}


def remove_tree(folder: Path) -> None:
    """Remove a directory, even while a supervisor writes to it."""
    while folder.exists():
        shutil.rmtree(folder, ignore_errors=True)


def copy_tree(source: Path, target: Path) -> None:
    """Copy a directory as `cp -a` does. Files that vanish during the copy are left out."""
    subprocess.run(["cp", "-aT", source, target], check=False, capture_output=True)


def empty(path: Path, _draw: random.Random) -> None:
    """Leave the file with no bytes."""
    os.truncate(path, 0)


def garbage(path: Path, draw: random.Random) -> None:
    """Overwrite the file with random bytes."""
    path.write_bytes(draw.randbytes(max(path.stat().st_size, 100)))


def truncated(path: Path, draw: random.Random) -> None:
    """Cut off a random part of the file."""
    os.truncate(path, int(path.stat().st_size * draw.uniform(0.05, 0.95)))
