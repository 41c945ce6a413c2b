"""Evaluate CEL with cel-python within a work budget, and correct its deviations from the CEL specification.

Only this module and `operations` import cel-python. They are imported when the first condition is evaluated.

`celpy.Environment` is avoided because it raises the recursion limit of the whole process. The parser, the activation
and the evaluator are used directly instead. No state that threads share is modified.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from celpy import celparser
from celpy.celtypes import BoolType, IntType, ListType, MapType, StringType
from celpy.evaluation import Activation, Evaluator
from lark import Token, Tree

from bluegreen.core.caches import memoized
from bluegreen.core.conditions import operations as op
from bluegreen.core.conditions.functions import LOOPS
from bluegreen.core.conditions.operations import Budget, EvaluationError, Value, to_bool
from bluegreen.core.spec import JSON

# Grammar rules that only wrap their single child. Each operand is nested inside ten of them.
_WRAPPER_RULES: Final = frozenset(
    (
        "expr",
        "conditionalor",
        "conditionaland",
        "relation",
        "addition",
        "multiplication",
        "unary",
        "member",
        "paren_expr",
    )
)


_OPERATORS: Final = {
    "relation_lt": "_<_",
    "relation_le": "_<=_",
    "relation_gt": "_>_",
    "relation_ge": "_>=_",
    "relation_eq": "_==_",
    "relation_ne": "_!=_",
    "relation_in": "_in_",
    "addition_add": "_+_",
    "addition_sub": "_-_",
    "multiplication_mul": "_*_",
    "multiplication_div": "_/_",
    "multiplication_mod": "_%_",
}


@memoized(4096, per_rollout=16)
def parse_tree(text: str) -> Tree[Token]:
    """Parse CEL text into a tree without redundant single-child nodes, to limit recursion during evaluation."""
    return _flatten(celparser.CELParser().parse(text))


def _flatten(tree: Tree[Token]) -> Tree[Token]:
    while len(tree.children) == 1 and (tree.data in _WRAPPER_RULES or _is_wrapper(tree)):
        child = tree.children[0]
        assert isinstance(child, Tree)
        tree = child
    return Tree(tree.data, [_flatten(child) if isinstance(child, Tree) else child for child in tree.children])


def _is_wrapper(tree: Tree[Token]) -> bool:
    child = tree.children[0]
    return tree.data == "primary" and isinstance(child, Tree) and child.data in ("literal", "paren_expr")


def evaluate(text: str, variables: Mapping[str, JSON], *, not_finite: bool) -> Value:
    """Evaluate CEL text to a cel-python value. Raises `EvaluationError`, or any exception from cel-python."""
    budget = op.budget_for(variables.get("result"))
    cel_variables = {name: op.to_cel_value(value) for name, value in variables.items() if name in text}
    activation = Activation(functions=_functions(budget, not_finite))
    return _Evaluator(parse_tree(text), activation, budget, cel_variables).value()


class _Evaluator(Evaluator):
    """A CEL evaluator that short-circuits from left to right, and counts its steps to limit the work per condition.

    It raises errors as exceptions. cel-python's own evaluator returns them as values.
    """

    def __init__(self, ast: Tree[Token], activation: Activation, budget: Budget, variables: dict[str, Value]) -> None:
        super().__init__(ast, activation)
        self._budget = budget
        self._variables = variables

    def value(self) -> Value:
        """Evaluate the parsed CEL expression with the current values of its variables."""
        return self._evaluate(self.ast)

    def visit_children(self, tree: Tree[Any]) -> list[Value]:
        return [self._evaluate(child) if isinstance(child, Tree) else child for child in tree.children]

    def ident_value(self, name: str, root_scope: bool = False) -> Value:
        return self._variables[name]

    def _evaluate(self, tree: Tree[Any]) -> Value:
        self._budget.spend(1)
        return self.visit(tree)

    def _evaluate_child(self, tree: Tree[Token], index: int) -> Value:
        child = tree.children[index]
        assert isinstance(child, Tree)
        return self._evaluate(child)

    def expr(self, tree: Tree[Token]) -> Value:
        chosen = 1 if to_bool(self._evaluate_child(tree, 0), "?") else 2
        return self._evaluate_child(tree, chosen)

    def conditionalor(self, tree: Tree[Token]) -> Value:
        return BoolType(to_bool(self._evaluate_child(tree, 0), "||") or to_bool(self._evaluate_child(tree, 1), "||"))

    def conditionaland(self, tree: Tree[Token]) -> Value:
        return BoolType(to_bool(self._evaluate_child(tree, 0), "&&") and to_bool(self._evaluate_child(tree, 1), "&&"))

    def relation(self, tree: Tree[Token]) -> Value:
        return self._binary(tree)

    def addition(self, tree: Tree[Token]) -> Value:
        return self._binary(tree)

    def multiplication(self, tree: Tree[Token]) -> Value:
        return self._binary(tree)

    def _binary(self, tree: Tree[Token]) -> Value:
        operator_node = tree.children[0]
        assert isinstance(operator_node, Tree)
        left = self._evaluate_child(operator_node, 0)
        right = self._evaluate_child(tree, 1)
        return self.activation.resolve_function(_OPERATORS[operator_node.data])(left, right)

    def member_dot(self, tree: Tree[Token]) -> Value:
        container = self._evaluate_child(tree, 0)
        if not isinstance(container, MapType):
            raise EvaluationError(f"cannot read key {tree.children[1]}: {op.describe(container)} is not a map")
        return op.item(container, StringType(str(tree.children[1])))

    def macro_has_eval(self, exprlist: Tree[Token]) -> Value:
        selection = exprlist.children[0]
        assert isinstance(selection, Tree)
        container = self._evaluate_child(selection, 0)
        if not isinstance(container, MapType):
            raise EvaluationError(f"has() expects a map, got {op.describe(container)}")
        return BoolType(StringType(str(selection.children[1])) in container)

    def member_dot_arg(self, tree: Tree[Token]) -> Value:
        name = str(tree.children[1])
        if name not in LOOPS:
            return super().member_dot_arg(tree)
        collection = self._evaluate_child(tree, 0)
        arguments = tree.children[2]
        assert isinstance(arguments, Tree)
        if not isinstance(collection, ListType | MapType):
            raise EvaluationError(f"{name}() expects a list, got {op.describe(collection)}")
        variable, body = arguments.children
        assert isinstance(variable, Tree)
        assert isinstance(body, Tree)
        identifier = variable.children[0]
        assert isinstance(identifier, Tree)
        scope = dict(self._variables)
        evaluator = _Evaluator(body, self.activation, self._budget, scope)

        def evaluate_body(item: Value) -> Value:
            scope[str(identifier.children[0])] = item
            return evaluator.value()

        return _run_comprehension(name, collection, evaluate_body)


def _run_comprehension(name: str, collection: Any, body: Callable[[Value], Value]) -> Value:
    if name == "map":
        return ListType([body(item) for item in collection])
    matching = (item for item in collection if to_bool(body(item), name))
    match name:
        case "filter":
            return ListType(list(matching))
        case "all":
            return BoolType(all(to_bool(body(item), name) for item in collection))
        case "exists":
            return BoolType(any(True for _ in matching))
        case _:
            return BoolType(sum(1 for _ in matching) == 1)


def _functions(budget: Budget, not_finite: bool) -> dict[str, Callable[..., Value]]:
    """Return the operators and functions that conditions can use. They replace all of cel-python's built-ins."""
    equal = partial(op.equal, budget)
    text = partial(_string_predicate, budget)
    return {
        "!_": lambda value: BoolType(not to_bool(value, "!")),
        "-_": partial(op.calculate, "-", lambda value: -value),
        "_+_": partial(op.concatenate, budget),
        "_-_": partial(op.calculate, "-", operator.sub),
        "_*_": partial(op.calculate, "*", operator.mul),
        "_/_": partial(op.calculate, "/", operator.truediv),
        "_%_": partial(op.calculate, "%", op.remainder),
        "_==_": lambda left, right: BoolType(equal(left, right)),
        "_!=_": lambda left, right: BoolType(not equal(left, right)),
        "_in_": partial(_is_member, budget),
        "_[_]": op.item,
        **{f"_{sign}_": partial(op.compare, sign) for sign in ("<", "<=", ">", ">=")},
        **{name: partial(_aggregate, budget, name) for name in ("sum", "mean", "median", "min", "max")},
        "abs": partial(op.calculate, "abs", op.absolute),
        "int": partial(op.convert_number, whole=True, not_finite=False),
        "asInt": partial(op.convert_number, whole=True, not_finite=False),
        "double": partial(op.convert_number, whole=False, not_finite=not_finite),
        "asFloat": partial(op.convert_number, whole=False, not_finite=not_finite),
        "isNaN": lambda value: BoolType(op.number(value, "isNaN") != op.number(value, "isNaN")),
        "isInf": lambda value: BoolType(abs(op.number(value, "isInf")) == float("inf")),
        "isNil": lambda value: BoolType(value is None),
        "default": lambda value, fallback: fallback if value is None else value,
        "lookup": _lookup,
        "duration": op.to_duration,
        "size": _size,
        "contains": text("contains", lambda value, part: part in value),
        "startsWith": text("startsWith", str.startswith),
        "endsWith": text("endsWith", str.endswith),
        "matches": text("matches", partial(op.matches, budget)),
    }


