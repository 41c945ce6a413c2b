"""Kong with a database, outside a cluster, switched by its Admin API.

    clients -> routes -> the service of a slot -> its `host`, an upstream -> the replicas of one revision

An upstream for each revision that runs is named after it, and a switch changes the service's `host`. The routes, their
plugins and everything else of the service stay as they are. What Kong must have is in docs/gateways.md.

Kong has no condition on a write, and something as good for as long as its writers live: names are unique. Each write
puts a new word into the service's tags, its version. Whoever wants to replace a version first makes a key set that is
named after it, which one writer alone can, sees that the version still holds, writes, and deletes the key set. One that
a dead writer has left counts for `CLAIM_S`.
"""

from __future__ import annotations

import asyncio
import hashlib
import secrets
import uuid
from collections.abc import AsyncGenerator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any, Final, NoReturn
from urllib.parse import quote

from attrs import frozen

from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url, read_secret
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.http_client import ServerResponse
from bluegreen.ports.options import SETTLE_SECONDS, OptionReader, matching

ANSWER_S: Final = 4.0
CLAIM_S: Final = 60
SETTLE_S: Final = 12.0
"""Other nodes ask the database every 5 seconds (`db_update_frequency`), and their workers follow within 5 more
(`worker_state_update_frequency`)."""
_TAG: Final = "bluegreen-version-"
_NAME: Final = r"[A-Za-z0-9._~-]{1,100}"


