"""Errors, warnings and notes of manifests: collected, masked, sorted by position, and formatted with their lines."""

from __future__ import annotations

import re
from collections.abc import Sequence

from attrs import field, frozen

from bluegreen.errors import Problem, SpecError
from bluegreen.manifests.syntax.allowances import Allowances
from bluegreen.manifests.syntax.source import Mark, Source

Path = tuple[str | int, ...]

KEPT_MAX = 100
"""More errors than this are dropped: nobody reads them, and a hostile text has any number."""

_SHOWN_WIDTH = 110
_PLAIN_KEY = re.compile(r"[A-Za-z0-9_-]+")
# Masked: the value of an environment variable, of anything named like a secret, and a password in a URL.
_SECRETS = re.compile(
    r"""(?ix) (?: (?<![\w-]) ["']? (?: value | [\w-]* (?: password | passwd | secret | token | credential | api_?key )
                  [\w-]* ) ["']? \s* [:=] \s* (?: "(?:[^"\\]|\\.)*"? | '[^']*'? | [^\s,}\]"'][^,}\]]* )
              | :// [^\s/@"']* @ )"""
)


@frozen
class ManifestProblem(Problem):
    """One error, warning or note, with its place. As a text: place, message, the line, and the remedy.

    `line` and `column` count from 1; line 0 is the file as a whole. `text` is the line, with secrets masked. `width`:
    how many characters of it are meant.
    """

    file: str = field(default="", kw_only=True)
    line: int = field(default=0, kw_only=True)
    column: int = field(default=0, kw_only=True)
    width: int = field(default=1, kw_only=True)
    text: str = field(default="", kw_only=True)

    def __str__(self) -> str:
        where = f"{self.file}:{self.line}:{self.column}" if self.line else self.file
        shown = f"{where}: {dotted(self.path)}: {self.message}" if self.path else f"{where}: {self.message}"
        shown += f" [{self.rule}]" if self.rule else ""
        if self.text.strip():
            text, column, width = _window(self.text, self.column - 1, self.width)
            shown += f"\n{self.line:>6} | {text}\n       | {' ' * column}{'^' * width}"
        return shown + (f"\n    {self.remedy}" if self.remedy else "")


class ManifestError(SpecError):
    """The manifests have errors. As a text: all of them, in the order of the files.

    `problems` are the first 100 errors; `warnings` and `notes` are there as they are without errors.
    """

    problems: tuple[ManifestProblem, ...]

    def __init__(
        self,
        problems: Sequence[ManifestProblem],
        warnings: Sequence[ManifestProblem] = (),
        more: bool = False,
        notes: Sequence[ManifestProblem] = (),
    ) -> None:
        super().__init__(problems)
        self.warnings = tuple(warnings)
        self.notes = tuple(notes)
        self.args = ("\n".join([*map(str, problems), *(["... and more"] if more else [])]),)


