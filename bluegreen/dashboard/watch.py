"""Follows one kind of Kubernetes object, and reports when its copy may be out of date.

The controller's reflector is not used here: it recovers from a lost connection without informing its store.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import aclosing
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, Gone, NotFound
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.dashboard.rows import error_message

RETRY_S: Final = 2.0
REFUSED_RETRY_S: Final = 30.0
"""Seconds before the next attempt if the kind is forbidden or not installed."""
_WATCH_PAUSE_S: Final = 0.2


class KindWatch[T]:
    """Keeps `convert(object)` for each object of a kind, by namespace and object name.

    It watches `namespace`, or all namespaces if that is empty. If that is forbidden, it watches `fallback` instead.
    """

    def __init__(
        self, api: Api, kind: Kind, convert: Callable[[Object], T], *, namespace: str, fallback: str, labels: str = ""
    ) -> None:
        self.kind = kind
        self.namespace = namespace
        self.items: dict[tuple[str, str], T] = {}
        self.changes = 0
        """A counter that increases whenever `items` changes."""
        self.problem = "the API server has not responded yet"
        """Why `items` may be out of date, or an empty string."""
        self.is_forbidden = False
        self.tried = asyncio.Event()
        """Set once the first list has succeeded or failed."""
        self._api = api
        self._convert = convert
        self._fallback = fallback
        self._labels = labels

    def covers(self, namespace: str) -> bool:
        """Return True if an object of that namespace that `items` lacks is known not to exist."""
        return not self.problem and not self.is_forbidden and self.namespace in ("", namespace)

    async def run(self) -> None:
        """List and watch until cancelled."""
        while True:
            pause_s = RETRY_S
            try:
                await self._follow()
            except Gone:
                pause_s = _WATCH_PAUSE_S
            except (Forbidden, NotFound) as error:
                if isinstance(error, Forbidden) and self.namespace != self._fallback:
                    self.namespace = self._fallback
                    continue
                self._replace({})
                self.is_forbidden = isinstance(error, Forbidden)
                pause_s = REFUSED_RETRY_S
            except Exception as error:
                self.problem = error_message(error)
                self.tried.set()
            await asyncio.sleep(pause_s)

    async def _follow(self) -> None:
        items, version = await self._api.list(self.kind, self.namespace, labels=self._labels, keep=self._entry)
        self._replace(dict(items))
        self.is_forbidden = False
        while True:
            async with aclosing(self._api.watch(self.kind, self.namespace, version, labels=self._labels)) as events:
                async for event_type, body in events:
                    version = body["metadata"]["resourceVersion"]
                    if event_type != "BOOKMARK":
                        self._apply(event_type, body)
            await asyncio.sleep(_WATCH_PAUSE_S)

    def _entry(self, body: Object) -> tuple[tuple[str, str], T]:
        return (body["metadata"].get("namespace", ""), body["metadata"]["name"]), self._convert(body)

    def _replace(self, items: dict[tuple[str, str], T]) -> None:
        self.items = items
        self.changes += 1
        self.problem = ""
        self.tried.set()

    def _apply(self, event_type: str, body: Object) -> None:
        key, item = self._entry(body)
        if event_type == "DELETED":
            self.items.pop(key, None)
        else:
            self.items[key] = item
        self.changes += 1
