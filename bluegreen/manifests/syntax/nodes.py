"""Parse YAML or JSON into a tree of nodes with source positions, and explain syntax errors.

The tree is built from parser events. PyYAML's own composer recurses in C, so deep nesting would crash the process. This
module limits both size and depth.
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
"""Maximum number of nodes in one source, both as written and after aliases are expanded."""

_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # the C loader is ten times faster, if it is available

_UNRENDERED = ("this is an unrendered template, not a manifest", "render it first, for example with helm template")
_PLACEHOLDER = re.compile(r"\{\{ *(?:args\.[\w.-]+|revision) *\}\}")
_BARE = re.compile(rf"(?:^|[:,\[-]) *({_PLACEHOLDER.pattern})")

_COLON = 'check the indentation and look for a missing colon above; quote any string that contains ": "'
_INDENTATION = "check the indentation of this line and the previous one"
_REMEDIES = (
    # (part of the parser's error, our message, remedy)
    ("found unexpected end of stream", "unterminated quoted string", "add the closing quote"),
    ("found unexpected document indicator", "unterminated quoted string", "add the closing quote"),
    ("mapping values are not allowed", "a field cannot start here", _COLON),
    ("could not find expected ':'", "expected a colon after the field name", 'write "name: value"'),
    ("did not find expected ',' or", "this bracket is not closed correctly", "look for a missing comma or bracket"),
    ("did not find expected node content", "a value is missing here", "look for a bracket that is not closed"),
    ("did not find expected '-' indicator", "expected another item of the list above", _INDENTATION),
    ("did not find expected key", "expected another field of the mapping above", _INDENTATION),
    ("did not find expected <document start>", "unexpected content after the end of the document", _INDENTATION),
    ("block sequence entries are not allowed", "a list item cannot start here", "start the list on a new line"),
    ("expected alphabetic or numeric", "an unquoted string cannot start with * or &", "put the string in quotes"),
    ("found unknown escape character", "invalid escape sequence in a double-quoted string", "use single quotes"),
    (
        "found invalid Unicode character escape",
        "unpaired surrogate in a \\u escape",
        "type the character, not its code",
    ),
)
# Errors about an unclosed construct. They are shown at the position where the construct starts.
_UNCLOSED_ERRORS = (
    "found unexpected end of stream",
    "found unexpected document indicator",
    "expected ',' or",
    "expected ':'",
)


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
    try:
        text, restore = hide_pairs(source.text)
        builder = _Builder(restore)
        for event in yaml.parse(text, Loader=_Loader):
            if root := builder.take(event):
                yield root
    except yaml.YAMLError as error:
        mark, message, remedy = explain_error(error, source)
        problems.unread(source, mark, message, remedy)
    except ParseError as error:
        problems.unread(source, error.mark, error.message, error.remedy)


class _Builder:
    """Builds a node tree for each document from the YAML parser's events."""

    def __init__(self, restore: Callable[[str, str], str]) -> None:
        self._restore = restore
        self._open: list[tuple[ListNode | MapNode, str | None]] = []
        self._anchors: dict[str, Node | None] = {}
        self._root: Node | None = None
        self._count = 0

    def take(self, event: yaml.Event) -> Node | None:
        """Process one parser event. Return the root node if the event ends a non-empty document."""
        match event:
            case yaml.DocumentStartEvent():
                self._root = None
                self._anchors = {}
            case yaml.DocumentEndEvent():
                return None if _is_empty(self._root) else self._root
            case yaml.AliasEvent():
                self._attach(self._resolve_alias(str(event.anchor), _mark(event)))
            case yaml.ScalarEvent():
                quoted = bool(event.style) or event.tag == "!"
                style = event.style or ""
                word = self._restore(event.value, style)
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
        self._attach(node)
        if anchor is not None:
            self._anchors[anchor] = node if isinstance(node, ScalarNode) else None
        if not isinstance(node, ScalarNode):
            self._open.append((node, anchor))
            if len(self._open) > DEPTH_MAX:
                message = f"the YAML is nested more than {DEPTH_MAX} levels deep"
                raise ParseError(node.mark, message, "reduce the nesting")

    def _attach(self, node: Node) -> None:
        self._count += 1
        if self._count > NODES_MAX:
            message = f"the file is too large: more than {NODES_MAX} values"
            raise ParseError(node.mark, message, "move the rollout to its own file")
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

    def _resolve_alias(self, anchor: str, mark: Mark) -> Node:
        if anchor not in self._anchors:
            remedy = "define the anchor first, or quote the value if it is a string that starts with *"
            raise ParseError(mark, f"the anchor &{anchor} is not defined above", remedy)
        if (node := self._anchors[anchor]) is None:
            raise ParseError(mark, f"recursive alias: *{anchor} is inside the value that &{anchor} defines")
        return node


