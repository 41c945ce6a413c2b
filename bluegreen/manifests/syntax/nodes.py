"""Parses YAML or JSON into a tree of nodes, each with its position, and explains syntax errors.

The tree is built from the parser's events, not by its own composer: that one recurses in C, so that deep nesting would
crash the process. Size and depth are limited here.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import TypeAlias

import yaml
from attrs import define

from bluegreen.manifests.syntax.copied_text import HIDDEN, hidden_character
from bluegreen.manifests.syntax.escapes import hide_pairs
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import Mark, Source

DEPTH_MAX = 100
NODES_MAX = 100_000
"""In one text, and in one document once its aliases are followed."""

_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # ten times faster, where it was built

_UNRENDERED = ("a template, not a manifest", "render it first (helm template, for instance)")
_PLACEHOLDER = re.compile(r"\{\{ *(?:args\.[\w.-]+|revision) *\}\}")
_BARE = re.compile(rf"(?:^|[:,\[-]) *({_PLACEHOLDER.pattern})")

_COLON = 'look at the indentation, and for a colon missing above; a text that holds ": " needs quotes'
_INDENTATION = "look at the indentation of this line and of the one above"
_REMEDIES = (
    # (what the parser says, what to say instead, what to do)
    ("found unexpected end of stream", "the quote that opens here is never closed", "close it"),
    ("found unexpected document indicator", "the quote that opens here is never closed", "close it"),
    ("mapping values are not allowed", "a field cannot begin here", _COLON),
    ("could not find expected ':'", "neither a field nor its value: a colon is missing", 'write "name: value"'),
    (
        "did not find expected ',' or",
        "this bracket is not closed where it should be",
        "look for a missing , or bracket",
    ),
    ("did not find expected node content", "a value is missing here", "look for a bracket that is not closed"),
    ("did not find expected '-' indicator", "this line is no item of the list above", _INDENTATION),
    ("did not find expected key", "this line does not belong to what is above it", _INDENTATION),
    ("did not find expected <document start>", "this does not go on with what is above", _INDENTATION),
    ("block sequence entries are not allowed", "a list item cannot begin here", "begin the list on a line of its own"),
    ("expected alphabetic or numeric", "a text cannot begin with * or &", "put it in quotes"),
    ("found unknown escape character", "a backslash in double quotes with nothing it could mean", "use single quotes"),
    ("found invalid Unicode character escape", "half a character: \\u escapes in pairs", "write the character itself"),
)
# Errors about something that was opened: the position to show is where it was opened.
_FROM_THE_START = (
    "found unexpected end of stream",
    "found unexpected document indicator",
    "expected ',' or",
    "expected ':'",
)


@define(eq=False)
class ScalarNode:
    """A scalar. `quoted`: it is a text, whatever it looks like. `style`: written with `'`, `"`, `|`, `>` or nothing."""

    mark: Mark
    tag: str | None
    word: str
    quoted: bool
    style: str = ""


@define(eq=False)
class ListNode:
    """A sequence."""

    mark: Mark
    tag: str | None
    items: list[Node]


@define(eq=False)
class MapNode:
    """A mapping. `pairs` are as written: keys may be anything, and may repeat."""

    mark: Mark
    tag: str | None
    pairs: list[tuple[Node, Node]]
    key: Node | None = None
    """The key whose value comes next, while the tree is built."""


Node: TypeAlias = ScalarNode | ListNode | MapNode


def scalar_at(root: MapNode, name: str) -> str:
    """The scalar of a top-level field, or empty: enough to see what a document is before reading it."""
    for key, value in root.pairs:
        if isinstance(key, ScalarNode) and isinstance(value, ScalarNode) and key.word == name:
            return value.word
    return ""


class ParseError(Exception):
    """The text cannot be read beyond this position."""

    def __init__(self, mark: Mark, message: str, remedy: str = "") -> None:
        self.mark = mark
        self.message = message
        self.remedy = remedy
        super().__init__(message)


def documents(source: Source, problems: ProblemList) -> Iterator[Node]:
    """The documents of a text that are not empty. A syntax error goes to `problems`, and ends them."""
    try:
        text, shown = hide_pairs(source.text)
        builder = _Builder(shown)
        for event in yaml.parse(text, Loader=_Loader):
            if root := builder.take(event):
                yield root
    except yaml.YAMLError as error:
        mark, message, remedy = explain_error(error, source)
        problems.unread(source, mark, message, remedy)
    except ParseError as error:
        problems.unread(source, error.mark, error.message, error.remedy)


class _Builder:
    """Builds the tree of one document after the other from the parser's events."""

    def __init__(self, shown: Callable[[str, str], str]) -> None:
        self._shown = shown
        self._open: list[tuple[ListNode | MapNode, str | None]] = []
        self._anchors: dict[str, Node | None] = {}
        self._root: Node | None = None
        self._count = 0

    def take(self, event: yaml.Event) -> Node | None:
        """Takes the next event. Returns the root of a document that it ends, unless that is empty."""
        match event:
            case yaml.DocumentStartEvent():
                self._root = None
                self._anchors = {}
            case yaml.DocumentEndEvent():
                return None if _is_empty(self._root) else self._root
            case yaml.AliasEvent():
                self._place(self._known(str(event.anchor), _mark(event)))
            case yaml.ScalarEvent():
                quoted = bool(event.style) or event.tag == "!"
                style = event.style or ""
                word = self._shown(event.value, style)
                self._start(ScalarNode(_mark(event), _tag(event), word, quoted, style), event.anchor)
            case yaml.SequenceStartEvent():
                self._start(ListNode(_mark(event), _tag(event), []), event.anchor)
            case yaml.MappingStartEvent():
                self._start(MapNode(_mark(event), _tag(event), []), event.anchor)
            case yaml.CollectionEndEvent():
                node, anchor = self._open.pop()
                if anchor is not None:
                    self._anchors[anchor] = node
            case _:
                pass
        return None

    def _start(self, node: Node, anchor: str | None) -> None:
        self._place(node)
        if anchor is not None:
            self._anchors[anchor] = node if isinstance(node, ScalarNode) else None
        if not isinstance(node, ScalarNode):
            self._open.append((node, anchor))
            if len(self._open) > DEPTH_MAX:
                raise ParseError(node.mark, f"nested more than {DEPTH_MAX} deep", "no manifest needs that")

    def _place(self, node: Node) -> None:
        self._count += 1
        if self._count > NODES_MAX:
            raise ParseError(node.mark, f"more than {NODES_MAX} values", "give the rollout a file of its own")
        if not self._open:
            self._root = node
            return
        parent = self._open[-1][0]
        if isinstance(parent, ListNode):
            parent.items.append(node)
        elif parent.key is None:
            parent.key = node
        else:
            parent.pairs.append((parent.key, node))
            parent.key = None

    def _known(self, anchor: str, mark: Mark) -> Node:
        if anchor not in self._anchors:
            raise ParseError(mark, f"there is no anchor &{anchor} above this", "a text that begins with * needs quotes")
        if (node := self._anchors[anchor]) is None:
            raise ParseError(mark, f"*{anchor} stands inside what &{anchor} names, so it would never end")
        return node


