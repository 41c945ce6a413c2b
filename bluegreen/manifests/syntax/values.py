"""Convert YAML nodes to JSON values. Ambiguous values, duplicate keys and non-JSON values are reported."""

from __future__ import annotations

import re
from collections.abc import Iterator

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.manifests.syntax.copied_text import HIDDEN, HIDDEN_AT_AN_END, hidden_character
from bluegreen.manifests.syntax.escapes import PAIR, character
from bluegreen.manifests.syntax.nodes import (
    DEPTH_MAX,
    NODES_MAX,
    ListNode,
    MapNode,
    Node,
    ParseError,
    ScalarNode,
    explain_braces,
)
from bluegreen.manifests.syntax.problems import Path, ProblemList
from bluegreen.manifests.syntax.scalars import AmbiguousScalar, file_mode, scalar_value
from bluegreen.manifests.syntax.source import Mark, Source

_TAG = "tag:yaml.org,2002:"
_TEXT_TAG = f"{_TAG}str"
MERGES_MAX = 100
_SILENT_TAGS = {ScalarNode: _TEXT_TAG, ListNode: f"{_TAG}seq", MapNode: f"{_TAG}map"}

_FILE_MODES = ("mode", "defaultMode")
"""The pod volume fields that hold a file mode."""

_HEX = {"x": 2, "u": 4, "U": 8}
_ESCAPES = dict(zip("0abt\tnvfreN_LP", "\0\a\b\t\t\n\v\f\r\x1b\x85\xa0\u2028\u2029", strict=True))
"""The character for each single-letter YAML escape. Any other escaped character stands for itself."""


@frozen(eq=False)
class Document:
    """One object of a manifest. `value` is its JSON form, and `root` is its node tree, used to find positions."""

    source: Source
    root: MapNode
    value: dict[str, JSON]
    reported: set[Path]
    """The paths that already have an error. Follow-up errors at these paths are suppressed."""

    def mark(self, path: Path, *, key: bool = False) -> Mark:
        """Return the source position of the value at `path`.

        Returns the key's position if `key` is true, or if the value is a list or a mapping. A missing field has the
        position of its parent.
        """
        mark, node = self._locate(path)
        return mark if key or not isinstance(node, ScalarNode) or not node.word else node.mark

    def within(self, path: Path, index: int) -> Mark:
        """Return the file position of character `index` in the string value at `path`.

        If that character cannot be located, return the position of the whole string.
        """
        node = self._locate(path)[1]
        mark = text_position(self.source, node, index) if isinstance(node, ScalarNode) else None
        return mark or self.mark(path)

    def _locate(self, path: Path) -> tuple[Mark, Node | None]:
        """Return the position of the key or list item at `path`, and its node (None if it is missing)."""
        node: Node = self.root
        mark = first_key(self.root)
        for part in path:
            if isinstance(node, MapNode):
                pair = next(
                    (entry for entry in _pairs(node) if isinstance(entry[0], ScalarNode) and entry[0].word == part),
                    None,
                )
                if pair is None:
                    return mark, None
                mark = pair[0].mark
                node = pair[1]
            elif isinstance(node, ListNode) and isinstance(part, int) and part < len(node.items):
                node = node.items[part]
                mark = first_key(node)
            else:
                return mark, None
        return mark, node


def first_key(node: Node) -> Mark:
    """Return the position of a mapping's first key instead of its brace. For other nodes, return their position."""
    return node.pairs[0][0].mark if isinstance(node, MapNode) and node.pairs else node.mark


