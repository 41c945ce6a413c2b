"""What whoever waits for a change has seen last, so that `changed()` misses none that others look at meanwhile."""

from __future__ import annotations

from typing import Generic, TypeVar

T = TypeVar("T")


class LastLook(Generic[T]):
    """The version (or the state) at the last look of whoever calls `changed`, which is the first one after a wait.

    A program may look through the adapter that an engine waits with. Such looks do not count: the engine has not seen
    what they saw.
    """

    def __init__(self, nothing: T) -> None:
        self.value = nothing
        """Whoever writes may move it on to their own write, which is nothing to wake up for."""
        self._waited = True

    def look(self, value: T) -> None:
        """Somebody has looked, and saw this."""
        if self._waited:
            self.value = value
            self._waited = False

    def wait(self) -> T:
        """Somebody begins to wait for a change since this."""
        self._waited = True
        return self.value
