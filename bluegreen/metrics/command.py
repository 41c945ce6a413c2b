"""The `command` provider, which runs a program such as a smoke test, a script or pytest.

    provider:
      command: {argv: [pytest, -q, smoke/], env: {URL: "http://127.0.0.1:8081"}, timeout: 2m, cwd: tests}

If the metric sets no condition, exit code 0 counts as success.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from io import FileIO
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.core.json_values import TERMINAL_CODES
from bluegreen.core.release_variables import expand_variables, image_variables
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.io.processes import base_environment, start_child, wait_for_child
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query, problems_of
from bluegreen.ports.masking import as_displayed
from bluegreen.ports.measured_release import measured_release

OUTPUT_MAX: Final = 64 * 1024
"""Number of bytes kept from the end of standard output. Longer output is not parsed as JSON."""
STDERR_MAX: Final = 2_000
"""Number of characters kept from the end of standard error."""
TIMEOUT_MAX_S: Final = 3600
_DEPTH_MAX: Final = 40
_PIPE_DRAIN_S: Final = 1.0
"""How long to wait for the output pipes to close after exit, in seconds. A surviving child may hold them open."""


@frozen
class _CommandQuery:
    argv: tuple[str, ...]
    env: Mapping[str, str] = field(repr=False)
    timeout_s: float
    cwd: str


class Command:
    """A metric provider that runs a program and measures its exit code and output.

    The program runs in its own Unix session. Its environment has only PATH, HOME, LANG and the query's `env`. During a
    release it also has BLUEGREEN_IMAGE and BLUEGREEN_STABLE_IMAGE, which the query can use as `$(NAME)`.

    The result is a map:

    - `exitCode`: the exit code. A negative value is the signal that ended the program.
    - `output`: standard output, parsed as JSON if possible and otherwise a string. Only the last 64 KiB are kept.
    - `stderr`: the last 2,000 characters of standard error, with unprintable characters replaced by U+FFFD.

    Truncated text starts at a line boundary, or at a word boundary if it has no line break. The program's whole process
    group is killed on timeout, on cancellation, and after the program exits.
    """

    SUCCESS_CONDITION = "result.exitCode == 0"

    def __init__(self, context: Context) -> None:
        self._context = context

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Run the program that the query specifies, and return its exit code and output.

        Raises `PermanentBackendError` if the program or its working directory is missing, and `BackendError` on a
        timeout.
        """
        command = _with_variables(parse_query("command", query, _read), image_variables(measured_release()))
        try:
            async with asyncio.timeout(command.timeout_s):
                return await _run(command, os.path.join(self._context.folder, command.cwd))
        except TimeoutError:
            raise BackendError(f"the program did not exit within {command.timeout_s:g} s, and was killed") from None

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Validate a query and return its problems. Whether the program exists is checked only when it runs."""
        return problems_of(query, _read)

    @staticmethod
    def takes_s(query: Mapping[str, JSON]) -> float:
        """Return the longest time the program may run, in seconds.

        If `timeout` is still an unresolved `{{...}}` placeholder, assume the largest allowed timeout.
        """
        fields = Fields(query, filled=False)
        command = _read(fields)
        return (TIMEOUT_MAX_S if fields.has_placeholder("timeout") else command.timeout_s) + _PIPE_DRAIN_S


def _read(fields: Fields) -> _CommandQuery:
    command = _CommandQuery(
        fields.texts("argv", wanted=True),
        fields.pairs("env"),
        fields.seconds("timeout", 30, most=TIMEOUT_MAX_S),
        fields.text("cwd", "."),
    )
    if command.argv and not command.argv[0]:
        fields.wrong("the first item of argv is empty", "set it to the name or path of the program to run", "argv", 0)
    for name in command.env:
        if "=" in name:
            fields.wrong("a variable name must not contain =", "", "env", name)
    fields.refuse_unknown()
    return command


def _with_variables(command: _CommandQuery, variables: Mapping[str, str]) -> _CommandQuery:
    argv, env, cwd = expand_variables([command.argv, command.env, command.cwd], variables)
    return evolve(command, argv=tuple(argv), env={**variables, **env}, cwd=cwd)


class _Tail(asyncio.Protocol):
    """Keeps the last bytes read from a pipe. `closed` is set once every writer has closed the pipe."""

    def __init__(self, size_max: int) -> None:
        self._size_max = size_max
        self._kept = bytearray()
        self.truncated = False
        self.closed = asyncio.Event()

    def data_received(self, data: bytes) -> None:
        self._kept += data
        if len(self._kept) > self._size_max:
            self.truncated = True
            del self._kept[: -self._size_max]

    def connection_lost(self, exc: Exception | None) -> None:
        self.closed.set()

    def text(self) -> str:
        """Return the buffered output as text. If earlier output was discarded, drop the partial first line or word."""
        text = self._kept.decode(errors="replace").strip()
        return _without_cut_word(text) if self.truncated else text


async def _run(command: _CommandQuery, folder: str) -> JSON:
    """Run the program until it exits, and return the result. Its process group is killed afterwards."""
    async with _tail(OUTPUT_MAX) as (stdout, output), _tail(4 * STDERR_MAX) as (stderr, errors):
        try:
            process = await _start(command, folder, output, errors)
        finally:
            output.close()
            errors.close()
        code = await wait_for_child(process, kill_rest=True)
        with suppress(TimeoutError):
            async with asyncio.timeout(_PIPE_DRAIN_S):
                await stdout.closed.wait()
                await stderr.closed.wait()
        text = TERMINAL_CODES.sub("", stdout.text())  # a color inside a secret would hide it from masking
        return {
            "exitCode": code,
            "output": text if stdout.truncated else _parse_output(text),
            "stderr": _printable(stderr.text()),
        }


@asynccontextmanager
async def _tail(size_max: int) -> AsyncGenerator[tuple[_Tail, FileIO]]:
    """Create a pipe for a program's output, and yield `(tail, write_end)`.

    `tail` keeps the last `size_max` bytes that come through the pipe. It sees the end of the output only after
    `write_end` is closed.
    """
    readable, writable = os.pipe()
    tail = _Tail(size_max)
    with FileIO(writable, "w") as sink:
        pipe, _ = await asyncio.get_running_loop().connect_read_pipe(lambda: tail, FileIO(readable))
        try:
            yield tail, sink
        finally:
            pipe.close()


async def _start(command: _CommandQuery, folder: str, output: FileIO, errors: FileIO) -> asyncio.subprocess.Process:
    try:
        # With asyncio's own pipes, waiting for the program would also wait for any child that holds a pipe open.
        env = {**base_environment(), **command.env}
        return await start_child(command.argv, env, folder, stdout=output, stderr=errors)
    except FileNotFoundError, NotADirectoryError:
        message = "the program, the interpreter in its #! line, or its working directory was not found"
        remedy = "check the paths in the command metric's `argv` and `cwd`"
        raise PermanentBackendError(message, remedy=remedy) from None
    except PermissionError:
        raise PermanentBackendError(
            "permission denied when starting the program",
            remedy="make the program executable, for example with chmod +x",
        ) from None
    except OSError as error:
        raise BackendError(f"the program could not be started: {error.strerror or type(error).__name__}") from None


def _without_cut_word(text: str) -> str:
    """Remove the partial line at the start of truncated output, or the partial word if there is no line break.

    Truncation may have cut through a secret. The remaining part would not be recognised and masked, so it could leak.
    """
    boundary = re.search(r"\n", text) or re.search(r"\s", text)
    return text[boundary.end() :].lstrip() if boundary else ""


def _printable(text: str) -> str:
    """Return the last lines of the text, with terminal control characters replaced."""
    kept = _without_cut_word(text[-STDERR_MAX - 1 :]) if len(text) > STDERR_MAX else text
    return as_displayed(kept)


def _parse_output(text: str) -> JSON:
    """Parse the output as JSON. Return it as a string if it is not JSON, or is nested too deeply to be stored."""
    try:
        value: JSON = json.loads(text)
        return value if _depth(value) <= _DEPTH_MAX else text
    except ValueError, RecursionError:
        return text


def _depth(value: JSON) -> int:
    inner = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return 1 + max((_depth(item) for item in inner), default=0)
