"""Evaluates the `when` and `oncePer` of a trigger, with the language of metric conditions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from bluegreen.core.conditions import ConditionError
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node, to_cel, walk
from bluegreen.core.spec import JSON
from bluegreen.notifications.argo.values import InvalidEntry

VARIABLES: Final = ("rollout", "analysisRuns")


class TriggerExpression:
    """A compiled expression. The constructor raises `InvalidEntry`, which names the trigger's field `what`."""

    def __init__(self, source: str, what: str) -> None:
        try:
            self._node = parse(source, VARIABLES)
        except ConditionError as error:
            raise InvalidEntry(f"{what} {source.strip()!r}: {error.message}", error.remedy) from None
        self.source = source
        self.paths = tuple(dict.fromkeys(_paths(self._node)))
        """The fields that the expression reads, such as `("rollout", "status", "phase")`."""
        self._cel = to_cel(self._node)

    @property
    def reads_status(self) -> bool:
        """Whether the expression reads the Rollout's status or its AnalysisRuns."""
        return any(path[0] == "analysisRuns" or path[1:2] in ((), ("status",)) for path in self.paths)

    def value(self, values: Mapping[str, JSON]) -> JSON:
        """Return the expression's value. As in Argo, a missing field is nil. Raises `ValueError` if it has none."""
        # cel-python is slow to import, and `lint` does not evaluate anything.
        from bluegreen.core.conditions.evaluator import evaluate
        from bluegreen.core.conditions.operations import to_json

        try:
            return to_json(evaluate(self._cel, _selected(values, self.paths), not_finite=False))
        except Exception as error:
            raise ValueError(type(error).__name__) from None

    def holds(self, values: Mapping[str, JSON]) -> bool:
        """Return True if the expression is true. As in Argo, one that cannot be evaluated is not true."""
        try:
            return self.value(values) is True
        except ValueError:
            return False

    def compared_with(self, path: tuple[str, ...]) -> Iterator[JSON]:
        """Yield the literals with which the expression compares the field at `path`."""
        for node in walk(self._node):
            if node.op in ("==", "!=", "in") and path in map(_path, node.args):
                for other in node.args:
                    items = other.args if other.op == "list" else (other,)
                    yield from (item.value for item in items if item.op == "literal")


def _path(node: Node) -> tuple[str, ...] | None:
    """Return the keys of a node that is a variable followed by constant keys, and None for other nodes."""
    if node.op == "name":
        return (node.value,) if node.value in VARIABLES else None
    if node.op == "field":
        key = node.value
    elif (node.op == "index" or (node.op, node.value) == ("call", "lookup")) and node.args[1].op == "literal":
        key = node.args[1].value
    else:
        return None
    parent = _path(node.args[0])
    return (*parent, key) if parent and isinstance(key, str) else None


def _paths(node: Node) -> Iterator[tuple[str, ...]]:
    if path := _path(node):
        yield path
    else:
        for child in node.args:
            yield from _paths(child)


def _selected(value: JSON, paths: tuple[tuple[str, ...], ...]) -> JSON:
    """Return only the fields at `paths`, with None for a missing one. Converting a whole Rollout to CEL is slow."""
    if not isinstance(value, Mapping):
        return value
    rests = {path[0]: tuple(other[1:] for other in paths if other[:1] == path[:1]) for path in paths if path}
    selected = {key: _selected(value.get(key), rest) for key, rest in rests.items()}
    return {**value, **selected} if () in paths else selected
