"""Opens the store of a backend that is given by name."""

from __future__ import annotations

from contextlib import AsyncExitStack
from pathlib import Path
from typing import Final

from bluegreen.client.stores.base import RolloutStore

LOCAL: Final = "local"
KUBERNETES: Final = "kubernetes"


def open_store(
    backend: str,
    closing: AsyncExitStack,
    *,
    state_dir: Path | None,
    context: str | None,
    namespace: str | None,
    secrets: Path | None,
) -> RolloutStore:
    """Return the store of the named backend. Connections are opened on first use, and are closed by `closing`."""
    if backend == KUBERNETES:
        from bluegreen.client.stores.cluster import ClusterRolloutStore  # Its client takes 0.5 s to import.

        return ClusterRolloutStore(closing, context, namespace, secrets)
    from bluegreen.client.stores.local import LocalRolloutStore

    return LocalRolloutStore(state_dir, secrets)
