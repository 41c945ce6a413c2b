"""The engine: the reconcile loop of one rollout. Observe, decide, save, act, wait; again.

- The record is loaded before the world is looked at, and saved before anything acts: a crash between any two of these
  steps is harmless, and so is a second engine.
- What cannot be observed is `Unobserved` in the snapshot, never "nothing there"; no failure ends the loop.
- An action that failed is retried with a growing back-off; one that has not begun 5 s after its save is dropped.
- Measurements and hooks are tasks beside the loop. Their outcomes are kept until a saved record has taken them in.

Where to read on: `engine` (`Engine`: what programs use), `driver` (the loop), `look`, `act` and `rest` (its steps),
`draft` (a decision from a cache), `tasks` and `secrets` (measurements and hooks), `events` (what observers are told),
`clock`, `unexpected_errors` (mistakes in adapters), `release_job` (a whole release, for scripts).
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from bluegreen.engine.driver import Step
    from bluegreen.engine.engine import Engine
    from bluegreen.engine.release_job import ReleaseReport, ReleaseResult, release

__all__ = ["Engine", "ReleaseReport", "ReleaseResult", "Step", "release"]

_PLACES = {
    "Engine": "engine",
    "ReleaseReport": "release_job",
    "ReleaseResult": "release_job",
    "Step": "driver",
    "release": "release_job",
}

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        """Imports a name when it is first used: whoever only looks at a rollout needs `look`, and no loop."""
        if name not in _PLACES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        globals()[name] = getattr(import_module(f"{__name__}.{_PLACES[name]}"), name)
        return globals()[name]


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
