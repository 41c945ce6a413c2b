"""Parse YAML or JSON into a tree of nodes with source positions.

The tree is built from parser events. PyYAML's own composer recurses in C, so deep nesting would crash the process. This
module limits both size and depth.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import TypeAlias

import yaml
from attrs import define, field

from bluegreen.manifests.syntax.escapes import hide_pairs
from bluegreen.manifests.syntax.json_syntax import SURROGATE, tokens, unpaired_surrogate
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.syntax_errors import UNPAIRED, explain_error

DEPTH_MAX = 100
NODES_MAX = 100_000
"""Maximum number of nodes in one object, both as written and after aliases are expanded."""
CHARACTERS_MAX = 4 * 2**20
"""Maximum number of characters in the keys and values of one object, after aliases are expanded."""
TOTAL_NODES_MAX = 4_000_000
"""Maximum number of nodes in all objects together, after aliases are expanded."""
TOTAL_CHARACTERS_MAX = 64 * 2**20
"""Maximum number of characters in all objects together, after aliases are expanded."""

_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # the C loader is ten times faster, if it is available


@define
class Size:
    """An amount of manifest content, after YAML aliases are expanded."""

    nodes: int = 0
    characters: int = 0

    def since(self, earlier: Size) -> Size:
        """Return the growth since `earlier`, capped at the limits of one object, where expansion stops."""
        return Size(
            min(self.nodes - earlier.nodes, NODES_MAX), min(self.characters - earlier.characters, CHARACTERS_MAX)
        )

    def add(self, other: Size) -> None:
        """Add another size to this one."""
        self.nodes += other.nodes
        self.characters += other.characters

    @property
    def excess(self) -> str:
        """The limit for all files together that this size exceeds, or ""."""
        if self.nodes > TOTAL_NODES_MAX:
            return f"{TOTAL_NODES_MAX} values"
        return f"{TOTAL_CHARACTERS_MAX} characters" if self.characters > TOTAL_CHARACTERS_MAX else ""


@define(eq=False)
class ScalarNode:
    """A YAML scalar.

    If `quoted` is true, it is a string regardless of its content. `style` is `'`, `"`, `|`, `>` or empty.
    """

    mark: Mark
    tag: str | None
    word: str
    quoted: bool
    style: str = ""


@define(eq=False)
class ListNode:
    """A YAML sequence and its source position."""

    mark: Mark
    tag: str | None
    items: list[Node]


@define(eq=False)
class MapNode:
    """A YAML mapping. `pairs` holds its unvalidated key and value nodes, so a key may repeat or not be a string."""

    mark: Mark
    tag: str | None
    pairs: list[tuple[Node, Node]]
    key: Node | None = None
    """While the tree is being built, the key that is waiting for its value."""
    size: Size = field(factory=Size)
    """The mapping's size with its aliases expanded, capped at the limits of one object."""


Node: TypeAlias = ScalarNode | ListNode | MapNode


def scalar_at(root: MapNode, name: str) -> str:
    """Return the text of a top-level scalar field, such as `kind`, or "". Used to identify an unvalidated document."""
    for key, value in root.pairs:
        if isinstance(key, ScalarNode) and isinstance(value, ScalarNode) and key.word == name:
            return value.word
    return ""


class ParseError(Exception):
    """Raised when a source cannot be read beyond the position `mark`."""

    def __init__(self, mark: Mark, message: str, remedy: str = "") -> None:
        self.mark = mark
        self.message = message
        self.remedy = remedy
        super().__init__(message)


def documents(source: Source, problems: ProblemList) -> Iterator[Node]:
    """Yield the root node of each non-empty document. A syntax error is added to `problems` and stops parsing."""
    builder = _Builder()
    try:
        yield from (_json_documents if source.is_json else _yaml_documents)(source.text, builder)
    except yaml.YAMLError as error:
        problems.unread(source, *explain_error(error, source))
    except ParseError as error:
        problems.unread(source, error.mark, error.message, error.remedy)


def _json_documents(text: str, builder: _Builder) -> Iterator[Node]:
    for token, mark in tokens(text):
        if token in ("{", "["):
            builder.start(MapNode(mark, None, []) if token == "{" else ListNode(mark, None, []))
        elif token in ("}", "]"):
            builder.end()
        elif token[0] == '"':
            word = json.loads(token) if "\\" in token else token[1:-1]
            if SURROGATE.search(word):
                raise ParseError(Mark(mark.line, mark.column + unpaired_surrogate(token), 6), *UNPAIRED)
            builder.start(ScalarNode(mark, None, word, True, '"'))
        else:
            builder.start(ScalarNode(mark, None, token, False))
        if builder.complete and (root := builder.end_document()):
            yield root


