"""The main step of the GitHub Action: run `bluegreen` with the inputs of `action.yml`, and set the outputs."""

# ruff: noqa: T201

from __future__ import annotations

import json
import os
import secrets
import signal
import subprocess
import sys
from pathlib import Path

COMMON_OPTIONS = ("backend", "context", "namespace", "state-dir")
RUN_OPTIONS = ("image", "container", "secrets", "until", "timeout")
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


def arguments() -> list[str]:
    """Return the arguments for `bluegreen`. Raises `InvalidInput`."""
    if not lines("files"):
        raise InvalidInput("the input files is empty: name a manifest file or a directory")
    choice("backend", "kubernetes", "local")  # without a backend, bluegreen would release to the runner itself
    common = [*(f"--file={file}" for file in lines("files")), *options(*COMMON_OPTIONS)]
    if choice("command", "run", "lint") == "lint":
        return ["lint", "--github", *common, *(["--strict"] if choice("strict", "true", "false") == "true" else [])]
    reports = [*lines("reports"), os.environ.get("GITHUB_STEP_SUMMARY")]
    words = ["run", "--output=json", *common, *options(*RUN_OPTIONS)]
    words += [f"--report={report}" for report in reports if report]
    if choice("abort-on-stop", "true", "false") == "true":
        words += ["--abort-on-stop", *options("rollback-timeout")]
    return [*words, "--", text("name")] if text("name") else words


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
    # The log can quote the output of hooks and replicas, which the runner must not take as workflow commands.
    token = secrets.token_hex(16)
    print(f"::stop-commands::{token}", flush=True)
    try:
        code, output = call(words, capture=True)
    finally:
        print(f"\n::{token}::", flush=True)
    if code:
        print(f"::error title=bluegreen::The release ended with exit code {code}. See the log of this step.")
    try:
        status = json.loads(output)
    except ValueError:
        status = None
    if not isinstance(status, dict):  # the release did not start, or there were several rollouts
        return code, {}
    return code, {"phase": status.get("phase") or "", "stable-revision": status.get("stable") or ""}


def main() -> int:
    """Run the step, and return its exit code."""
    outputs: dict[str, object] = {}
    try:
        words = arguments()
    except InvalidInput as error:
        print(f"::error title=bluegreen::{error}")
        code = BAD_INPUT
    else:
        if words[0] == "run":
            code, outputs = release(words)
        else:
            code, _ = call(words, capture=False)
    with open(os.environ["GITHUB_OUTPUT"], "a", encoding="utf-8") as file:
        for name, value in {"exit-code": code, **outputs}.items():
            file.write(f"{name}={' '.join(str(value).split())}\n")
    return code


if __name__ == "__main__":
    sys.exit(main())
