"""The engine: the reconcile loop of one rollout. Each step observes, decides, saves, acts and waits.

- The record is loaded before the backend is observed, and saved before any action runs. So it is safe to crash at any
  point, and safe for two engines to run the same rollout.
- If a router or workload cannot be read, the snapshot marks it as unknown (`Unobserved`), so that it is not mistaken
  for a missing one. No failure stops the loop.
- A failed action is retried with exponential backoff. An action is dropped as stale if it has not started within 5 s
  after the reply to its decision's save. A slow action continues in the background, so that it does not delay an abort.
- Measurements and hooks run as background tasks. Their results are kept until a saved record includes them.

Modules: `engine` (the public `Engine`), `driver` (the loop), `observation`, `save_pace`, `act` and `waiting` (its
stages), `idleness` (when it may rest), `draft` (decisions made from a cache), `tasks` and `secrets` (measurements and
hooks), `events` (for observers), `clock`, `unexpected_errors` (bugs in adapters), `declaration` and `validation`
(applying a rollout), and `follow` (waiting for an outcome).
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from bluegreen.engine.driver import Step
    from bluegreen.engine.engine import Engine
    from bluegreen.views.results import ReleaseResult

__all__ = ["Engine", "ReleaseResult", "Step"]

_MODULE_OF = {"Engine": "engine.engine", "ReleaseResult": "views.results", "Step": "engine.driver"}

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        """Import a public name on first use, so that code that only reads a rollout does not import the engine."""
        if name not in _MODULE_OF:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        globals()[name] = getattr(import_module(f"bluegreen.{_MODULE_OF[name]}"), name)
        return globals()[name]


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
