"""Takes over from the proxies of bluegreen 0.1, which ran three Caddy processes per rollout.

Their files in the rollout's folder are:

    front   the folder of the Caddy that listened on the Services' addresses
    a, b    the folders of the two Caddys that took turns routing to the replicas, each with a `caddy.json`
    live    a symbolic link that selects `a` or `b`

None of these files is changed until the new proxy is serving. If the upgrade is interrupted, the next supervisor can
start it again.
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
"""Seconds that the old proxies get to finish their in-flight requests."""


class OldProxies:
    """The Caddy processes and files that bluegreen 0.1 left in a rollout's folder. Most rollouts have none."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def exist(self) -> bool:
        """Return True if the rollout's folder still has files from the proxies of bluegreen 0.1."""
        return any(os.path.lexists(self._folder / name) for name in (LIVE, FRONT, *BACKS))

    def revision(self, slot: Slot) -> RevisionId | None:
        """Return the revision that the proxies left by bluegreen 0.1 last routed to, or None if it is not known.

        `slot` selects the active route or the preview route.
        """
        try:
            back = os.readlink(self._folder / LIVE).partition("/")[0]
            config = json.loads((self._folder / back / "caddy.json").read_text())
            revision = config["apps"]["http"]["servers"]["active"]["named_routes"]["state"]["handle"][0][slot.value]
        except (OSError, ValueError, LookupError, TypeError):
            return None
        return RevisionId(revision) if isinstance(revision, str) else None

    async def listens_on(self) -> set[str]:
        """Return the addresses on which the client-facing proxy of bluegreen 0.1 listens."""
        async with self._opened(FRONT) as proxies:
            return {address for caddy in proxies for address in await caddy.listens_on()}

    async def in_flight(self) -> Mapping[str, int]:
        """Return the number of in-flight requests per replica address. Raises `BackendError` if a proxy is down."""
        counts: dict[str, int] = {}
        async with self._opened(FRONT, *BACKS) as proxies:
            for caddy in proxies:
                caddy.must_run()
                for address, count in (await caddy.in_flight()).items():
                    counts[address] = counts.get(address, 0) + count
        return counts

    async def stop(self, grace_s: float) -> None:
        """Stop the proxies of bluegreen 0.1 once their in-flight requests have finished, and delete their files.

        The client-facing proxy is stopped first, then the proxies behind it.
        """
        for names in ((FRONT,), BACKS):
            async with self._opened(*names) as proxies:
                running = [leader for caddy in proxies if (leader := caddy.running())]
                await asyncio.gather(*(process.stop(leader, grace_s) for leader in running))
        for name in (LIVE, f"{LIVE}.new"):
            (self._folder / name).unlink(missing_ok=True)
        for name in (FRONT, *BACKS):
            await asyncio.to_thread(shutil.rmtree, self._folder / name, ignore_errors=True)

    @asynccontextmanager
    async def _opened(self, *names: str) -> AsyncGenerator[list[Caddy]]:
        proxies = [Caddy(self._folder / name) for name in names if (self._folder / name).is_dir()]
        try:
            yield proxies
        finally:
            for caddy in proxies:
                await caddy.close()
