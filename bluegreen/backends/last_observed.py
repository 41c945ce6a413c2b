"""Remembers what the engine last read from an adapter, so that the adapter's `changed()` can detect later changes."""

from __future__ import annotations


class LastObserved[T]:
    """Stores the state that the engine last read from an adapter, as the baseline for detecting changes.

    The engine alternates between reading the state and calling the adapter's `changed()`, which waits until the state
    differs from this baseline.

    Other code may read through the same adapter. If those reads updated the baseline, the engine could miss a change.
    So only the first read after each `changed()` call is stored, and is assumed to be the engine's.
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
        """Return the state that the engine last read, and let the next `observe` call replace it.

        Despite its name, this method does not block. An adapter calls it at the start of `changed()`, and then waits
        until the actual state differs from the returned one.
        """
        self._waited = True
        return self.value
