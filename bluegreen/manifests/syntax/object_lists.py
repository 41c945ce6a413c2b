"""Unpack the object lists that kubectl and the API server return."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.manifests.syntax.nodes import ListNode, MapNode, Node, ScalarNode, scalar_at


def items_of(root: MapNode) -> list[Node]:
    """Return the nodes in the `items` field of a list object, such as `kind: List`."""
    for key, value in root.pairs:
        if isinstance(key, ScalarNode) and isinstance(value, ListNode) and key.word == "items":
            return value.items
    return []


def typed_items(root: MapNode) -> list[MapNode] | None:
    """Return the items of a typed list such as `RolloutList`, or None if `root` is not one.

    Items that omit `apiVersion` or `kind` get them from the list.
    """
    kind = scalar_at(root, "kind")
    version = scalar_at(root, "apiVersion")
    if not kind.endswith("List") or not any(
        isinstance(key, ScalarNode) and key.word == "items" for key, _ in root.pairs
    ):
        return None
    defaults = {"apiVersion": version, "kind": kind.removesuffix("List")}
    return [_with_fields(item, defaults) for item in dict.fromkeys(items_of(root)) if isinstance(item, MapNode)]


def _with_fields(node: MapNode, values: Mapping[str, str]) -> MapNode:
    """Return a copy of the mapping with these fields added where they are missing."""
    missing = [(key, value) for key, value in values.items() if not scalar_at(node, key)]
    added = [
        (ScalarNode(node.mark, None, key, True), ScalarNode(node.mark, None, value, True)) for key, value in missing
    ]
    return MapNode(node.mark, node.tag, [*node.pairs, *added])
