"""Caches whose size follows the number of rollouts that the process manages.

A controller visits its rollouts in turn. A least-recently-used cache of fixed size would therefore miss every time once
there is one rollout too many. These caches grow with the number of rollouts, and shrink when rollouts are deleted.
Their size never changes a result, only the time that it takes.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Hashable
from functools import wraps
from typing import ClassVar


class LruDict[K, V](OrderedDict[K, V]):
    """A dict that holds only the entries that were most recently set with `keep`.

    It has room for `size` entries, and for `per_rollout` more for each rollout.
    """

    rollouts: ClassVar[int] = 0
    """The number of rollouts that this process manages. The controller keeps it up to date."""

    def __init__(self, size: int, per_rollout: int = 0) -> None:
        super().__init__()
        self._size = size
        self._per_rollout = per_rollout

    def keep(self, key: K, value: V) -> V:
        """Set an entry and return its value. If the dict is over its size, evict the least recently set entries."""
        self.pop(key, None)  # unlike `move_to_end`, this cannot fail if another thread has evicted the entry
        self[key] = value
        while len(self) > self._size + self._per_rollout * LruDict.rollouts:
            self.popitem(last=False)
        return value


def memoized[**P, V](size: int, per_rollout: int) -> Callable[[Callable[P, V]], Callable[P, V]]:
    """Return a decorator like `functools.lru_cache` that stores results in an `LruDict`. None is not cached."""

    def decorate(function: Callable[P, V]) -> Callable[P, V]:
        results = LruDict[Hashable, V](size, per_rollout)

        @wraps(function)
        def cached(*args: P.args, **kwargs: P.kwargs) -> V:
            key = (*args, *kwargs.items())
            result = results.get(key)
            return results.keep(key, function(*args, **kwargs) if result is None else result)

        return cached

    return decorate
