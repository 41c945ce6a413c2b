"""The syntax tree of a condition, and its conversion to CEL text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from attrs import frozen

from bluegreen.core.conditions.functions import FUNCTIONS, RESERVED
from bluegreen.core.conditions.ports import ConditionError
from bluegreen.core.spec import JSON

LENGTH_MAX: Final = 4096
"""Maximum length of a condition, in characters."""
DEPTH_MAX: Final = 32
"""Maximum nesting depth of a condition. The limit keeps evaluation within Python's stack."""
NODES_MAX: Final = 500
"""Maximum number of nodes in the syntax tree of a condition."""
_LEVELS: Final = {"?:": 0, "||": 1, "&&": 2, "+": 4, "*": 5, "/": 5, "%": 5, "!": 6} | dict.fromkeys(
    ("==", "!=", "<", "<=", ">", ">=", "in"), 3
)
_POSTFIX: Final = 7


@frozen(eq=False)
class Node:
    """A node in the syntax tree of a condition, in CEL terms.

    `at` is the source offset of the node's main token. `op` is one of:

    - `literal`, `list`, `map` (always empty), `name`, `index`, `has` or `?:`.
    - `field`: `value` is the key.
    - `call`: `value` is the function name.
    - `loop`: `value` is all, exists, exists_one, filter or map. `args` are the list, the variable and the body.
    - A CEL operator. `-` with one argument is negation.
    """

    op: str
    at: int
    args: tuple[Node, ...] = ()
    value: JSON = None
    depth: int = 1


def walk(node: Node) -> Iterator[Node]:
    """Yield the node and all its descendants, parents first."""
    yield node
    for child in node.args:
        yield from walk(child)


def error_at(source: str, at: int, message: str, remedy: str = "") -> ConditionError:
    """Build a `ConditionError` with the line and column of the source offset `at`."""
    lines = (source[:at] + ".").splitlines()
    return ConditionError(message, source, len(lines), len(lines[-1]), remedy)


def to_cel(node: Node, min_precedence: int = 0) -> str:
    """Render a syntax tree as CEL text, in parentheses if its precedence is below `min_precedence`."""
    level, text = _render(node)
    return text if level >= min_precedence else f"({text})"


def _render(node: Node) -> tuple[int, str]:
    args = node.args
    match node.op:
        case "literal":
            negative = isinstance(node.value, int | float) and str(node.value).startswith("-")
            return (6 if negative else _POSTFIX), _literal(node.value)
        case "name":
            return _POSTFIX, str(node.value)
        case "list" | "map":
            return _POSTFIX, f"[{_render_list(args)}]" if node.op == "list" else "{}"
        case "field":
            plain = re.fullmatch(r"[A-Za-z_]\w*", node.value, re.ASCII) and node.value not in RESERVED
            key = f".{node.value}" if plain else f"[{_literal(node.value)}]"
            return _POSTFIX, f"{to_cel(args[0], _POSTFIX)}{key}"
        case "index":
            return _POSTFIX, f"{to_cel(args[0], _POSTFIX)}[{to_cel(args[1])}]"
        case "has":
            return _POSTFIX, f"has({to_cel(args[0], _POSTFIX)}.{node.value})"
        case "call" | "loop" if node.op == "loop" or FUNCTIONS[node.value].method:
            return _POSTFIX, f"{to_cel(args[0], _POSTFIX)}.{node.value}({_render_list(args[1:])})"
        case "call":
            return _POSTFIX, f"{node.value}({_render_list(args)})"
        case _:
            return _operator(node)


def _operator(node: Node) -> tuple[int, str]:
    args = node.args
    if node.op == "?:":
        return 0, f"{to_cel(args[0], 1)} ? {to_cel(args[1], 1)} : {to_cel(args[2])}"
    if len(args) == 1:
        return 6, f"{node.op}{to_cel(args[0], _POSTFIX if node.op == '-' else 6)}"
    level = _LEVELS.get(node.op, 4)
    # Comparisons do not chain. All other operators are left-associative.
    return level, f"{to_cel(args[0], level + (level == 3))} {node.op} {to_cel(args[1], level + 1)}"


def _render_list(nodes: tuple[Node, ...]) -> str:
    return ", ".join(to_cel(child) for child in nodes)


def _literal(value: object) -> str:
    if isinstance(value, str):
        return f'"{"".join(_escape(char) for char in value)}"'
    return {True: "true", False: "false", None: "null"}[value] if isinstance(value, bool | None) else repr(value)


def _escape(char: str) -> str:
    if char in '"\\':
        return f"\\{char}"
    if char.isprintable():
        return char
    return f"\\u{ord(char):04x}" if ord(char) <= 0xFFFF else f"\\U{ord(char):08x}"
