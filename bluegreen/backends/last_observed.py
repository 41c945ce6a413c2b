"""Tracks the last state that a waiter observed, so that `changed()` misses nothing that other callers read first."""

from __future__ import annotations

from typing import Generic, TypeVar

T = TypeVar("T")


class LastObserved(Generic[T]):
    """The version or state last observed by the caller of `changed()`. That is the first observation after a wait.

    A program may observe through the same adapter that an engine waits on. Those observations are ignored, because the
    engine has not seen their results.
    """

    def __init__(self, nothing: T) -> None:
        self.value = nothing
        """The last observed value. A writer may set it to its own write, so that the write does not wake the waiter."""
        self._waited = True

    def observe(self, value: T) -> None:
        """Record an observed value, if this is the first observation since `wait` was called."""
        if self._waited:
            self.value = value
            self._waited = False

    def wait(self) -> T:
        """Start a wait, and return the value to compare against to detect a change."""
        self._waited = True
        return self.value
