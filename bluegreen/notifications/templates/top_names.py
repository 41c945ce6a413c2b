"""Finds the top-level values that a template reads, also in the branches that a rendering would not take."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Iterable, Iterator

from bluegreen.notifications.templates import syntax


def top_names(tree: syntax.SyntaxTree) -> Iterator[str]:
    """Yield the first name of each path that starts at the top of the values, such as `secrets` for `.secrets.key`."""
    bodies = [tree.body]
    uncalled = dict(tree.definitions)

    def walk(nodes: Iterable[object], scope: ChainMap[str, bool]) -> Iterator[str]:
        """Search `nodes`. `scope` says for each variable, and for the dot, whether it holds the top of the values."""
        for node in nodes:
            match node:
                case syntax.FieldPath(base=base):
                    yield from node.names[:1] if _is_top(base, scope) else walk([base], scope)
                case (syntax.FunctionName(name="index" | "get"), base, syntax.Constant(value=str(name)), *rest):
                    yield from [name] if _is_top(base, scope) else ()
                    yield from walk([base, *rest], scope)
                case tuple():
                    yield from walk(node, scope)
                case syntax.Pipeline():
                    yield from walk(node.commands, scope)
                    for level in scope.maps if node.assigns else [scope]:  # an assignment outlives its block
                        level.update(dict.fromkeys(node.variables, not node.assigns and _is_top(node, scope)))
                case syntax.Conditional():
                    inner = scope.new_child()
                    for condition, body in node.branches:
                        yield from walk([condition], inner)
                        dot = _is_top(condition, inner) if node.keyword == "with" else scope["."]
                        yield from walk(body, inner.new_child({".": dot}))
                    yield from walk(node.otherwise, inner)
                case syntax.RangeLoop(pipeline=items):
                    yield from walk([items, node.otherwise], scope.new_child())
                    yield from walk(node.body, scope.new_child(dict.fromkeys((".", *items.variables), False)))
                case syntax.TemplateCall():
                    yield from walk([node.pipeline], scope)
                    if _is_top(node.pipeline, scope):
                        bodies.append(uncalled.pop(node.name, ()))

    while bodies:
        yield from walk(bodies.pop(), ChainMap({".": True, "$": True}))


def _is_top(node: object, scope: ChainMap[str, bool]) -> bool:
    if isinstance(node, syntax.Pipeline):
        return _is_top(node.commands[-1][0], scope)
    return isinstance(node, syntax.VariableName) and scope.get(node.name, False)
