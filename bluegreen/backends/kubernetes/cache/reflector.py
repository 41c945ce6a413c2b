"""The reflector: keeps a store in sync with one kind of object by listing and watching, and recovers from failures."""

from __future__ import annotations

import asyncio
import logging
import random
from contextlib import aclosing
from typing import Final, Protocol, TypeVar

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotInstalled
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.errors import BackendError

FIRST_PAUSE_S = 0.1
LAST_PAUSE_S = 10.0
"""The first and the longest backoff between two watches, in seconds. It doubles after each short-lived watch."""
REFUSED_PAUSE_S: Final = 30.0
"""Seconds to wait after an error that usually needs an operator, such as a missing permission."""
HEALTHY_WATCH_S: Final = 5.0
"""A watch that lasts this many seconds resets the backoff."""
RELIST_S: Final = 1800.0
"""Seconds between full lists, which repair anything that a watch has missed."""

T = TypeVar("T")
log = logging.getLogger("bluegreen")


class ReflectorStore(Protocol[T]):
    """The store that a reflector keeps in sync with the cluster."""

    def kept(self, obj: Object, /) -> T:
        """Convert a Kubernetes object to the form in which this store keeps it. The method may modify `obj`."""
        ...

    def listed(self, items: list[T], version: str, /) -> None:
        """Replace the store's content with a complete list of objects. Any object not in the list has been deleted."""
        ...

    def changed(self, event_type: str, item: T, version: str, /) -> None:
        """Apply an `ADDED`, `MODIFIED` or `DELETED` event."""
        ...

    def passed(self, version: str) -> None:
        """Record a watch `BOOKMARK` event, which confirms that the store is up to date as of this resourceVersion."""
        ...

    def failed(self, error: BackendError) -> None:
        """Record that the kind cannot be watched, because RBAC forbids it or its CRD is not installed.

        If that is fixed later, the reflector calls `listed` with the objects.
        """
        ...


async def reflect(api: Api, kind: Kind, namespace: str, store: ReflectorStore[T], *, labels: str = "") -> None:
    """List and watch until cancelled.

    Everything is listed again after a failed watch, and every half hour, so that no missed event is lost for good.
    """
    loop = asyncio.get_running_loop()
    failures = 0
    version = ""
    listed_at = 0.0
    refused = False
    while True:
        began = loop.time()
        try:
            if not version or began - listed_at > RELIST_S:
                items, version = await api.list(kind, namespace, labels=labels, keep=store.kept)
                listed_at = loop.time()
                refused = False
                store.listed(items, version)
            async with aclosing(api.watch(kind, namespace, version, labels=labels)) as events:
                async for event_type, obj in events:
                    version = str(obj["metadata"]["resourceVersion"])
                    if event_type == "BOOKMARK":
                        store.passed(version)
                    else:
                        store.changed(event_type, store.kept(obj), version)
        except Exception as error:  # after any error, list again: the store must not fall behind unnoticed
            version = ""
            refused = _report_failure(kind, error, store, again=refused)
        failures = 0 if loop.time() - began > HEALTHY_WATCH_S else failures + 1
        pause_s = REFUSED_PAUSE_S if refused else min(FIRST_PAUSE_S * 2 ** min(failures, 10), LAST_PAUSE_S)
        await asyncio.sleep(pause_s * random.uniform(0.5, 1))


def _report_failure(kind: Kind, error: Exception, store: ReflectorStore[T], *, again: bool) -> bool:
    """Handle a failed watch. Return True if the kind is unavailable, meaning forbidden by RBAC or not installed.

    `again` is True if the kind was already unavailable before this failure. In that case the problem is not logged
    again, but `store` is still notified. An error such as a timeout does not show whether the kind is available, so the
    result is then `again`.
    """
    if not isinstance(error, BackendError):
        log.error("the watch on %s failed and will be restarted", kind.plural, exc_info=error)
        return again
    if not error.permanent and not isinstance(error, NotInstalled):
        return again
    if isinstance(error, NotInstalled) and not again:
        log.info("the CRD %s.%s is not installed; its objects will be watched once it is", kind.plural, kind.group)
    elif not again:
        log.warning("cannot watch %s, polling instead: %s", kind.plural, error)
    store.failed(error)
    return True
