"""Runs commands of the program, each in a process of its own that has imported it already.

    python -m tests.cli.preloaded

reads a command from each line of its standard input, and answers with its exit code. Importing takes longer than most
commands do, and a test runs many.
"""

import atexit
import json
import os
import signal
import subprocess
import sys
from functools import cache
from importlib import import_module
from pathlib import Path

from bluegreen.cli import main
from bluegreen.cli.program import program

PATIENCE_S = 60
ALSO = ("aiohttp", "bluegreen.backends.local.runtime.probe", "bluegreen.hooks", "bluegreen.metrics", "cattrs", "celpy")


@cache
def _server() -> subprocess.Popen[str]:
    """It lives as long as this process."""
    command = [sys.executable, "-m", __name__]
    started = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    atexit.register(started.communicate)
    return started


def run(words: list[str], folder: Path, env: dict[str, str], output: Path) -> int:
    """Runs a command to its end, and returns its exit code. `output` gets the files `stdout` and `stderr`.

    One that takes longer than a minute is killed, and its exit code is -14.
    """
    asked = {"words": words, "folder": str(folder), "env": env, "output": str(output)}
    print(json.dumps(asked), file=_server().stdin, flush=True)
    return int(_server().stdout.readline())


def become(words: list[str], folder: str, env: dict[str, str], output: str) -> None:
    """Makes this process the program with these arguments."""
    signal.alarm(PATIENCE_S)
    sys.argv[1:] = words
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    for number, name in ((1, "stdout"), (2, "stderr")):
        os.dup2(os.open(os.path.join(output, name), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), number)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(env)
    main()


def serve() -> None:
    """Answers until its standard input ends."""
    for name in program.list_commands(None):
        program.get_command(None, name)
    for module in ALSO:
        import_module(module)
    for line in sys.stdin:
        child = os.fork()
        if child == 0:
            become(**json.loads(line))
        _, status = os.waitpid(child, 0)
        sys.stdout.write(f"{os.waitstatus_to_exitcode(status)}\n")
        sys.stdout.flush()


if __name__ == "__main__":
    serve()
