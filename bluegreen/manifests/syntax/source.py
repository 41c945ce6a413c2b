"""A text with manifests, and a position in it."""

from __future__ import annotations

import re

from attrs import field, frozen

DEFAULT_NAMESPACE = "default"

# The line breaks of YAML.
_LINE_BREAK = re.compile("\r\n|[\n\r\x85\u2028\u2029]")


def split_lines(text: str) -> tuple[str, ...]:
    """The lines of a text, split where YAML splits them, without their ends."""
    return tuple(_LINE_BREAK.split(text))


@frozen
class Mark:
    """A position in a text: `line` and `column` count from 0; `width`: how many characters are meant."""

    line: int
    column: int
    width: int = 1

    @classmethod
    def at(cls, text: str, index: int) -> Mark:
        """The position of the character with this index."""
        before = split_lines(text[:index])
        return cls(len(before) - 1, len(before[-1]))


@frozen(eq=False)
class Source:
    """One text, and its name in errors: a path as it was given, or something like `<text>`.

    Relative paths in it count from `folder`; empty: from the working directory of whoever drives. What names no
    namespace is in `namespace`. `found`: it was found in a folder, so that it may be a file of another tool.
    """

    name: str
    text: str = field(repr=False)
    folder: str = ""
    namespace: str = DEFAULT_NAMESPACE
    found: bool = False
    lines: tuple[str, ...] = field(init=False, repr=False, default=())

    def __attrs_post_init__(self) -> None:
        object.__setattr__(self, "lines", split_lines(self.text))
