"""Warns about replica, probe and hook commands that would fail to start, for example because a program is missing.

These are not errors, because the user may still fix the cause before the release.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.local.runtime.pod import POD, Exec, LocalPod
from bluegreen.backends.local.runtime.pod_support import FieldPath
from bluegreen.backends.local.runtime.process import Launch, expand_all, launch
from bluegreen.core.release_variables import container_images, expand_variables, main_image
from bluegreen.core.spec import HookPoint, RevisionId, Rollout
from bluegreen.errors import Problem
from bluegreen.io.paths import exists, is_dir, is_file
from bluegreen.io.processes import base_environment

_CONTAINER: FieldPath = (*POD, "containers", 0)
_IMAGE: Final = "BLUEGREEN_IMAGE"
_VARIABLE: Final = re.compile(r"\$(?:\{(\w+)\}|(\w+))")
_CODE_FOLLOWS: Final = re.compile(r"-[a-z]*[ce]")
"""Matches an interpreter option such as `-c`. The next argument is source code, in which `$NAME` is a real variable."""
_INTERPRETER: Final = re.compile(r"(ba|da|k|z)?sh|(python|pypy|ruby|perl|php|node)[\d.]*")
_SCRIPT: Final = re.compile(r"[^-].*\.(sh|py|rb|pl|php|js|cjs|mjs|ts)")
_FIRST_LINE_MAX: Final = 256
"""The number of bytes of a script's `#!` line that the kernel reads."""


@frozen
class CommandLine:
    """A command to check before it is run.

    `arguments` is the command as written, and `paths` has the manifest path of each argument. `started` is the expanded
    command with its environment. `owner` names the replica or hook that runs it, for use in messages.
    """

    arguments: Sequence[str]
    paths: Sequence[FieldPath]
    started: Launch
    owner: str = "a replica"

    def warnings(self) -> Iterator[Problem]:
        """Yield a warning, with a remedy, for each reason why the command would fail to start now."""
        unexpanded = list(self._unexpanded())
        yield from unexpanded
        if self.paths[0] not in [problem.path for problem in unexpanded]:
            yield from self.program_problems()

    def _unexpanded(self) -> Iterator[Problem]:
        """Yield a warning for each shell-style `$NAME` in an argument that no shell will expand."""
        for index, (argument, path) in enumerate(zip(self.arguments, self.paths, strict=True)):
            if index and _CODE_FOLLOWS.fullmatch(self.arguments[index - 1]):
                continue
            for match in _VARIABLE.finditer(argument):
                if (name := match[1] or match[2]) in self.started.env:
                    use_shell = "run the command in a shell: [sh, -c, 'PROGRAM ARGUMENT']"
                    remedy = f"write $({name})" if self.owner == "a replica" or name == _IMAGE else use_shell
                    yield Problem(path, f"{match[0]} is not expanded, because no shell runs this command", remedy)
                    break

    def program_problems(self) -> Iterator[Problem]:
        """Yield a problem if the program, its interpreter or its script is missing or cannot be executed."""
        started = self.started
        path = self.paths[0]
        folder = Path(started.folder)
        name = started.argv[0]
        program = _find(name, started)
        if program is None and "/" in name:
            remedy = f"create the file, or use a path relative to {folder}"
            yield Problem(path, f"program {folder / name} not found", remedy)
        elif program is None:
            remedy = f"write ./{name}" if is_file(folder / name) else "install the program, or use its full path"
            yield Problem(path, f"program {name} not found in the PATH of {self.owner}", remedy)
        elif not os.access(program, os.X_OK):
            yield Problem(path, f"{program} is not executable", f"run chmod +x {program}")
        elif problem := _script_problem(program, started, self.owner):
            yield Problem(path, *problem)
        elif _INTERPRETER.fullmatch(program.name) and len(started.argv) > 1 and _SCRIPT.fullmatch(started.argv[1]):
            script = folder / started.argv[1]
            if not exists(script):
                remedy = f"create the file, or use a path relative to {folder}"
                yield Problem(self.paths[1], f"file {script} not found", remedy)


def program_warnings(rollout: Rollout, pod: LocalPod) -> Iterator[Problem]:
    """Yield a warning for each replica, probe, preStop, hook or `notify` command that would fail to start now."""
    home = rollout.policy.local.folder or os.getcwd()
    started = launch(pod, RevisionId("revision"), port=8080, marker="", folder=home)
    if is_dir(Path(started.folder)):
        yield from CommandLine(pod.command, _argument_paths(rollout), started).warnings()
        yield from _exec_action_warnings(pod, started)
    else:
        message = f"working directory {started.folder} does not exist, so no replica can start"
        remedy = f"create the directory, or use a path relative to {home}"
        yield Problem((*_CONTAINER, "workingDir"), message, remedy)
    yield from _hook_warnings(rollout, home)
    yield from _notify_warnings(rollout, home)


