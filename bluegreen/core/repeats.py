"""Converts lists in which one object repeats, as the labels of a series do for each of its samples."""

from __future__ import annotations

from collections.abc import Callable, Sequence


def map_repeats[T, R](convert: Callable[[T], R], items: Sequence[T]) -> list[R]:
    """Convert each item. An item that is the same object as the previous one shares the previous result."""
    results = list[R]()
    for index, item in enumerate(items):
        results.append(results[-1] if index and item is items[index - 1] else convert(item))
    return results
