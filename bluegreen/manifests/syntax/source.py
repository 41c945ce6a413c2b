"""The source text of manifests, and positions in it."""

from __future__ import annotations

import re

from attrs import field, frozen

DEFAULT_NAMESPACE = "default"

# The line breaks of YAML.
_LINE_BREAK = re.compile("\r\n|[\n\r\x85\u2028\u2029]")
_JSON_LINE_BREAK = re.compile("\r\n|[\n\r]")


def split_lines(text: str) -> tuple[str, ...]:
    """Split text at YAML line breaks, and drop the line endings."""
    return tuple(_LINE_BREAK.split(text))


@frozen
class Mark:
    """A position in a manifest's text. `line` and `column` start at 0. `width` is the number of characters marked."""

    line: int
    column: int
    width: int = 1

    @classmethod
    def at(cls, text: str, index: int) -> Mark:
        """Return the position of the character at offset `index` in `text`."""
        before = split_lines(text[:index])
        return cls(len(before) - 1, len(before[-1]))


@frozen(eq=False)
class Source:
    """The text of one manifest file or string.

    - `name`: the name to show in errors, either the path as given or a label such as `<text>`.
    - `folder`: the base for relative paths. If empty, the working directory of the process that runs the rollout.
    - `namespace`: the default for objects that specify none.
    - `found`: whether the file was found by listing a directory, and so may belong to another tool.
    - `is_json`: whether the text is valid JSON, to which JSON's rules apply instead of YAML's.
    """

    name: str
    text: str = field(repr=False)
    folder: str = ""
    namespace: str = DEFAULT_NAMESPACE
    found: bool = False
    is_json: bool = False
    lines: tuple[str, ...] = field(init=False, repr=False, default=())

    def __attrs_post_init__(self) -> None:
        lines = tuple(_JSON_LINE_BREAK.split(self.text)) if self.is_json else split_lines(self.text)
        object.__setattr__(self, "lines", lines)
