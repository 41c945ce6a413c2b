"""Runs one command hook, in a process that outlives its parent. This script may import only the standard library.

It is run as `python -I -S runner.py`. The environment variable BLUEGREEN_JOB holds JSON that describes the program to
run, and names a folder for this run. That folder holds all of the run's state:

    begun         the start marker, with the runner's pid and start time; only its creator may run the program
    ended         the exit code, or the reason why there is none
    output.log    the program's latest output; earlier output is in output.log.1
    cancelled     exists if the hook was cancelled
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

JOB: Final = "BLUEGREEN_JOB"
MARK = "begun"
END = "ended"
OUTPUT = "output.log"
CANCELLED = "cancelled"
LIMIT_BYTES: Final = 1024 * 1024
"""The maximum size of an output file, in bytes. One rotated file of the same size is also kept."""
_DRAIN_S: Final = 1.0
"""Seconds to wait for more output after the program has exited, if one of its children still holds the pipe open."""


def _started(pid: int) -> str:
    """Return `Process.started` of `bluegreen.io.processes`, which this script cannot import, or "" if it is unknown."""
    with suppress(OSError):
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        ticks = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[19]
        return f"{boot}:{int(ticks)}"
    return ""


def take_mark(folder: Path, pid: int) -> bool:
    """Claim the right to run the hook, by atomically creating its start marker file with `pid` in it.

    Return False if the file already exists. Pass pid 0 to claim it without running anything, so that the hook can never
    start.
    """
    mark = {"pid": pid, "started": _started(pid) if pid else "", "at": time.time()}
    temporary = folder / f"{MARK}.{os.getpid()}.{threading.get_ident()}"
    _write(temporary, mark)
    try:
        os.link(temporary, folder / MARK)  # atomic: the marker appears with its content, or not at all
    except FileExistsError:
        return False
    finally:
        temporary.unlink()
    _sync(folder)
    return True


def write_end(folder: Path, result: dict[str, Any]) -> None:
    """Write the hook's result to disk, atomically and durably."""
    temporary = folder / f"{END}.{os.getpid()}"
    _write(temporary, {**result, "at": time.time()})
    temporary.rename(folder / END)
    _sync(folder)


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _write(path: Path, content: dict[str, Any]) -> None:
    with open(path, "w", opener=_open_private) as file:
        json.dump(content, file)
        file.flush()
        os.fsync(file.fileno())


def _sync(folder: Path) -> None:
    fd = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def copy(source: int, path: Path, limit: int = LIMIT_BYTES) -> None:
    """Copy a program's output to `path`. Before the file would exceed `limit` bytes, rotate it to `PATH.1`."""
    size = 0
    while chunk := os.read(source, 65536):
        with suppress(OSError):  # a full disk must not block the program
            if size + len(chunk) > limit:
                path.rename(path.with_name(f"{path.name}.1"))
                size = 0
            with open(path, "ab", opener=_open_private) as file:
                file.write(chunk)
            size += len(chunk)


def _bytes(text: str) -> bytes:
    """Encode a string as UTF-8, regardless of the locale."""
    return text.encode("utf-8", "surrogateescape")


def run(job: dict[str, Any]) -> dict[str, Any]:
    """Run the hook's program until it exits. Return its exit code, or the reason why it could not start.

    `job` holds the program's `argv`, `cwd` and `env` variable names, and the `folder` for its output.
    """
    folder = Path(job["folder"])
    argv = job["argv"]
    try:
        program = subprocess.Popen(
            [_bytes(argument) for argument in argv],
            cwd=_bytes(job["cwd"]),
            env={_bytes(name): os.environb[_bytes(name)] for name in job["env"]},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else "the command contains a NUL character"
        path = argv[0] if "/" not in argv[0] else os.path.join(job["cwd"], argv[0])
        if isinstance(error, FileNotFoundError) and os.path.isdir(job["cwd"]) and shutil.which(path):
            reason = "the interpreter in its #! line does not exist, or the file has Windows line endings"
        return {"error": f"{argv[0][:80]} cannot be started in {job['cwd']}: {reason}"}
    assert program.stdout is not None
    copying = threading.Thread(target=copy, args=(program.stdout.fileno(), folder / OUTPUT), daemon=True)
    copying.start()
    code = program.wait()
    copying.join(_DRAIN_S)
    return {"exitCode": code}


def main() -> None:
    """Run the hook's program and write its result to disk, unless another process has already claimed this hook run.

    A run is claimed by creating its start marker file.
    """
    # Survive a SIGTERM to the whole process group, in order to record the program's exit. Use a handler, because the
    # program would inherit SIG_IGN.
    signal.signal(signal.SIGTERM, lambda _number, _frame: None)
    job = json.loads(os.environ[JOB])
    folder = Path(job["folder"])
    if take_mark(folder, os.getpid()):
        write_end(folder, run(job))


if __name__ == "__main__":
    main()
    sys.stdout.flush()
    os._exit(0)  # do not wait for the output thread: the program's children may still hold the pipe open
