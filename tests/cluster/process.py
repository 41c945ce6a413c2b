"""Programs that run together in one network, and never outlive who started them."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Final, Self
from urllib.parse import urlsplit

from tests.cluster.network import Network
from tests.cluster.programs import PATH, on_path
from tests.support.waiting import until_blocking

ROOT: Final = Path(__file__).parents[2]
"""Where `python -m tests.` finds its modules."""
WITHIN_S: Final = 60.0
GRACE_S: Final = 5.0


class Processes:
    """Programs by name, each with a log in `folder`. A context manager: at its end all are killed, the newest first.

    They are killed with the thread that started them, too, however that ends: start them from the main thread.
    """

    def __init__(self, network: Network, folder: Path) -> None:
        self._network, self._folder = network, folder
        self._running: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for name in reversed(list(self._running)):
            self.kill(name)

    def start(self, name: str, command: Sequence[str | Path], env: Mapping[str, str] | None = None) -> None:
        """Starts a program; it need not be ready yet. `env` is added to this process's environment."""
        # Go's programs take more memory then, and a fifth less of the processors.
        env = {"GOGC": "400", **os.environ, "PATH": PATH, **(env or {})}
        bound = [on_path("setpriv", "util-linux"), "--pdeathsig", "KILL", "--"]
        with self._network.entered(), self._log(name).open("ab") as log:
            self._running[name] = subprocess.Popen(
                [*bound, *command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=env,
                cwd=ROOT,
                start_new_session=True,
            )

    def pid(self, name: str) -> int:
        """The number of a program's process."""
        return self._running[name].pid

    def kill(self, name: str) -> None:
        """Ends a program at once, as a crash does."""
        process = self._running.pop(name)
        process.kill()
        process.wait()

    def end(self, name: str) -> None:
        """Lets a program end in its own way, if it does so soon."""
        self._running[name].terminate()
        with suppress(subprocess.TimeoutExpired):
            self._running[name].wait(GRACE_S)
        self.kill(name)

    def wait_for(self, name: str, ready: Callable[[], bool], within_s: float = WITHIN_S) -> None:
        """Returns when the program is ready. When it ends before, or is late, the error has the end of its log."""
        with self._network.entered():
            try:
                until_blocking(ready, within_s=within_s, holds=lambda is_ready: is_ready or self._fail_if_ended(name))
            except AssertionError as error:
                raise RuntimeError(f"{name} is not ready after {within_s:.0f} s: {self._end(name)}") from error

    def crashes(self) -> str:
        """Return the end of the log of each program that has ended by itself. A Go crash can take many lines."""
        ended = (name for name, process in self._running.items() if process.poll() is not None)
        return "".join(f"== {name} has ended:\n{_from_crash(self.written(name))}\n" for name in ended)

    def _fail_if_ended(self, name: str) -> None:
        if (code := self._running[name].poll()) is not None:
            raise RuntimeError(f"{name} has ended with {code}: {self._end(name)}")

    def _log(self, name: str) -> Path:
        return self._folder / f"{name}.log"

    def written(self, name: str) -> str:
        """All that a program has written so far, errors as well."""
        return self._log(name).read_text(errors="replace")

    def _end(self, name: str) -> str:
        return self.written(name)[-2000:].strip() or "it has written nothing"


def _from_crash(log: str) -> str:
    crash = re.search(r"^(fatal error|panic): ", log, re.MULTILINE)
    return log[crash.start() :][:4000] if crash else log[-4000:]


def answers(url: str) -> int:
    """The status with which a server in this thread's network answers; 0 when it does not."""
    server = urlsplit(url)
    with closing(HTTPConnection(server.netloc, timeout=5)) as connection, suppress(OSError):
        connection.request("GET", server.path or "/")
        return connection.getresponse().status
    return 0


def mentioned(word: str) -> list[str]:
    """The command lines of all processes in which this word is."""
    found = list[str]()
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            found += [text] if word in (text := path.read_text().replace("\0", " ")) else []
        except OSError:  # it has just ended
            continue
    return found
