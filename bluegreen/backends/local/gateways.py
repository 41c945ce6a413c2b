"""Routers for gateways that the user runs on this machine, such as nginx. They get the address of each replica."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from typing import Final

from attrs import evolve

from bluegreen.backends.router_context import RouterContext
from bluegreen.backends.router_plugins import make_all, plugin
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId, Rollout, RolloutPolicy
from bluegreen.errors import BackendError, Problem, SpecError
from bluegreen.plugins import ROUTERS, installed
from bluegreen.ports import Router, Secrets

SERVICE: Final = "service"
"""The router type of the backend's own proxy."""
POLL_S: Final = 0.25
NOT_THE_SUPERVISOR: Final = (
    "only the process that runs the rollout (`bluegreen run` or `bluegreen serve`) can switch its traffic"
)
_UNSUPPORTED: Final = {
    **dict.fromkeys(("istio", "gatewayApi", "ingressWeights"), "it edits Kubernetes objects"),
    **dict.fromkeys(("alb", "googleCloud", "kong"), "its gateway must reach the replicas over the network"),
}


def make_gateways(rollout: Rollout, secrets: Secrets | None = None) -> tuple[list[Router], list[Problem]]:
    """Create each of the rollout's routers except `service`, without I/O. Return them and the problems."""
    routers, problems = make_all(rollout, _make, secrets)
    return [router for router in routers if router is not None], problems


def _make(kind: str, context: RouterContext) -> Router | None:
    if kind == SERVICE:
        return None
    available = sorted({SERVICE, *installed(ROUTERS)} - _UNSUPPORTED.keys())
    if kind in _UNSUPPORTED:
        message = f"the local backend does not support the {kind} router, because {_UNSUPPORTED[kind]}"
        raise SpecError([Problem((), message, f"pass --backend kubernetes, or use one of: {', '.join(available)}")])
    return plugin(kind, available)(context)


def uses_proxy(rollout: Rollout) -> bool:
    """Return True if the rollout has a `service` router, and so needs the backend's own proxy."""
    return any(spec.kind == SERVICE for spec in rollout.policy.routers)


def require_same_gateways(opened_with: Rollout, applied: Rollout) -> None:
    """Raise `SpecError` if `applied` needs other routers than the backend has. They are created when it is opened."""

    def settings(rollout: Rollout) -> object:
        gateways = [evolve(spec, probe=None) for spec in rollout.policy.routers if spec.kind != SERVICE]
        return gateways, uses_proxy(rollout), bool(gateways and rollout.strategy.preview_service)

    if settings(applied) != settings(opened_with):
        message = "the routers differ from those that this backend was opened with"
        remedy = "open a new backend with this rollout, and apply it there"
        raise SpecError([Problem(("spec", "policy", "routers"), message, remedy)])


class ReadOnlyRouter:
    """Wraps a router in a process that is not the rollout's supervisor, and rejects all writes."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self.name = router.name

    async def observe(self) -> RouterState:
        return await self._router.observe()

    async def prepare(self, targets: Collection[Target]) -> None:
        raise BackendError(NOT_THE_SUPERVISOR)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        raise BackendError(NOT_THE_SUPERVISOR)


class GatewayWatch:
    """Tells the supervisor when the gateways no longer need a process. It only reads, and the engine writes.

    `routers` must not be the engine's instances, because a router reports changes since its last observation.
    """

    def __init__(self, routers: Sequence[Router], policy: RolloutPolicy) -> None:
        self._routers = routers
        self._policy = policy

    async def wait_until_unused(self, revision: RevisionId, address: str) -> None:
        """Wait until no gateway sends requests to a replica, and its last requests have had time to finish.

        This matters when a revision with traffic loses replicas. The engine has already drained any other revision.
        """
        await asyncio.gather(*(self._wait_until_unused(router, revision, address) for router in self._routers))

    async def _wait_until_unused(self, router: Router, revision: RevisionId, address: str) -> None:
        state = await _observe(router)
        if revision not in (state.active, state.preview):
            return
        while not _has_settled(state) or _sends_to(state, address):
            await asyncio.sleep(POLL_S)
            state = await _observe(router)
        await self._drain(state)

    async def is_in_use(self, revision: RevisionId, address: str) -> bool:
        """Return True if every gateway that routes to the revision has the replica's address."""
        for router in self._routers:
            state = await _observe(router)
            lists_replicas = revision in (state.active, state.preview) and state.prepared is not None
            if lists_replicas and not (state.converged and _sends_to(state, address)):
                return False
        return True

    async def wait_until_switched(self) -> None:
        """Wait until each gateway routes directly to a revision, and requests on its earlier route have finished."""
        for router in self._routers:
            state = await _observe(router)
            while not (_has_settled(state) and isinstance(state.active, str)):
                await asyncio.sleep(POLL_S)
                state = await _observe(router)
            await self._drain(state)

    async def _drain(self, state: RouterState) -> None:
        settle_s = self._policy.settle_seconds if state.settle_s is None else state.settle_s
        await asyncio.sleep(settle_s + self._policy.drain_min_seconds)


def _has_settled(state: RouterState) -> bool:
    """Return True if no connection uses an earlier configuration. One can in nginx, until its old worker exits."""
    return state.converged and state.drained


def _sends_to(state: RouterState, address: str) -> bool:
    routed = (target for target in state.prepared or () if target.revision in (state.active, state.preview))
    return any(address in target.addresses for target in routed)


async def _observe(router: Router) -> RouterState:
    """Return the router's state as soon as it can be read. The engine reports the errors."""
    while True:
        try:
            return await router.observe()
        except Exception:  # a bug in a plugin must not end the supervision of the replicas
            await asyncio.sleep(1.0)
