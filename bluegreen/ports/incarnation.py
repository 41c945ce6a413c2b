"""Tells a hook runner which record a key belongs to.

A rollout that is deleted and created again repeats the keys of its predecessor. Jobs, files and a server's idempotency
keys outlive the predecessor, so their names depend on `Record.incarnation` too.
"""

from __future__ import annotations

import hashlib
import json
from contextvars import ContextVar
from typing import Final

from bluegreen.core.snapshot import Key
from bluegreen.core.spec import JSON

INCARNATION: Final[ContextVar[str]] = ContextVar("bluegreen_incarnation", default="")
"""The `Record.incarnation` of the hook that the current asyncio task runs or cancels."""


class Incarnations:
    """Remembers the incarnation of each hook run, for a program that polls or cancels what its engine has started."""

    def __init__(self) -> None:
        self._started: dict[Key, str] = {}

    def note_start(self, key: Key) -> None:
        """Remember that the current asyncio task starts or resumes this run."""
        self._started[key] = self.of(key)

    def of(self, key: Key) -> str:
        """Return the incarnation of the engine that calls, or for any other caller, of the one that started the run."""
        return INCARNATION.get(self._started.get(key, ""))


def run_digest(identity: JSON, incarnation: str) -> str:
    """Return a hex digest that names a hook run. Without an incarnation, it is the digest of earlier versions."""
    text = json.dumps(identity, sort_keys=True) + incarnation
    return hashlib.sha256(text.encode()).hexdigest()
