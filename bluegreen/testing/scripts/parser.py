"""Parses a rollout test script into its settings, its commands, and the expected output of each command."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from attrs import frozen

MARK = "> "
"""The prefix of a command line. The indented lines after a command are its expected output."""


class ScriptError(Exception):
    """Raised if a test script is invalid or cannot be run. The message gives the file, the line and the problem."""

    def __init__(self, path: Path, line: int, message: str) -> None:
        super().__init__(f"{path}:{line}: {message}")
        self._arguments = (path, line, message)

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), self._arguments, vars(self)


@frozen
class ScriptSetting:
    """A `key: value` line in a test script, such as `rollout: replicas 2`. Settings come before the first command."""

    line: int
    key: str
    value: str


@frozen
class ScriptStep:
    """One command in a test script: its text (`words`), and the output lines that it is expected to print."""

    line: int
    words: str
    expected: tuple[str, ...] = ()


@frozen
class Script:
    """A parsed rollout test script.

    `parts` holds the whole file in order: a `ScriptStep` for each command with its output, and other lines as strings.
    """

    path: Path
    settings: tuple[ScriptSetting, ...]
    parts: tuple[str | ScriptStep, ...]

    @property
    def steps(self) -> tuple[ScriptStep, ...]:
        """The commands, in order."""
        return tuple(part for part in self.parts if isinstance(part, ScriptStep))

    def with_output(self, outputs: Sequence[Sequence[str]]) -> str:
        """Return the script's text with new expected output. `outputs` holds the lines for each command, in order."""
        lines: list[str] = []
        remaining = iter(outputs)
        for part in self.parts:
            if isinstance(part, ScriptStep):
                lines += [MARK + part.words, *(f"  {line}" for line in next(remaining))]
            else:
                lines.append(part)
        return "\n".join(lines) + "\n"


def read(path: Path, text: str | None = None) -> Script:
    """Parse a script from `text`, or from the file if `text` is None. Raises `ScriptError` for an invalid line."""
    parts: list[str | ScriptStep] = []
    settings: list[ScriptSetting] = []
    for number, line in enumerate((path.read_text() if text is None else text).splitlines(), start=1):
        last = parts[-1] if parts else ""
        if line.startswith(MARK):
            parts.append(ScriptStep(number, line[len(MARK) :].strip()))
        elif line.startswith("  ") and isinstance(last, ScriptStep):
            parts[-1] = ScriptStep(last.line, last.words, (*last.expected, line[2:]))
        elif not line.strip() or line.startswith("#"):
            parts.append(line.rstrip())
        elif match := re.fullmatch(r"([a-zA-Z]+): *(.+)", line):
            if any(isinstance(part, ScriptStep) for part in parts):
                raise ScriptError(path, number, f"the setting {match[1]} must come before the first command")
            settings.append(ScriptSetting(number, match[1], match[2].strip()))
            parts.append(line.rstrip())
        else:
            expected = "`# comment`, `setting: value`, `> command`, or a command's output indented by two spaces"
            raise ScriptError(path, number, f"invalid line {line.strip()!r}; expected {expected}")
    return Script(path, tuple(settings), tuple(parts))
