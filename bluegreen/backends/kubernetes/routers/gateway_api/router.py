"""The `gatewayApi` router, which switches the rules of an HTTPRoute or a GRPCRoute."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from contextlib import suppress
from functools import partial

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.errors import Missing, NotInstalled, Refused
from bluegreen.backends.kubernetes.client.kinds import GRPC_ROUTE, HTTP_ROUTE, SERVICE_PROFILE, Kind, Object
from bluegreen.backends.kubernetes.routers.gateway_api.acceptance import acceptance_problem
from bluegreen.backends.kubernetes.routers.gateway_api.backends import backends_of
from bluegreen.backends.kubernetes.routers.gateway_api.features import PERCENT_DROPPED, mirror_problems
from bluegreen.backends.kubernetes.routers.gateway_api.options import read
from bluegreen.backends.kubernetes.routers.gateway_api.rules import SlotRules, services_named, version_of
from bluegreen.backends.kubernetes.routers.gateway_api.validation import other_route_problems, problems
from bluegreen.backends.kubernetes.routers.marks import WITHOUT_CONTROLLER, Marker
from bluegreen.backends.kubernetes.routers.release_guard import ReleaseGuard
from bluegreen.backends.kubernetes.routers.service_settings import POLICY_KINDS, list_if_allowed, policy_problems
from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, Problem
from bluegreen.io.first_of import first_of


class GatewayApiRouter:
    """A router that switches an HTTPRoute or a GRPCRoute. The constructor raises `SpecError` for invalid options.

    The router reports a switch as complete once every parent Gateway has accepted the route, but traffic moves somewhat
    later. If a probe is configured, the release uses it to detect that traffic has moved. Otherwise the release waits
    `settleSeconds`. The router cannot see requests in flight.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api, caches: Informers, layer: RouterContext, marker: Marker = WITHOUT_CONTROLLER) -> None:
        self._options = read(layer)
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._rollout = layer.rollout
        self._backends = backends_of(api, layer.rollout, self._options, marker)
        self._guard = ReleaseGuard(api, layer.rollout, self._where)
        self._addresses: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastObserved("0")
        self._last_rules: SlotRules | None = None
        self._settled_at = 0.0

    async def observe(self) -> RouterState:
        route, seen = await self._find()
        self._seen.observe(seen)
        rules = self._last_rules = await self._rules(route)
        active = rules.shown(Slot.ACTIVE)
        problem = await self._acceptance_problem(rules)
        if isinstance(active, str) and active not in rules.backends.revisions:
            problem = f"revision {active} is unreachable until its Service is recreated"
        kinds = (self._options.kind,)
        errors, is_incomplete = await self._guard.observe(
            active, rules.backends.revisions, lambda with_others: self._problems(rules, kinds if with_others else ())
        )
        warning = self._guard.note(errors)
        return RouterState(
            active=active,
            version=rules.version,
            preview=rules.shown(Slot.PREVIEW) if self._options.has_preview else None,
            converged=not (problem or is_incomplete),
            prepared=frozenset(Target(revision, self._addresses.get(revision, ())) for revision in rules.prepared()),
            note="; ".join(filter(None, (problem, warning))),
            _warning=warning,
            preview_followed=False if problem and self._options.has_preview else None,
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        rules = await self._read()
        now = asyncio.get_running_loop().time
        # Routes use the revision's name. The addresses are kept only so that `observe` can report the same targets.
        self._addresses.update((target.revision, target.addresses) for target in targets)
        known = rules.listed() or (rules.backends.revisions & await self._guard.rollback_targets())
        admitted, refusal = await self._guard.admit(targets, known, partial(self._release_problems, rules))
        shown = {RevisionId(revision) for revision in map(rules.shown, Slot) if isinstance(revision, str)}
        wanted = {target.revision for target in admitted} | shown
        if not rules.is_settled(wanted):
            rules = await self._set_backends(rules, wanted, more=False)
            await self._backends.ensure(wanted, services_named(rules.route, live=bool(self._options.pools)))
            await self._set_backends(await self._read(), wanted, more=True)
        # A gateway that learns of a Service only at the switch may briefly return 503.
        await asyncio.sleep(self._settled_at - now())
        if refusal:
            raise refusal

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        rules = self._last_rules
        empty = isinstance(revision, Nothing)
        if rules is None or rules.version != if_version or not (empty or revision in rules.prepared()):
            rules = await self._read()
        if rules.version != if_version:
            raise Conflict(f"{self._where} changed since it was read")
        if empty and rules.preview and not rules.backends.service_of(revision):
            raise BackendError(
                f"router {self.name} cannot disconnect the preview route: "
                "the placeholder Service without pods, which the route should point to, is missing"
            )
        if not empty and revision not in rules.prepared():
            raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
        if slot is Slot.PREVIEW and not (rules.preview or self._options.mirror_percent):
            raise BackendError(f"{self._where} has none of the rules in the router's `previewRules`: restore them")
        if not self._options.mirror_percent:
            await self._patch(rules, rules.pointed(slot, revision))
        elif slot is Slot.PREVIEW and not empty and revision != rules.shown(Slot.ACTIVE):
            await self._start_mirroring(rules, revision)
        else:  # a switch of live traffic never starts a mirror, so it does not depend on the gateway's support for one
            is_mirroring = rules.mirror_percents() == {self._options.mirror_percent}
            await self._patch(rules, rules.pointed(slot, revision, can_mirror=is_mirroring))

    async def _start_mirroring(self, rules: SlotRules, revision: RevisionId | Nothing) -> None:
        """Point the preview at a revision, and mirror to it. If that is unsafe, remove the mirror filter and raise."""
        if not (errors := await mirror_problems(self._api, rules.route, self._options)):
            await self._patch(rules, rules.pointed(Slot.PREVIEW, revision, can_mirror=True))
            rules = await self._read()
            if rules.mirror_percents() <= {self._options.mirror_percent}:
                return
            errors = [PERCENT_DROPPED]
        if rules.mirror_percents():
            await self._patch(rules, rules.pointed(Slot.PREVIEW, revision))
        raise self._guard.refusal(errors)

    async def changed(self) -> None:
        kind = self._options.kind
        name = self._options.route
        seen = self._seen.wait()
        await first_of(
            self._caches.newer(kind, self._rollout.namespace, seen, name=name),
            self._backends.changed(self._caches, seen),
        )

    async def _set_backends(self, rules: SlotRules, revisions: Collection[RevisionId], *, more: bool) -> SlotRules:
        """Patch the route so that it no longer lists unused backends, and return its updated rules.

        A `backendRef` is removed if it gets no requests and its revision is not in `revisions`. If `more` is True, each
        revision in `revisions` that has no `backendRef` also gets one, with weight 0.
        """
        if not (steps := rules.naming(revisions, more=more)):
            return rules
        if more:
            self._settled_at = asyncio.get_running_loop().time() + self._options.settle_s
        await self._patch(rules, steps)
        return await self._read()

    async def _patch(self, rules: SlotRules, steps: Collection[Object]) -> None:
        """Patch the route. Raises `Conflict` if its spec has changed since it was read."""
        metadata = rules.route["metadata"]
        preconditions = [
            {"op": "test", "path": f"/metadata/{key}", "value": metadata[key]} for key in ("uid", "generation")
        ]
        try:
            await self._api.patch(
                self._options.kind, self._rollout.namespace, metadata["name"], [*preconditions, *steps]
            )
        except Refused as refusal:  # a failed `test` operation has the same status as an invalid rule
            route, _ = await self._find()
            if route is not None and version_of(route) == rules.version:
                raise
            raise Conflict(f"{self._where} changed since it was read") from refusal

    async def _read(self) -> SlotRules:
        return await self._rules((await self._find())[0])

    async def _find(self) -> tuple[Object | None, str]:
        """Fetch the HTTPRoute or GRPCRoute. Return it (None if it does not exist) and the read's resourceVersion."""
        by_name = f"metadata.name={self._options.route}"
        routes, version = await self._api.list(self._options.kind, self._rollout.namespace, fields=by_name)
        return (routes[0] if routes else None), version

    async def _rules(self, route: Object | None) -> SlotRules:
        """Return the rules of the HTTPRoute or GRPCRoute, grouped into active and preview rules.

        Raises `PermanentBackendError` if the route does not exist or has no rule to switch. Other problems raise it
        only until the first revision has a Service, because they must not prevent a rollback.
        """
        if route is None:
            raise Missing(f"{self._where} does not exist: create it, and the release continues")
        rules = SlotRules.of(route, self._options, await self._backends.read(services_named(route)))
        can_roll_back = rules.active and (rules.backends.revisions or rules.listed())
        if not can_roll_back and (errors := await self._problems(rules)):
            raise self._guard.refusal(errors)
        return rules

    async def _problems(self, rules: SlotRules, kinds: Collection[Kind] = ()) -> list[Problem]:
        """Return the problems of the route, and of the namespace's other routes of these kinds."""
        profiles = await self._service_profiles(rules.route)
        errors = problems(rules.route, self._rollout, self._options, profiles, rules.backends)
        for kind in kinds:
            routes = await list_if_allowed(self._api, kind, self._rollout.namespace)
            errors += other_route_problems(kind, routes, self._rollout, self._options, rules.backends)
        return errors

    async def _release_problems(self, rules: SlotRules) -> list[Problem]:
        """Return every reason to refuse a new revision."""
        options = self._options
        remedy = "apply the policy to every Service in the router's `pools` option"
        remedy = remedy if options.pools else f"use `pools` instead of `rootService`, and {remedy}"
        return [
            *await self._problems(rules, (HTTP_ROUTE, GRPC_ROUTE)),
            *await mirror_problems(self._api, rules.route, options),
            *await policy_problems(
                self._api,
                self._rollout.namespace,
                POLICY_KINDS,
                root=options.root_service,
                pools=options.pools,
                remedy=remedy,
            ),
        ]

    async def _acceptance_problem(self, rules: SlotRules) -> str:
        """Return why the gateways have not accepted the route. Errors in other rules do not block a rollback."""
        problem = acceptance_problem(rules.route)
        is_only_references = problem and not acceptance_problem(rules.route, needs_references=False)
        if is_only_references and rules.has_other_references():
            return "" if rules.shown(Slot.ACTIVE) in await self._guard.rollback_targets() else problem
        return problem

    async def _service_profiles(self, route: Object) -> list[Object]:
        """Return the namespace's Linkerd ServiceProfiles, or an empty list if this is not a service mesh route.

        They are needed for validation, because Linkerd ignores a route if its Service has a ServiceProfile.
        """
        if any(parent.get("kind") == "Service" for parent in route["spec"].get("parentRefs") or ()):
            with suppress(NotInstalled):
                return (await self._api.list(SERVICE_PROFILE, self._rollout.namespace))[0]
        return []

    @property
    def _where(self) -> str:
        return f"{self._options.kind.name} {self._rollout.namespace}/{self._options.route}"
