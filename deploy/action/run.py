"""The main step of the GitHub Action: run `bluegreen` with the inputs of `action.yml`, and set the outputs."""

# ruff: noqa: T201

from __future__ import annotations

import json
import logging
import os
import secrets
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

COMMON_OPTIONS = ("backend", "context", "namespace", "state-dir")
RUN_OPTIONS = ("image", "container", "secrets", "until", "timeout")
COMMANDS_OF_INPUT = {
    "files": ("run", "lint"),
    "image": ("run", "lint"),
    "container": ("run", "lint"),
    "revision": ("promote",),
    "to-revision": ("undo",),
}
"""The commands that accept each input that selects what is released."""
BAD_INPUT = 2
"""The exit code for an invalid input, as in bluegreen."""


class InvalidInput(Exception):
    """Raised for an input that cannot be used. The message never contains the input's value."""


def text(name: str) -> str:
    """Return the value of an input, or an empty string."""
    return os.environ.get(f"INPUT_{name.upper().replace('-', '_')}", "").strip()


def lines(name: str) -> list[str]:
    """Return the lines of an input that are not empty."""
    return [line.strip() for line in text(name).splitlines() if line.strip()]


def choice(name: str, *allowed: str) -> str:
    """Return the value of an input in lower case. Raises `InvalidInput` unless it is one of `allowed`."""
    if (value := text(name).lower()) not in allowed:
        raise InvalidInput(f"the input {name} must be {' or '.join(allowed)}")
    return value


def options(*names: str) -> list[str]:
    """Return an option for each of these inputs that is set."""
    return [f"--{name}={text(name)}" for name in names if text(name)]


def seconds(name: str) -> float | None:
    """Return the seconds in an input, or None if it is empty. Raises `InvalidInput`."""
    from click import BadParameter

    from bluegreen.cli.options import seconds as parse

    try:
        return parse(text(name)) if text(name) else None
    except BadParameter:
        raise InvalidInput(f"the input {name} must be a number of seconds, or a duration such as 5m") from None


def chosen_command() -> str:
    """Return the input `command`. Raises `InvalidInput` for an input that belongs to another command."""
    choice("backend", "kubernetes", "local")  # without a backend, bluegreen would release to the runner itself
    command = choice("command", "run", "lint", "promote", "undo")
    for name, commands in COMMANDS_OF_INPUT.items():
        if text(name) and command not in commands:
            raise InvalidInput(f"the input {name} does not apply to the command {command}: remove it")
    return command


def report_files() -> list[str]:
    """Return the files that get the report, including the job summary."""
    return [file for file in (*lines("reports"), os.environ.get("GITHUB_STEP_SUMMARY")) if file]


def arguments(command: str) -> list[str]:
    """Return the arguments for `bluegreen run` or `bluegreen lint`. Raises `InvalidInput`."""
    if not lines("files"):
        raise InvalidInput("the input files is empty: name a manifest file or a directory")
    common = [*(f"--file={file}" for file in lines("files")), *options(*COMMON_OPTIONS)]
    if command == "lint":
        return ["lint", "--github", *common, *(["--strict"] if choice("strict", "true", "false") == "true" else [])]
    words = ["run", "--output=json", *common, *options(*RUN_OPTIONS)]
    words += [f"--report={report}" for report in report_files()]
    if choice("abort-on-stop", "true", "false") == "true":
        words += ["--abort-on-stop", *options("rollback-timeout")]
    else:
        words.append("--no-abort-on-stop")
    return [*words, "--", text("name")] if text("name") else words


def keywords(command: str) -> dict[str, Any]:
    """Return the arguments for `bluegreen.promote` or `bluegreen.undo`. Raises `InvalidInput`."""
    for name in ("name", "revision") if command == "promote" else ("name",):
        if not text(name):
            raise InvalidInput(f"the input {name} is empty, but the command {command} needs it")
    names = ("name", "revision", "to-revision", "context", "namespace", "state-dir", "until")
    given: dict[str, Any] = {name.replace("-", "_"): text(name) or None for name in names}
    given |= {"backend": text("backend"), "secrets_dir": text("secrets") or None, "timeout_s": seconds("timeout")}
    if command == "promote":
        given["abort_on_stop"] = choice("abort-on-stop", "true", "false") == "true"
        given["rollback_timeout_s"] = seconds("rollback-timeout")
    return {name: value for name, value in given.items() if value is not None}


