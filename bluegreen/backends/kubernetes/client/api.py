"""The client of the API server: JSON in, JSON out, every status checked, every call bounded in time."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeVar, overload

from aiohttp import ClientError, ClientResponse, ClientTimeout
from yarl import URL

from bluegreen import deprecated_names
from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.credentials import Credentials
from bluegreen.backends.kubernetes.client.errors import DisruptionBudgetExceeded, Gone, Unauthorized, error_for_status
from bluegreen.backends.kubernetes.client.flow_control import FlowControl, RateLimiter, rank_of
from bluegreen.backends.kubernetes.client.kinds import POD, Kind, Object
from bluegreen.backends.kubernetes.client.request_info import (
    JSON_PATCH,
    MERGE,
    ApiRequest,
    RequestInterceptor,
    WireRequest,
)
from bluegreen.backends.kubernetes.client.responses import (
    Response,
    error_for_exception,
    error_for_response,
    read_list,
    read_object,
    read_text,
)
from bluegreen.backends.kubernetes.client.transport import CONNECT_S, TIMEOUT_S, BorrowedTransport, Transport
from bluegreen.errors import BackendError

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient

__all__ = ["JSON_PATCH", "MERGE", "TIMEOUT_S", "Api", "RequestInterceptor", "connect"]

LOG_BYTES: Final = 256 * 1024
"""So much of a log is read at most."""
PAGE: Final = 500
"""A list is read in parts of so many objects."""
WATCH_S: Final = 300
"""The server ends a watch after so long."""
SILENCE_S: Final = 150.0
"""A watch has a bookmark every minute, or every other: one that is silent for so long is broken."""
PATIENCE_S = 2.0
TRIES = 3
"""A read waits for a server that is busy, if that wants no more time than this, and asks so many times in all."""
QPS = 0.0
BURST = 0
"""No limit of our own: the server shares its time out by itself, and `FlowControl` heeds what it says."""
WATCH_TIMEOUT: Final = ClientTimeout(sock_connect=CONNECT_S, sock_read=SILENCE_S)
if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
_Read = TypeVar("_Read")
_Kept = TypeVar("_Kept")


def keep_all(one: Object) -> Object:
    """Keeps all of an object."""
    return one


def _ignore(*_: object) -> None:
    """For answers that nobody wants to hear of."""


class Api:
    """One connection to a cluster. Every method raises a `BackendError` (see `api_errors`) when it fails."""

    on_answer: Callable[[Kind, Object], None] = staticmethod(_ignore)
    """Called with each object that a live answer shows, as it is at that moment."""
    live: ClassVar[bool] = True
    """Whether it asks the server each time."""

    @deprecated_names.parameters(minded="interceptor")
    def __init__(
        self,
        client: Transport | ApiClient,
        namespace: str = "default",
        *,
        login: Credentials | None = None,
        limit: RateLimiter | None = None,
        interceptor: RequestInterceptor | None = None,
    ) -> None:
        self._transport = client if isinstance(client, Transport) else BorrowedTransport(client)
        self.namespace = namespace
        """The namespace of the kubeconfig's context, or the pod's own."""
        self._credentials = login
        self._flow = FlowControl()
        self._limit = limit
        self._interceptor = interceptor or RequestInterceptor()

    async def get(self, kind: Kind, namespace: str, name: str, part: str = "") -> Object:
        """One object, read live."""
        return await self._object(ApiRequest("get", kind, namespace, name, part))

    @overload
    async def list(
        self, kind: Kind, namespace: str, *, labels: str = "", fields: str = ""
    ) -> tuple[list[Object], str]: ...
    @overload
    async def list(
        self, kind: Kind, namespace: str, *, labels: str = "", fields: str = "", keep: Callable[[Object], _Kept]
    ) -> tuple[list[_Kept], str]: ...
    async def list(
        self,
        kind: Kind,
        namespace: str,
        *,
        labels: str = "",
        fields: str = "",
        keep: Callable[[Object], Any] = keep_all,
    ) -> tuple[list[Any], str]:
        """All objects that match the selectors, read live, and the resourceVersion of the list.

        `keep` is applied to each as it comes, so that what it leaves out takes no memory.
        """
        query = {"labelSelector": labels, "fieldSelector": fields, "limit": str(PAGE)}

        def page(which: dict[str, str]) -> Awaitable[tuple[list[Any], Object]]:
            return self._call(ApiRequest("list", kind, namespace, query=query | which), partial(read_list, keep=keep))

        found, meta = await page({})
        while rest := meta.get("continue"):
            try:
                more, meta = await page({"continue": rest})
            except Gone:  # the rest is too old by now: all of it anew, and at once
                found.clear()
                more, meta = await page({"limit": ""})
            found += more
        if keep is keep_all:
            for one in found:
                self.on_answer(kind, one)
        return found, meta["resourceVersion"]

    async def create(self, kind: Kind, namespace: str, body: Object) -> Object:
        """A new object. Raises `AlreadyExists` when one of its name exists."""
        return await self._object(ApiRequest("create", kind, namespace, body=_typed(kind, body)))

    async def patch(self, kind: Kind, namespace: str, name: str, body: Any, *, part: str = "") -> Object:
        """Changes an object: by a merge patch, or by a JSON patch when `body` is a list.

        With `metadata.resourceVersion` in a merge patch it raises `Conflict` once the object has changed since.
        """
        return await self._object(ApiRequest("patch", kind, namespace, name, part, body=body))

    async def update(self, kind: Kind, namespace: str, name: str, body: Object, *, part: str = "") -> Object:
        """Replaces an object, or a part of it. Raises `Conflict` unless it still has the resourceVersion of `body`."""
        return await self._object(ApiRequest("update", kind, namespace, name, part, body=_typed(kind, body)))

    async def apply(self, kind: Kind, namespace: str, name: str, body: Object) -> Object:
        """Makes an object as the manifest has it, server-side: what it does not name stays as others have it."""
        return await self._object(ApiRequest("apply", kind, namespace, name, body=body))

    async def delete(
        self, kind: Kind, namespace: str, name: str, *, if_version: str = "", propagation: str = "Background"
    ) -> None:
        """Deletes an object; `if_version` makes that conditional on its resourceVersion."""
        body: dict[str, Any] = {"propagationPolicy": propagation}
        if if_version:
            body["preconditions"] = {"resourceVersion": if_version}
        await self._call(ApiRequest("delete", kind, namespace, name, body=body), read_object)

    async def evict(self, namespace: str, pod: str, uid: str) -> None:
        """Ends a pod, if it is still the one with this uid. `DisruptionBudgetExceeded`: not now."""
        named = {"metadata": {"name": pod, "namespace": namespace}, "deleteOptions": {"preconditions": {"uid": uid}}}
        body = {"apiVersion": "policy/v1", "kind": "Eviction", **named}
        await self._call(ApiRequest("create", POD, namespace, pod, "eviction", body=body), read_object)

    async def log(self, namespace: str, pod: str, *, container: str = "", lines: int | None = 20, **more: str) -> str:
        """The last lines (None: all) of what a pod's container wrote; it has to be named where there are several.

        `more` are other options of the API, as in `timestamps="true"`.
        """
        tail = {"tailLines": str(lines)} if lines is not None else {}
        query = {**tail, "container": container, "limitBytes": str(LOG_BYTES), **more}
        return await self._call(ApiRequest("get", POD, namespace, pod, "log", query=query), read_text)

    async def watch(
        self, kind: Kind, namespace: str, version: str, *, labels: str = "", fields: str = ""
    ) -> AsyncGenerator[tuple[str, Object]]:
        """What changes after this resourceVersion: (`ADDED`, `MODIFIED`, `DELETED` or `BOOKMARK`, the object).

        Ends when the server ends it, after some minutes; raises `Gone` when the version is too old to go on from, and
        `BackendError` when nothing is heard for longer than a server is silent. Close it (`contextlib.aclosing`).
        """
        selected = {"labelSelector": labels, "fieldSelector": fields}
        query = {"watch": "true", "resourceVersion": version, "allowWatchBookmarks": "true", **selected}
        request = ApiRequest("watch", kind, namespace, query={**query, "timeoutSeconds": str(WATCH_S)})
        async with self._stream(request) as reply:
            async for line in reply.content:
                event = json_text.loads(line)
                if event["type"] == "ERROR":
                    status = event["object"]
                    raise error_for_status(status.get("code", 500), "watch", request.what, status.get("message", ""))
                yield event["type"], event["object"]

    async def _object(self, request: ApiRequest) -> Object:
        one: Object = await self._call(request, read_object)
        self.on_answer(request.kind, one)
        return one

    async def _call(self, request: ApiRequest, read: Callable[[bytes], Awaitable[_Read]]) -> _Read:
        """Retries with new credentials where the old ones are refused, and reads also while the server is busy."""
        tries = TRIES
        while True:
            tries -= 1
            if self._credentials:
                await self._credentials.renew_if_due()
            turn = self._credentials.turn if self._credentials else 0
            try:
                return await self._ask(request, read)
            except Unauthorized:
                if not tries or not self._credentials or not await self._credentials.renew(turn):
                    raise
            except BackendError as busy:
                wait_s = busy.retry_after_s
                if not tries or request.verb not in ("get", "list") or wait_s is None or wait_s > PATIENCE_S:
                    raise
                await asyncio.sleep(wait_s)

    async def _ask(self, request: ApiRequest, read: Callable[[bytes], Awaitable[_Read]]) -> _Read:
        """One call, when its turn has come."""
        await self._flow.enter(rank_of(request))
        began_s = monotonic()
        try:
            if self._limit:
                await self._limit.acquire()
                began_s = monotonic()
            self._interceptor.sends(request)
            with self._translated(request):
                reply = await self._transport.call(request.as_http())
                self._interceptor.answered(request, reply.status)
                if reply.status > 299:
                    raise await self._refusal(request, reply)
                return await read(reply.body)
        except BackendError as error:
            if error.retry_after_s and not isinstance(error, DisruptionBudgetExceeded):
                self._flow.refused(error.retry_after_s)
            raise
        finally:
            self._flow.leave(monotonic() - began_s)

    @asynccontextmanager
    async def _stream(self, request: ApiRequest) -> AsyncGenerator[ClientResponse]:
        """The server's answer if it is a success, else the error for it. The connection is always released."""
        with self._translated(request):
            async with await self._transport.send(request.as_http(), WATCH_TIMEOUT) as reply:
                self._interceptor.answered(request, reply.status)
                if reply.status > 299:
                    raise await self._refusal(request, await Response.of(reply))
                try:
                    yield reply
                finally:
                    reply.close()

    @contextmanager
    def _translated(self, request: ApiRequest) -> Iterator[None]:
        try:
            yield
        except (ClientError, OSError, ValueError, LookupError) as error:
            server = URL(self._transport.server)
            raise error_for_exception(f"{request.verb} {request.what}", f"{server.host}:{server.port}", error) from None

    async def _refusal(self, request: ApiRequest, reply: Response) -> BackendError:
        """A server that has just started does not know its roles yet: until it is ready, no refusal is for good."""
        error = error_for_response(request, reply)
        if error.permanent and (await self._transport.call(WireRequest("GET", "/readyz"))).status != 200:
            return BackendError(f"{error}; but the server does not say that it is ready")
        return error


