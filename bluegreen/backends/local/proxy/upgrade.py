"""Takes over from the proxies of version 0.1: three Caddys for each rollout, in folders of these names.

    front   listened on the Services' addresses
    a, b    led to the replicas, in turns: the link `live` says which one did, and its `caddy.json` where to
    live

Nothing of this is changed before the new proxy serves. Whoever is stopped in the middle has left enough for the next
driver to begin again.
"""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.runtime import process
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId

FRONT: Final = "front"
BACKS: Final = ("a", "b")
LIVE: Final = "live"
GRACE_S: Final = 30.0
"""So long may requests take that the old proxies have in hand."""


class OldProxies:
    """What a rollout's folder has of them. Of most it has nothing."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def there(self) -> bool:
        """Something of them is left."""
        return any(os.path.lexists(self._folder / name) for name in (LIVE, FRONT, *BACKS))

    def revision(self, slot: Slot) -> RevisionId | None:
        """The revision that the slot showed last; None when it showed none."""
        try:
            back = os.readlink(self._folder / LIVE).partition("/")[0]
            config = json.loads((self._folder / back / "caddy.json").read_text())
            found = config["apps"]["http"]["servers"]["active"]["named_routes"]["state"]["handle"][0][slot.value]
        except (OSError, ValueError, LookupError, TypeError):
            return None
        return RevisionId(found) if isinstance(found, str) else None

    async def listen_on(self) -> set[str]:
        """The addresses that they have taken."""
        async with self._opened(FRONT) as found:
            return set().union(*(one.listens_on() for one in found))

    async def in_flight(self) -> Mapping[str, int]:
        """The number of requests under way to each replica's address. Raises `BackendError` while one is down."""
        counts: dict[str, int] = {}
        async with self._opened(FRONT, *BACKS) as found:
            for one in found:
                one.must_run()
                for address, count in (await one.in_flight()).items():
                    counts[address] = counts.get(address, 0) + count
        return counts

    async def stop(self, grace_s: float) -> None:
        """Ends them, the front first, as soon as what they have in hand is done; then nothing of them is left."""
        for names in ((FRONT,), BACKS):
            async with self._opened(*names) as found:
                running = [one for caddy in found if (one := caddy.running())]
                await asyncio.gather(*(process.stop(one, grace_s) for one in running))
        for name in (LIVE, f"{LIVE}.new"):
            (self._folder / name).unlink(missing_ok=True)
        for name in (FRONT, *BACKS):
            await asyncio.to_thread(shutil.rmtree, self._folder / name, ignore_errors=True)

    @asynccontextmanager
    async def _opened(self, *names: str) -> AsyncGenerator[list[Caddy]]:
        found = [Caddy(self._folder / name) for name in names if (self._folder / name).is_dir()]
        try:
            yield found
        finally:
            for one in found:
                await one.close()
