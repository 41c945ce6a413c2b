"""Finds the places in a metric's result that a condition reads. Each such place is called a slot."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from bluegreen.core.conditions.syntax_tree import Node

type Slot = tuple[str | int, ...]
"""The keys and list indexes that lead to a value in a result. A final `LENGTH` stands for the length of a list."""

LENGTH: Final = -1
ITEMS_MAX: Final = 1000
"""The length of the longest list that is made up for a condition. A higher index counts as 0."""
_LIST_FUNCTIONS: Final = ("max", "mean", "median", "min", "sum")


def slots_of(node: Node) -> list[Slot]:
    """Return the slots that an expression reads."""
    slots: list[Slot] = []
    last = _slot_of(node, {"result": ()}, slots)
    return list(dict.fromkeys(slots if last is None else [*slots, last]))


def is_slot(node: Node) -> bool:
    """Return True if the expression is the value of one slot, such as `result.ok`."""
    return _slot_of(node, {"result": ()}, []) is not None


def _slot_of(node: Node, variables: Mapping[str, Slot | None], slots: list[Slot]) -> Slot | None:
    """Return the slot whose value the expression is, or None. Append the slots that it only uses to `slots`."""
    if node.op == "name":
        return variables.get(node.value)
    if node.op == "loop":
        is_let = node.args[0].op == "list" and len(node.args[0].args) == 1
        items = _slot_of(node.args[0].args[0] if is_let else node.args[0], variables, slots)
        item = items if is_let or items is None else (*items, 0)
        body = _slot_of(node.args[2], {**variables, node.args[1].value: item}, slots)
        slots += [slot for slot in (item, body) if slot is not None]
        return items if node.value == "filter" else None
    parent = _slot_of(node.args[0], variables, slots) if node.args else None
    position = len(slots)  # the first operand's slot goes here, to keep the order of the source text
    others = node.args[1:]
    for other in others:
        if (slot := _slot_of(other, variables, slots)) is not None:
            slots.append(slot)
    operator = node.value if node.op == "call" else node.op
    if parent is None or operator == "default":
        return parent
    if operator in ("field", "has"):
        return (*parent, node.value)
    if operator in ("index", "lookup"):
        key = node.args[1].value if node.args[1].op == "literal" else 0
        return (*parent, key if isinstance(key, str) or (type(key) is int and 0 <= key < ITEMS_MAX) else 0)
    if operator == "size":
        slots.insert(position, (*parent, LENGTH))
    else:
        slots.insert(position, (*parent, 0) if operator in _LIST_FUNCTIONS and not others else parent)
    return None
