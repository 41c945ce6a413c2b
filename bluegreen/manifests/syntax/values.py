"""Convert YAML nodes to JSON values. Duplicate keys and values that JSON cannot represent are reported."""

from __future__ import annotations

import json
import re
from math import isfinite

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem
from bluegreen.lint import ALLOW
from bluegreen.manifests.syntax.copied_text import HIDDEN, HIDDEN_AT_AN_END, hidden_character
from bluegreen.manifests.syntax.merges import is_merge, kubectl_pairs, merged_pairs, pair_at
from bluegreen.manifests.syntax.nodes import ListNode, MapNode, Node, ParseError, ScalarNode
from bluegreen.manifests.syntax.problems import Path, ProblemList
from bluegreen.manifests.syntax.scalars import TAG, field_name, json_value, scalar_value
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.syntax_errors import explain_braces

_TEXT_TAG = f"{TAG}str"
_INT_MAX = 2**63 - 1
"""The largest integer that Kubernetes supports. Larger values would be rounded."""
_BAD_TAG = "this YAML tag is not supported, or does not fit its value"
"""The message does not name the tag, which may be an unquoted password that starts with `!`."""
_REMOVE_TAG = "remove the tag, or quote the value if it is a string that starts with !"
_FREE_TEXT = ("description", "kubernetes.io/description", "kubernetes.io/change-cause", ALLOW)
"""The fields and annotations whose text is only displayed, so that an invisible character does no harm."""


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
    """Converts the objects of one file to JSON values."""

    def __init__(self, source: Source, problems: ProblemList) -> None:
        self._source = source
        self._problems = problems
        self._reported: set[Path] = set()
        self._warnings: list[tuple[Mark, Problem]] = []

    def document(self, root: MapNode) -> Document | None:
        """Convert a node tree to a `Document`. Report an error and return None if it exceeds a limit."""
        self._reported = set()
        self._warnings = []
        try:
            if excess := root.size.object_excess:
                message = f"the object is too large: more than {excess}, after YAML aliases are expanded"
                raise ParseError(first_key(root), message, "use fewer aliases, or make the object smaller")
            value = self._mapping(root, ())
        except ParseError as error:
            self._problems.unread(self._source, error.mark, error.message, error.remedy)
            return None
        for mark, warning in self._warnings:  # only now is the object's `bluegreen.dev/allow` annotation known
            if not self._problems.allowances.allow(warning.rule, value):
                self._problems.warn(self._source, warning.path, mark, warning.message, warning.remedy, warning.rule)
        return Document(self._source, root, value, self._reported)

    def _value(self, node: Node, path: Path) -> JSON:
        match node:
            case ScalarNode():
                return self._scalar(node, path)
            case ListNode() if node.tag in (None, f"{TAG}seq"):
                return [self._value(item, (*path, index)) for index, item in enumerate(node.items)]
            case MapNode() if node.tag in (None, f"{TAG}map"):
                return self._mapping(node, path)
        self._error(path, node.mark, _BAD_TAG, _REMOVE_TAG)
        return None

    def _scalar(self, node: ScalarNode, path: Path) -> JSON:
        is_plain = not node.quoted and node.tag != _TEXT_TAG
        if is_plain and path[-1] not in _FREE_TEXT and self._reports_hidden(node, path, HIDDEN_AT_AN_END):
            return None
        try:
            value = json_value(node.word) if is_plain and self._source.is_json else scalar_value(node)
        except ValueError:
            self._error(path, node.mark, _BAD_TAG, _REMOVE_TAG)
            return None
        is_too_large = isinstance(value, int) and abs(value) > _INT_MAX
        is_not_finite = isinstance(value, float) and not isfinite(value)
        if is_too_large or is_not_finite:
            self._error(path, node.mark, "Kubernetes cannot store this number", "quote the value if it is a string")
            return None
        return value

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
        for key, child in merged_pairs(node):
            word = self._key(key, path)
            if word is None:
                continue
            if word not in first:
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
        for word, (key, child) in kubectl_pairs(node).items():
            if word in first and id(key) not in own and child is not first[word][1]:
                self._compare_with_kubectl((*path, word), first[word][0], value[word], key, child)
        return value

    def _compare_with_kubectl(self, path: Path, key: Node, value: JSON, other_key: Node, other: Node) -> None:
        """Warn if the merged value that kubectl uses (`other`) differs from `value`."""
        # Errors in the other value are not reported, because bluegreen does not use it.
        other_value = DocumentReader(self._source, ProblemList())._value(other, path)
        if json.dumps(other_value, sort_keys=True) != json.dumps(value, sort_keys=True):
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
        if not node.quoted and self._reports_hidden(node, (*path, node.word), HIDDEN):
            return None
        name = field_name(node)
        # A converted name would reveal a part of a secret, because it is no longer found and masked in error paths.
        if name is None or (name != node.word and self._problems.is_masked(self._source, node.mark)):
            self._error((*path, node.word), node.mark, "this field name must be a string", "put it in quotes")
            return None
        return name


def text_position(source: Source, node: ScalarNode, index: int) -> Mark | None:
    """Return the line and column in the file of character `index` of a YAML string, or None if it cannot be found.

    This lets an error point into a multi-line string. Folding and indentation change only whitespace, so the other
    characters are matched against the file, up to an escape such as `\\n`. `index` may be one past the end.
    """
    is_block = source.lines[node.mark.line].startswith(("|", ">"), node.mark.column)
    start = (node.mark.line + 1, 0) if is_block else (node.mark.line, node.mark.column + node.quoted)
    written = (
        (char, Mark(line, column))
        for line in range(start[0], len(source.lines))
        for column, char in enumerate(source.lines[line])
        if (line, column) >= start and not char.isspace()
    )
    mark = None
    for wanted in "".join(node.word[: index + 1].split()):
        # A backslash or a single quote may only escape the next character.
        char, mark = next((pair for pair in written if pair[0] == wanted or pair[0] not in "\\'"), ("", None))
        if char != wanted:
            return None
    return Mark(mark.line, mark.column + 1) if mark and not node.word[index : index + 1].strip() else mark