def _typed(kind: Kind, body: Object) -> Object:
    return {"apiVersion": kind.version, "kind": kind.name, **body}


@deprecated_names.parameters(minded="interceptor")
@asynccontextmanager
async def connect(
    *,
    context: str | None = None,
    kubeconfig: str | None = None,
    namespace: str | None = None,
    qps: float = QPS,
    burst: int = BURST,
    interceptor: RequestInterceptor | None = None,
) -> AsyncGenerator[Api]:
    """The cluster of a kubeconfig's context (`KUBECONFIG`, or ~/.kube/config), or the one that this runs in.

    `namespace` replaces the context's. `qps` limits how often the server is asked: so many calls a second, `burst` of
    them at once (0: twice as many); with 0 only the server does. `interceptor` hears of each call, and may refuse
    it. Raises
    `PermanentBackendError` when there is no way in, `BackendError` when the login fails.
    """
    login = Credentials(context, kubeconfig)
    transport = await login.transport()
    limit = RateLimiter(qps, burst or math.ceil(2 * qps)) if qps else None
    try:
        yield Api(transport, namespace or login.namespace, login=login, limit=limit, interceptor=interceptor)
    finally:
        await transport.close()
        for _ in range(10):  # connections over TLS take a few turns of the loop to close, however busy the machine is
            await asyncio.sleep(0.01)
