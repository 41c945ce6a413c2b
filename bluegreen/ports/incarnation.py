"""Tells a hook runner which record a key belongs to.

A rollout that is deleted and created again repeats the keys of its predecessor. Jobs, files and a server's idempotency
keys outlive the predecessor, so their names depend on `Record.incarnation` too.
"""

from __future__ import annotations

import hashlib
import json
from contextvars import ContextVar
from typing import Final

from bluegreen.core.spec import JSON

INCARNATION: Final[ContextVar[str]] = ContextVar("bluegreen_incarnation", default="")
"""The `Record.incarnation` of the hook that the current asyncio task runs or cancels."""


def run_digest(identity: JSON) -> str:
    """Return a hex digest that names a hook run. Without an incarnation, it is the digest of earlier versions."""
    text = json.dumps(identity, sort_keys=True) + INCARNATION.get()
    return hashlib.sha256(text.encode()).hexdigest()
