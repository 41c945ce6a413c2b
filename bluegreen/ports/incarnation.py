"""Tells a hook runner which record a key belongs to.

A rollout that is deleted and created again repeats the keys of its predecessor. Jobs, files and a server's idempotency
keys outlive the predecessor, so their names depend on `Record.incarnation` too. It is not a field of `Key`, because
programs build keys themselves, and name stored runs after a key's fields.
"""

from __future__ import annotations

import hashlib
import json
from contextvars import ContextVar
from typing import Final

from bluegreen.core.spec import JSON

INCARNATION: Final[ContextVar[str | None]] = ContextVar("bluegreen_incarnation", default=None)
"""The `Record.incarnation` of the hook that the current asyncio task runs or cancels.

It is None if a program calls a hook runner itself. A key then means the latest run with that key.
"""
_SHARED_DIGITS: Final = 8


def run_digest(identity: JSON) -> str:
    """Return a hex digest that names a hook run. Without an incarnation, it is the digest of earlier versions."""
    text = json.dumps(identity, sort_keys=True)
    shared = hashlib.sha256(text.encode()).hexdigest()
    own = hashlib.sha256((text + (INCARNATION.get() or "")).encode()).hexdigest()
    return shared[:_SHARED_DIGITS] + own[_SHARED_DIGITS:]


def shared_prefix(name: str) -> str:
    """Return the start of a name that ends with a `run_digest`. It is the same in every incarnation."""
    words, hyphen, digest = name.rpartition("-")
    return words + hyphen + digest[:_SHARED_DIGITS]
