"""Checks that a rollout's workload and its new active Services exist, before its spec replaces one that works."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.backends.kubernetes.routers.marks import UnusableService
from bluegreen.backends.kubernetes.routers.service_selector import selected_revision
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError


async def check_names(api: Api, rollout: Rollout, known: Collection[str]) -> None:
    """Raise `SpecError` if the workload is missing, or if an active Service that is not `known` is missing or unusable.

    `known` names the Services of the earlier spec. If it is empty, there is none to lose, and no Service is checked.
    Raises `BackendError` if `api` fails.
    """
    problems = list[Problem]()
    if ref := rollout.workload_ref:
        try:
            with suppress(Forbidden):  # the engine reports that
                await api.get(KINDS[ref.kind], rollout.namespace, ref.name)
        except NotFound:
            message = f"{ref.kind} {rollout.namespace}/{ref.name} does not exist"
            problems.append(Problem(("spec", "workloadRef"), message, f"correct the name, or create the {ref.kind}"))
    for name in sorted(active_services(rollout).difference(known)) if known else ():
        try:
            selected_revision(await api.get(SERVICE, rollout.namespace, name), rollout)
        except NotFound:
            message = f"the active Service {rollout.namespace}/{name} does not exist"
            problems.append(Problem(("spec",), message, "correct the name, or create the Service"))
        except UnusableService as error:
            problems.append(Problem(("spec",), str(error)))
    if problems:
        raise SpecError(problems)


def active_services(rollout: Rollout) -> set[str]:
    """Return the names of the Services whose live traffic the rollout's `service` routers switch."""
    routers = (router for router in rollout.policy.routers if router.kind == "service")
    return {router.options.get(Slot.ACTIVE, rollout.strategy.active_service) for router in routers}
