"""Finds out how a condition uses a `result` that is a map: which fields it reads, and whether it needs a scalar."""

from __future__ import annotations

from attrs import evolve, frozen

from bluegreen.core.caches import memoized
from bluegreen.core.conditions import VARIABLES
from bluegreen.core.conditions.functions import ValueType
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.ports import ConditionError
from bluegreen.core.conditions.syntax_tree import Node, to_cel, walk
from bluegreen.core.conditions.type_check import check

type FieldPath = tuple[str, ...]
"""The keys that lead to a field: `("a", "b")` for `result.a.b`. The path of `result` itself is empty."""


@frozen
class FieldUse:
    """How a condition uses the fields of `result`.

    - `for_map`: the condition without the `&&` and `||` operands that treat `result` as a scalar or a list. It is empty
      if the condition uses `result` but none of its fields.
    - `has_fields`: whether the condition may depend on a field, even on one whose name is not a literal.
    - `read`: the fields whose values it reads. Testing whether a field exists does not count.
    - `defaulted`: the fields that it reads with `default()`, `??` or `?.`, and whose existence it never tests.
    - `not_boolean`: the fields that it tests for equality with a number or a string, which no boolean equals.
    """

    for_map: str
    has_fields: bool = False
    read: frozenset[FieldPath] = frozenset()
    defaulted: frozenset[FieldPath] = frozenset()
    not_boolean: frozenset[FieldPath] = frozenset()


@memoized(1024, per_rollout=4)
def field_use(source: str) -> FieldUse:
    """Return how a condition uses the fields of `result`. An empty or invalid condition uses none."""
    try:
        root = parse(source, VARIABLES)
        check(root, source)
    except ConditionError:
        return FieldUse(source)
    kept = root if _has_fields(root) and _accepts_map(root, source) else _without_scalar_tests(root)
    if kept is None:
        return FieldUse("")
    nodes = list(walk(kept))
    probes = list(filter(None, map(_probed, nodes)))
    tested = {_path(node) for probe in probes for node in walk(probe)}
    paths = [(node, path) for node in nodes if (path := _path(node)) and node not in probes]
    return FieldUse(
        source if to_cel(kept) == to_cel(root) else to_cel(kept),
        _has_fields(kept),
        frozenset(path for _, path in paths),
        frozenset(path for node, path in paths if node.op == "call" and path not in tested),
        frozenset(path for node in nodes if _equals_non_boolean(node) for path in map(_path, node.args) if path),
    )


@memoized(1024, per_rollout=4)
def reads_only_first_items(success: str, failure: str) -> bool:
    """Return True if two valid or empty conditions read index 0 of a list, and no other index."""
    nodes = [node for source in (success, failure) if source for node in walk(parse(source, VARIABLES))]
    indexes = [node.args[1] for node in nodes if node.op == "index"]
    keys = {index.value if index.op == "literal" else None for index in indexes}
    return {key for key in keys if not isinstance(key, str)} == {0}


def _equals_non_boolean(node: Node) -> bool:
    """Return True if the node is `==`, `!=` or `in` with a number or a string, alone or in a list."""
    if node.op not in ("==", "!=", "in"):
        return False
    operands = (item for child in node.args for item in (child.args if child.op == "list" else (child,)))
    return any(item.op == "literal" and type(item.value) in (int, float, str) for item in operands)


def _accepts_map(node: Node, source: str) -> bool:
    try:
        check(node, source, ValueType.MAP)
    except ConditionError:
        return False
    return True


def _without_scalar_tests(node: Node) -> Node | None:
    """Remove the operands of `&&` and `||` that use `result` but none of its fields. Return None if nothing is left."""
    if not _has_fields(node):
        return None if any(_path(child) == () for child in walk(node)) else node
    if node.op not in ("&&", "||"):
        return node
    kept = tuple(filter(None, map(_without_scalar_tests, node.args)))
    return kept[0] if len(kept) == 1 else evolve(node, args=kept)


def _has_fields(root: Node) -> bool:
    return any(_path(node) or _may_use_field(node) for node in walk(root))


def _may_use_field(node: Node) -> bool:
    """Return True if the node tests for a key, reads a computed key, or passes `result` on, as `let` does."""
    if not any(_path(child) == () for child in node.args):
        return False
    if node.op == "index":
        return node.args[1].op not in ("literal", "-")  # not result[0] or result[size(result) - 1]
    if node.op == "in":
        return _path(node.args[1]) == ()
    return node.op in ("has", "list", "?:") or node.value == "lookup"


def _path(node: Node) -> FieldPath | None:
    """Return the path of the field of `result` that the node reads, or None if it reads something else."""
    if node.op == "name":
        return () if node.value == "result" else None
    if node.op == "call" and node.value == "default":
        return _path(node.args[0])
    if node.op == "field":
        key = node.value
    elif node.op == "index" or (node.op == "call" and node.value == "lookup"):
        key = node.args[1].value if node.args[1].op == "literal" else None
    else:
        return None
    parent = _path(node.args[0])
    return (*parent, key) if parent is not None and isinstance(key, str) else None


def _probed(node: Node) -> Node | None:
    """Return the expression whose existence the node tests, as `has`, `in`, `isNil` and `== nil` do, or None."""
    if node.op == "has":
        return evolve(node, op="field")
    if node.op == "in":
        return Node("index", node.at, node.args[::-1])
    if node.op == "call" and node.value == "isNil":
        return node.args[0]
    values = [child for child in node.args if child.op != "literal" or child.value is not None]
    return values[0] if node.op in ("==", "!=") and len(values) == 1 else None
