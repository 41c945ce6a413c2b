"""Command hooks: programs that run at most once per hook run, even with concurrent callers or after a crash.

Each run has its own folder. Only the process that manages to create the start marker file in that folder runs the
program. If a run has this file, but no result and no running process, it was interrupted. It is not run again.
"""

from __future__ import annotations

import errno
import json
import os
import re
import shutil
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from attrs import asdict

from bluegreen.core.release_variables import expand_variables, hook_variables
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.hooks.command import runner
from bluegreen.hooks.command.process import last_lines, spawn
from bluegreen.io.paths import exists, matching
from bluegreen.io.processes import Process, UnixSession, alive, base_environment, exit_code, session_members
from bluegreen.ports.hook_secrets import mask_secrets
from bluegreen.ports.incarnation import INCARNATION, run_digest, shared_prefix
from bluegreen.ports.task_obstacles import report_obstacle

type RevisionEnvironment = Callable[[RevisionId, bool], Awaitable[Mapping[str, str]]]
"""Returns the environment variables that a command hook of a revision inherits. May raise `BackendError`.

The second argument is the hook's `inheritEnv`, which asks for the variables of the revision's container too.
"""

GRACE_S: Final = 5.0
"""Seconds that a cancelled program gets to exit after SIGTERM, before it is killed."""
LINES = 20
CHARACTERS = 2000
"""The maximum number of characters, from the end of a program's output, that its outcome includes."""
OUTPUTS_KEPT: Final = 50
"""The number of most recent hook runs whose output is kept."""
_RUNNER_DIED = "the hook's runner process exited before it started the program"
_INTERRUPTED = "the hook was interrupted and may have done part of its work, so it is not run again"
_OUTPUT_WITHHELD = "(the output is not shown, because the secrets to mask in it cannot be read)"


