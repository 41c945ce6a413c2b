"""Static checks that find errors in a condition before it is evaluated."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.conditions.functions import FUNCTIONS, ValueType, compile_pattern, parse_duration
from bluegreen.core.conditions.syntax_tree import Node, error_at, to_cel, walk
from bluegreen.core.spec import JSON

_ORDERED: Final = (ValueType.NUMBER, ValueType.TEXT, ValueType.DURATION)
_ADDABLE: Final = (ValueType.NUMBER, ValueType.TEXT, ValueType.LIST)


def check(node: Node, source: str, result: ValueType = ValueType.ANY) -> None:
    """Raise `ConditionError` if the condition has a type error or cannot produce a boolean.

    `result` is the type to assume for the variable `result`.
    """
    kind = _Checker(source, result).kind(node)
    if kind not in (ValueType.BOOL, ValueType.ANY):
        raise error_at(
            source, node.at, f"a condition must be true or false, but this is {kind}", _comparison_remedy(node)
        )


def _comparison_remedy(node: Node) -> str:
    if node.op == "literal":
        return "write a comparison, such as result[0] >= 0.99"
    return "add a comparison, such as size(result) > 0"


def first_only(node: Node) -> bool:
    """Return True if the condition reads only `result[0]`, apart from checking whether the list is empty."""
    return all(
        _reads_first_only(child, ancestors)
        for child, ancestors in _with_parents(node)
        if child.op == "name" and child.value == "result"
    )


def _with_parents(node: Node, ancestors: tuple[Node, ...] = ()) -> Iterator[tuple[Node, tuple[Node, ...]]]:
    yield node, ancestors
    for child in node.args:
        yield from _with_parents(child, (node, *ancestors))


def _reads_first_only(node: Node, ancestors: tuple[Node, ...]) -> bool:
    parent = ancestors[0] if ancestors else node
    if parent.op == "index" and parent.args[0] is node:
        index = parent.args[1]
        return index.op == "literal" and index.value == 0
    if parent.op != "call" or parent.value != "size" or len(ancestors) < 2:
        return False
    others = [child for child in ancestors[1].args if child is not parent]
    emptiness_tests = {"==": 0, "!=": 0, ">": 0, "<=": 0, "<": 1, ">=": 1}
    return len(others) == 1 and others[0].op == "literal" and others[0].value == emptiness_tests.get(ancestors[1].op)


def special_values(node: Node) -> frozenset[str]:
    """Return the special values that the condition tests for: `NaN` if it calls isNaN, `Inf` if it calls isInf."""
    called = {child.value for child in walk(node) if child.op == "call"}
    return frozenset(word for word in ("NaN", "Inf") if f"is{word}" in called)


def mismatch(node: Node, source: str, result: JSON) -> str:
    """Describe the type mismatch if the condition compares `result` only with values of another type.

    An example is `result == "1"` when `result` is a number. Returns "" if there is no mismatch.
    """
    message = ""
    for child in walk(node):
        for side, other in (child.args, child.args[::-1]) if child.op in ("==", "!=") else ():
            value = _result_value(result, side)
            kind = _kind_of(value)
            compared = _Checker(source, ValueType.ANY).kind(other)
            if value is not None and (kind is compared or compared in (ValueType.ANY, ValueType.NULL)):
                return ""
            if value is not None:
                message = f"{child.op} compares {kind} with {compared}"
    return message


def quoting_mismatch(node: Node, result: JSON) -> str:
    """Describe a part of `result` that differs from a literal only by quotes, as 5 does from "5", or return "".

    Other differences in type are no mistake, because a JSON field can be `false` in one response and text in the next.
    """
    compared: dict[str, tuple[Node, list[JSON]]] = {}
    for child in walk(node):
        for side, other in (child.args, child.args[::-1]) if child.op in ("==", "!=", "in") else ():
            items = other.args if other.op == "list" else (other,)
            _, literals = compared.setdefault(to_cel(side), (side, []))
            literals.extend(item.value for item in items if item.op == "literal")
    for name, (side, literals) in compared.items():
        value = _part_of(result, side)
        kinds = {_kind_of(literal) for literal in literals if _unquoted(literal) == _unquoted(value)}
        if value is not None and kinds and _kind_of(value) not in kinds:
            return f"{name} is {_kind_of(value)}, but is compared with {min(kinds)}"
    return ""


def _unquoted(value: JSON) -> JSON:
    if isinstance(value, bool):
        return str(value).lower()
    return str(value).removesuffix(".0") if isinstance(value, int | float) else value


def _part_of(result: JSON, node: Node) -> JSON:
    """Return the value of an expression such as `result.checks[0].code`, or None for any other expression."""
    if node.op not in ("field", "index"):
        return result if (node.op, node.value) == ("name", "result") else None
    if node.op == "index" and node.args[1].op != "literal":
        return None
    try:
        return _part_of(result, node.args[0])[node.value if node.op == "field" else node.args[1].value]
    except LookupError, TypeError:
        return None


def _result_value(result: JSON, node: Node) -> JSON:
    """Return the measured value that a syntax tree node refers to, or None if it refers to something else.

    Two forms are recognized: `result`, and `result[N]` when the result is a list of numbers.
    """
    if node.op == "name" and node.value == "result":
        return result
    if node.op != "index" or not isinstance(result, list) or not all(isinstance(element, float) for element in result):
        return None
    container, index = node.args
    item = index.value if container.op == "name" and container.value == "result" and index.op == "literal" else None
    return result[item] if isinstance(item, int) and item < len(result) else None


def _kind_of(value: JSON) -> ValueType:
    kinds = {bool: ValueType.BOOL, str: ValueType.TEXT, list: ValueType.LIST, dict: ValueType.MAP}
    return kinds.get(type(value), ValueType.NUMBER)


class _Checker:
    def __init__(self, source: str, result: ValueType) -> None:
        self._source = source
        self._variables = {"result": result, "labels": ValueType.MAP}

    def kind(self, node: Node) -> ValueType:
        """Type-check the node and its descendants, and return the node's type (`ANY` if it is unknown)."""
        match node.op:
            case "literal":
                return _literal(node)
            case "name":
                return self._variables.get(str(node.value), ValueType.ANY)
            case "list" | "map":
                for arg in node.args:
                    self.kind(arg)
                return ValueType.LIST if node.op == "list" else ValueType.MAP
            case "field" | "has":
                self._expect(node.args[0], f".{node.value}", ValueType.MAP)
                return ValueType.BOOL if node.op == "has" else ValueType.ANY
            case "index":
                return self._index(*node.args)
            case "call":
                return self._call(node)
            case "loop":
                return self._loop(node)
            case "?:":
                self._expect(node.args[0], "?", ValueType.BOOL)
                if_true = self.kind(node.args[1])
                if_false = self.kind(node.args[2])
                return if_true if if_true is if_false else _branch_type(if_true, if_false)
            case _:
                return self._operator(node)

    def _expect(self, node: Node, operation: str, *kinds: ValueType) -> ValueType:
        actual = self.kind(node)
        if actual is not ValueType.ANY and actual not in kinds:
            expected = " or ".join(kinds)
            raise error_at(
                self._source, node.at, f"{operation} expects {expected}, found {actual}", _type_remedy(node, actual)
            )
        return actual

    def _index(self, container: Node, index: Node) -> ValueType:
        collection = self._expect(container, "[]", ValueType.LIST, ValueType.MAP)
        kind = self._expect(index, "[]", ValueType.NUMBER, ValueType.TEXT)
        if (
            index.op == "literal"
            and kind is ValueType.NUMBER
            and not (isinstance(index.value, int) and index.value >= 0)
        ):
            remedy = "the first item is result[0], and the last is result[size(result) - 1]"
            raise error_at(self._source, index.at, f"invalid list index {index.value}", remedy)
        if (collection, kind) in ((ValueType.LIST, ValueType.TEXT), (ValueType.MAP, ValueType.NUMBER)):
            message = f"wrong type of index for {collection}: a list needs a number, and a map needs a string"
            raise error_at(self._source, index.at, message)
        return ValueType.ANY

    def _call(self, node: Node) -> ValueType:
        signature = FUNCTIONS[node.value]
        expected = (*signature.takes, *signature.takes[-1:] * len(node.args))
        actual = [
            self._expect(arg, node.value, *sorted(kinds)) for arg, kinds in zip(node.args, expected, strict=False)
        ]
        if node.value == "matches":
            self._pattern(node.args[1])
        if node.value == "duration" and node.args[0].op == "literal" and parse_duration(node.args[0].value) is None:
            raise error_at(self._source, node.args[0].at, "invalid duration", 'write duration("1h30m")')
        return actual[0] if node.value == "default" and actual[0] is not ValueType.NULL else signature.gives

    def _pattern(self, node: Node) -> None:
        if node.op != "literal":
            raise error_at(self._source, node.at, "the regular expression must be a string literal")

        try:
            compile_pattern(node.value)
        except ValueError as error:
            raise error_at(self._source, node.at, f"invalid regular expression: {error}") from None

    def _loop(self, node: Node) -> ValueType:
        collection, _, body = node.args
        self._expect(collection, node.value, ValueType.LIST, ValueType.MAP)
        if node.value == "map":
            self.kind(body)
        else:
            self._expect(body, node.value, ValueType.BOOL)
        return ValueType.LIST if node.value in ("filter", "map") else ValueType.BOOL

    def _operator(self, node: Node) -> ValueType:
        if node.op in ("!", "&&", "||"):
            for arg in node.args:
                self._expect(arg, node.op, ValueType.BOOL)
            return ValueType.BOOL
        if node.op in ("<", "<=", ">", ">="):
            self._check_operands(node, _ORDERED)
            return ValueType.BOOL
        if node.op in ("==", "!="):
            self._check_operands(node, tuple(ValueType))
            return ValueType.BOOL
        if node.op == "in":
            self.kind(node.args[0])
            if node.args[0].op == "!":
                message = "`!` negates only the value before `in`, not the whole test"
                raise error_at(self._source, node.at, message, "use `not in`, for example: result not in [1, 2]")
            self._expect(node.args[1], "in", ValueType.LIST, ValueType.MAP)
            return ValueType.BOOL
        return self._check_operands(node, _ADDABLE if node.op == "+" else (ValueType.NUMBER,))

    def _check_operands(self, node: Node, kinds: tuple[ValueType, ...]) -> ValueType:
        """Check that both operands have the same type, and return it. `==` and `!=` also accept null on either side."""
        types = {self._expect(arg, node.op, *kinds) for arg in node.args} - {ValueType.ANY}
        compared = types - {ValueType.NULL} if node.op in ("==", "!=") else types
        if len(compared) > 1:
            first, second = sorted(compared)
            remedy = (
                "double(result) converts a string to a number"
                if {first, second} == {ValueType.NUMBER, ValueType.TEXT}
                else ""
            )
            raise error_at(self._source, node.at, f"cannot apply {node.op} to {first} and {second}", remedy)
        return types.pop() if types else ValueType.ANY if node.op == "+" else ValueType.NUMBER


def _literal(node: Node) -> ValueType:
    match node.value:
        case bool():
            return ValueType.BOOL
        case None:
            return ValueType.NULL
        case str():
            return ValueType.TEXT
        case _:
            return ValueType.NUMBER


def _branch_type(if_true: ValueType, if_false: ValueType) -> ValueType:
    """Return the static type of `condition ? a : b` when the branches `a` and `b` have different types.

    If either branch is a boolean or of unknown type, the result is `ANY` (unknown), because the expression may still be
    a valid condition. Otherwise it is the type of `a`.
    """
    return ValueType.ANY if {if_true, if_false} & {ValueType.BOOL, ValueType.ANY} else if_true


def _type_remedy(node: Node, actual: ValueType) -> str:
    if node.op == "!":
        return "put the negated expression in parentheses: !(a > b)"
    return "join comparisons with &&" if actual is ValueType.BOOL else ""
