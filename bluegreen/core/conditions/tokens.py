"""The tokens of a condition, of CEL and of expr-lang, and the reader that the parser is built on."""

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
_PLAIN = dict(zip("abfnrtv\\'\"`?", "\a\b\f\n\r\t\v\\'\"`?", strict=True))


@frozen
class Token:
    """One word: `kind` is `literal`, `name`, `op` or `end`; `value` what it stands for; `at` its offset."""

    kind: str
    text: str
    at: int
    value: JSON = None


def tokens(source: str) -> list[Token]:
    """The words of a condition, with an `end` behind them. Raises `ConditionError` for what is none."""
    if len(source) > LENGTH_MAX:
        raise error_at(source, 0, f"the condition has {len(source)} characters, and the most is {LENGTH_MAX}")
    found: list[Token] = []
    at = 0
    while at < len(source):
        match = _TOKEN.match(source, at)
        if match is None:
            raise _no_word(source, at)
        kind = str(match.lastgroup)
        text = match.group()
        if kind == "int":
            found.append(Token("literal", text, at, int(text, 0)))
        elif kind == "float":
            found.append(Token("literal", text, at, _double(source, at, text)))
        elif kind in ("text", "raw"):
            value = _unescaped(source, at, text) if kind == "text" else text.lstrip("rR")[1:-1]
            found.append(Token("literal", text, at, value))
        elif kind != "space":
            found.append(Token(kind, text, at))
        at = match.end()
    return [*found, Token("end", "", len(source.rstrip()))]


def _no_word(source: str, at: int) -> Exception:
    sign = source[at]
    if sign in "\"'`":
        return error_at(source, at, "the text has no end", f"write {sign} where it ends, on the same line")
    if source.startswith("/*", at):
        return error_at(source, at, "the comment has no end", "write */ where it ends")
    if sign.isdigit() or sign == ".":
        word = re.match(r"[\w.]+", source[at:])
        shown = word.group()[:40] if word else sign
        return error_at(source, at, f"{shown} is no number", "write numbers as 12, 0.5, 1e6 or 0xff, without a unit")
    return error_at(source, at, f"{sign!r} means nothing in a condition", 'text stands in quotes: result["größe"]')


def _double(source: str, at: int, text: str) -> float:
    value = float(text)
    if value == float("inf"):
        raise error_at(source, at, f"{text[:40]} is too large a number")
    return value


def _unescaped(source: str, at: int, text: str) -> str:
    def one(match: re.Match[str]) -> str:
        two, four, eight, octal, plain, bad = match.groups()
        if bad is not None:
            raise error_at(source, at + match.start(), f"\\{bad} means nothing", "write \\\\ for a backslash")
        code = int(two or four or eight or "0", 16) if octal is None else int(octal, 8)
        if 0xD800 <= code <= 0xDFFF or code > 0x10FFFF:
            raise error_at(source, at + match.start(), f"{match.group()} is no character")
        return chr(code) if plain is None else _PLAIN[plain]

    return _ESCAPE.sub(one, text)[1:-1]


class TokenReader(ABC):
    """Where a parser is. `names` are the variables that may be spoken of here, `pointers` what `#` stands for."""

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
        """The word that comes next."""
        return self._tokens[self._at]

    def peek(self) -> Token:
        """The word behind the next one."""
        return self._tokens[min(self._at + 1, len(self._tokens) - 1)]

    def take(self) -> Token:
        """The next word, which is then behind us; never beyond the end."""
        token = self.next
        self._at = min(self._at + 1, len(self._tokens) - 1)
        return token

    def expect(self, text: str) -> None:
        """Takes the sign, or raises."""
        if self.next.text != text:
            raise self.unexpected(text)
        self.take()

    def unexpected(self, wanted: str = "", remedy: str = "") -> ConditionError:
        """The error that the next word cannot stand here."""
        there = f"{self.next.text[:40]} cannot stand here" if self.next.kind != "end" else "something is missing here"
        message = f"{there}: {wanted} is wanted" if wanted else there
        return self.error(message, remedy=remedy or REMEDIES.get(self.next.text, ""))

    def error(self, message: str, at: int | None = None, remedy: str = "") -> ConditionError:
        """The error that points at an offset, or at the next word."""
        return error_at(self.source, self.next.at if at is None else at, message, remedy)

    @abstractmethod
    def expression(self) -> Node:
        """A condition, or any part of one that stands by itself."""

    def body(self) -> Node:
        """What is to be done with each element, `{# > 0}` or without braces."""
        if self.next.text != "{":
            return self.expression()
        self.take()
        found = self.expression()
        self.expect("}")
        return found

    def arguments(self, end: str) -> tuple[Node, ...]:
        """What stands between commas, up to the sign that ends it."""
        found: list[Node] = []
        while self.next.text != end:
            if found:
                self.expect(",")
            found.append(self.expression())
        self.take()
        return tuple(found)

    def node(self, op: str, at: int, *args: Node, value: JSON = None) -> Node:
        """A part of the condition, counted. Raises when there are too many, or too many inside one another."""
        self._nodes += 1
        depth = 1 + max((one.depth for one in args), default=0)
        if self._nodes > NODES_MAX:
            raise self.error(f"the condition has more than {NODES_MAX} parts", at, "write several metrics")
        if depth > DEPTH_MAX:
            raise self._too_deep(at)
        return Node(op, at, args, value, depth)

    def _too_deep(self, at: int) -> ConditionError:
        return self.error(f"more than {DEPTH_MAX} levels stand inside one another", at, "write several metrics")

    @contextmanager
    def deeper(self) -> Generator[None]:
        """One level down, as far as that is allowed."""
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise self._too_deep(self.next.at)
        yield
        self._depth -= 1

    @contextmanager
    def naming(self, name: str, at: int, *, pointer: bool = False) -> Generator[None]:
        """Inside, there is a variable of that name. Raises when the name is taken, or none."""
        if name in (*self.names, *self.pointers) or name in RESERVED:
            raise self.error(f"{name} is taken", at, "choose another name for the variable")
        before = self.names, self.pointers
        if pointer:  # what # stands for cannot be spoken of by name
            self.pointers = (*self.pointers, name)
        else:
            self.names = (*self.names, name)
        yield
        self.names, self.pointers = before

    def tolerant(self, node: Node) -> Node:
        """The same, but null where it is expr-lang's way to give nil: for a key that is missing."""
        if node.op == "field":
            key = self.node("literal", node.at, value=node.value)
            return self.node("call", node.at, *node.args, key, value="lookup")
        if node.op == "index" and isinstance(node.args[1].value, str) and node.args[1].op == "literal":
            return self.node("call", node.at, *node.args, value="lookup")
        if node.op == "call" and node.value == "default":
            return self.node("call", node.at, node.args[0], self.tolerant(node.args[1]), value="default")
        return node
