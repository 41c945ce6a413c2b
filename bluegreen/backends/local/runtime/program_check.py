"""What can be seen of a program that cannot start, before it is: only warned of, since it may be mended by then."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.local.runtime.pod import POD, Exec, LocalPod
from bluegreen.backends.local.runtime.pod_support import FieldPath
from bluegreen.backends.local.runtime.process import Launch, expand_all, launch
from bluegreen.core.spec import HookPoint, RevisionId, Rollout
from bluegreen.errors import Problem
from bluegreen.io.processes import base_environment

_CONTAINER: FieldPath = (*POD, "containers", 0)
_VARIABLE: Final = re.compile(r"\$(?:\{(\w+)\}|(\w+))")
_CODE_FOLLOWS: Final = re.compile(r"-[a-z]*[ce]")
"""The option of a shell (or another interpreter) after which its program stands, where `$NAME` is a variable."""
_INTERPRETER: Final = re.compile(r"(ba|da|k|z)?sh|(python|pypy|ruby|perl|php|node)[\d.]*")
_SCRIPT: Final = re.compile(r"[^-].*\.(sh|py|rb|pl|php|js|cjs|mjs|ts)")
_FIRST_LINE_MAX: Final = 256
"""The system reads no more of it."""


@frozen
class CommandLine:
    """A program and its arguments: as written, where, and as started. `owner`: a replica, or a hook."""

    words: Sequence[str]
    places: Sequence[FieldPath]
    started: Launch
    owner: str = "a replica"

    def warnings(self) -> Iterator[Problem]:
        """Why it could not start now, with what to write instead."""
        unexpanded = list(self._unexpanded())
        yield from unexpanded
        if self.places[0] not in [one.path for one in unexpanded]:
            yield from self._program()

    def _unexpanded(self) -> Iterator[Problem]:
        """Variables as a shell has them, where there is no shell."""
        for index, (word, place) in enumerate(zip(self.words, self.places, strict=True)):
            if index and _CODE_FOLLOWS.fullmatch(self.words[index - 1]):
                continue
            for found in _VARIABLE.finditer(word):
                if (name := found[1] or found[2]) in self.started.env:
                    remedy = f"write $({name})" if self.owner == "a replica" else "write [sh, -c, 'PROGRAM ARGUMENT']"
                    yield Problem(place, f"{found[0]} stays as it is: no shell reads this", remedy)
                    break

    def _program(self) -> Iterator[Problem]:
        started = self.started
        place = self.places[0]
        folder = Path(started.folder)
        name = started.argv[0]
        found = _find(name, started)
        if found is None and "/" in name:
            yield Problem(place, f"there is no program {folder / name}", f"make it, or write its path from {folder}")
        elif found is None:
            remedy = f"write ./{name}" if (folder / name).is_file() else "install it, or write its whole path"
            yield Problem(place, f"there is no program {name} in the PATH of {self.owner}", remedy)
        elif not os.access(found, os.X_OK):
            yield Problem(place, f"{found} may not be run", f"type chmod +x {found}")
        elif wrong := _wrong_script(found, started):
            yield Problem(place, *wrong)
        elif _INTERPRETER.fullmatch(found.name) and len(started.argv) > 1 and _SCRIPT.fullmatch(started.argv[1]):
            script = folder / started.argv[1]
            if not script.exists():
                remedy = f"make it, or write its path from {folder}"
                yield Problem(self.places[1], f"there is no file {script}", remedy)


def program_warnings(rollout: Rollout, pod: LocalPod) -> Iterator[Problem]:
    """Why a program of this rollout (a replica's, those of its probe and its preStop, a hook's) could not start now."""
    home = rollout.policy.local.folder or os.getcwd()
    started = launch(pod, RevisionId("revision"), port=8080, marker="", folder=home)
    if Path(started.folder).is_dir():
        yield from CommandLine(pod.command, _places(rollout), started).warnings()
        yield from _beside(pod, started)
    else:
        message = f"there is no folder {started.folder}, and no replica could start"
        yield Problem((*_CONTAINER, "workingDir"), message, f"make it, or write another: it counts from {home}")
    yield from _hooks(rollout, home)


def _places(rollout: Rollout) -> list[FieldPath]:
    """Where each word of the command line is written."""
    container = rollout.template["spec"]["containers"][0]
    own = container.get("command") or ()
    args = container.get("args") or ()
    base: FieldPath = (*_CONTAINER, "command") if own else ("spec", "policy", "local", "command")
    return [*_listed(base, own or rollout.policy.local.command), *_listed((*_CONTAINER, "args"), args)]


def _listed(base: FieldPath, words: Sequence[str]) -> list[FieldPath]:
    return [(*base, index) for index in range(len(words))]


def _beside(pod: LocalPod, started: Launch) -> Iterator[Problem]:
    """The programs that are run beside a replica, in its environment and folder."""
    probe = pod.readiness.action if pod.readiness else None
    for where, action in ((("readinessProbe",), probe), (("lifecycle", "preStop"), pod.pre_stop)):
        if isinstance(action, Exec):
            places = _listed((*_CONTAINER, *where, "exec", "command"), action.command)
            run = evolve(started, argv=expand_all(action.command, started.env))
            yield from CommandLine(action.command, places, run).warnings()


def _hooks(rollout: Rollout, home: str) -> Iterator[Problem]:
    """The programs that are hooks, each at its place in the policy: a list for each point of a release."""
    seen = Counter[HookPoint]()
    for hook in rollout.policy.hooks:
        words = hook.options.get("argv")
        if hook.kind == "command" and isinstance(words, list | tuple) and words and "cwd" not in hook.options:
            base: FieldPath = ("spec", "policy", "hooks", str(hook.point), seen[hook.point], "command")
            started = Launch(tuple(words), {**base_environment(), **(hook.options.get("env") or {})}, home)
            yield from CommandLine(words, _listed(base, words), started, f"hook {hook.name}").warnings()
        seen[hook.point] += 1


def _find(name: str, started: Launch) -> Path | None:
    """The file that a name stands for: one that may be run, if there is any."""
    folders = [""] if "/" in name else started.env.get("PATH", os.defpath).split(":")
    files = [one for place in folders if (one := Path(started.folder, place, name)).is_file()]
    return next((one for one in files if os.access(one, os.X_OK)), next(iter(files), None))


def _wrong_script(path: Path, started: Launch) -> tuple[str, str] | None:
    """What keeps the system from running a script, and the remedy; None for a program, and for a good one."""
    try:
        with path.open("rb") as file:
            head = file.read(_FIRST_LINE_MAX)
    except OSError:
        return None  # what may be run need not be readable
    if head.startswith(b"\x7fELF"):
        return None
    if not head.startswith(b"#!"):
        return f"{path} does not say what runs it", "begin it with a line like #!/bin/sh, and with nothing before that"
    line = head[2:].split(b"\n")[0].decode(errors="replace")
    if line.endswith("\r"):
        message = f"{path} has the line ends of Windows, which the system takes for a part of its first line"
        return message, "save it with the line ends of Unix (LF)"
    words = line.split()
    if not words or not Path(started.folder, words[0]).exists():
        return f"{path} is run by {' '.join(words[:1]) or 'nothing'}, which is not there", "write another first line"
    if Path(words[0]).name == "env":
        wanted = next((one for one in words[1:] if not one.startswith("-") and "=" not in one), "")
        if wanted and _find(wanted, started) is None:
            message = f"{path} is run by {wanted}, which is not in the PATH of a replica"
            return message, "install it, or write its whole path into the first line"
    return None
