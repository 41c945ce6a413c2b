"""Type checks: what can be known to be wrong with a condition before there are values."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.conditions.functions import FUNCTIONS, ValueType, compile_pattern, parse_duration
from bluegreen.core.conditions.syntax_tree import Node, error_at, walk
from bluegreen.core.spec import JSON

_ORDERED: Final = (ValueType.NUMBER, ValueType.TEXT, ValueType.DURATION)
_ADDED: Final = (ValueType.NUMBER, ValueType.TEXT, ValueType.LIST)


def check(node: Node, source: str, result: ValueType = ValueType.ANY) -> None:
    """Raises `ConditionError` for a condition that could never be evaluated, or never be true or false, where the
    result is such a value."""
    kind = _Checker(source, result).kind(node)
    if kind not in (ValueType.BOOL, ValueType.ANY):
        raise error_at(source, node.at, f"this is {kind}, never true or false", _compared(node))


def _compared(node: Node) -> str:
    return "compare it with something: size(result) > 0" if node.op != "literal" else "write result[0] >= 0.99"


def first_only(node: Node) -> bool:
    """Whether it looks at `result[0]` only, and else asks at most whether there is any."""
    return all(_first(one, above) for one, above in _with_parents(node) if one.op == "name" and one.value == "result")


def _with_parents(node: Node, above: tuple[Node, ...] = ()) -> Iterator[tuple[Node, tuple[Node, ...]]]:
    yield node, above
    for one in node.args:
        yield from _with_parents(one, (node, *above))


def _first(node: Node, above: tuple[Node, ...]) -> bool:
    parent = above[0] if above else node
    if parent.op == "index" and parent.args[0] is node:
        index = parent.args[1]
        return index.op == "literal" and index.value == 0
    if parent.op != "call" or parent.value != "size" or len(above) < 2:
        return False
    others = [one for one in above[1].args if one is not parent]
    about_none = {"==": 0, "!=": 0, ">": 0, "<=": 0, "<": 1, ">=": 1}
    return len(others) == 1 and others[0].op == "literal" and others[0].value == about_none.get(above[1].op)


def special_values(node: Node) -> frozenset[str]:
    """What it asks for by name: `NaN`, `Inf`."""
    called = {one.value for one in walk(node) if one.op == "call"}
    return frozenset(word for word in ("NaN", "Inf") if f"is{word}" in called)


def mismatch(node: Node, source: str, result: JSON) -> str:
    """See `Program.mismatch`."""
    found = ""
    for one in walk(node):
        for side, other in (one.args, one.args[::-1]) if one.op in ("==", "!=") else ():
            value = _part_of(result, side)
            kind = _kind_of(value)
            compared = _Checker(source, ValueType.ANY).kind(other)
            if value is not None and (kind is compared or compared in (ValueType.ANY, ValueType.NULL)):
                return ""
            if value is not None:
                found = f"{one.op} compares {kind} with {compared}"
    return found


def _part_of(result: JSON, node: Node) -> JSON:
    """The result, or an item of a list of numbers, if that is what the node stands for; else None."""
    if node.op == "name" and node.value == "result":
        return result
    if node.op != "index" or not isinstance(result, list) or not all(isinstance(one, float) for one in result):
        return None
    inside, index = node.args
    item = index.value if inside.op == "name" and inside.value == "result" and index.op == "literal" else None
    return result[item] if isinstance(item, int) and item < len(result) else None


def _kind_of(value: JSON) -> ValueType:
    kinds = {bool: ValueType.BOOL, str: ValueType.TEXT, list: ValueType.LIST, dict: ValueType.MAP}
    return kinds.get(type(value), ValueType.NUMBER)


class _Checker:
    def __init__(self, source: str, result: ValueType) -> None:
        self._source = source
        self._variables = {"result": result, "labels": ValueType.MAP}

    def kind(self, node: Node) -> ValueType:
        """What the node's value is, if that is known, after a look at all that is below it."""
        match node.op:
            case "literal":
                return _literal(node)
            case "name":
                return self._variables.get(str(node.value), ValueType.ANY)
            case "list" | "map":
                for one in node.args:
                    self.kind(one)
                return ValueType.LIST if node.op == "list" else ValueType.MAP
            case "field" | "has":
                self._want(node.args[0], f".{node.value}", ValueType.MAP)
                return ValueType.BOOL if node.op == "has" else ValueType.ANY
            case "index":
                return self._index(*node.args)
            case "call":
                return self._call(node)
            case "loop":
                return self._loop(node)
            case "?:":
                self._want(node.args[0], "?", ValueType.BOOL)
                yes = self.kind(node.args[1])
                no = self.kind(node.args[2])
                return yes if yes is no else _either(yes, no)
            case _:
                return self._operator(node)

    def _want(self, node: Node, by: str, *kinds: ValueType) -> ValueType:
        found = self.kind(node)
        if found is not ValueType.ANY and found not in kinds:
            wanted = " or ".join(kinds)
            raise error_at(self._source, node.at, f"{by} wants {wanted}, and this is {found}", _other(node, found))
        return found

    def _index(self, inside: Node, index: Node) -> ValueType:
        over = self._want(inside, "[]", ValueType.LIST, ValueType.MAP)
        kind = self._want(index, "[]", ValueType.NUMBER, ValueType.TEXT)
        if (
            index.op == "literal"
            and kind is ValueType.NUMBER
            and not (isinstance(index.value, int) and index.value >= 0)
        ):
            remedy = "the first is result[0], the last result[size(result) - 1]"
            raise error_at(self._source, index.at, f"there is no item {index.value}", remedy)
        if (over, kind) in ((ValueType.LIST, ValueType.TEXT), (ValueType.MAP, ValueType.NUMBER)):
            raise error_at(self._source, index.at, f"{over} has no such item")
        return ValueType.ANY

    def _call(self, node: Node) -> ValueType:
        signature = FUNCTIONS[node.value]
        wanted = (*signature.takes, *signature.takes[-1:] * len(node.args))
        given = [self._want(one, node.value, *sorted(kinds)) for one, kinds in zip(node.args, wanted, strict=False)]
        if node.value == "matches":
            self._pattern(node.args[1])
        if node.value == "duration" and node.args[0].op == "literal" and parse_duration(node.args[0].value) is None:
            raise error_at(self._source, node.args[0].at, "this is no duration", 'write duration("1h30m")')
        return given[0] if node.value == "default" and given[0] is not ValueType.NULL else signature.gives

    def _pattern(self, node: Node) -> None:
        if node.op != "literal":
            raise error_at(self._source, node.at, "the pattern has to be written in the condition")

        try:
            compile_pattern(node.value)
        except ValueError as error:
            raise error_at(self._source, node.at, f"the pattern cannot be used: {error}") from None

    def _loop(self, node: Node) -> ValueType:
        over, _, body = node.args
        self._want(over, node.value, ValueType.LIST, ValueType.MAP)
        if node.value == "map":
            self.kind(body)
        else:
            self._want(body, node.value, ValueType.BOOL)
        return ValueType.LIST if node.value in ("filter", "map") else ValueType.BOOL

    def _operator(self, node: Node) -> ValueType:
        if node.op in ("!", "&&", "||"):
            for one in node.args:
                self._want(one, node.op, ValueType.BOOL)
            return ValueType.BOOL
        if node.op in ("<", "<=", ">", ">="):
            self._alike(node, _ORDERED)
            return ValueType.BOOL
        if node.op in ("==", "!="):
            self._alike(node, tuple(ValueType))
            return ValueType.BOOL
        if node.op == "in":
            self.kind(node.args[0])
            if node.args[0].op == "!":
                raise error_at(self._source, node.at, "! binds tighter than in", "write result not in [1, 2]")
            self._want(node.args[1], "in", ValueType.LIST, ValueType.MAP)
            return ValueType.BOOL
        return self._alike(node, _ADDED if node.op == "+" else (ValueType.NUMBER,))

    def _alike(self, node: Node, kinds: tuple[ValueType, ...]) -> ValueType:
        """Both sides of one kind; anything compares with null for equality."""
        found = {self._want(one, node.op, *kinds) for one in node.args} - {ValueType.ANY}
        compared = found - {ValueType.NULL} if node.op in ("==", "!=") else found
        if len(compared) > 1:
            first, second = sorted(compared)
            remedy = (
                "double(result) makes a number of a text"
                if {first, second} == {ValueType.NUMBER, ValueType.TEXT}
                else ""
            )
            raise error_at(self._source, node.at, f"{node.op} of {first} and {second} is never of use", remedy)
        return found.pop() if found else ValueType.ANY if node.op == "+" else ValueType.NUMBER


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


def _either(yes: ValueType, no: ValueType) -> ValueType:
    """What may come of two kinds: anything, if one of them may be true or false."""
    return ValueType.ANY if {yes, no} & {ValueType.BOOL, ValueType.ANY} else yes


def _other(node: Node, found: ValueType) -> str:
    if node.op == "!":
        return "put parentheses around what is denied: !(a > b)"
    return "join comparisons with &&" if found is ValueType.BOOL else ""
