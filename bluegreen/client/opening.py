"""Opens the client or the inspection of a rollout. No other code asks whether a controller writes the record.

The imports are late, because each kind is slow to import, and a command that only reads needs no engine.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import Inspection

if TYPE_CHECKING:
    from bluegreen.client.client import Client, Follower


def client_of(handle: RolloutHandle) -> Client:
    """Return a new client. It remembers what it has sent, so each command needs its own."""
    if handle.is_controlled:
        from bluegreen.client.controlled.client import ObjectClient

        return ObjectClient(handle)
    from bluegreen.client.stored.client import StoredClient

    return StoredClient(handle)


def follower_of(handle: RolloutHandle) -> Follower:
    """Return a client that only waits, and never supervises the rollout."""
    from bluegreen.client.stored.watch import StoredWatcher

    return client_of(handle) if handle.is_controlled else StoredWatcher(handle)


def inspection_of(handle: RolloutHandle) -> Inspection:
    """Return the reader for a command or a page that displays the rollout."""
    if handle.is_controlled:
        from bluegreen.client.controlled.inspection import ObjectInspection

        return ObjectInspection(handle)
    return Inspection(handle)
