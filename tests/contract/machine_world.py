"""Real processes behind the real proxy, with a client that keeps sending requests."""

from __future__ import annotations

import asyncio
import os
import signal
import sqlite3
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from typing import Any

from bluegreen.backends import local
from bluegreen.backends.local.state.state_dir import list_rollouts
from tests.cli.support import ask
from tests.contract.manifest import NAME, PREVIEW
from tests.contract.world import SLOW_START_S, START_S, Health, World
from tests.metrics.servers.running import free_port
from tests.support.waiting import until

REPLICA = Path(__file__).with_name("replica.py")


class MachineWorld(World):
    """Talks to its replicas through files in `folder`."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self._folder = folder
        self._ports = {NAME: free_port(), PREVIEW: free_port()}
        self._migrations = folder / "migrations"
        self._migrations.touch()
        self.state_dir = folder / "state"

    @asynccontextmanager
    async def running(self) -> AsyncGenerator[None]:
        """Send requests while the block lasts, and then stop the replicas and the proxy."""
        client = asyncio.create_task(self._send_requests())
        try:
            yield
        finally:
            client.cancel()
            for place in list_rollouts(self.state_dir):
                await local.delete(self.state_dir, place.name, place.namespace)
            with suppress(asyncio.CancelledError):
                await client

    def replicas(self, build: str) -> int:
        # A replica that waits for its restart has no process, so only the supervisor's table shows it.
        revisions = {path.name.partition(".")[0] for path in self._folder.glob(f"*.{build}.revision")}
        path = local.place(self.state_dir, NAME).database
        if not path.exists():  # nothing was applied
            return 0
        with closing(sqlite3.connect(path)) as database:
            rows = database.execute("SELECT revision FROM replicas WHERE NOT leaving").fetchall()
        return sum(revision in revisions for (revision,) in rows)

    def ready(self, build: str) -> int:
        return len(self._ready_pids(build))

    def migrations(self) -> list[str]:
        return [image.partition(":")[2] for image in self._migrations.read_text().split()]

    async def make(self, health: Health, *builds: str) -> None:
        for build in builds:
            (self._folder / "next").write_text(health)
            (self._folder / "next").replace(self._folder / f"{build}.health")

    async def crash_once(self, build: str) -> None:
        pid = self._ready_pids(build)[0]
        os.kill(pid, signal.SIGUSR1)
        await until(lambda: pid not in self._ready_pids(build), "the exit")

    def pod(self, build: str) -> dict[str, Any]:
        (self._folder / f"{build}.health").touch()
        container = {
            "name": NAME,
            "image": f"{NAME}:{build}",
            "command": [sys.executable, "-IS", *map(str, (REPLICA, self._folder, build, START_S, SLOW_START_S))],
            "ports": [{"containerPort": 8080}],
            "readinessProbe": {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 1},
        }
        return {"spec": {"terminationGracePeriodSeconds": 2, "containers": [container]}}

    def migration(self, word: str = "") -> dict[str, Any]:
        return {"command": ["sh", "-c", f'echo "${{BLUEGREEN_IMAGE}}{word}" >> "$0"', str(self._migrations)]}

    def failing_hook(self) -> dict[str, Any]:
        return {"command": ["false"]}

    def port(self, service: str) -> int:
        return self._ports[service]

    def _ready_pids(self, build: str) -> list[int]:
        return [int(path.name.split(".")[1]) for path in self._folder.glob(f"{build}.*.ready")]

    async def _send_requests(self) -> None:
        while True:
            body = await asyncio.to_thread(ask, self._ports[NAME])
            self._note_answer(body if body.isalnum() else None)
            await asyncio.sleep(0.05)
