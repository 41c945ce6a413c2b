"""The `kong` router, for Kong with a database outside Kubernetes. It switches traffic through the Admin API.

Each running revision has a Kong upstream that is named after it and lists its replicas. Clients reach the active or
preview Kong service through its routes, and the service's `host` names an upstream. A switch changes only that `host`,
not the routes, plugins or other settings.
See docs/reference/routers/experimental.md for the required Kong configuration.

Kong has no conditional writes, so the router builds a lock from the fact that Kong rejects duplicate names:

1. A writer creates a key set (a Kong object, used here only for its name) named after the service's current version.
   Only one writer can succeed.
2. It checks that the version is unchanged, and updates the service with a new random version in the service's tags.
3. It deletes the key set.

The lock is reliable as long as writers stay alive. A key set left by a crashed writer expires after `CLAIM_S` seconds.
"""

from __future__ import annotations

import asyncio
import hashlib
import uuid
from collections.abc import AsyncGenerator, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any, Final
from urllib.parse import quote

from attrs import frozen

from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.gateways.kong.admin import KongAdmin
from bluegreen.backends.gateways.kong.services import Bystanders, KongService
from bluegreen.backends.gateways.kong.upstreams import KongUpstream, KongUpstreams
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.options import SETTLE_SECONDS, OptionReader, matching

CLAIM_S: Final = 60
"""Time after which another writer's lock is treated as abandoned, in seconds."""
SETTLE_S: Final = 12.0
"""Default settle time, in seconds. Other nodes poll the database every 5 s (`db_update_frequency`), and their workers
update within another 5 s (`worker_state_update_frequency`)."""
_NAME: Final = r"[A-Za-z0-9._~-]{1,100}"


@frozen
class _KongState:
    """The router's Kong services, and each revision's upstream."""

    services: Mapping[Slot, KongService]
    upstreams: Mapping[RevisionId, KongUpstream]

    def revision(self, slot: Slot) -> RevisionId | None:
        """Return the revision whose upstream the active or preview service names, if any."""
        host = self.services[slot].host
        return next((revision for revision, upstream in self.upstreams.items() if upstream.name == host), None)


