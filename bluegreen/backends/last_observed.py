"""Remembers what the engine last read from an adapter, so that the adapter's `changed()` can detect later changes."""

from __future__ import annotations

from typing import Generic, TypeVar

T = TypeVar("T")


class LastObserved(Generic[T]):
    """The state that the engine last read from an adapter. The adapter's `changed()` waits for a change from it.

    Other code may read through the same adapter. Those reads must not count, or the engine would miss a change that
    only the other code has seen. So only the first read after each wait is stored, and is taken to be the engine's.
    """

    def __init__(self, nothing: T) -> None:
        self.value = nothing
        """The last observed value. A writer may set it to its own write, so that the write does not wake the waiter."""
        self._waited = True

    def observe(self, value: T) -> None:
        """Store the state just read from the adapter, if this is the first read since `wait` was called.

        That first read is taken to be the engine's. Later ones may come from other code, and are ignored.
        """
        if self._waited:
            self.value = value
            self._waited = False

    def wait(self) -> T:
        """Return the state that the engine last read, so that the adapter's `changed()` can wait for it to change.

        This method does not block. The next `observe` call will replace the stored state.
        """
        self._waited = True
        return self.value
