"""The grammar of the test scripts that drive simulated releases: matches each command line and parses its arguments.

`FORMS` lists every command of the script language.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from difflib import get_close_matches
from functools import partial
from typing import Final

from attrs import frozen

from bluegreen.core.spec import Rollout
from bluegreen.core.units import total_s
from bluegreen.testing.scripts.commands import COMMANDS
from bluegreen.testing.scripts.initial_scene import names_of, unknown
from bluegreen.testing.scripts.parser import Script, ScriptError, ScriptStep
from bluegreen.testing.scripts.runtime import ScriptRuntime

_NAME = r"[\w./-]+"
_ARGUMENT_PATTERNS: Final[Mapping[str, str]] = {
    "duration": r"\d+(?:\.\d+)?(?:ms|s|m|h|d)",
    "count": r"\d+",
    "engine": r"[A-Z]",
    "who": r"[A-Z]",
    "rest": r".+",
}


@frozen
class Form:
    """One command of the test script language: its syntax (`usage`) and the function that executes it (`do`).

    `usage` has placeholders, as in `pods of {build} fail`. Their values are passed to `do` as keyword arguments.
    """

    usage: str
    do: Callable[..., Awaitable[object] | None]

    def match(self, line: str) -> dict[str, str] | None:
        """Return the line's arguments by name, or None if the line does not match this pattern."""
        parts = re.split(r"\{(\w+)\}", self.usage)
        parts[::2] = map(re.escape, parts[::2])
        parts[1::2] = [f"(?P<{part}>{_ARGUMENT_PATTERNS.get(part, _NAME)})" for part in parts[1::2]]
        match = re.fullmatch("".join(parts), line)
        return match.groupdict() if match else None


FORMS: Final = tuple(Form(usage, do) for usage, do in COMMANDS.items())


@frozen
class ScriptCommand:
    """One parsed command of a test script: its line in the file (`step`), and the function that executes it (`do`)."""

    step: ScriptStep
    do: Callable[[ScriptRuntime], Awaitable[None]]


def parse_commands(script: Script, rollout: Rollout) -> list[ScriptCommand]:
    """Parse every step of the script into a command. Raises `ScriptError` for the first invalid step."""
    return [ScriptCommand(step, _bind_command(script, step, rollout)) for step in script.steps]


def is_stepped(script: Script) -> bool:
    """Return True if the test script controls an engine step by step, instead of letting it run freely.

    Such an engine makes each backend call only when the script allows it. The command `engine NAME` starts one.
    """
    return any(re.fullmatch(r"engine [A-Z]", step.words) for step in script.steps)


def _bind_command(script: Script, step: ScriptStep, rollout: Rollout) -> Callable[[ScriptRuntime], Awaitable[None]]:
    for form in FORMS:
        arguments = form.match(step.words)
        if arguments is None:
            continue
        for kind, known in names_of(rollout).items():
            if kind in arguments and arguments[kind] not in known:
                raise ScriptError(script.path, step.line, f"{step.words!r}: {unknown(kind, arguments[kind], known)}")
        return partial(_run_command, form, {name: _parse_argument(name, text) for name, text in arguments.items()})
    raise ScriptError(script.path, step.line, f"unknown command {step.words!r}; {_hint(step.words)}")


async def _run_command(form: Form, values: Mapping[str, object], run: ScriptRuntime) -> None:
    result = form.do(run, **values)
    if result is not None:
        await result


def _parse_argument(name: str, text: str) -> object:
    if name == "duration":
        return total_s(text)
    return int(text) if name == "count" else text


def _hint(line: str) -> str:
    usages = [form.usage for form in FORMS]
    same_verb = [usage for usage in usages if usage.split()[0] == line.split()[0]] if line.split() else []
    matches = get_close_matches(line, same_verb or usages, 3, 0.3) or same_verb[:3]
    return f"did you mean {' or '.join(map(repr, matches))}?" if matches else f"choose from: {'; '.join(usages)}"
