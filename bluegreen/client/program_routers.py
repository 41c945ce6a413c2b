"""Keeps a command from running a rollout without a router that only a Python program has.

The command would switch the other routers, report success, and scale down the revision that this router still uses.
"""

from __future__ import annotations

from collections.abc import Collection, Set
from typing import Final, NoReturn

from attrs import frozen

from bluegreen.client.output import ProgressOutput
from bluegreen.core.actions import router_names
from bluegreen.core.record import Record
from bluegreen.engine.declaration import update_record, without_routers
from bluegreen.engine.engine import Engine, driver_of
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Stored

_REMEDY: Final = (
    "stop any bluegreen serve, and start the program that adds the router, which also carries out any saved command; "
    "if the router has no traffic any more, pass a backend without it to deploy_async() once"
)


@frozen
class AbsentRouter:
    """Stands in for a program's router. It cannot be observed, so an engine promotes and scales down nothing."""

    name: str

    def error(self) -> PermanentBackendError:
        """Return the error that says why this process cannot switch all traffic."""
        problem = f"the rollout last ran with router {self.name}, which is not in its policy"
        return PermanentBackendError(f"{problem}, so bluegreen cannot switch all traffic", remedy=_REMEDY)

    async def observe(self, *_arguments: object, **_options: object) -> NoReturn:
        raise self.error()

    prepare = point = observe


async def absent_routers(
    engine: Engine, progress: ProgressOutput, declared: Set[str], *, may_drop: bool
) -> list[AbsentRouter]:
    """Return a stand-in for each router in the record that neither the engine nor the stored policy has.

    With `may_drop`, remove the router from the record instead. The same applies to the routers that were
    `declared` earlier in this command, because a supervisor that has not connected again yet still records them.
    """
    stored = await engine.backend.records.load()
    if stored.record is None or stored.rollout is None:
        return []
    missing = {route.name.removesuffix("/preview") for route in stored.record.layers}
    missing -= {router.name for router in engine.backend.routers}
    missing -= {router.name for router in stored.rollout.policy.routers}
    dropped = missing if may_drop else missing & declared
    warn_of_removal(progress, dropped - declared)
    await forget_routers(engine, dropped)
    return [AbsentRouter(name) for name in sorted(missing - dropped)]


async def forget_routers(engine: Engine, names: Collection[str]) -> None:
    """Remove these routers from the stored record."""

    async def forget(latest: Stored) -> Record | None:
        return without_routers(latest.record, names)

    if names:
        await update_record(driver_of(engine), forget)


def warn_of_removal(progress: ProgressOutput, names: Collection[str]) -> None:
    """Warn that the routes of these routers are left behind."""
    if names:
        progress.echo(
            f"warning: bluegreen no longer switches {router_names(sorted(names))}; "
            "move any remaining traffic away before the revision that serves it is scaled down"
        )
