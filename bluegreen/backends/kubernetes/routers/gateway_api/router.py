"""The router `gatewayApi`: an HTTPRoute or a GRPCRoute whose rules lead to one revision."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from contextlib import suppress

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Missing, NotInstalled, Refused
from bluegreen.backends.kubernetes.client.kinds import SERVICE_PROFILE, Object
from bluegreen.backends.kubernetes.routers.gateway_api.acceptance import acceptance_problem
from bluegreen.backends.kubernetes.routers.gateway_api.backends import backends_of
from bluegreen.backends.kubernetes.routers.gateway_api.features import can_mirror, check_mirror
from bluegreen.backends.kubernetes.routers.gateway_api.options import read
from bluegreen.backends.kubernetes.routers.gateway_api.rules import SlotRules, version_of
from bluegreen.backends.kubernetes.routers.gateway_api.validation import problems
from bluegreen.backends.last_look import LastLook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class GatewayApiRouter:
    """Keeps the promises of `Router`. Raises `SpecError` when the options are wrong.

    A look says that it has converged once every parent has accepted the route as it is. Requests follow later: a probe
    sees when, and without one the layer gets `settleSeconds`. What is in flight nobody can see from here.
    """

    def __init__(self, api: Api, caches: Informers, layer: RouterContext) -> None:
        self._options = read(layer)
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._rollout = layer.rollout
        self._backends = backends_of(api, layer.rollout, self._options)
        self._asked: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastLook("0")
        self._last_look: SlotRules | None = None
        self._known_at = 0.0

    async def observe(self) -> RouterState:
        found, seen = await self._find()
        self._seen.look(seen)
        rules = self._last_look = await self._rules(found)
        active = rules.shown(Slot.ACTIVE)
        problem = acceptance_problem(rules.route)
        if isinstance(active, str) and not rules.backends.service_of(RevisionId(active)):
            problem = f"revision {active} cannot be reached until it is prepared anew"
        return RouterState(
            active=active,
            version=rules.version,
            preview=rules.shown(Slot.PREVIEW) if self._options.has_preview else None,
            converged=not problem,
            prepared=frozenset(Target(one, self._asked.get(one, ())) for one in rules.prepared()),
            note=problem,
            preview_followed=False if problem and self._options.has_preview else None,
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        rules = await self._look()
        now = asyncio.get_running_loop().time
        shown = {RevisionId(one) for one in map(rules.shown, Slot) if isinstance(one, str)}
        wanted = {target.revision for target in targets} | shown
        if not rules.is_settled(wanted):
            rules = await self._name(rules, wanted, more=False)
            await self._backends.ensure(wanted, rules.named(live=bool(self._options.pools)))
            await self._name(await self._look(), wanted, more=True)
        # A revision is reached by its name. The addresses are kept to be compared with what was asked for.
        self._asked.update((target.revision, target.addresses) for target in targets)
        # A gateway that hears of a Service only when it is to lead there may answer 503 for a moment.
        await asyncio.sleep(self._known_at - now())

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        rules = self._last_look
        empty = isinstance(revision, Nothing)
        if rules is None or rules.version != if_version or not (empty or revision in rules.prepared()):
            rules = await self._look()
        if rules.version != if_version:
            raise Conflict(f"{self._where} changed since it was read")
        if empty and not rules.backends.service_of(revision):
            raise BackendError(f"layer {self.name} has no Service without pods that its preview could show")
        if not empty and revision not in rules.prepared():
            raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
        mirrors = bool(self._options.mirror_percent)
        if mirrors and slot is Slot.PREVIEW:
            await check_mirror(self._api, {"kind": self._options.kind.name, **rules.route})
        elif mirrors:  # live traffic goes where it has to, copied or not
            mirrors = await can_mirror(self._api, {"kind": self._options.kind.name, **rules.route})
        await self._patch(rules, rules.pointed(slot, revision, can_mirror=mirrors))

    async def changed(self) -> None:
        kind = self._options.kind
        name = self._options.route
        seen = self._seen.wait()
        await first_of(
            self._caches.newer(kind, self._rollout.namespace, seen, name=name),
            self._backends.changed(self._caches, seen),
        )

    async def _name(self, rules: SlotRules, revisions: Collection[RevisionId], *, more: bool) -> SlotRules:
        """Has the rules name these revisions, as `SlotRules.naming` says; the rules as they are then."""
        if not (steps := rules.naming(revisions, more=more)):
            return rules
        if more:
            self._known_at = asyncio.get_running_loop().time() + self._options.settle_s
        await self._patch(rules, steps)
        return await self._look()

    async def _patch(self, rules: SlotRules, steps: Collection[Object]) -> None:
        """Changes the route, if its spec is still as it was found; else raises `Conflict`."""
        metadata = rules.route["metadata"]
        held = [{"op": "test", "path": f"/metadata/{key}", "value": metadata[key]} for key in ("uid", "generation")]
        try:
            await self._api.patch(self._options.kind, self._rollout.namespace, metadata["name"], [*held, *steps])
        except Refused as refusal:  # a test that fails has the same status as a rule that is not valid
            found, _ = await self._find()
            if found is not None and version_of(found) == rules.version:
                raise
            raise Conflict(f"{self._where} changed since it was read") from refusal

    async def _look(self) -> SlotRules:
        return await self._rules((await self._find())[0])

    async def _find(self) -> tuple[Object | None, str]:
        """The route, read live, and the resourceVersion at which that was so."""
        by_name = f"metadata.name={self._options.route}"
        found, version = await self._api.list(self._options.kind, self._rollout.namespace, fields=by_name)
        return (found[0] if found else None), version

    async def _rules(self, route: Object | None) -> SlotRules:
        """What a route shows. Raises `PermanentBackendError` when it cannot be this layer."""
        if route is None:
            raise Missing(f"{self._where} does not exist: create it, and the layer goes on")
        if wrong := problems(route, self._rollout, self._options, await self._service_profiles(route)):
            what = "; ".join(str(evolve(one, remedy="")) for one in wrong)
            raise PermanentBackendError(f"{self._where}: {what}", remedy="; ".join({one.remedy: 1 for one in wrong}))
        return SlotRules.of(route, self._options, await self._backends.read())

    async def _service_profiles(self, route: Object) -> list[Object]:
        """Linkerd's, where the route is for the requests within a mesh."""
        if any(one.get("kind") == "Service" for one in route["spec"].get("parentRefs") or ()):
            with suppress(NotInstalled):
                return (await self._api.list(SERVICE_PROFILE, self._rollout.namespace))[0]
        return []

    @property
    def _where(self) -> str:
        return f"{self._options.kind.name} {self._rollout.namespace}/{self._options.route}"
