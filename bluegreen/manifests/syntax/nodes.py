"""Parse YAML with PyYAML, or JSON with `json`, into a tree of nodes with source positions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

import yaml
from attrs import define, field

from bluegreen.core.spec import JSON
from bluegreen.manifests.syntax.json_syntax import SURROGATE, json_values, tokens
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.syntax_errors import BAD_ESCAPE, DEPTH_MAX, TOO_DEEP, explain_error

NODES_MAX = 100_000
"""Maximum number of nodes in one object, after aliases are expanded."""
CHARACTERS_MAX = 4 * 2**20
"""Maximum number of characters in the keys and values of one object, after aliases are expanded."""
TOTAL_NODES_MAX = 4_000_000
"""Maximum number of nodes in all objects together, after aliases are expanded."""
TOTAL_CHARACTERS_MAX = 64 * 2**20
"""Maximum number of characters in all objects together, after aliases are expanded."""

NULLS = frozenset(("", "~", "null", "Null", "NULL"))
_NO_CHARACTER = ("an escape in this file is not a valid character", "check each \\U, and each % in a word after !")
_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # the C parser is ten times faster, if it is available


@define
class Size:
    """An amount of manifest content, after YAML aliases are expanded."""

    nodes: int = 0
    characters: int = 0
    depth: int = 0

    @classmethod
    def around(cls, children: Iterable[Node]) -> Size:
        """Return the size of a list or a mapping, capped just above the limits of one object. Nothing is expanded."""
        size = cls(nodes=1)
        for child in children:
            size.add(cls(1, len(child.word)) if isinstance(child, ScalarNode) else child.size)
        return cls(min(size.nodes, NODES_MAX + 1), min(size.characters, CHARACTERS_MAX + 1), size.depth + 1)

    def add(self, other: Size) -> None:
        """Add another size to this one."""
        self.nodes += other.nodes
        self.characters += other.characters
        self.depth = max(self.depth, other.depth)

    @property
    def object_excess(self) -> str:
        """The limit for one object that this size exceeds, or ""."""
        if self.depth > DEPTH_MAX:
            return f"{DEPTH_MAX} levels"
        if self.nodes > NODES_MAX:
            return f"{NODES_MAX} values"
        return f"{CHARACTERS_MAX} characters" if self.characters > CHARACTERS_MAX else ""

    @property
    def excess(self) -> str:
        """The limit for all files together that this size exceeds, or ""."""
        if self.nodes > TOTAL_NODES_MAX:
            return f"{TOTAL_NODES_MAX} values"
        return f"{TOTAL_CHARACTERS_MAX} characters" if self.characters > TOTAL_CHARACTERS_MAX else ""


@define(eq=False)
class ScalarNode:
    """A YAML scalar. If `quoted` is true, it is a string regardless of its content, unless it has a tag."""

    mark: Mark
    tag: str | None
    word: str
    quoted: bool


@define(eq=False)
class ListNode:
    """A YAML sequence and its source position."""

    mark: Mark
    tag: str | None
    items: list[Node]
    size: Size = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.size = Size.around(self.items)


@define(eq=False)
class MapNode:
    """A YAML mapping. `pairs` holds its unvalidated key and value nodes, so a key may repeat or not be a string."""

    mark: Mark
    tag: str | None
    pairs: list[tuple[Node, Node]]
    size: Size = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.size = Size.around(chain.from_iterable(self.pairs))


Node = ScalarNode | ListNode | MapNode


def scalar_at(root: MapNode, name: str) -> str:
    """Return the text of a top-level scalar field, such as `kind`, or "". Used to identify an unvalidated document."""
    for key, value in root.pairs:
        if isinstance(key, ScalarNode) and isinstance(value, ScalarNode) and key.word == name:
            return value.word
    return ""


def is_null(node: Node) -> bool:
    """Return True if a node is an unquoted null, or is empty."""
    return isinstance(node, ScalarNode) and not node.quoted and node.word in NULLS


class ParseError(Exception):
    """Raised when a source cannot be read beyond the position `mark`."""

    def __init__(self, mark: Mark, message: str, remedy: str = "") -> None:
        self.mark = mark
        self.message = message
        self.remedy = remedy
        super().__init__(message)


def documents(source: Source, problems: ProblemList) -> Iterator[Node]:
    """Yield the root node of each non-empty document. A syntax error is added to `problems` and stops parsing."""
    try:
        yield from _json_documents(source.text) if source.is_json else _Composer(source.text).documents()
    except yaml.YAMLError as error:
        problems.unread(source, *explain_error(error, source))
    except ParseError as error:
        problems.unread(source, error.mark, error.message, error.remedy)
    except ValueError, OverflowError:  # PyYAML gives no position for these
        problems.unread(source, Mark(0, 0), *_NO_CHARACTER)
    except RecursionError:  # `json` had just enough stack to recognize the text, but is now called from deeper down
        problems.unread(source, Mark(0, 0), *TOO_DEEP)


class _Counter:
    """Counts the nodes of a file as they are written, so that parsing stops before it exhausts the process."""

    def __init__(self) -> None:
        self._in_file = 0
        self._in_object = 0

    def count(self, mark: Mark, depth: int, is_item: bool) -> None:
        """Count a node inside `depth` lists and mappings. Raises `ParseError` if it exceeds a limit."""
        starts_object = depth == 0 or (depth == 2 and is_item)  # a document, or an entry of its `items`
        self._in_object = 1 if starts_object else self._in_object + 1
        self._in_file += 1
        if depth > DEPTH_MAX:
            raise ParseError(mark, *TOO_DEEP)
        if self._in_object > NODES_MAX:
            raise ParseError(mark, f"the object is too large: more than {NODES_MAX} values", "make the object smaller")
        if self._in_file > TOTAL_NODES_MAX:
            message = f"the file is too large: more than {TOTAL_NODES_MAX} values"
            raise ParseError(mark, message, "split it, and pass each part separately")


def _json_documents(text: str) -> Iterator[Node]:
    """Yield a node for each JSON value. `json` reports no positions, so each value takes that of the next token."""
    written = tokens(text)
    counter = _Counter()

    def node(value: JSON, depth: int, is_item: bool = False) -> Node:
        token, mark = next(written)
        counter.count(mark, depth, is_item)
        if isinstance(value, tuple):
            return MapNode(mark, None, [(node(key, depth + 1), node(item, depth + 1)) for key, item in value])
        if isinstance(value, list):
            return ListNode(mark, None, [node(item, depth + 1, is_item=True) for item in value])
        if isinstance(value, str) and SURROGATE.search(value):
            raise ParseError(mark, *BAD_ESCAPE)
        return ScalarNode(mark, None, value if isinstance(value, str) else token, isinstance(value, str))

    return (node(value, 0) for value in json_values(text))


class _Composer(yaml.composer.Composer, yaml.resolver.BaseResolver):
    """PyYAML's composer in Python, which can be stopped. Its composer in C crashes the process on deep nesting."""

    def __init__(self, text: str) -> None:
        yaml.composer.Composer.__init__(self)
        yaml.resolver.BaseResolver.__init__(self)
        parser = _Loader(text)
        self.check_event = parser.check_event
        self.peek_event = parser.peek_event
        self.get_event = parser.get_event
        self._counter = _Counter()
        self._depth = 0

    def documents(self) -> Iterator[Node]:
        """Yield the root node of each non-empty document."""
        while self.check_node():
            root: Any = self.get_node()
            if not is_null(root):
                yield root

    def compose_node(self, parent: Any, index: Any) -> Any:
        """Return the next node as a `Node`, with its tag as it is written. All aliases of an anchor share its node."""
        event = self.peek_event()
        mark = _mark(event)
        self._counter.count(mark, self._depth, isinstance(index, int))
        if isinstance(event, yaml.AliasEvent):
            # The name is not repeated, because it may be an unquoted password that starts with `*`.
            if not isinstance(self.anchors.get(event.anchor or ""), Node):
                remedy = "define the anchor first, or quote the value if it is a string that starts with *"
                raise ParseError(mark, "this alias has no anchor above, or is inside the value of its anchor", remedy)
            return super().compose_node(parent, index)
        self.anchors.pop(event.anchor, None)  # YAML and kubectl allow a second anchor of one name, unlike PyYAML
        self._depth += 1
        composed: Any = super().compose_node(parent, index)
        self._depth -= 1
        tag = None if event.tag == "!" else event.tag  # "!" only marks a scalar as a string
        node: Any
        if isinstance(event, yaml.ScalarEvent):
            if SURROGATE.search(event.value):  # only the C parser rejects it
                raise ParseError(mark, *BAD_ESCAPE)
            node = ScalarNode(mark, tag, event.value, bool(event.style) or event.tag == "!")
        else:
            node = (MapNode if isinstance(event, yaml.MappingStartEvent) else ListNode)(mark, tag, composed.value)
        if event.anchor is not None:
            self.anchors[event.anchor] = node
        return node


def _mark(event: Any) -> Mark:
    start = event.start_mark
    end = event.end_mark
    is_word = isinstance(event, yaml.ScalarEvent | yaml.AliasEvent) and start.line == end.line
    return Mark(start.line, start.column, max(1, end.column - start.column) if is_word else 1)
