"""AnalysisRuns in a cluster, and a controller of a test's own, which has no more rights than the test gives it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, Kind, Object
from bluegreen.controller.controller import Controller
from bluegreen.controller.install.rbac import controller_rules
from tests.cluster.cluster import Cluster
from tests.controller.watching import There
from tests.controller.world import RBAC, World

USER: Final = "engine"
ROLE, BINDING = Kind(f"{RBAC}/v1", "Role", "roles"), Kind(f"{RBAC}/v1", "RoleBinding", "rolebindings")


async def allow(world: World, *, runs: bool = True) -> None:
    """Gives the user what the controller says it needs; without `runs` it may only look at AnalysisRuns."""
    rules = controller_rules(namespaced=True)
    for rule in rules:
        if ANALYSIS_RUN.plural in rule["resources"] and not runs:
            rule["verbs"] = ["get", "list", "watch"]
    subjects = [{"apiGroup": RBAC, "kind": "User", "name": USER}]
    binding = {"roleRef": {"apiGroup": RBAC, "kind": "Role", "name": USER}, "subjects": subjects}
    for kind, body in ((ROLE, {"rules": rules}), (BINDING, binding)):
        typed = {"apiVersion": kind.version, "kind": kind.name, "metadata": {"name": USER}, **body}
        await world.api.apply(kind, world.namespace, USER, typed)


@asynccontextmanager
async def minded(cluster: Cluster, world: World) -> AsyncGenerator[None]:
    """The user's controller for this namespace, while the block lasts. It ends as one that loses the lead."""
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of(USER)), qps=500) as opened:
        controller = Controller(opened, namespace=world.namespace, on_event=lambda *_: None)
        async with controller.watching():
            leading = asyncio.create_task(controller.lead())
            try:
                yield
            finally:
                leading.cancel()
                with suppress(asyncio.CancelledError):
                    await leading


async def run_when(world: World, name: str, holds: Callable[[Any], Any]) -> Any:
    """The AnalysisRun of this name, or the one whose name ends so, as soon as this holds of it."""

    def found(there: There) -> list[Any]:
        return [one for key, one in there.items() if key.endswith(name) and holds({"status": {}, **one})]

    return found(await world.until(ANALYSIS_RUN, found, f"the run {name} is as it should be"))[0]


def is_over(one: Object) -> bool:
    """Whether it has a verdict, or will have none."""
    return "completedAt" in one["status"]


def measured(one: Object) -> int:
    """How many measurements its metrics count."""
    return sum(result.get("count", 0) for result in one["status"].get("metricResults") or ())