def _aggregate(budget: Budget, name: str, *values: Value) -> Value:
    for value in values:
        budget.spend(len(value) if isinstance(value, ListType) else 1)
    return op.aggregate(name, values)


def _is_member(budget: Budget, value: Value, container: Value) -> Value:
    if isinstance(container, ListType):
        return BoolType(any(op.equal(budget, value, element) for element in container))
    if isinstance(container, MapType):
        if not isinstance(value, StringType):
            raise EvaluationError(f"map keys must be strings, got {op.describe(value)}")
        return BoolType(value in container)
    raise EvaluationError(f"the `in` operator expects a list or a map, got {op.describe(container)}")


def _lookup(container: Value, key: Value) -> Value:
    if not isinstance(container, MapType):
        raise EvaluationError(f"cannot read key {op.describe(key)}: {op.describe(container)} is not a map")
    if key not in container:  # MapType.get() raises for a missing key
        return None
    return container[key]


def _size(value: Value) -> Value:
    if not isinstance(value, StringType | ListType | MapType):
        raise EvaluationError(f"size() expects a string, a list or a map, got {op.describe(value)}")
    return IntType(len(value))


def _string_predicate(
    budget: Budget, name: str, predicate: Callable[[str, str], bool]
) -> Callable[[Value, Value], Value]:
    def call(subject: Value, argument: Value) -> Value:
        for text in (subject, argument):
            if not isinstance(text, StringType):
                raise EvaluationError(f"{name}() expects a string, got {op.describe(text)}")
        budget.spend(1 + (len(subject) + len(argument)) // 16)
        return BoolType(predicate(str(subject), str(argument)))

    return call
