"""Resolve YAML merge keys (`<<`), both as the YAML specification defines them and as kubectl does."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from bluegreen.manifests.syntax.nodes import ListNode, MapNode, Node, ParseError, ScalarNode

MERGES_MAX = 100
"""Maximum number of mappings that make up one mapping, through direct and indirect merges."""


def merged_pairs(node: MapNode, on_merge: Callable[[Node, int], None] | None = None) -> Iterator[tuple[Node, Node]]:
    """Yield a YAML mapping's own key-value pairs, then those from its `<<` merge keys, in order of precedence.

    `on_merge` is called with each merge key and its number of mappings. Raises `ParseError` if there are too many.
    """
    waiting = [node]
    seen = {id(node)}
    while waiting:
        merged: list[MapNode] = []
        for key, value in waiting.pop().pairs:
            if is_merge(key) and (maps := _mappings(value)):
                if on_merge:
                    on_merge(key, len(maps))
                merged += [mapping for mapping in maps if id(mapping) not in seen]
                seen |= {id(mapping) for mapping in maps}
                if len(seen) > MERGES_MAX:
                    message = f"this mapping merges more than {MERGES_MAX} mappings"
                    raise ParseError(key.mark, message, "use fewer YAML merge keys (<<)")
            else:
                yield key, value
        waiting += reversed(merged)


def pair_at(node: MapNode, name: str | int) -> tuple[Node, Node] | None:
    """Return the key and the value of a mapping's field, which may be merged. Raises `ParseError` as above."""
    return next((pair for pair in merged_pairs(node) if isinstance(pair[0], ScalarNode) and pair[0].word == name), None)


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
            if isinstance(key, ScalarNode):
                pairs.setdefault(key.word, (key, value))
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
    nodes = node.items[: MERGES_MAX + 1] if isinstance(node, ListNode) else [node]
    maps = [item for item in nodes if isinstance(item, MapNode)]
    return maps if len(maps) == len(nodes) else []
