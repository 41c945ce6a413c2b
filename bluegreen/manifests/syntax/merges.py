"""Resolve YAML merge keys (`<<`), both as the YAML specification defines them and as kubectl does."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.manifests.syntax.nodes import ListNode, MapNode, Node, ScalarNode
from bluegreen.manifests.syntax.scalars import field_name


def merged_pairs(node: MapNode) -> Iterator[tuple[Node, Node]]:
    """Yield a YAML mapping's own key-value pairs, then those from its `<<` merge keys, in order of precedence."""
    waiting = [node]
    seen = {node}
    while waiting:
        merged: list[MapNode] = []
        for key, value in waiting.pop().pairs:
            if is_merge(key) and (maps := _mappings(value)):
                merged += [mapping for mapping in maps if mapping not in seen]
                seen.update(maps)
            else:
                yield key, value
        waiting += reversed(merged)


def pair_at(node: MapNode, name: str | int) -> tuple[Node, Node] | None:
    """Return the key and the value of a mapping's field, which may be merged."""
    return next((pair for pair in merged_pairs(node) if field_name(pair[0]) == name), None)


def kubectl_pairs(node: MapNode) -> dict[str, tuple[Node, Node]]:
    """Return the key and the value that kubectl uses for each field, or nothing if the mapping has no merge key.

    kubectl applies a mapping's entries in order, so a merge overwrites the keys and merges before it. In a list of
    merged mappings, the first has precedence.
    """
    pairs = dict[str, tuple[Node, Node]]()
    if not any(is_merge(key) for key, _ in node.pairs):
        return pairs
    seen = {node}
    waiting = list(node.pairs)
    while waiting:  # from the last entry to the first, so the first value that is found wins
        key, value = waiting.pop()
        if not is_merge(key):
            if (name := field_name(key)) is not None:
                pairs.setdefault(name, (key, value))
        elif isinstance(value, ListNode):
            waiting += [(key, mapping) for mapping in reversed(_mappings(value))]
        elif isinstance(value, MapNode) and value not in seen:
            seen.add(value)
            waiting += value.pairs
    return pairs


def is_merge(key: Node) -> bool:
    """Return True if a key is the merge key `<<`."""
    return isinstance(key, ScalarNode) and key.word == "<<" and not key.quoted


def _mappings(node: Node) -> list[MapNode]:
    nodes = node.items if isinstance(node, ListNode) else [node]
    maps = [item for item in nodes if isinstance(item, MapNode)]
    return maps if len(maps) == len(nodes) else []