class ProblemList:
    """Collects errors, warnings and notes while manifests are read.

    A warning is about what may be a mistake; a note says what was left out, which nobody has to change.
    """

    def __init__(self) -> None:
        self._problems: list[ManifestProblem] = []
        self._warnings: list[ManifestProblem] = []
        self._notes: list[ManifestProblem] = []
        self._files: dict[str, int] = {}
        self._lines: dict[tuple[str, int], str] = {}
        self._seen: set[object] = set()
        self._more = False
        self.allowances = Allowances()
        self.incomplete = False
        """Whether a text, or the rest of it, was not read: what seems to be missing may be in there."""

    @property
    def full(self) -> bool:
        """Whether further errors are dropped, so that their places and remedies need not be found."""
        return len(self._problems) >= KEPT_MAX

    @property
    def failed(self) -> bool:
        """Whether there is any error."""
        return bool(self._problems)

    def add(self, source: Source, path: Path, mark: Mark, message: str, remedy: str = "") -> None:
        """Adds an error. The same one at the same place (by an alias) is kept once."""
        self._keep(self._problems, source, path, mark, message, remedy)

    def warn(self, source: Source, path: Path, mark: Mark, message: str, remedy: str = "", rule: str = "") -> None:
        """Adds a warning. `rule` is its name, by which it can be allowed."""
        self._keep(self._warnings, source, path, mark, message, remedy, rule)

    def note(self, name: str, message: str, remedy: str = "") -> None:
        """Adds a note about a file as a whole."""
        self._files.setdefault(name, len(self._files))
        self._notes.append(ManifestProblem((), message, remedy, file=name))

    def unread(self, source: Source, mark: Mark, message: str, remedy: str = "") -> None:
        """Adds an error after which the rest of the text is not read."""
        self.incomplete = True
        self.add(source, (), mark, message, remedy)

    def whole_file(self, name: str, message: str, remedy: str = "") -> None:
        """Adds an error of a file as a whole, or of a path."""
        self.incomplete = True
        self._files.setdefault(name, len(self._files))
        self._problems.append(ManifestProblem((), message, remedy, file=name))

    def _keep(
        self,
        where: list[ManifestProblem],
        source: Source,
        path: Path,
        mark: Mark,
        message: str,
        remedy: str,
        rule: str = "",
    ) -> None:
        seen = (id(where), source.name, mark.line, mark.column, message)
        if seen in self._seen:
            return
        if len(where) >= KEPT_MAX:
            self._more |= where is self._problems
            return
        self._seen.add(seen)
        self._files.setdefault(source.name, len(self._files))
        line = mark.line + 1
        column = mark.column + 1
        text = self._masked_line(source, mark.line)
        place = {"line": line, "column": column, "width": mark.width}
        where.append(ManifestProblem(path, _masked(message), remedy, rule, file=source.name, text=text, **place))

    def _masked_line(self, source: Source, line: int) -> str:
        if line >= len(source.lines):
            return ""
        if (source.name, line) not in self._lines:
            self._lines[source.name, line] = _masked(source.lines[line])
        return self._lines[source.name, line]

    def warnings(self) -> tuple[ManifestProblem, ...]:
        """The warnings, sorted by position."""
        return self._sorted(self._warnings)

    def notes(self) -> tuple[ManifestProblem, ...]:
        """The notes, in the order of the files."""
        return self._sorted(self._notes)

    def raise_if_failed(self) -> None:
        """Raises `ManifestError` with all errors, if there are any."""
        if self._problems:
            raise ManifestError(self._sorted(self._problems), self.warnings(), self._more, self.notes())

    def _sorted(self, found: list[ManifestProblem]) -> tuple[ManifestProblem, ...]:
        return tuple(sorted(found, key=lambda one: (self._files[one.file], one.line, one.column)))


def dotted(path: Path) -> str:
    """The path as people write it: `spec.ports[0].name`."""
    shown = ""
    for part in path:
        if isinstance(part, str) and _PLAIN_KEY.fullmatch(part):
            shown += f".{part}" if shown else part
        else:
            shown += f"[{shortened(str(part))}]"
    return shown


def shortened(text: str, most: int = 40) -> str:
    """The text, cut to so many characters."""
    return text if len(text) <= most else f"{text[: most - 1]}…"


def _masked(line: str) -> str:
    """The line with secrets replaced by as many stars, so that columns stay the same."""

    def mask(found: re.Match[str]) -> str:
        if found[0].startswith("://"):
            return "://" + "*" * (len(found[0]) - 4) + "@"
        key = re.split("([:=] *)", found[0], maxsplit=1)
        return f"{key[0]}{key[1]}{'*' * len(key[2])}"

    return _SECRETS.sub(mask, line)


def _window(text: str, column: int, width: int) -> tuple[str, int, int]:
    """The part of a long line around the place, and the place in it. Tabs are made visible: they may be the mistake."""
    text = text.rstrip().replace("\t", "→")
    start = 0
    if len(text) > _SHOWN_WIDTH and column > _SHOWN_WIDTH // 2:
        start = min(column - _SHOWN_WIDTH // 2, len(text) - _SHOWN_WIDTH)
    end = start + _SHOWN_WIDTH
    shown = ("…" if start else "") + text[start:end] + ("…" if end < len(text) else "")
    column = column - start + (1 if start else 0)
    return shown, column, max(1, min(width, len(shown) - column))
