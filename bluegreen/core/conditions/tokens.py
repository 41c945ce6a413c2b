"""The tokenizer for CEL and expr-lang conditions, and the base class of the parser."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Collection, Generator
from contextlib import contextmanager
from typing import Final

from attrs import frozen

from bluegreen.core.conditions.functions import REMEDIES, RESERVED
from bluegreen.core.conditions.ports import ConditionError
from bluegreen.core.conditions.syntax_tree import DEPTH_MAX, LENGTH_MAX, NODES_MAX, Node, error_at
from bluegreen.core.spec import JSON

INT_MAX: Final = 2**63 - 1

_TOKEN = re.compile(
    r"""
    (?P<space>\s+ | //[^\n]* | /\*.*?\*/)
  | (?P<float>(?: (?:\d+(?:_\d+)*)? \.\d+ (?:[eE][+-]?\d+)? | \d+(?:_\d+)*[eE][+-]?\d+ ) (?![\w.]))
  | (?P<int>(?: 0[xX][0-9a-fA-F]+ | (?:0|[1-9]\d*(?:_\d+)*) ) (?!\w | \.(?!\.)))
  | (?P<raw>[rR] (?: "[^"\n]*" | '[^'\n]*' ) | `[^`]*`)
  | (?P<text>"(?:[^"\\\n]|\\[^\n])*" | '(?:[^'\\\n]|\\[^\n])*')
  | (?P<name>[A-Za-z_][A-Za-z0-9_]*)
  | (?P<op>\?\.(?!\d) | \?\? | \.\. | \*\* | && | \|\| | [=!<>]= | /(?!\*) | [-+*%<>=!?:.,()\[\]{}\#|&^;])
    """,
    re.VERBOSE | re.DOTALL | re.ASCII,
)
_ESCAPE = re.compile(
    r"\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-3][0-7]{2})|([abfnrtv\\'\"`?])|(.))"
)
_SIMPLE_ESCAPES = dict(zip("abfnrtv\\'\"`?", "\a\b\f\n\r\t\v\\'\"`?", strict=True))


@frozen
class Token:
    """A token of a condition.

    `kind` is `literal`, `name`, `op` or `end`. `at` is its source offset, and `value` is the value of a literal.
    """

    kind: str
    text: str
    at: int
    value: JSON = None


def tokens(source: str) -> list[Token]:
    """Split a condition into tokens, ending with an `end` token. Raises `ConditionError` for invalid input."""
    if len(source) > LENGTH_MAX:
        raise error_at(source, 0, f"the condition has {len(source)} characters, but the maximum is {LENGTH_MAX}")
    result: list[Token] = []
    at = 0
    while at < len(source):
        match = _TOKEN.match(source, at)
        if match is None:
            raise _invalid_token(source, at)
        kind = str(match.lastgroup)
        text = match.group()
        if kind == "int":
            result.append(Token("literal", text, at, int(text, 0)))
        elif kind == "float":
            result.append(Token("literal", text, at, _double(source, at, text)))
        elif kind in ("text", "raw"):
            value = _unescaped(source, at, text) if kind == "text" else text.lstrip("rR")[1:-1]
            result.append(Token("literal", text, at, value))
        elif kind != "space":
            result.append(Token(kind, text, at))
        at = match.end()
    return [*result, Token("end", "", len(source.rstrip()))]


def _invalid_token(source: str, at: int) -> Exception:
    char = source[at]
    if char in "\"'`":
        return error_at(source, at, "unterminated string", f"add the closing {char} on the same line")
    if source.startswith("/*", at):
        return error_at(source, at, "unterminated comment", "add the closing */")
    if char.isdigit() or char == ".":
        word = re.match(r"[\w.]+", source[at:])
        excerpt = word.group()[:40] if word else char
        return error_at(
            source, at, f"invalid number {excerpt}", "write numbers as 12, 0.5, 1e6 or 0xff, without a unit"
        )
    return error_at(
        source, at, f"unexpected character {char!r}", 'if it is part of a key or a string, use quotes: result["größe"]'
    )


def _double(source: str, at: int, text: str) -> float:
    value = float(text)
    if value == float("inf"):
        raise error_at(source, at, f"the number {text[:40]} is too large")
    return value


def _unescaped(source: str, at: int, text: str) -> str:
    def unescape(match: re.Match[str]) -> str:
        two, four, eight, octal, plain, bad = match.groups()
        if bad is not None:
            raise error_at(source, at + match.start(), f"invalid escape sequence \\{bad}", "write \\\\ for a backslash")
        code = int(two or four or eight or "0", 16) if octal is None else int(octal, 8)
        if 0xD800 <= code <= 0xDFFF or code > 0x10FFFF:
            raise error_at(source, at + match.start(), f"{match.group()} is not a valid Unicode character")
        return chr(code) if plain is None else _SIMPLE_ESCAPES[plain]

    return _ESCAPE.sub(unescape, text)[1:-1]


class TokenReader(ABC):
    """The parser's position in the tokens of a condition, with helpers to consume tokens and build nodes.

    `names` are the variables in scope.

    In an expr-lang predicate such as `all(result, {# > 0})`, `#` means the current list element. CEL needs a named
    variable instead, so the parser generates one. `pointers` holds these names for the enclosing predicates, innermost
    last.
    """

    def __init__(self, source: str, variables: Collection[str]) -> None:
        self.source = source
        self.names = tuple(variables)
        self.pointers: tuple[str, ...] = ()
        self._tokens = tokens(source)
        self._at = 0
        self._depth = 0
        self._nodes = 0

    @property
    def next(self) -> Token:
        """The next token, which is not consumed yet."""
        return self._tokens[self._at]

    def peek(self) -> Token:
        """Return the token after the next one, without consuming anything."""
        return self._tokens[min(self._at + 1, len(self._tokens) - 1)]

    def take(self) -> Token:
        """Consume and return the next token. At the end of the input, keep returning the `end` token."""
        token = self.next
        self._at = min(self._at + 1, len(self._tokens) - 1)
        return token

    def expect(self, text: str) -> None:
        """Consume the next token if it is `text`. Otherwise raise `ConditionError`."""
        if self.next.text != text:
            raise self.unexpected(text)
        self.take()

    def unexpected(self, expected: str = "", remedy: str = "") -> ConditionError:
        """Build the error for an unexpected next token. `expected` describes what should be there instead."""
        actual = self.next.text[:40] if self.next.kind != "end" else "end of condition"
        message = f"unexpected {actual}, expected {expected}" if expected else f"unexpected {actual}"
        return self.error(message, remedy=remedy or REMEDIES.get(self.next.text, ""))

    def error(self, message: str, at: int | None = None, remedy: str = "") -> ConditionError:
        """Build a `ConditionError` at the source offset `at`, or at the next token by default."""
        return error_at(self.source, self.next.at if at is None else at, message, remedy)

    @abstractmethod
    def expression(self) -> Node:
        """Parse a complete expression: the whole condition, or a nested one such as a function argument."""

    def body(self) -> Node:
        """Parse the body of an expr-lang predicate, such as `{# > 0}`. The braces are optional."""
        if self.next.text != "{":
            return self.expression()
        self.take()
        body = self.expression()
        self.expect("}")
        return body

    def arguments(self, end: str) -> tuple[Node, ...]:
        """Parse comma-separated expressions, and consume the closing token `end`."""
        arguments: list[Node] = []
        while self.next.text != end:
            if arguments:
                self.expect(",")
            arguments.append(self.expression())
        self.take()
        return tuple(arguments)

    def node(self, op: str, at: int, *args: Node, value: JSON = None) -> Node:
        """Build a syntax tree node. Raises `ConditionError` if the tree exceeds `NODES_MAX` or `DEPTH_MAX`."""
        self._nodes += 1
        depth = 1 + max((arg.depth for arg in args), default=0)
        if self._nodes > NODES_MAX:
            message = f"the condition has more than {NODES_MAX} terms"
            raise self.error(message, at, "split the condition across several metrics")
        if depth > DEPTH_MAX:
            raise self._too_deep(at)
        return Node(op, at, args, value, depth)

    def _too_deep(self, at: int) -> ConditionError:
        return self.error(
            f"the condition is nested more than {DEPTH_MAX} levels deep",
            at,
            "split the condition across several metrics",
        )

    @contextmanager
    def deeper(self) -> Generator[None]:
        """Add one to the nesting depth during the `with` block. Raises `ConditionError` if it exceeds `DEPTH_MAX`."""
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise self._too_deep(self.next.at)
        yield
        self._depth -= 1

    @contextmanager
    def naming(self, name: str, at: int, *, pointer: bool = False) -> Generator[None]:
        """Put the variable `name` in scope while the parser is inside the `with` block.

        With `pointer`, the variable stands for `#`, the current list element. Raises `ConditionError` at the source
        offset `at` if the name is reserved or already in use.
        """
        if name in (*self.names, *self.pointers) or name in RESERVED:
            raise self.error(
                f"the name {name} is reserved or already in use", at, "choose another name for the variable"
            )
        before = self.names, self.pointers
        if pointer:  # the variable behind # cannot be referenced by name
            self.pointers = (*self.pointers, name)
        else:
            self.names = (*self.names, name)
        yield
        self.names, self.pointers = before

    def tolerant(self, node: Node) -> Node:
        """Rewrite a key access such as `result.x` so that it gives null, not an error, if the key is missing.

        This is how expr-lang behaves.
        """
        if node.op == "field":
            key = self.node("literal", node.at, value=node.value)
            return self.node("call", node.at, *node.args, key, value="lookup")
        if node.op == "index" and isinstance(node.args[1].value, str) and node.args[1].op == "literal":
            return self.node("call", node.at, *node.args, value="lookup")
        if node.op == "call" and node.value == "default":
            return self.node("call", node.at, node.args[0], self.tolerant(node.args[1]), value="default")
        return node