class Kong:
    """One Kong. Its options: `admin`, the address of its Admin API; `service` and `previewService`, which are the
    slots; `token`, a Secret, and `tokenHeader`, in which it is sent."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        self._api = JsonApi(api_url(options, "admin", "the URL of Kong's Admin API"), "Kong", ANSWER_S)
        service_name = matching(_NAME, "the name of a service in Kong")
        self._services: dict[Slot, str] = {Slot.ACTIVE: options.required("service", service_name)}
        if preview := options.optional("previewService", service_name, ""):
            self._services[Slot.PREVIEW] = preview
            if preview == self._services[Slot.ACTIVE]:
                options.wrong("must differ from service", "name another service, or remove it", "previewService")
        self._token = options.secret_ref("token")
        self._secrets = layer.secrets
        header_name = matching(r"[A-Za-z0-9-]{1,100}", "a header name", "for example, tokenHeader: Kong-Admin-Token")
        self._header = options.optional("tokenHeader", header_name, "Kong-Admin-Token")
        self._settle_s = options.optional("settleSeconds", SETTLE_SECONDS, SETTLE_S)
        options.finish()
        self.name = layer.name
        self._mark = f"bluegreen-{layer.rollout.namespace}-{layer.rollout.name}-{layer.name}"
        self._checked = False
        self._refused_s: dict[str, float] = {}
        """Since when a version was seen to be somebody else's to replace."""

    async def close(self) -> None:
        """Closes the connections to Kong."""
        await self._api.close()

    async def observe(self) -> RouterState:
        services, upstreams = await self._look()
        active = services[Slot.ACTIVE]
        return RouterState(
            active=self._shown(active, upstreams),
            version=active.version,
            preview=self._shown(services[Slot.PREVIEW], upstreams) if Slot.PREVIEW in services else None,
            preview_version=services[Slot.PREVIEW].version if Slot.PREVIEW in services else None,
            prepared=frozenset(Target(one, addresses) for one, addresses in upstreams.items()),
            settle_s=self._settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        services, before = await self._look()
        shown = {self._shown(one, before) for one in services.values()}
        for target in targets:
            await self._fill(target, before.get(target.revision))
        for revision in before.keys() - shown - {one.revision for one in targets}:
            await self._ask("DELETE", f"/upstreams/{self._upstream(revision)}")

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if slot not in self._services:
            raise PermanentBackendError(f"layer {self.name} has no preview", remedy="write previewService: NAME")
        changes: dict[str, Any] = {"enabled": not isinstance(revision, Nothing)}
        if not isinstance(revision, Nothing):
            changes["host"] = self._upstream(revision)
            if (await self._ask("GET", f"/upstreams/{changes['host']}", missing=True)) is None:
                raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
        name = self._services[slot]
        async with self._claimed(name, if_version):
            found = await self._service(slot)
            if found.version != if_version:
                raise Conflict(f"Kong's service {name} changed since it was read")
            tags = [*found.tags, _TAG + secrets.token_hex(8)]
            await self._ask("PATCH", f"/services/{quote(name)}", {**changes, "tags": tags})

    @asynccontextmanager
    async def _claimed(self, service: str, version: str) -> AsyncGenerator[None]:
        """Nobody else replaces this version of a service meanwhile."""
        claim = "bluegreen-" + hashlib.sha256(f"{service} {version}".encode()).hexdigest()[:32]
        mine = str(uuid.uuid4())
        now_s = asyncio.get_running_loop().time()
        try:
            await self._ask("POST", "/key-sets", {"id": mine, "name": claim, "tags": [self._mark]})
            self._refused_s.clear()
            yield
        except Conflict:
            if now_s - self._refused_s.setdefault(claim, now_s) > CLAIM_S:
                await self._ask("DELETE", f"/key-sets/{claim}")
            raise
        finally:  # also when nobody knows whether it was made
            with suppress(BackendError):
                await asyncio.shield(self._ask("DELETE", f"/key-sets/{mine}"))

    async def _look(self) -> tuple[dict[Slot, _Service], dict[RevisionId, tuple[str, ...]]]:
        """The services of the slots, and the upstreams of this rollout: their revisions and addresses."""
        if not self._checked:
            about = await self._ask("GET", "/")
            if about.get("configuration", {}).get("database") == "off":
                remedy = "give it a database; or change its declarative file, with a `webhook` router"
                raise PermanentBackendError("this Kong has no database: its Admin API changes nothing", remedy=remedy)
            self._checked = True
        services, upstreams = await asyncio.gather(
            asyncio.gather(*map(self._service, self._services)),
            self._listed("/upstreams", f"tags={quote(self._mark)}"),
        )
        targets = await asyncio.gather(*(self._listed(f"/upstreams/{one['id']}/targets") for one in upstreams))
        revisions = (RevisionId(one["name"].removeprefix(f"{self._mark}-")) for one in upstreams)
        addresses = (tuple(sorted(one["target"] for one in each)) for each in targets)
        return dict(zip(self._services, services, strict=True)), dict(zip(revisions, addresses, strict=True))

    async def _fill(self, target: Target, before: Sequence[str] | None) -> None:
        """The revision's upstream has its replicas, and no others. New ones come first."""
        upstream = f"/upstreams/{self._upstream(target.revision)}"
        if before is None:
            await self._ask("PUT", upstream, {"tags": [self._mark]})
        for address in sorted(set(target.addresses) - set(before or ())):
            await self._ask("PUT", f"{upstream}/targets/{quote(address)}", {"target": address, "weight": 100})
        for address in sorted(set(before or ()) - set(target.addresses)):
            await self._ask("DELETE", f"{upstream}/targets/{quote(address)}")

    def _upstream(self, revision: RevisionId) -> str:
        return f"{self._mark}-{revision}"

    def _shown(self, service: _Service, upstreams: Collection[RevisionId]) -> Shown:
        if not service.enabled:
            return NOTHING
        found = (one for one in upstreams if self._upstream(one) == service.host)
        return next(found, Foreign(f"host {service.host}"))

    async def _service(self, slot: Slot) -> _Service:
        name = self._services[slot]
        found = await self._ask("GET", f"/services/{quote(name)}", missing=True)
        if found is None:
            raise PermanentBackendError(f"Kong has no service {name}", remedy="make it, with a route that leads to it")
        tags = found.get("tags") or []
        if "managed-by-ingress-controller" in tags:
            remedy = "use the layer gatewayApi: what is written here would be taken back"
            raise PermanentBackendError(f"Kong's service {name} is its Ingress Controller's", remedy=remedy)
        mine = [one.removeprefix(_TAG) for one in tags if one.startswith(_TAG)]
        version = f"{''.join(mine)}.{found.get('updated_at')}.{found['host']}.{found.get('enabled', True)}"
        others = tuple(one for one in tags if not one.startswith(_TAG))
        return _Service(found["host"], found.get("enabled", True), others, version)

    async def _listed(self, path: str, query: str = "") -> list[Mapping[str, Any]]:
        found = list[Mapping[str, Any]]()
        offset = ""
        while True:
            page = await self._ask("GET", f"{path}?size=1000&{query}{offset}")
            found += page["data"]
            if not page.get("offset"):
                return found
            offset = f"&offset={quote(page['offset'])}"

    async def _ask(self, method: str, path: str, body: object = None, *, missing: bool = False) -> Any:
        """What Kong answers; None for what is not there, where it may be `missing`."""
        headers = dict[str, str]()
        token = ""
        if self._token is not None:
            token = await read_secret(self._secrets, self._token, "the token for Kong's Admin API")
            headers[self._header] = token
        response = await self._api.request(method, path, body, headers=headers)
        if response.status == 404 and (missing or method == "DELETE"):
            return None
        document = response.json_or_none()
        if not response.ok or (document is None and method != "DELETE"):
            self._raise_for(response, token)
        return document

    def _raise_for(self, response: ServerResponse, token: str) -> NoReturn:
        message = f"{response.place} returned HTTP {response.status}"
        if response.status == 409:  # another writer has taken the name
            raise Conflict(f"{message}: another process is writing")
        if response.status in (401, 403):
            raise PermanentBackendError(message, remedy="set token to a Secret that holds a valid Admin API token")
        if 400 <= response.status < 500 and response.status not in (404, 408, 429):
            document = response.json_or_none()
            detail = safe_excerpt(document.get("message") if isinstance(document, dict) else "", token)
            raise PermanentBackendError(
                f"{message}: {detail}", remedy="correct the router's options, or the service in Kong"
            )
        raise BackendError(message, retry_after_s=response.retry_after_s)


@frozen
class _Service:
    """A service as it was found. `tags` are those of others."""

    host: str
    enabled: bool
    tags: tuple[str, ...]
    version: str
