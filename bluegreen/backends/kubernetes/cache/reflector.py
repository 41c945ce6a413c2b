"""The reflector: keeps a store up to date with a kind of object, by one list and one watch, whatever fails."""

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
"""Between two watches, longer after each that did not last."""
REFUSED_PAUSE_S: Final = 30.0
"""After a refusal that mostly takes a person to change."""
LASTED_S: Final = 5.0
"""A watch that went on for so long was a good one."""
RELIST_S: Final = 1800.0
"""After so long everything is listed anew, for what a watch may have missed."""

T = TypeVar("T")
log = logging.getLogger("bluegreen")


class ReflectorStore(Protocol[T]):
    """Where a reflector puts what the cluster has of a kind."""

    def kept(self, one: Object) -> T:
        """As much of an object as is kept. It may change the object."""
        ...

    def listed(self, found: list[T], version: str) -> None:
        """All that is there in this resourceVersion; what was there before and is not among it has been deleted."""
        ...

    def changed(self, what: str, one: T, version: str) -> None:
        """One object was `ADDED`, `MODIFIED` or `DELETED`."""
        ...

    def passed(self, version: str) -> None:
        """Nothing else has happened up to this resourceVersion."""
        ...

    def failed(self, error: BackendError) -> None:
        """The kind may not be watched, or is not installed. If that ever changes, `listed` is called."""
        ...


async def reflect(api: Api, kind: Kind, namespace: str, store: ReflectorStore[T], *, labels: str = "") -> None:
    """Lists and watches for ever. After a watch that failed everything is listed anew, and also every half hour, since
    what is missed once would be missing for good."""
    loop = asyncio.get_running_loop()
    failures = 0
    version = ""
    listed_at = 0.0
    refused = False
    while True:
        began = loop.time()
        try:
            if not version or began - listed_at > RELIST_S:
                found, version = await api.list(kind, namespace, labels=labels, keep=store.kept)
                listed_at = loop.time()
                refused = False
                store.listed(found, version)
            async with aclosing(api.watch(kind, namespace, version, labels=labels)) as events:
                async for what, one in events:
                    version = str(one["metadata"]["resourceVersion"])
                    if what == "BOOKMARK":
                        store.passed(version)
                    else:
                        store.changed(what, store.kept(one), version)
        except Exception as error:  # whatever it was: the store must not stay behind unnoticed
            version = ""
            refused = _report_failure(kind, error, store, again=refused)
        failures = 0 if loop.time() - began > LASTED_S else failures + 1
        pause_s = REFUSED_PAUSE_S if refused else min(FIRST_PAUSE_S * 2 ** min(failures, 10), LAST_PAUSE_S)
        await asyncio.sleep(pause_s * random.uniform(0.5, 1))


def _report_failure(kind: Kind, error: Exception, store: ReflectorStore[T], *, again: bool) -> bool:
    """Whether a kind may not be watched, or is not installed: that is logged once, and always reported to the store."""
    if not isinstance(error, BackendError):
        log.error("watching %s failed, and begins anew", kind.plural, exc_info=error)
        return again
    if not error.permanent and not isinstance(error, NotInstalled):
        return again
    if isinstance(error, NotInstalled) and not again:
        log.info("the cluster has no %s of %s; they are watched once it has", kind.plural, kind.group)
    elif not again:
        log.warning("cannot watch %s, polling instead: %s", kind.plural, error)
    store.failed(error)
    return True