class CommandHooks:
    """Runs one rollout's command hooks as local processes. Implements the `Hooks` interface.

    `folder` records which hooks have already run, so that none runs twice. Keep it as long as the rollout's record.

    `environment` is awaited with the hook's revision when a hook starts. Its result replaces the PATH, HOME and LANG of
    this process, and is never written to a file. The engine masks each `SecretValue` in it.
    """

    def __init__(self, folder: Path, environment: RevisionEnvironment | None = None) -> None:
        self._folder = folder
        self._environment = environment
        self._unmaskable: set[Key] = set()
        self._children: dict[Key, Process] = {}

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Start the hook's command (`argv`) as a detached process, for the hook run that `key` identifies.

        The program's environment consists of the inherited variables, the hook's `env` and the BLUEGREEN_* variables.
        `argv` and `env` can refer to the BLUEGREEN_* variables as `$(NAME)`.
        """
        variables = hook_variables(hook.get("release") or {})
        argv = expand_variables(_argv(hook), variables)
        cwd = _cwd(hook)
        own = expand_variables(_environment(hook), variables)
        env = {**await self._inherited(key, bool(hook.get("inheritEnv"))), **own, **variables}
        step = self._run_folder(key)
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        step.mkdir(mode=0o700, exist_ok=True)
        if self._has_started(key):
            return
        with suppress(OSError):  # another process may be deleting the same runs
            self._delete_old_runs(key.attempt)
        job = {"folder": str(step), "argv": argv, "cwd": cwd, "env": sorted(env)}
        try:
            self._children[key] = spawn({**env, runner.JOB: json.dumps(job)})
        except (OSError, ValueError) as error:
            if isinstance(error, OSError) and error.errno != errno.E2BIG:
                raise BackendError(f"cannot start a process for the hook: {error.strerror}") from None
            raise PermanentBackendError(
                "the hook's arguments or environment variables cannot be passed to a program",
                remedy="shorten the hook's arguments and environment variables, and remove any NUL characters",
            ) from None

    async def poll(self, key: Key) -> Outcome | None:
        """Return the result of the hook run that `key` identifies, or None while its program is running.

        On success, the result's value is `{"exitCode": 0, "output": "<the last lines>"}`. Raises `BackendError` if that
        run was never started.
        """
        step = self._run_folder(key)
        if not exists(step):
            raise BackendError("cannot poll a hook run that was never started")
        try:
            outcome = await self._result(key, step)
        except (BackendError, OSError) as error:  # an error would make the engine run the program again
            report_obstacle(f"cannot get the hook's result: {error}")
            return None
        report_obstacle("")
        return outcome

    async def _result(self, key: Key, step: Path) -> Outcome | None:
        child = self._children.get(key)
        if child is not None and not alive(child):
            exit_code(child)  # reaps it
        if (mark := _read_json(step / runner.MARK)) is None:
            if child is not None and alive(child):
                return None
            if runner.take_mark(step, 0):  # blocks any later start; fails if a runner has started in the meantime
                runner.write_end(step, {"error": _RUNNER_DIED, "retry": True})
            mark = _read_json(step / runner.MARK)
            assert mark is not None  # either this call or a runner has created the marker
        ended = _read_json(step / runner.END)
        if ended is None and alive(_process(mark)):
            return None
        ended = ended or _read_json(step / runner.END) or await self._interrupted(step, mark)
        output = _OUTPUT_WITHHELD if key in self._unmaskable else last_lines(step / runner.OUTPUT, LINES, CHARACTERS)
        return _outcome(key, step, mark, ended, output)

    async def cancel(self, key: Key) -> None:
        """Stop the hook: send SIGTERM to its program and the program's children, and SIGKILL after 5 s.

        If the program has not started yet, it is prevented from ever starting.
        """
        step = self._run_folder(key)
        # After an interrupted cancellation, the program may have exited while its children still run.
        has_finished = exists(step / runner.END) and not exists(step / runner.CANCELLED)
        if not exists(step) or has_finished:
            return
        (step / runner.CANCELLED).touch(mode=0o600)
        if runner.take_mark(step, 0):
            return
        if mark := _read_json(step / runner.MARK):
            await UnixSession(_process(mark)).stop(GRACE_S)

    async def _inherited(self, key: Key, from_container: bool) -> Mapping[str, str]:
        """Return the variables that the program inherits. A run that has already started needs them for masking."""
        if self._environment is None:
            return base_environment()
        try:
            inherited = await self._environment(key.revision, from_container)
        except BackendError:
            if not self._has_started(key):
                raise
            self._unmaskable.add(key)  # an error would make the engine run the program again, under a new key
            return {}
        self._unmaskable.discard(key)
        mask_secrets(inherited)
        return {name: value for name, value in inherited.items() if name != runner.JOB}

    def _has_started(self, key: Key) -> bool:
        child = self._children.get(key)
        return (child is not None and alive(child)) or exists(self._run_folder(key) / runner.MARK)

    async def _interrupted(self, step: Path, mark: Mapping[str, Any]) -> dict[str, Any]:
        """Stop any remaining processes of an interrupted hook, and record that its result is unknown."""
        if session_members(_process(mark)):
            await UnixSession(_process(mark)).stop(0)
        if (ended := _read_json(step / runner.END)) is None:
            runner.write_end(step, {"error": _INTERRUPTED})
            ended = _read_json(step / runner.END)
        return ended or {"error": _INTERRUPTED, "at": mark["at"]}

    def _run_folder(self, key: Key) -> Path:
        """Return the folder of one hook run. The name has a readable prefix, and a digest that makes it unique."""
        run = re.sub(r"[^A-Za-z0-9]+", "-", key.run)[:60]
        name = f"{key.attempt}-{run}-{key.number}-{run_digest(asdict(key))[:20]}"
        started = matching(self._folder, f"{shared_prefix(name)}*") if INCARNATION.get() is None else ()
        return max(started, key=_started_at, default=self._folder / name)

    def _delete_old_runs(self, attempt: int) -> None:
        """Delete the finished runs before the latest `OUTPUTS_KEPT`, or only their output if they could start again.

        An engine starts only the hooks of its record's `attempt`. A program without an engine may repeat any key.
        """
        ends = (path for name in (runner.END, runner.CANCELLED) for path in self._folder.glob(f"*/{name}"))
        for step in sorted({path.parent for path in ends}, key=_started_at)[:-OUTPUTS_KEPT]:
            number = step.name.partition("-")[0]
            if INCARNATION.get() is not None and number.isdecimal() and int(number) < attempt:
                shutil.rmtree(step, ignore_errors=True)
            for name in (runner.OUTPUT, f"{runner.OUTPUT}.1"):
                (step / name).unlink(missing_ok=True)


def _started_at(step: Path) -> float:
    """Return when a run started. Its folder changes later too, but its marker is written once."""
    mark = step / runner.MARK
    return (mark if exists(mark) else step).stat().st_mtime


def _read_json(path: Path) -> dict[str, Any] | None:
    try:
        content: dict[str, Any] = json.loads(path.read_text())
    except FileNotFoundError:
        return None
    except (OSError, ValueError) as error:
        raise BackendError(f"cannot read {path}: {type(error).__name__}") from error
    return content


def _process(mark: Mapping[str, Any]) -> Process:
    return Process(int(mark["pid"]), str(mark["started"]))


def _outcome(key: Key, step: Path, mark: Mapping[str, Any], ended: Mapping[str, Any], output: str) -> Outcome:
    times = [datetime.fromtimestamp(float(entry["at"]), UTC) for entry in (mark, ended)]
    code = ended.get("exitCode")
    cancelled = exists(step / runner.CANCELLED)  # a cancelled hook has failed, even if it exits with code 0
    if code == 0 and not cancelled:
        return Outcome(key, times[0], times[1], value={"exitCode": 0, "output": output})
    reason = "cancelled" if cancelled else str(ended.get("error", ""))
    if code is not None and not cancelled:
        reason = f"exit code {code}" if code > 0 else f"killed by signal {-code}"
    retry = bool(ended.get("retry")) and not cancelled
    return Outcome(key, times[0], times[1], error=f"{reason}: {output}" if output else reason, retry=retry)


def _argv(hook: Mapping[str, JSON]) -> list[str]:
    argv = hook.get("argv")
    if not isinstance(argv, list | tuple) or not argv or not all(isinstance(argument, str) for argument in argv):
        raise PermanentBackendError(
            "the command hook has no valid command", remedy="set argv to a list of the program and its arguments"
        )
    return list(argv)


def _cwd(hook: Mapping[str, JSON]) -> str:
    cwd = hook.get("cwd") or "."
    if not isinstance(cwd, str):
        raise PermanentBackendError("the command hook's cwd is not a string", remedy="set cwd to a directory path")
    return os.path.abspath(cwd)


def _environment(hook: Mapping[str, JSON]) -> dict[str, str]:
    """Return the hook's own `env`."""
    declared = hook.get("env") or {}
    if not isinstance(declared, Mapping):
        raise PermanentBackendError("the command hook's env is not a mapping", remedy="write env as NAME: value pairs")
    if bad := [name for name in declared if not name or "=" in name or name == runner.JOB]:
        raise PermanentBackendError(
            f"{bad[0]!r} is not a valid environment variable name", remedy="rename the variable in the hook's env"
        )
    return {name: str(value) for name, value in declared.items()}