def _argument_paths(rollout: Rollout) -> list[FieldPath]:
    """Return the manifest field path of each argument of the replica's command line, for warnings to point at."""
    container = rollout.template["spec"]["containers"][0]
    command = container.get("command") or ()
    args = container.get("args") or ()
    base: FieldPath = (*_CONTAINER, "command") if command else ("spec", "policy", "local", "command")
    return [*_item_paths(base, command or rollout.policy.local.command), *_item_paths((*_CONTAINER, "args"), args)]


def _item_paths(base: FieldPath, arguments: Sequence[str]) -> list[FieldPath]:
    return [(*base, index) for index in range(len(arguments))]


def _exec_action_warnings(pod: LocalPod, started: Launch) -> Iterator[Problem]:
    """Check the commands of the readiness probe and preStop hook, which use the replica's environment and folder."""
    probe = pod.readiness.action if pod.readiness else None
    for field, action in ((("readinessProbe",), probe), (("lifecycle", "preStop"), pod.pre_stop)):
        if isinstance(action, Exec):
            paths = _item_paths((*_CONTAINER, *field, "exec", "command"), action.command)
            run = evolve(started, argv=expand_all(action.command, started.env))
            yield from CommandLine(action.command, paths, run).warnings()


def _hook_warnings(rollout: Rollout, home: str) -> Iterator[Problem]:
    """Yield a warning for each command hook whose program would fail to start now.

    Each warning has the hook's field path in the policy, such as `hooks.beforePreview[0].command`.
    """
    seen = Counter[HookPoint]()
    image = {_IMAGE: main_image(container_images(rollout.template))}
    for hook in rollout.policy.hooks:
        arguments = hook.options.get("argv")
        if hook.kind == "command" and isinstance(arguments, list | tuple) and arguments and "cwd" not in hook.options:
            base: FieldPath = ("spec", "policy", "hooks", str(hook.point), seen[hook.point], "command")
            argv, env = expand_variables([arguments, hook.options.get("env") or {}], image)
            started = Launch(tuple(argv), {**base_environment(), **env, **image}, home)
            if not any("$(BLUEGREEN_" in argument for argument in argv[:2]):  # the others are known only in a release
                yield from CommandLine(arguments, _item_paths(base, arguments), started, f"hook {hook.name}").warnings()
        seen[hook.point] += 1


def _notify_warnings(rollout: Rollout, home: str) -> Iterator[Problem]:
    """Yield a warning for each command of `notify` whose program would fail to start now."""
    image = {_IMAGE: main_image(container_images(rollout.template))}
    for index, rule in enumerate(rollout.policy.notify):
        argv, env = expand_variables([rule.command, rule.env], image)
        known = tuple(takewhile(lambda argument: "$(BLUEGREEN_" not in argument, argv))  # the rest needs an event
        if known:
            started = Launch(known, {**base_environment(), **env, **image}, home)
            paths = _item_paths(("spec", "policy", "notify", index, "command"), argv)
            yield from CommandLine(rule.command, paths, started, f"notify[{index}]").warnings()


def _find(name: str, started: Launch) -> Path | None:
    """Resolve a program name to a file, preferring an executable one. Return None if there is no such file."""
    folders = [""] if "/" in name else started.env.get("PATH", os.defpath).split(":")
    files = [file for folder in folders if os.path.isfile(file := Path(started.folder, folder, name))]
    return next((file for file in files if os.access(file, os.X_OK)), next(iter(files), None))


def _script_problem(path: Path, started: Launch, owner: str) -> tuple[str, str] | None:
    """Return why the kernel cannot run this script, and the remedy. Return None for a binary or a valid script.

    `owner` names the replica or hook that runs the script, for use in the message.
    """
    try:
        with path.open("rb") as file:
            head = file.read(_FIRST_LINE_MAX)
    except OSError:
        return None  # an executable does not have to be readable
    if head.startswith(b"\x7fELF"):
        return None
    if not head.startswith(b"#!"):
        return f"{path} has no #! line", "start the file with a line such as #!/bin/sh, with nothing before it"
    line = head[2:].split(b"\n")[0].decode(errors="replace")
    if line.endswith("\r"):
        message = f"{path} has Windows line endings, so the carriage return becomes part of its #! line"
        return message, "save the file with Unix line endings (LF)"
    arguments = line.split()
    if not arguments or not exists(Path(started.folder, arguments[0])):
        if not arguments:
            return f"{path} has an empty #! line", "fix the #! line"
        return f"{path} needs the interpreter {arguments[0]}, which does not exist", "fix the #! line"
    if Path(arguments[0]).name == "env":
        interpreter = next(
            (argument for argument in arguments[1:] if not argument.startswith("-") and "=" not in argument), ""
        )
        if interpreter and _find(interpreter, started) is None:
            message = f"{path} needs the interpreter {interpreter}, which is not in the PATH of {owner}"
            return message, "install the interpreter, or use its full path in the #! line"
    return None
