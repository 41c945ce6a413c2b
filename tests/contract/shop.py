"""`Shop`, the one object that a scenario uses."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any, Final

from bluegreen.backends.kubernetes.workloads.release_hold import QUIET_S
from tests.contract.manifest import documents
from tests.contract.users import User
from tests.contract.world import World
from tests.support.waiting import until

WARM: Final = {"scaleDownDelaySeconds": 600}
"""With these fields, the previous build keeps running for the whole scenario."""
COLD: Final = {"scaleDownDelaySeconds": 1, "drain": {"minSeconds": 0}}
"""With these fields, it stops soon after the switch."""
SLACK_S: Final = 15.0
"""What a busy machine may add to a time limit. In virtual time, limits are exact."""


class Shop:
    """The rollout `shop`. `world` shows its replicas and makes them fail. Commands return their exit code."""

    def __init__(self, user: User, world: World, folder: Path, namespace: str, *, is_virtual: bool) -> None:
        self.user = user
        self.world = world
        self.error_rate: float | None = 0.0
        """What the analysis measures for all builds: 0 passes, 1 fails, 0.2 is inconclusive, and None is no data."""
        self.measurements = 0
        self.report = None
        """The report of the last job."""
        self._files = (folder / f"shop-{number}.yaml" for number in count())
        self.folder = folder
        self.namespace = namespace
        self.is_virtual = is_virtual
        self._fields: dict[str, Any] = {}

    # Manifests. `fields` are edits, which later manifests keep. `manifest.documents` describes them.

    async def sync(self, build: str, **fields: Any) -> None:
        """Apply the manifest as a GitOps tool does, without waiting for the release."""
        await self.user.sync(self._write(build, fields))

    async def release(self, *builds: str, **fields: Any) -> None:
        """Apply each build in turn, and wait until it is live and Healthy."""
        for build in builds:
            await self.sync(build, **fields)
            await self.serves(build)
            await self.becomes("Healthy")

    async def job(self, build: str, *, retry: bool = False, timeout_s: float | None = None, **fields: Any) -> int:
        """Release the build in a CI job that waits until it is Healthy. A job that times out aborts its release."""
        self.report = await self.user.job(self._write(build, fields), until="healthy", retry=retry, timeout_s=timeout_s)
        return self.report.exit_code

    async def run(self, build: str, *words: str) -> int:
        """Release the build with `bluegreen run` and these options."""
        return await self.user.run(self._write(build, {}), *words)

    def manifest(self, build: str) -> Path:
        """Return the path of a manifest for the build."""
        return self._write(build, {})

    def _write(self, build: str, fields: dict[str, Any]) -> Path:
        self._fields |= fields
        path = next(self._files)
        objects = documents(self.world, self.namespace, build, self._fields)
        path.write_text("".join(f"---\n{json.dumps(body)}\n" for body in objects))  # faster to write than block style
        return path

    # Commands.

    async def undo(self, to_revision: int | None = None, *, waits: bool = True) -> int:
        """Roll back. Without `waits`, return once the command is accepted."""
        return await self.user.command("undo", to_revision, waits=waits)

    async def abort(self) -> int:
        return await self.user.command("abort")

    async def retry(self) -> int:
        return await self.user.command("retry")

    async def promote(self, *, full: bool = False) -> int:
        return await self.user.command("promote", full=full)

    async def pause(self) -> int:
        return await self.user.command("pause")

    async def restart_supervisor(self) -> None:
        await self.user.stop()
        await self.user.start()

    # Observations.

    @property
    def served(self) -> list[str]:
        """The builds that have answered live requests, in order."""
        return self.world.served

    async def phase(self) -> str:
        return await self.user.phase()

    async def revision(self, build: str) -> str:
        """Return the ID of the build's revision, as the status shows it."""
        revisions = (await self.user.view())["revisions"]
        return next(revision["id"] for revision in revisions if revision["images"][0].endswith(f":{build}"))

    async def until(self, holds: Callable[[], Any], what: str, within_s: float = 60, every_s: float = 0.1) -> None:
        """Wait until `holds` returns a true value. Fail after `within_s` seconds."""
        await until(holds, what, within_s + (0 if self.is_virtual else SLACK_S), every_s=every_s)

    async def serves(self, build: str, within_s: float = 60) -> None:
        """Wait until the build answers live requests."""
        await self.until(lambda: self.world.answering == build, f"{build} answers", within_s)

    async def has(self, replicas: int, build: str, within_s: float = 60) -> None:
        """Wait until the build has this many replicas that were not told to stop."""
        await self.until(lambda: self.world.replicas(build) == replicas, f"{build} has {replicas} replicas", within_s)

    async def becomes(self, phase: str, within_s: float = 60) -> None:
        """Wait until the status shows this phase."""

        async def is_reached() -> bool:
            return await self.phase() == phase

        await self.until(is_reached, f"the phase is {phase}", within_s, every_s=1)

    async def settle(self) -> None:
        """Wait long enough to see a release or a rollback that should not start. Virtual time allows a longer wait."""
        await asyncio.sleep(45 if self.is_virtual else QUIET_S + 5)
