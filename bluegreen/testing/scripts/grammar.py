"""The grammar of scripts: which lines are commands, and what their parts mean. `FORMS` is the whole language."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from difflib import get_close_matches
from functools import partial
from typing import Final

from attrs import frozen

from bluegreen.core.spec import Rollout
from bluegreen.testing.scripts.commands import COMMANDS
from bluegreen.testing.scripts.initial_scene import names_of, unknown
from bluegreen.testing.scripts.parser import Script, ScriptError, ScriptStep
from bluegreen.testing.scripts.runtime import ScriptRuntime

_NAME = r"[\w./-]+"
_PLACES: Final[Mapping[str, str]] = {
    "duration": r"\d+(?:\.\d+)?(?:ms|s|m|h|d)",
    "count": r"\d+",
    "engine": r"[A-Z]",
    "who": r"[A-Z]",
    "rest": r".+",
}
_SECONDS: Final = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}


@frozen
class Form:
    """One kind of line. What stands in braces in `usage` is given to `do` under that name."""

    usage: str
    do: Callable[..., Awaitable[object] | None]

    def match(self, words: str) -> dict[str, str] | None:
        """The parts of the line, if it has this form."""
        parts = re.split(r"\{(\w+)\}", self.usage)
        parts[::2] = map(re.escape, parts[::2])
        parts[1::2] = [f"(?P<{part}>{_PLACES.get(part, _NAME)})" for part in parts[1::2]]
        found = re.fullmatch("".join(parts), words)
        return found.groupdict() if found else None


FORMS: Final = tuple(Form(usage, do) for usage, do in COMMANDS.items())


@frozen
class ScriptCommand:
    """A step that was understood."""

    step: ScriptStep
    do: Callable[[ScriptRuntime], Awaitable[None]]


def parse_commands(script: Script, rollout: Rollout) -> list[ScriptCommand]:
    """Every step of the script, as something to do. Raises `ScriptError` for the first that is not understood."""
    return [ScriptCommand(step, _command(script, step, rollout)) for step in script.steps]


def is_stepped(script: Script) -> bool:
    """The script has engines that do nothing by themselves."""
    return any(re.fullmatch(r"engine [A-Z]", step.words) for step in script.steps)


def _command(script: Script, step: ScriptStep, rollout: Rollout) -> Callable[[ScriptRuntime], Awaitable[None]]:
    for form in FORMS:
        found = form.match(step.words)
        if found is None:
            continue
        for kind, known in names_of(rollout).items():
            if kind in found and found[kind] not in known:
                raise ScriptError(script.path, step.line, f"{step.words!r}: {unknown(kind, found[kind], known)}")
        return partial(_run_command, form, {name: _value(name, text) for name, text in found.items()})
    raise ScriptError(script.path, step.line, f"{step.words!r} is no command; {_hint(step.words)}")


async def _run_command(form: Form, values: Mapping[str, object], run: ScriptRuntime) -> None:
    done = form.do(run, **values)
    if done is not None:
        await done


def _value(name: str, text: str) -> object:
    if name == "duration":
        number, unit = re.fullmatch(r"([\d.]+)(\w+)", text).groups()  # type: ignore[union-attr]
        return float(number) * _SECONDS[unit]
    return int(text) if name == "count" else text


def _hint(words: str) -> str:
    usages = [form.usage for form in FORMS]
    first = [one for one in usages if one.split()[0] == words.split()[0]] if words.split() else []
    near = get_close_matches(words, first or usages, 3, 0.3) or first[:3]
    return f"did you mean {' or '.join(map(repr, near))}?" if near else f"there are: {'; '.join(usages)}"