def _is_empty(node: Node | None) -> bool:
    return node is None or (isinstance(node, ScalarNode) and not node.quoted and not node.word)


def _tag(event: yaml.ScalarEvent | yaml.CollectionStartEvent) -> str | None:
    # "!" says only that a scalar is a text, which `quoted` says already.
    return None if event.tag == "!" else event.tag


def _mark(event: yaml.Event) -> Mark:
    start = event.start_mark
    end = event.end_mark
    assert start is not None, "the parser marks every event"
    assert end is not None, "at both ends"
    is_word = isinstance(event, yaml.ScalarEvent | yaml.AliasEvent) and start.line == end.line
    return Mark(start.line, start.column, max(1, end.column - start.column) if is_word else 1)


def explain_error(error: yaml.YAMLError, source: Source) -> tuple[Mark, str, str]:
    """The position, a message and a remedy for a syntax error of the YAML parser."""
    problem = str(getattr(error, "problem", None) or error)
    at = getattr(error, "problem_mark", None)
    if any(part in problem for part in _FROM_THE_START):
        at = getattr(error, "context_mark", None) or at
    mark = _within(Mark(at.line, at.column) if at else Mark(0, 0), source)
    line = source.lines[mark.line] if mark.line < len(source.lines) else ""
    if braces := explain_braces(line):
        return mark, *braces
    if copied := _copied(mark, source):
        return copied
    character = line[mark.column : mark.column + 1]
    if "cannot start any token" in problem or "found a tab" in problem:
        if character == "\t" or re.match(r" *\t", line):
            tab = Mark(mark.line, line.index("\t"))
            return tab, "a tab cannot indent", "indent with spaces"
        return mark, f"a text cannot begin with {character}", "put it in quotes"
    for said, message, remedy in _REMEDIES:
        if said in problem:
            return mark, message, remedy
    return mark, f"not YAML: {problem}", ""


def explain_braces(line: str) -> tuple[str, str] | None:
    """Message and remedy for a line that cannot be read because of its {{ }}; None if it has none, or only such as an
    analysis may have, in quotes."""
    if bare := _BARE.search(line):
        return "a text that begins with {{ needs quotes", f'write "{bare[1]}"'
    return _UNRENDERED if "{{" in _PLACEHOLDER.sub("", line) else None


def _copied(mark: Mark, source: Source) -> tuple[Mark, str, str] | None:
    """What a text brings along that was copied from elsewhere: in the line of an error, the one above, or the first."""
    for number in dict.fromkeys((*range(max(mark.line - 1, 0), min(mark.line + 1, len(source.lines))), 0)):
        line = source.lines[number]
        if line.lstrip().startswith(("```", "~~~")):
            message = "the fence of a code block in Markdown is no part of a manifest"
            return Mark(number, 0), message, "delete it, at both ends"
        if odd := HIDDEN.search(line):
            return Mark(number, odd.start()), *hidden_character(odd)
        if line.lstrip().startswith("//"):
            return Mark(number, line.index("//")), "a comment cannot begin with //", "begin it with #"
    return None


def _within(mark: Mark, source: Source) -> Mark:
    """The position, or the end of the last line that is not empty if it is behind that."""
    if any(line.strip() for line in source.lines[mark.line :]):
        return mark
    last = max((number for number, line in enumerate(source.lines) if line.strip()), default=0)
    return Mark(last, len(source.lines[last].rstrip()))
