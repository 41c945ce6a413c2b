"""Parse the names in a metric condition: variables, functions, methods and list functions such as `all`."""

from __future__ import annotations

import re
from collections.abc import Iterable
from difflib import get_close_matches

from bluegreen.core.conditions.functions import ALIASES, CLOSURES, FUNCTIONS, LOOPS, REMEDIES, RESERVED
from bluegreen.core.conditions.ports import ConditionError
from bluegreen.core.conditions.syntax_tree import Node
from bluegreen.core.conditions.tokens import Token, TokenReader

_ARGUMENT = re.compile(r"args\.[A-Za-z0-9_]([A-Za-z0-9_.-]{,126}[A-Za-z0-9_])?")
_CONSTANTS = {"true": True, "false": False, "null": None, "nil": None}


def parse_variable(parser: TokenReader, token: Token) -> Node:
    """Parse a name that is not followed by `(`: a constant or a variable. Raises `ConditionError` for other names."""
    if token.text in _CONSTANTS:
        return parser.node("literal", token.at, value=_CONSTANTS[token.text])
    if token.text in parser.names:
        return parser.node("name", token.at, value=token.text)
    if token.text in FUNCTIONS or token.text in ALIASES or token.text in CLOSURES:
        raise parser.error(f"{token.text} is a function, not a variable", token.at, f"write {token.text}(result)")
    remedy = _placeholder_remedy(parser, token) or REMEDIES.get(token.text) or _suggest(token.text, parser.names)
    raise parser.error(f"unknown variable {token.text[:40]}", token.at, remedy)


def _placeholder_remedy(parser: TokenReader, token: Token) -> str:
    """Return a hint for an unknown variable such as `args.max`: write the placeholder `{{args.max}}` instead.

    Analysis arguments are not variables. They are substituted as text before the condition is parsed.
    """
    match = _ARGUMENT.match(parser.source, token.at)
    return f"write {{{{{match[0]}}}}}" if match else ""


def parse_call(parser: TokenReader, token: Token) -> Node:
    """Parse the arguments of a function call. The name and the opening parenthesis are already consumed."""
    if token.text in CLOSURES:
        return _parse_closure(parser, token)
    name = ALIASES.get(token.text, token.text)
    if name not in FUNCTIONS and name not in ("has", "dyn"):
        raise _unknown_function(parser, token)
    arguments = parser.arguments(")")
    if name == "has":
        return _parse_has(parser, token, arguments)
    if name == "dyn":
        if len(arguments) != 1:
            raise parser.error("dyn() takes 1 argument", token.at)
        return arguments[0]
    if FUNCTIONS[name].method:
        raise parser.error(f"{name} is a method, not a function", token.at, f'write result.{name}("text")')
    _check_argument_count(parser, token, name, len(arguments))
    if name in ("isNil", "default"):
        arguments = (parser.tolerant(arguments[0]), *arguments[1:])
    return parser.node("call", token.at, *arguments, value=name)


def parse_method(parser: TokenReader, token: Token, left: Node) -> Node:
    """Parse the method call `left.name(arguments)`. The opening parenthesis is already consumed."""
    name = token.text
    if name not in FUNCTIONS and name not in ALIASES and name not in CLOSURES:
        raise _unknown_function(parser, token)
    if name != "size" and (name not in FUNCTIONS or not FUNCTIONS[name].method):
        raise parser.error(f"{name} is a function, not a method", token.at, f"write {name}(result)")
    arguments = parser.arguments(")")
    _check_argument_count(parser, token, name, 1 + len(arguments))
    return parser.node("call", token.at, left, *arguments, value=name)


def _unknown_function(parser: TokenReader, token: Token) -> ConditionError:
    names = (*FUNCTIONS, *ALIASES, *CLOSURES, *LOOPS, "has")
    remedy = REMEDIES.get(token.text) or _suggest(token.text, names)
    return parser.error(f"unknown function {token.text[:40]}", token.at, remedy)


def _suggest(name: str, known: Iterable[str]) -> str:
    close = get_close_matches(name, known, n=1)
    return f"did you mean {close[0]}?" if close else f"available: {', '.join(sorted(set(known)))}"


def _check_argument_count(parser: TokenReader, token: Token, name: str, count: int) -> None:
    signature = FUNCTIONS[name]
    arity = len(signature.takes)
    if count != arity and not (signature.many and count > arity):
        or_more = "or more " if signature.many else ""
        expected = arity - 1 if signature.method else arity
        actual = count - 1 if signature.method else count
        noun = "argument" if expected == 1 and not signature.many else "arguments"
        raise parser.error(f"{token.text} takes {expected} {or_more}{noun}, not {actual}", token.at)


def _parse_has(parser: TokenReader, token: Token, arguments: tuple[Node, ...]) -> Node:
    if len(arguments) != 1 or arguments[0].op != "field" or arguments[0].value in RESERVED:
        raise parser.error(
            "has() expects one argument of the form object.field", token.at, 'write has(result.x), or "x" in result'
        )
    return parser.node("has", token.at, *arguments[0].args, value=arguments[0].value)


def _parse_closure(parser: TokenReader, token: Token) -> Node:
    """Parse a call that applies an expression to each list item, and convert it to the equivalent CEL macro.

    The syntax is that of expr-lang, Argo's condition language. In `all(list, {# > 0})`, `#` stands for the item.
    """
    kind = CLOSURES[token.text]
    at = token.at
    collection = parser.expression()
    if token.text == "sum" and parser.next.text == ")":
        parser.take()
        return parser.node("call", at, collection, value="sum")
    if parser.next.text != ",":
        remedy = REMEDIES.get(token.text) or f"write {token.text}(result, {{# > 0}})"
        raise parser.error(f"{token.text}() expects a list and a condition", at, remedy)
    parser.take()
    name = f"it{len(parser.pointers) + 1}" if parser.pointers else "it"
    with parser.naming(name, at, pointer=True):
        body = parser.body()
    parser.expect(")")
    loop = parser.node("loop", at, collection, parser.node("name", at, value=name), body, value=kind)
    match token.text:
        case "none":
            return parser.node("!", at, loop)
        case "count":
            return parser.node("call", at, loop, value="size")
        case "sum":
            return parser.node("call", at, loop, value="sum")
        case _:
            return loop