class DocumentReader:
    """Converts the YAML documents of one file to JSON values.

    The number of values that YAML aliases may expand to is limited per file, not per document.
    """

    def __init__(self, source: Source, problems: ProblemList) -> None:
        self._source = source
        self._problems = problems
        self._count = 0
        self._reported: set[Path] = set()
        self.spent = False
        """Whether a limit was reached, so that the rest of the source is not read."""

    def document(self, root: MapNode) -> Document | None:
        """Convert a node tree to a `Document`. Report an error and return None if it exceeds a limit."""
        self._reported = set()
        try:
            return Document(self._source, root, self._mapping(root, ()), self._reported)
        except ParseError as error:
            self.spent = True
            self._problems.unread(self._source, error.mark, error.message, error.remedy)
            return None

    def _value(self, node: Node, path: Path) -> JSON:
        self._count += 1
        if self._count > NODES_MAX:
            raise ParseError(node.mark, f"YAML aliases expand to more than {NODES_MAX} values", "use fewer aliases")
        if len(path) > DEPTH_MAX:
            message = f"YAML aliases nest this value more than {DEPTH_MAX} levels deep"
            raise ParseError(node.mark, message, "use fewer aliases")
        if node.tag is not None and node.tag != _SILENT_TAGS[type(node)]:
            tag = node.tag.replace(_TAG, "!!")
            remedy = "remove the tag, or quote the value if it is a string that starts with !"
            self._error(path, node.mark, f"the YAML tag {tag} is not supported here", remedy)
            return None
        match node:
            case ScalarNode():
                return self._scalar(node, path)
            case ListNode():
                return [self._value(item, (*path, index)) for index, item in enumerate(node.items)]
            case MapNode():
                return self._mapping(node, path)

    def _scalar(self, node: ScalarNode, path: Path) -> JSON:
        if node.quoted or node.tag == _TEXT_TAG:
            return node.word
        if self._reports_hidden(node, path, HIDDEN_AT_AN_END):
            return None
        if path[-1] in _FILE_MODES and (mode := file_mode(node.word)) is not None:
            return mode
        try:
            return scalar_value(node.word)
        except AmbiguousScalar as ambiguous:
            discreet = path[-1:] == ("value",) and not node.word.isalpha() and not {"env", "headers"}.isdisjoint(path)
            message = ambiguous.discreet if discreet else ambiguous.message
            remedy = "put the value in quotes" if discreet else ambiguous.remedy
            self._error(path, node.mark, message, remedy)
            return None

    def _reports_hidden(self, node: ScalarNode, path: Path, pattern: re.Pattern[str]) -> bool:
        """Report an invisible character that `pattern` finds in an unquoted scalar. Return True if there is one."""
        if node.word.isascii() or not (match := pattern.search(node.word)):
            return False
        mark = Mark(node.mark.line, node.mark.column + match.start())
        self._error(path, mark, *hidden_character(match))
        return True

    def _error(self, path: Path, mark: Mark, message: str, remedy: str) -> None:
        if self._problems.full:
            raise ParseError(mark, "too many errors to continue")
        self._reported.add(path)
        self._problems.add(self._source, path, mark, message, remedy)

    def _mapping(self, node: MapNode, path: Path) -> dict[str, JSON]:
        value: dict[str, JSON] = {}
        first: dict[str, Mark] = {}
        own = {id(key) for key, _ in node.pairs}
        for key, child in _pairs(node):
            word = self._key(key, path)
            if word is None:
                continue
            if word not in first:
                first[word] = key.mark
                value[word] = self._value(child, (*path, word))
            elif id(key) in own:
                message = f"duplicate key, first defined on line {first[word].line + 1}"
                remedy = "remove one of the two keys"
                again = self._value(child, (*path, word))
                if repr(again) == repr(value[word]):
                    self._problems.warn(self._source, (*path, word), key.mark, message, remedy, rule="given-twice")
                else:
                    self._error((*path, word), key.mark, f"{message} with a different value", remedy)
        return value

    def _key(self, node: Node, path: Path) -> str | None:
        if not isinstance(node, ScalarNode):
            other = "a field name cannot be a list or a mapping", "quote the name if it starts with [ or {"
            self._error(path, node.mark, *(explain_braces(self._source.lines[node.mark.line]) or other))
            return None
        if _is_merge(node):
            message = "the merge key << expects a mapping or a list of mappings"
            self._error(path, node.mark, message, "write << : *anchor, where &anchor names a mapping")
            return None
        try:
            if not node.quoted and self._reports_hidden(node, (*path, node.word), HIDDEN):
                return None
            word = node.word if node.quoted or node.tag == _TEXT_TAG else scalar_value(node.word)
            message = "a field name must be a string"
        except AmbiguousScalar as ambiguous:
            word = None
            message = ambiguous.message
        if isinstance(word, str):
            return word
        self._error((*path, node.word), node.mark, message, f'write "{node.word}" in quotes' if node.word else "")
        return None


