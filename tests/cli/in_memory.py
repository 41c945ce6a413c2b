"""The real commands on a machine in memory, in virtual time: it can be rebooted, and its drivers killed."""

import asyncio
import inspect
import io
from collections.abc import AsyncGenerator, Coroutine, Generator
from contextlib import asynccontextmanager, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from unittest.mock import patch

import click
import yaml
from attrs import define, field, frozen

from bluegreen.backends import memory
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.program import program
from bluegreen.client.stores import local as local_rollouts
from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.core.exit_code import Exit, code_of
from bluegreen.core.snapshot import RevisionState
from bluegreen.core.spec import Rollout
from bluegreen.engine import Engine
from bluegreen.errors import BluegreenError, DriverBusy
from bluegreen.ports import Backend, Stored
from bluegreen.testing import virtual_time

BEGAN = datetime(2026, 1, 1, tzinfo=UTC)
COMMON = ("state_dir", "output", "debug", "backend", "context", "namespace", "secrets")


@frozen
class Said:
    """How a command ended, and what it printed."""

    code: Exit
    text: str


class MemoryRollout(RolloutHandle):
    """One rollout of the machine. Its replicas are started and probed only while somebody drives."""

    def __init__(self, machine: Machine, name: str) -> None:
        self.plain, self.namespace = name, "default"
        self._machine = machine

    @property
    def world(self) -> memory.World:
        """Its replicas, layers and record."""
        return self._machine.worlds[self.plain]

    async def driver(self) -> int | None:
        """Who holds the lock."""
        return self._machine.drivers.get(self.plain)

    async def stored(self) -> Stored:
        """What is stored now."""
        return self.world.stored

    async def check_secrets(self, rollout: Rollout) -> None:
        """None is needed."""

    async def exists(self) -> bool:
        """Whether anything was declared."""
        return self.world.stored.rollout is not None

    @asynccontextmanager
    async def connect(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        """To look, and to save commands."""
        self._machine.worlds.setdefault(self.plain, memory.World(rollout, ready_after_s=3))
        yield memory.backend_for(self.world)

    @asynccontextmanager
    async def connect_as_driver(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        """To drive: replicas that nobody has seen to are started."""
        if (driver := await self.driver()) is not None:
            raise DriverBusy(self.plain, driver, "in memory")
        async with self.connect(rollout) as backend:
            self._machine.drivers[self.plain] = 4711
            self._wake()
            try:
                yield backend
            finally:
                del self._machine.drivers[self.plain]
                self._forsake()

    def _wake(self) -> None:
        for revision in self.world.revisions.values():
            for one in revision.replicas:
                if one.ready_at == memory.NEVER:
                    one.ready_at = self.world.time() + revision.ready_after_s
        self.world.touch("workloads")

    def _forsake(self) -> None:
        for revision in self.world.revisions.values():
            for one in revision.replicas:
                if one.ready_at > self.world.time():
                    one.ready_at = memory.NEVER  # nobody probes it any more


@define
class Machine(RolloutStore):
    """A store of rollouts in memory, and the shell in front of it."""

    folder: Path
    worlds: dict[str, memory.World] = field(factory=dict[str, memory.World])
    drivers: dict[str, int] = field(factory=dict[str, int])
    clock_off_s: float = 0.0
    backend = "memory"
    where = "this test"

    def check(self, _rollout: Rollout) -> tuple[tuple[()], tuple[()]]:
        """Everything can run here."""
        return (), ()

    def check_around(self, _rollout: Rollout, _objects: object) -> tuple[tuple[()], tuple[()]]:
        """Nothing around it matters here."""
        return (), ()

    async def all(self) -> list[RolloutHandle]:
        """Those that were declared."""
        return [MemoryRollout(self, name) for name, one in sorted(self.worlds.items()) if one.stored.rollout]

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        """The handle to it."""
        return MemoryRollout(self, rollout.name)

    def now(self) -> datetime:
        """What the machine's clock says."""
        return BEGAN + timedelta(seconds=asyncio.get_running_loop().time() + self.clock_off_s)

    # What happens to it.

    def reboot(self) -> None:
        """No replica runs any more; nobody drives."""
        for world in self.worlds.values():
            for revision in world.revisions.values():
                for one in revision.replicas:
                    one.ready_at = memory.NEVER
            world.touch("workloads")

    def write(self, *, name: str = "shop", image: str = "shop:v1", replicas: int = 1, **strategy: Any) -> str:
        """A manifest, as the path of its file. `strategy` adds to blueGreen, and `spec` to the Rollout."""
        pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "shop", "image": image}]}}
        spec = {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": pod,
            **strategy.pop("spec", {}),
            "strategy": {"blueGreen": {"activeService": name, "scaleDownDelaySeconds": 30, **strategy}},
        }
        meta = {"metadata": {"name": name}}
        service = {"selector": {"app": name}, "ports": [{"port": 80}]}
        documents = [
            {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", **meta, "spec": spec},
            {"apiVersion": "v1", "kind": "Service", **meta, "spec": service},
        ]
        if preview := strategy.get("previewService"):
            documents.append({"apiVersion": "v1", "kind": "Service", "metadata": {"name": preview}, "spec": service})
        path = self.folder / f"{name}.yaml"
        path.write_text(yaml.safe_dump_all(documents))
        return str(path)

    async def __call__(self, *words: str) -> Said:
        """Runs a command to its end, as the program would."""
        command: click.Command = program
        left = list(words)
        while isinstance(command, click.Group):
            command = command.commands[left.pop(0)]
        given = command.make_context(" ".join(words), left).params
        common = CommonOptions(self.folder, OutputFormat.TEXT, debug=False)
        screen = Screen(brief=not given.pop("all_progress", True))
        screen.console.file = io.StringIO()
        options = {name: value for name, value in given.items() if name not in COMMON}
        assert command.callback is not None
        try:
            code = await inspect.unwrap(command.callback)(common, screen, **options)
        except BluegreenError as error:
            return Said(code_of(error), str(error))
        return Said(code or Exit.OK, screen.console.file.getvalue())

    @asynccontextmanager
    async def served(self, name: str = "shop") -> AsyncGenerator[None]:
        """As long as the block lasts, another process drives the rollout."""
        rollout = self.worlds[name].stored.rollout
        assert rollout is not None
        async with MemoryRollout(self, name).connect_as_driver(rollout) as backend, Engine(rollout, backend):
            yield

    # What a test asks.

    def live(self, name: str = "shop") -> RevisionState | None:
        """The revision that has live traffic, as it is now."""
        world = self.worlds[name]
        shown = next(iter(world.live().values()))
        return world.state(world.revisions[shown]) if isinstance(shown, str) and shown in world.revisions else None


def play[T](main: Coroutine[Any, Any, T], machine: Machine) -> T:
    """Runs a scenario in virtual time, on this machine."""
    with _instead_of_the_real(machine):
        return virtual_time.run(main)


@contextmanager
def _instead_of_the_real(machine: Machine) -> Generator[None]:
    with (
        patch.object(local_rollouts, "LocalRolloutStore", lambda _state_dir, _secrets: machine),
        patch.object(virtual_time.VirtualTimeLoop, "wall_time", lambda _loop: machine.now()),
    ):
        yield