def _yaml_documents(text: str, builder: _Builder) -> Iterator[Node]:
    text, restore = hide_pairs(text)
    for event in yaml.parse(text, Loader=_Loader):
        match event:
            case yaml.ScalarEvent():
                quoted = bool(event.style) or event.tag == "!"
                style = event.style or ""
                word = restore(event.value, style)
                builder.start(ScalarNode(_mark(event), _tag(event), word, quoted, style), event.anchor)
            case yaml.MappingStartEvent():
                builder.start(MapNode(_mark(event), _tag(event), []), event.anchor)
            case yaml.SequenceStartEvent():
                builder.start(ListNode(_mark(event), _tag(event), []), event.anchor)
            case yaml.CollectionEndEvent():
                builder.end()
            case yaml.AliasEvent():
                builder.alias(str(event.anchor), _mark(event))
            case yaml.DocumentEndEvent():
                if root := builder.end_document():
                    yield root
            case _:
                pass


class _Builder:
    """Builds a node tree for each document, and measures what its aliases expand to without expanding them.

    An object is a document, or an entry of a document's `items`.
    """

    def __init__(self) -> None:
        self._open: list[tuple[ListNode | MapNode, str | None, Size]] = []
        self._anchors: dict[str, tuple[Node, Size] | None] = {}
        self._root: Node | None = None
        self._items: ListNode | None = None
        self._size = Size()
        self._in_file = 0
        self._written = 0
        """The number of nodes in the current object, with each alias counted as one."""

    @property
    def complete(self) -> bool:
        """Whether every list and mapping has ended."""
        return not self._open

    def start(self, node: Node, anchor: str | None = None) -> None:
        """Add a scalar, or begin a list or a mapping."""
        if isinstance(node, ListNode) and len(self._open) == 1 and isinstance(self._root, MapNode):
            key = self._root.key
            self._items = node if isinstance(key, ScalarNode) and key.word == "items" else None
        self._attach(node, node.mark)
        self._size.nodes += 1
        if isinstance(node, ScalarNode):
            self._size.characters += len(node.word)
            if anchor is not None:
                self._anchors[anchor] = node, Size(1, len(node.word))
            return
        if anchor is not None:
            self._anchors[anchor] = None
        self._open.append((node, anchor, Size(self._size.nodes - 1, self._size.characters)))
        if len(self._open) > DEPTH_MAX:
            message = f"the YAML is nested more than {DEPTH_MAX} levels deep"
            raise ParseError(node.mark, message, "reduce the nesting")

    def end(self) -> None:
        """End the innermost list or mapping."""
        node, anchor, before = self._open.pop()
        size = self._size.since(before)
        if isinstance(node, MapNode):
            node.size = size
        if anchor is not None:
            self._anchors[anchor] = node, size

    def alias(self, anchor: str, mark: Mark) -> None:
        """Add the node that has this anchor."""
        if anchor not in self._anchors:
            remedy = "define the anchor first, or quote the value if it is a string that starts with *"
            raise ParseError(mark, f"the anchor &{anchor} is not defined above", remedy)
        if (anchored := self._anchors[anchor]) is None:
            raise ParseError(mark, f"recursive alias: *{anchor} is inside the value that &{anchor} defines")
        self._attach(anchored[0], mark)
        self._size.add(anchored[1])

    def end_document(self) -> Node | None:
        """End the document. Return its root node, or None if it is empty."""
        assert self._root is not None, "even an empty document has a null"
        self._written = 0
        self._anchors = {}
        return None if _is_empty(self._root) else self._root

    def _attach(self, node: Node, mark: Mark) -> None:
        parent = self._open[-1][0] if self._open else None
        self._written = 1 if parent is self._items else self._written + 1
        self._in_file += 1
        if self._in_file > TOTAL_NODES_MAX:
            message = f"the file is too large: more than {TOTAL_NODES_MAX} values"
            raise ParseError(mark, message, "split it, and pass each part separately")
        if self._written > NODES_MAX:
            raise ParseError(mark, f"the object is too large: more than {NODES_MAX} values", "make the object smaller")
        if parent is None:
            self._root = node
        elif isinstance(parent, ListNode):
            parent.items.append(node)
        elif parent.key is None:
            parent.key = node
        else:
            parent.pairs.append((parent.key, node))
            parent.key = None


def _is_empty(node: Node) -> bool:
    return isinstance(node, ScalarNode) and not node.quoted and not node.word


def _tag(event: yaml.ScalarEvent | yaml.CollectionStartEvent) -> str | None:
    # The tag "!" only marks a scalar as a string, which `quoted` already records.
    return None if event.tag == "!" else event.tag


def _mark(event: yaml.Event) -> Mark:
    start = event.start_mark
    end = event.end_mark
    assert start is not None, "every YAML parser event has a start position"
    assert end is not None, "every YAML parser event has an end position"
    is_word = isinstance(event, yaml.ScalarEvent | yaml.AliasEvent) and start.line == end.line
    return Mark(start.line, start.column, max(1, end.column - start.column) if is_word else 1)
