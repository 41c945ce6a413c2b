"""Keeps a command from running a rollout without a router that only a Python program has.

The command would switch the other routers, report success, and scale down the revision that this router still uses.
"""

from __future__ import annotations

from collections.abc import Set

from bluegreen.deployment.progress import ProgressOutput
from bluegreen.engine.declaration import update_stored, without_routers
from bluegreen.engine.engine import Engine, driver_of
from bluegreen.errors import PermanentBackendError


async def check_routers(engine: Engine, progress: ProgressOutput, declared: Set[str], *, may_drop: bool) -> None:
    """Raise `PermanentBackendError` if the record has a router that neither the engine nor the stored policy has.

    With `may_drop`, warn and remove the router from the record instead. The same applies to the routers that were
    `declared` earlier in this command, because a supervisor that has not connected again yet still records them.
    """
    stored = await engine.backend.records.load()
    if stored.record is None or stored.rollout is None:
        return
    missing = {route.name.removesuffix("/preview") for route in stored.record.layers}
    missing -= {router.name for router in engine.backend.routers}
    missing -= {router.name for router in stored.rollout.policy.routers}
    if not missing:
        return
    problem = f"{engine.rollout.name} last ran with router {', '.join(sorted(missing))}, which is not in its policy"
    # A record of schema 1 also kept the routers that were removed from the policy.
    if missing - declared and not may_drop and stored.record.schema > 1:
        raise PermanentBackendError(
            f"{problem}, so this command cannot switch all traffic",
            remedy="start the program that adds the router, which also carries out any saved command; "
            "if the router has no traffic any more, start bluegreen serve",
        )
    progress.echo(f"warning: {problem}; it is no longer switched")
    await update_stored(driver_of(engine), lambda latest: (without_routers(latest.record, missing), latest.rollout))