def call(words: list[str], *, capture: bool) -> tuple[int, bytes]:
    """Run `bluegreen`, and pass SIGINT and SIGTERM on to it. Return its exit code and, with `capture`, its output."""
    started = list[subprocess.Popen[bytes]]()
    early = list[int]()

    def forward(number: int, _frame: object) -> None:
        if started:
            started[0].send_signal(number)
        else:
            early.append(number)

    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, forward)
    # All log output uses one stream, because the runner does not keep the order of lines between two streams.
    with subprocess.Popen(
        [Path(sys.executable).with_name("bluegreen"), *words],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE if capture else None,
        stderr=sys.stdout,
    ) as process:
        started.append(process)
        for received in early:
            process.send_signal(received)
        output, _ = process.communicate()
    return process.returncode if process.returncode >= 0 else 128 - process.returncode, output or b""


def release(words: list[str]) -> tuple[int, dict[str, object]]:
    """Run the release. Return the exit code, and the outputs that describe the rollout."""
    with tempfile.TemporaryDirectory() as folder:
        # The status may already be that of another job's revision, so this step's revision comes from its report.
        report = Path(folder, "release.xml")
        code, output = call([words[0], f"--report={report}", *words[1:]], capture=True)
        revision = ElementTree.parse(report).find(".//property[@name='revision_id']") if report.exists() else None
    outputs: dict[str, object] = {} if revision is None else {"revision": revision.get("value")}
    try:
        status = json.loads(output)
    except ValueError:
        status = None
    if not isinstance(status, dict):  # the release did not start, or there were several rollouts
        return code, outputs
    return code, {**outputs, "phase": status.get("phase") or "", "stable-revision": status.get("stable") or ""}


def promote_or_undo(command: str, given: dict[str, Any]) -> tuple[int, dict[str, object]]:
    """Do what `release` does, with the library's function. Unlike the command, that reports, and aborts on a stop."""
    import bluegreen
    from bluegreen.cli.output.screen import Screen
    from bluegreen.cli.release.report_files import ReportFiles
    from bluegreen.core.exit_code import code_of
    from bluegreen.errors import BluegreenError

    logging.basicConfig(level=logging.INFO, stream=sys.stdout, format="%(message)s")
    screen = Screen()
    try:
        files = ReportFiles(report_files(), screen)
        with files.on_error(given["name"], given.get("namespace")):
            report = bluegreen.promote(**given) if command == "promote" else bluegreen.undo(**given)
    except BluegreenError as error:
        screen.echo(f"error: {error}")
        return int(code_of(error)), {}
    files.write(report)
    screen.echo(str(report))
    if command == "undo" and report.reason == "paused":
        screen.echo(f"Live traffic has not moved. To end a manual pause, promote the revision {report.revision}.")
    outputs: dict[str, object] = {"revision": report.revision or ""}
    if report.status:
        outputs |= {"phase": report.status.phase, "stable-revision": report.status.stable or ""}
    return report.exit_code, outputs


def with_plain_log(work: Callable[[], tuple[int, dict[str, object]]]) -> tuple[int, dict[str, object]]:
    """Call `work`, and annotate a failure."""
    # The CLI escapes workflow commands, but the library's log, plugins and credential helpers do not.
    token = secrets.token_hex(16)
    print(f"::stop-commands::{token}", flush=True)
    try:
        code, outputs = work()
    finally:
        print(f"\n::{token}::", flush=True)
    if code:
        print(f"::error title=bluegreen::The release ended with exit code {code}. See the log of this step.")
    return code, outputs


def main() -> int:
    """Run the step, and return its exit code."""
    outputs: dict[str, object] = {}
    try:
        command = chosen_command()
        if command == "lint":
            code, _ = call(arguments(command), capture=False)
        elif command == "run":
            code, outputs = with_plain_log(partial(release, arguments(command)))
        else:
            code, outputs = with_plain_log(partial(promote_or_undo, command, keywords(command)))
    except InvalidInput as error:
        print(f"::error title=bluegreen::{error}")
        code = BAD_INPUT
    with open(os.environ["GITHUB_OUTPUT"], "a", encoding="utf-8") as file:
        for name, value in {"exit-code": code, **outputs}.items():
            file.write(f"{name}={' '.join(str(value).split())}\n")
    return code


if __name__ == "__main__":
    sys.exit(main())
