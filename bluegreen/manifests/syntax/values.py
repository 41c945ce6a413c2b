"""Convert YAML nodes to JSON values. Ambiguous values, duplicate keys and non-JSON values are reported."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem
from bluegreen.lint import ALLOW
from bluegreen.manifests.syntax.copied_text import HIDDEN, HIDDEN_AT_AN_END, hidden_character
from bluegreen.manifests.syntax.escapes import PAIR, character
from bluegreen.manifests.syntax.merges import is_merge, kubectl_pairs, merged_pairs, pair_at
from bluegreen.manifests.syntax.nodes import (
    CHARACTERS_MAX,
    DEPTH_MAX,
    NODES_MAX,
    ListNode,
    MapNode,
    Node,
    ParseError,
    ScalarNode,
)
from bluegreen.manifests.syntax.problems import Path, ProblemList
from bluegreen.manifests.syntax.scalars import AmbiguousScalar, file_mode, json_value, scalar_value
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.syntax_errors import explain_braces

_TAG = "tag:yaml.org,2002:"
_TEXT_TAG = f"{_TAG}str"
_SILENT_TAGS = {ScalarNode: _TEXT_TAG, ListNode: f"{_TAG}seq", MapNode: f"{_TAG}map"}

_FILE_MODES = ("mode", "defaultMode")
"""The pod volume fields that hold a file mode."""
_FREE_TEXT = ("description", "kubernetes.io/description", "kubernetes.io/change-cause", ALLOW)
"""The fields and annotations whose text is only displayed, so that an invisible character does no harm."""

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

    def is_unquoted(self, path: Path) -> bool:
        """Return True if the value at `path` is a scalar whose type YAML tools guess from its text."""
        node = self._locate(path)[1]
        return isinstance(node, ScalarNode) and not node.quoted and node.tag != _TEXT_TAG

    def _locate(self, path: Path) -> tuple[Mark, Node | None]:
        """Return the position of the key or list item at `path`, and its node (None if it is missing)."""
        node: Node = self.root
        mark = first_key(self.root)
        for part in path:
            if isinstance(node, MapNode):
                pair = pair_at(node, part)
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
    """Converts the objects of one file to JSON values, and limits what the YAML aliases of each object expand to."""

    def __init__(self, source: Source, problems: ProblemList) -> None:
        self._source = source
        self._problems = problems
        self._count = 0
        self._characters = 0
        self._reported: set[Path] = set()
        self._warnings: list[tuple[Mark, Problem]] = []

    def document(self, root: MapNode) -> Document | None:
        """Convert a node tree to a `Document`. Report an error and return None if it exceeds a limit."""
        self._count = 0
        self._characters = 0
        self._reported = set()
        self._warnings = []
        try:
            value = self._mapping(root, ())
        except ParseError as error:
            self._problems.unread(self._source, error.mark, error.message, error.remedy)
            return None
        for mark, warning in self._warnings:  # only now is the object's `bluegreen.dev/allow` annotation known
            if not self._problems.allowances.allow(warning.rule, value):
                self._problems.warn(self._source, warning.path, mark, warning.message, warning.remedy, warning.rule)
        return Document(self._source, root, value, self._reported)

    def _measure(self, node: Node, values: int) -> None:
        """Add a key or a value to the object's size. Raises `ParseError` if the object becomes too large."""
        self._count += values
        self._characters += len(node.word) if isinstance(node, ScalarNode) else 0
        if self._count > NODES_MAX:
            raise ParseError(node.mark, f"YAML aliases expand to more than {NODES_MAX} values", "use fewer aliases")
        if self._characters > CHARACTERS_MAX:
            message = f"the object is too large: more than {CHARACTERS_MAX} characters, after YAML aliases are expanded"
            raise ParseError(node.mark, message, "use fewer aliases, or shorter strings")

    def _value(self, node: Node, path: Path) -> JSON:
        self._measure(node, 1)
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
        if path[-1] not in _FREE_TEXT and self._reports_hidden(node, path, HIDDEN_AT_AN_END):
            return None
        if path[-1] in _FILE_MODES and (mode := file_mode(node.word)) is not None:
            return mode
        try:
            return json_value(node.word) if self._source.is_json else scalar_value(node.word)
        except AmbiguousScalar as ambiguous:
            discreet = not node.word.isalpha() and self._problems.is_masked(self._source, node.mark)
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
        first: dict[str, tuple[Node, Node]] = {}
        own = {id(key) for key, _ in node.pairs}
        for key, child in merged_pairs(node, self._measure):
            self._measure(key, 0)
            word = self._key(key, path)
            if word is None:
                self._measure(child, 1)
            elif word not in first:
                first[word] = key, child
                value[word] = self._value(child, (*path, word))
            elif id(key) in own:
                message = f"duplicate key, first defined on line {first[word][0].mark.line + 1}"
                remedy = "remove one of the two keys"
                again = self._value(child, (*path, word))
                if repr(again) == repr(value[word]):
                    self._warnings.append((key.mark, Problem((*path, word), message, remedy, rule="given-twice")))
                else:
                    self._error((*path, word), key.mark, f"{message} with a different value", remedy)
            else:
                self._measure(child, 1)
        for word, (key, child) in kubectl_pairs(node).items():
            if word in first and id(key) not in own and child is not first[word][1]:
                self._compare_with_kubectl((*path, word), first[word][0], value[word], key, child)
        return value

    def _compare_with_kubectl(self, path: Path, key: Node, value: JSON, other_key: Node, other: Node) -> None:
        """Warn if the merged value that kubectl uses (`other`) differs from `value`."""
        # Errors in the other value are not reported, because bluegreen does not use it.
        quiet = DocumentReader(self._source, ProblemList())
        quiet._count = self._count
        quiet._characters = self._characters
        same = json.dumps(quiet._value(other, path), sort_keys=True) == json.dumps(value, sort_keys=True)
        self._count = quiet._count
        self._characters = quiet._characters
        if not same:
            message = (
                "tools disagree about the merge key <<: bluegreen uses this value, "
                f"but kubectl uses the merged value from line {other_key.mark.line + 1}"
            )
            remedy = "write << once, as the first key of its mapping; to merge several mappings, write <<: [*a, *b]"
            self._warnings.append((key.mark, Problem(path, message, remedy, rule="merge-order")))

    def _key(self, node: Node, path: Path) -> str | None:
        if not isinstance(node, ScalarNode):
            other = "a field name cannot be a list or a mapping", "quote the name if it starts with [ or {"
            self._error(path, node.mark, *(explain_braces(self._source.lines[node.mark.line]) or other))
            return None
        if is_merge(node):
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
        remedy = f'write "{node.word}" in quotes' if node.word else ""
        if self._problems.is_masked(self._source, node.mark):
            message = "a field name must be a string"
            remedy = "put it in quotes"
        self._error((*path, node.word), node.mark, message, remedy)
        return None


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