class Kong:
    """A router for one Kong installation.

    Options: `admin` is the URL of the Admin API. `service` and `previewService` are the Kong services for live traffic
    and for the preview. `token` refers to a Secret, whose value is sent in the header `tokenHeader`.
    """

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        url = api_url(options, "admin", "the URL of Kong's Admin API")
        service_name = matching(_NAME, "the name of a service in Kong")
        self._services: dict[Slot, str] = {Slot.ACTIVE: options.required("service", service_name)}
        if preview := options.optional("previewService", service_name, ""):
            self._services[Slot.PREVIEW] = preview
            if preview == self._services[Slot.ACTIVE]:
                remedy = "name another Kong service, or remove previewService"
                options.wrong("must differ from service", remedy, "previewService")
        token = options.secret_ref("token")
        header_name = matching(r"[A-Za-z0-9-]{1,100}", "a header name", "for example, tokenHeader: Kong-Admin-Token")
        token_header = options.optional("tokenHeader", header_name, "Kong-Admin-Token")
        self._settle_s = options.optional("settleSeconds", SETTLE_SECONDS, SETTLE_S)
        options.finish()
        self.name = layer.name
        self._admin = KongAdmin(url, layer.secrets, token, token_header)
        self._upstreams = KongUpstreams(self._admin, layer, self._services[Slot.ACTIVE])
        self._sibling_services = {
            str(router.options.get(option))
            for router in layer.rollout.policy.routers
            for option in ("service", "previewService")
            if router.kind == "kong" and router.options.get("admin") == layer.options["admin"]
        }
        """The services in this Kong that the rollout's routers switch."""
        self._locked_since_s: dict[str, float] = {}
        """When each lock held by another writer was first seen, on the event loop's clock."""

    async def close(self) -> None:
        """Close the connections to Kong."""
        await self._admin.close()

    async def observe(self) -> RouterState:
        state = await self._read_state()
        preview = state.services.get(Slot.PREVIEW)
        stragglers = await self._stragglers(state)
        disabled = [slot for slot in state.services if self._is_disabled_by_user(state, slot)]
        notes = [f"Kong's service {state.services[slot].name} is disabled" for slot in disabled]
        warning = "; ".join(stragglers + notes)
        return RouterState(
            active=self._shown(state, Slot.ACTIVE),
            version=state.services[Slot.ACTIVE].version,
            preview=self._shown(state, Slot.PREVIEW) if preview else None,
            preview_version=preview.version if preview else None,
            converged=not stragglers,
            prepared=frozenset(
                Target(revision, tuple(sorted(upstream.targets))) for revision, upstream in state.upstreams.items()
            ),
            note=warning,
            _warning=warning,
            preview_followed=False if Slot.PREVIEW in disabled else None,
            settle_s=self._settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        state = await self._read_state()
        desired = {target.revision: target.addresses for target in targets}
        await self._upstreams.adopt(state.upstreams.values())
        shown = {state.revision(slot) for slot in state.services}
        for revision, upstream in state.upstreams.items():
            if revision in desired:
                await self._upstreams.set_targets(upstream, desired[revision])
            elif revision not in shown:
                await self._upstreams.delete(upstream)
        if not (missing := desired.keys() - state.upstreams.keys()):
            return
        settings = await self._live_settings(state)
        new = missing
        if state.services[Slot.ACTIVE].token:  # a rollback may need a revision that an earlier version prepared
            new = missing - set(await self._upstreams.earlier_revisions())
        for revision in sorted(missing - new):
            await self._upstreams.set_targets(await self._upstreams.create(revision, settings), desired[revision])
        if new:
            await self._require_safe_release(state, settings)
        for revision in sorted(new):
            await self._upstreams.set_targets(await self._upstreams.create(revision, settings), desired[revision])

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if slot not in self._services:
            raise PermanentBackendError(f"router {self.name} has no preview route", remedy="set previewService: NAME")
        name = self._services[slot]
        state = await self._read_state()
        if not isinstance(revision, Nothing) and revision not in state.upstreams:
            raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
        _require_version(state.services[slot], if_version)
        await self._upstreams.adopt(state.upstreams.values())
        if isinstance(revision, Nothing):
            # Kong ignores the routes of a disabled service, so its requests could match the live route.
            await self._upstreams.create_empty()
            changes: dict[str, Any] = {"host": self._upstreams.empty_name}
        else:
            changes = {"host": state.upstreams[revision].name}
            await self._catch_up(state, revision)
        async with self._claimed(name, if_version):
            service = await KongService.read(self._admin, name)
            _require_version(service, if_version)
            if slot is Slot.PREVIEW and service.disabled_by_earlier_version:
                changes["enabled"] = True
            changes["tags"] = service.tags_with_new_token()
            await self._admin.request("PATCH", f"/services/{quote(name)}", changes)

    @asynccontextmanager
    async def _claimed(self, service: str, version: str) -> AsyncGenerator[None]:
        """Hold a lock in Kong, so that only one writer can update the service from its current `version`.

        `version` is the concurrency token in the service's tags. Raises `Conflict` if another writer holds the lock.
        """
        claim = "bluegreen-" + hashlib.sha256(f"{service} {version}".encode()).hexdigest()[:32]
        claim_id = str(uuid.uuid4())
        now_s = asyncio.get_running_loop().time()
        try:
            await self._admin.request(
                "POST", "/key-sets", {"id": claim_id, "name": claim, "tags": [self._upstreams.tag]}
            )
            self._locked_since_s.clear()
            yield
        except Conflict:
            if now_s - self._locked_since_s.setdefault(claim, now_s) > CLAIM_S:
                await self._admin.request("DELETE", f"/key-sets/{claim}")
            raise
        finally:  # even if it is unknown whether the key set was created
            with suppress(BackendError):
                await asyncio.shield(self._admin.request("DELETE", f"/key-sets/{claim_id}"))

    async def _read_state(self) -> _KongState:
        await self._admin.require_support()
        services = await asyncio.gather(*(KongService.read(self._admin, name) for name in self._services.values()))
        upstreams = await self._upstreams.read(services)
        if not upstreams:
            for service in services:
                service.require_no_ingress_controller()
        return _KongState(dict(zip(self._services, services, strict=True)), upstreams)

    def _shown(self, state: _KongState, slot: Slot) -> Shown:
        service = state.services[slot]
        if service.host == self._upstreams.empty_name or (slot is Slot.PREVIEW and service.disabled_by_earlier_version):
            return NOTHING
        return state.revision(slot) or Foreign(f"host {service.host}")

    def _is_disabled_by_user(self, state: _KongState, slot: Slot) -> bool:
        service = state.services[slot]
        return not service.enabled and not (slot is Slot.PREVIEW and service.disabled_by_earlier_version)

    async def _live_settings(self, state: _KongState) -> dict[str, Any]:
        """Return the upstream settings with which Kong handles live requests."""
        live = state.services[Slot.ACTIVE]
        if (revision := state.revision(Slot.ACTIVE)) is not None:
            return state.upstreams[revision].settings
        if live.token and state.upstreams:  # the service was redirected, for example to a maintenance page
            return max(state.upstreams.values(), key=lambda upstream: upstream.created_at).settings
        return await self._upstreams.settings_like(live.host)

    async def _catch_up(self, state: _KongState, revision: RevisionId) -> None:
        """Copy the live settings to a revision's upstream, because they may have changed since it was created."""
        if state.revision(Slot.ACTIVE) is None and state.services[Slot.ACTIVE].token:
            return
        with suppress(PermanentBackendError):  # a setting that Kong rejects must not block a rollback
            await self._upstreams.update_settings(state.upstreams[revision], await self._live_settings(state))

    async def _stragglers(self, state: _KongState) -> list[str]:
        """Describe the services and plugins that still send requests to a revision older than the active one.

        Newer revisions do not count, because a rollback must converge.
        """
        if (active := state.revision(Slot.ACTIVE)) is None:
            return []
        created_at = state.upstreams[active].created_at
        older = {revision: old.name for revision, old in state.upstreams.items() if old.created_at < created_at}
        if not older:
            return []
        bystanders = await Bystanders.read(self._admin, self._services.values())
        return [
            f"Kong's {bystander} still sends requests to revision {revision}"
            for revision, name in sorted(older.items())
            for bystander in bystanders.sending_to(name)
        ]

    async def _require_safe_release(self, state: _KongState, settings: Mapping[str, Any]) -> None:
        """Raise `PermanentBackendError` unless a switch moves all traffic and changes nothing else about it."""
        for slot, service in state.services.items():
            service.require_no_ingress_controller()
            if self._is_disabled_by_user(state, slot):
                message = f"Kong's service {service.name} is disabled, so its requests would not reach a new revision"
                raise PermanentBackendError(message, remedy="enable the service")
        live = state.services[Slot.ACTIVE]
        bystanders = await Bystanders.read(self._admin, {*self._services.values(), *self._sibling_services})
        ports: dict[str, int | None] = {upstream.name: None for upstream in state.upstreams.values()}
        if live.host not in ports:
            ports[live.host] = None if await self._upstreams.find(live.host) else live.port
        for host, port in ports.items():
            if names := bystanders.sending_to(host, port):
                raise PermanentBackendError(
                    f"Kong's {names[0]} also sends requests to {host}, and a switch would not move them",
                    remedy=f"route those requests through the service {live.name}, or send them to another host; "
                    "a second service can also get its own kong router",
                )
        if Slot.PREVIEW in state.services and not state.services[Slot.PREVIEW].token:
            await self._require_same_identity(state.services[Slot.PREVIEW], live, settings)

    async def _require_same_identity(
        self, preview: KongService, live: KongService, settings: Mapping[str, Any]
    ) -> None:
        """Raise `PermanentBackendError` if the live `settings` would change what preview requests present to replicas.

        Both services share each revision's upstream.
        """
        own = await self._upstreams.settings_like(preview.host)
        routes = await self._admin.list_all(f"/services/{quote(preview.name)}/routes")
        fields = ["client_certificate"]
        if not all(route["preserve_host"] for route in routes):
            fields.append("host_header")
        for field in fields:
            if own.get(field) not in (None, settings.get(field)):
                raise PermanentBackendError(
                    f"Kong's service {preview.name} would lose the {field} of {preview.host}, "
                    f"because it will share an upstream with the service {live.name}",
                    remedy=f"set the host of {preview.name} to {live.host}",
                )


def _require_version(service: KongService, version: str) -> None:
    if service.version != version:
        raise Conflict(f"Kong's service {service.name} changed since it was read")