def _pairs(node: MapNode) -> Iterator[tuple[Node, Node]]:
    """Yield a YAML mapping's own key-value pairs, then those from its `<<` merge keys, in order of precedence."""
    waiting = [node]
    seen = {id(node)}
    while waiting:
        merged: list[MapNode] = []
        for key, value in waiting.pop().pairs:
            if _is_merge(key) and (maps := _mappings(value)):
                merged += [mapping for mapping in maps if id(mapping) not in seen]
                seen |= {id(mapping) for mapping in maps}
                if len(seen) > MERGES_MAX:
                    message = f"this mapping merges more than {MERGES_MAX} mappings"
                    raise ParseError(key.mark, message, "use fewer YAML merge keys (<<)")
            else:
                yield key, value
        waiting += reversed(merged)


def _is_merge(key: Node) -> bool:
    return isinstance(key, ScalarNode) and key.word == "<<" and not key.quoted


def _mappings(node: Node) -> list[MapNode]:
    nodes = node.items[: MERGES_MAX + 1] if isinstance(node, ListNode) else [node]
    maps = [item for item in nodes if isinstance(item, MapNode)]
    return maps if len(maps) == len(nodes) else []


def text_position(source: Source, node: ScalarNode, index: int) -> Mark | None:
    """Return the line and column in the file of character `index` of a YAML string, or None if it cannot be found.

    This lets an error point into a multi-line string. YAML folding and indentation change only whitespace, so the
    position is found by matching the non-whitespace characters against the file. `index` may be one past the end.
    """
    visible = [(at, char) for at, char in enumerate(node.word[: index + 1]) if not char.isspace()]
    last: tuple[int, int, int] | None = None
    for (at, char), (written, line, column, width) in zip(visible, _visible_characters(source, node), strict=False):
        if char != written:
            return None
        if at == index:
            return Mark(line, column, width)
        last = (line, column, width)
    return Mark(last[0], last[1] + last[2]) if last else None


def _visible_characters(source: Source, node: ScalarNode) -> Iterator[tuple[str, int, int, int]]:
    """Yield `(character, line, column, width)` for each non-whitespace character from `node` to the end of the file.

    An escape sequence is yielded as the character that it stands for. `width` is its length in the file.
    """
    line = node.mark.line
    column = node.mark.column + (node.style in ("'", '"'))
    if node.style in ("|", ">"):
        line = line + 1
        column = 0
    while line < len(source.lines):
        text = source.lines[line]
        while column < len(text):
            char, width = _character_at(text, column, node.style)
            if char and not char.isspace():
                yield char, line, column, width
            column += width
        line = line + 1
        column = 0


def _character_at(text: str, column: int, style: str) -> tuple[str, int]:
    """Decode the character at `column` of a line of YAML source, where it may be written as an escape sequence.

    Return the character ("" for an invalid escape) and the number of columns that it takes. `style` is the YAML
    string's quoting style, which determines the escapes.
    """
    char = text[column]
    following = text[column + 1 : column + 2]
    if style == "'" and char == following == "'":
        return char, 2
    if style != '"' or char != "\\":
        return char, 1
    if pair := PAIR.match(text, column):
        return character(pair[1], pair[2]), len(pair[0])
    if following in _HEX:
        width = 2 + _HEX[following]
        try:
            return chr(int(text[column + 2 : column + width], 16)), width
        except (ValueError, OverflowError):
            return "", width
    return _ESCAPES.get(following, following), 2