def _is_empty(node: Node | None) -> bool:
    return node is None or (isinstance(node, ScalarNode) and not node.quoted and not node.word)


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


def explain_error(error: yaml.YAMLError, source: Source) -> tuple[Mark, str, str]:
    """Translate a YAML parser error into a position, a readable message and a remedy."""
    problem = str(getattr(error, "problem", None) or error)
    at = getattr(error, "problem_mark", None)
    if any(part in problem for part in _UNCLOSED_ERRORS):
        at = getattr(error, "context_mark", None) or at
    mark = _clamp(Mark(at.line, at.column) if at else Mark(0, 0), source)
    line = source.lines[mark.line] if mark.line < len(source.lines) else ""
    if braces := explain_braces(line):
        return mark, *braces
    if copied := _find_paste_artifact(mark, source):
        return copied
    character = line[mark.column : mark.column + 1]
    if "cannot start any token" in problem or "found a tab" in problem:
        if character == "\t" or re.match(r" *\t", line):
            tab = Mark(mark.line, line.index("\t"))
            return tab, "tabs cannot be used for indentation", "indent with spaces"
        return mark, f"an unquoted string cannot start with {character}", "put the string in quotes"
    for fragment, message, remedy in _REMEDIES:
        if fragment in problem:
            return mark, message, remedy
    return mark, f"invalid YAML: {problem}", ""


def explain_braces(line: str) -> tuple[str, str] | None:
    """Return the error message and suggested fix for a line whose `{{ }}` breaks the YAML syntax.

    The cause is an unquoted placeholder such as `{{args.NAME}}`, or an unrendered template such as a Helm chart.
    Returns None if the line has neither.
    """
    if bare := _BARE.search(line):
        return "a string that starts with {{ must be quoted", f'write "{bare[1]}"'
    return _UNRENDERED if "{{" in _PLACEHOLDER.sub("", line) else None


def _find_paste_artifact(mark: Mark, source: Source) -> tuple[Mark, str, str] | None:
    """Look for a copy-and-paste mistake that explains the YAML syntax error at `mark`, such as a Markdown code fence.

    The line of the error, the line before it and the first line of the file are searched. Return the position, the
    error message and the suggested fix, or None.
    """
    for number in dict.fromkeys((*range(max(mark.line - 1, 0), min(mark.line + 1, len(source.lines))), 0)):
        line = source.lines[number]
        if line.lstrip().startswith(("```", "~~~")):
            message = "a Markdown code fence is not valid in a manifest"
            return Mark(number, 0), message, "delete the opening and closing fences"
        if hidden := HIDDEN.search(line):
            return Mark(number, hidden.start()), *hidden_character(hidden)
        if line.lstrip().startswith("//"):
            return Mark(number, line.index("//")), "YAML comments cannot start with //", "use # instead"
    return None


def _clamp(mark: Mark, source: Source) -> Mark:
    """Return the position `mark`, moved back to the end of the file's last non-empty line if it is beyond that line."""
    if any(line.strip() for line in source.lines[mark.line :]):
        return mark
    last = max((number for number, line in enumerate(source.lines) if line.strip()), default=0)
    return Mark(last, len(source.lines[last].rstrip()))
