"""The parser for conditions. It accepts CEL, and the subset of expr-lang that can be translated to CEL.

Precedence, from lowest to highest: `?:`, `||`, `&&`, comparisons (which do not chain), `+ -`, `* / %`, `! -`, `??`,
postfix. As in expr-lang, `??` needs parentheses when it is combined with any other operator.

expr-lang syntax is translated to CEL during parsing. The module `names` translates functions that take a predicate,
such as `all(result, {# > 0})`. This module translates everything else.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from bluegreen.core.conditions.functions import LOOPS, REMEDIES
from bluegreen.core.conditions.names import parse_call, parse_method, parse_variable
from bluegreen.core.conditions.syntax_tree import Node
from bluegreen.core.conditions.tokens import INT_MAX, Token, TokenReader

_PRECEDENCE: Final = {"||": 1, "&&": 2, "+": 4, "-": 4, "*": 5, "/": 5, "%": 5} | dict.fromkeys(
    ("==", "!=", "<", "<=", ">", ">=", "in", "matches", "contains", "startsWith", "endsWith"), 3
)
_METHODS: Final = ("matches", "contains", "startsWith", "endsWith")
_WORD_OPERATORS: Final = {"and": "&&", "or": "||"}


def parse(source: str, variables: Collection[str]) -> Node:
    """Parse a condition into a syntax tree. Raises `ConditionError` for unsupported syntax and unknown names."""
    parser = _Parser(source, variables)
    if parser.next.kind == "end":
        raise parser.error("the condition is empty", remedy="write a comparison, such as result[0] >= 0.99")
    root = parser.expression()
    if parser.next.kind != "end":
        raise parser.unexpected()
    return root


class _Parser(TokenReader):
    bare: Node | None = None
    """The most recent `??` expression that is not in parentheses."""

    def expression(self) -> Node:
        """Parse a complete expression: the whole condition, or a nested one such as a function argument."""
        with self.deeper():
            if self.next.text == "let" and self.peek().kind == "name":
                return self._let()
            condition = self._binary(1)
            if self.next.text != "?":
                return condition
            at = self.take().at
            if_true = self.expression()
            self.expect(":")
            return self.node("?:", at, condition, if_true, self.expression())

    def _let(self) -> Node:
        """Parse a variable definition such as `let x = result[0]; x > 1`. Its value is evaluated only once."""
        at = self.take().at
        name = self.take()
        self.expect("=")
        value = self.node("list", at, self.expression())
        self.expect(";")
        with self.naming(name.text, name.at):
            body = self.expression()
        loop = self.node("loop", at, value, self.node("name", name.at, value=name.text), body, value="map")
        return self.node("index", at, loop, self.node("literal", at, value=0))

    def _binary(self, min_precedence: int) -> Node:
        left = self._unary()
        previous = 0
        while (operator := self._operator()) and _PRECEDENCE[operator[0]] >= min_precedence:
            op, negated = operator
            precedence = _PRECEDENCE[op]
            if precedence == previous == 3:
                raise self.error("comparisons cannot be chained", remedy="write a < b && b < c")
            previous = precedence
            at = self.take().at
            if negated:
                self.take()
            right = self._binary(precedence + 1)
            self._require_parentheses(left, right)
            if op in ("==", "!="):
                left, right = self._compared_with_nil(left, right), self._compared_with_nil(right, left)
            left = self.node("call", at, left, right, value=op) if op in _METHODS else self.node(op, at, left, right)
            left = self.node("!", at, left) if negated else left
        return left

    def _operator(self) -> tuple[str, bool] | None:
        """Return the next binary operator and whether `not` precedes it, or None if no operator follows."""
        text = _WORD_OPERATORS.get(self.next.text, self.next.text)
        if text == "not" and (after := self.peek().text) in ("in", *_METHODS):
            return after, True
        return (text, False) if text in _PRECEDENCE else None

    def _compared_with_nil(self, node: Node, other: Node) -> Node:
        """Return `node`, rewritten to tolerate a missing key if the operand it is compared with (`other`) is `nil`.

        This matches expr-lang, where `result.x == nil` is true if `x` is missing. With CEL's spelling, `result.x ==
        null`, a missing key is still an error.
        """
        nil = other.op == "literal" and other.value is None and self.source.startswith("nil", other.at)
        return self.tolerant(node) if nil else node

    def _require_parentheses(self, *operands: Node) -> None:
        if self.bare is not None and any(operand is self.bare for operand in operands):
            raise self.error(
                "?? cannot be mixed with other operators", self.bare.at, "add parentheses: (result.x ?? 0) > 1"
            )

    def _unary(self) -> Node:
        token = self.next
        if token.text not in ("!", "not", "-"):
            return self._coalesced()
        with self.deeper():
            self.take()
            following = self.next
            if token.text == "-" and following.kind == "literal" and isinstance(following.value, int | float):
                return self._postfix(self._literal(token))
            operand = self._unary()
            self._require_parentheses(operand)
            return self.node("-" if token.text == "-" else "!", token.at, operand)

    def _coalesced(self) -> Node:
        left = self._postfix(self._primary())
        while self.next.text == "??":
            at = self.take().at
            right = self._postfix(self._primary())
            left = self.bare = self.node("call", at, self.tolerant(left), right, value="default")
        return left

    def _postfix(self, left: Node) -> Node:
        optional = False
        while self.next.text in (".", "[", "?."):
            token = self.take()
            if optional and token.text != "?.":
                message = f"`{token.text}` cannot be used after `?.`, because `?.` gives null if the key is missing"
                raise self.error(message, token.at, "use ?. for every later key: result?.a?.b")
            if token.text == "[":
                left = self._index(left, token.at)
            elif token.text == "?.":
                left = self._optional(left, token.at)
                optional = True
            else:
                left = self._dot(left)
        return left

    def _index(self, left: Node, at: int) -> Node:
        index = self.expression() if self.next.text != ":" else None
        if index is None or self.next.text == ":":
            raise self.error("list slices are not supported", remedy="write result[0], or filter(result, {# > 0})")
        self.expect("]")
        return self.node("index", at, left, index)

    def _optional(self, left: Node, at: int) -> Node:
        if self.next.kind != "name":
            remedy = "`?.` does not work on lists; check the size instead: size(result) > 0 && result[0] > 1"
            raise self.error("expected a key after ?.", remedy=remedy)
        key = self.take()
        empty = self.node("map", at)
        present = self.node("call", at, self.tolerant(left), empty, value="default")
        return self.node("call", at, present, self.node("literal", key.at, value=key.text), value="lookup")

    def _dot(self, left: Node) -> Node:
        if self.next.kind != "name":
            raise self.unexpected("a key", remedy=REMEDIES["?"] if self.next.text == "?" else "")
        key = self.take()
        if self.next.text != "(":
            return self.node("field", key.at, left, value=key.text)
        self.take()
        if key.text in LOOPS:
            return self._loop(left, key.text, key.at)
        return parse_method(self, key, left)

    def _loop(self, collection: Node, kind: str, at: int) -> Node:
        """Parse a CEL comprehension such as `list.all(x, x > 0)`. The opening parenthesis is already consumed."""
        name = self.take()
        if name.kind != "name" or self.next.text != ",":
            raise self.error(f"{kind} expects a variable and an expression", at, f"write result.{kind}(x, x > 0)")
        self.take()
        with self.naming(name.text, name.at):
            body = self.expression()
        self.expect(")")
        return self.node("loop", at, collection, self.node("name", name.at, value=name.text), body, value=kind)

    def _primary(self) -> Node:
        token = self.next
        if token.kind == "literal":
            return self._literal()
        if token.kind == "name":
            self.take()
            if self.next.text == "(":
                self.take()
                return parse_call(self, token)
            return parse_variable(self, token)
        match token.text:
            case "(":
                self.take()
                inner = self.expression()
                self.expect(")")
                self.bare = None
                return inner
            case "[":
                self.take()
                return self.node("list", token.at, *self.arguments("]"))
            case "{":
                return self._map()
            case "#" | ".":
                return self._pointer()
            case _:
                raise self.unexpected()

    def _literal(self, minus: Token | None = None) -> Node:
        token = self.take()
        value = token.value if minus is None else -token.value
        if isinstance(value, int) and not -INT_MAX - 1 <= value <= INT_MAX:
            raise self.error(f"the number {token.text[:40]} is too large", token.at, "write it with an exponent: 1e20")
        return self.node("literal", (minus or token).at, value=value)

    def _map(self) -> Node:
        at = self.take().at
        if self.next.text != "}":
            # Comparing a map literal with the result is ambiguous: its numbers would be equal in CEL, not in expr-lang.
            raise self.error("map literals are not supported", at, "check each key separately: result.a == 1")
        self.take()
        return self.node("map", at)

    def _pointer(self) -> Node:
        """Parse `#` (the current list element) or `.key` (its field) in a predicate, as in `all(result, {# > 0})`."""
        token = self.take()
        if not self.pointers:
            remedy = "write all(result, {# > 0}), or the equivalent result.all(x, x > 0)"
            message = f"a leading {token.text} means the current list element, so it needs a function such as all()"
            raise self.error(message, token.at, remedy)
        if token.text == "#" and self.next.kind == "name" and self.next.at == token.at + 1:
            raise self.error(f"#{self.next.text} is not supported", token.at, "use # for the current element")
        item = self.node("name", token.at, value=self.pointers[-1])
        return item if token.text == "#" else self._dot(item)
