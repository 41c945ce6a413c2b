"""Lists of objects, as kubectl and the API server print them."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.manifests.syntax.nodes import ListNode, MapNode, Node, ScalarNode, scalar_at


def items_of(root: MapNode) -> list[Node]:
    """The items of a `kind: List`."""
    for key, value in root.pairs:
        if isinstance(key, ScalarNode) and isinstance(value, ListNode) and key.word == "items":
            return value.items
    return []


def typed_items(root: MapNode) -> list[MapNode] | None:
    """The items of a `kind: RolloutList` and the like, which need not name their kind; None if this is no such list."""
    kind = scalar_at(root, "kind")
    version = scalar_at(root, "apiVersion")
    if not kind.endswith("List") or not any(
        isinstance(key, ScalarNode) and key.word == "items" for key, _ in root.pairs
    ):
        return None
    told = {"apiVersion": version, "kind": kind.removesuffix("List")}
    return [_with_fields(one, told) for one in dict.fromkeys(items_of(root)) if isinstance(one, MapNode)]


def _with_fields(node: MapNode, values: Mapping[str, str]) -> MapNode:
    """The mapping, with these fields where it lacks them."""
    missing = [(key, value) for key, value in values.items() if not scalar_at(node, key)]
    added = [
        (ScalarNode(node.mark, None, key, True), ScalarNode(node.mark, None, value, True)) for key, value in missing
    ]
    return MapNode(node.mark, node.tag, [*node.pairs, *added])
