"""A cache never leads back in time: it gives no answer that is older than one that this process has had live."""

from __future__ import annotations

import asyncio
from typing import Any, cast

import pytest

from bluegreen.backends.kubernetes.cache.informer import CacheLags, Informer, Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Object
from bluegreen.controller.runtime.cached_client import CachedClient

LABELS = f"{ROLLOUT_LABEL}=shop"


def replica_set(version: int, name: str = "shop-v1", rollout: str = "shop") -> Object:
    """One of a rollout, in this version."""
    labels = {ROLLOUT_LABEL: rollout}
    return {"metadata": {"name": name, "namespace": "default", "labels": labels, "resourceVersion": str(version)}}


class Answers(Api):
    """A connection over which nothing ever changes."""

    def __init__(self) -> None:
        pass

    async def list(self, *_: Any, **__: Any) -> Any:
        """Never answers."""
        await asyncio.Event().wait()


async def versions(cache: CachedClient) -> list[str] | None:
    """Of the rollout's ReplicaSets, as the cache has them; None when it knows that it is behind."""
    try:
        found, _ = await cache.list(REPLICA_SET, "default", labels=LABELS)
    except CacheLags:
        return None
    return [one["metadata"]["resourceVersion"] for one in found]


@pytest.fixture
async def cached() -> Any:
    """The connection, the informer and the client that answers from it, with one ReplicaSet in version 5."""
    api = Answers()
    async with Informers(cast("Api", api)) as informers:
        informer = informers.of(REPLICA_SET)
        informer.listed([informer.kept(replica_set(5))], "6")
        yield api, informer, CachedClient(informers)


async def test_what_was_seen_live_is_waited_for(cached: tuple[Api, Informer, CachedClient]) -> None:
    api, informer, cache = cached
    assert await versions(cache) == ["5"]
    api.on_answer(REPLICA_SET, replica_set(9))
    assert await versions(cache) is None
    with pytest.raises(CacheLags):
        await cache.get(REPLICA_SET, "default", "shop-v1")
    informer.changed("MODIFIED", informer.kept(replica_set(8)), "8")
    assert await versions(cache) is None
    informer.changed("MODIFIED", informer.kept(replica_set(9)), "9")
    assert await versions(cache) == ["9"]


@pytest.mark.parametrize(
    ("seen", "known"),
    [
        (replica_set(9, "shop-v2"), None),  # a new one
        (replica_set(4), ["5"]),  # an answer that came late
        (replica_set(6, "shop-v0"), ["5"]),  # one that was deleted since
        (replica_set(9, "other-v1", "other"), ["5"]),  # another rollout's
    ],
)
async def test_only_what_the_cache_lacks_counts(
    seen: Object, known: list[str] | None, cached: tuple[Api, Informer, CachedClient]
) -> None:
    api, informer, cache = cached
    api.on_answer(REPLICA_SET, seen)
    assert await versions(cache) == known
    informer.listed([informer.kept(replica_set(10))], "10")
    assert await versions(cache) == ["10"]


async def test_a_list_that_took_long_is_behind_what_was_seen_meanwhile(
    cached: tuple[Api, Informer, CachedClient],
) -> None:
    api, informer, cache = cached
    api.on_answer(REPLICA_SET, replica_set(9))
    informer.listed([informer.kept(replica_set(7))], "8")
    assert await versions(cache) is None
    informer.listed([informer.kept(replica_set(2))], "3")  # the cluster was restored from a backup
    assert await versions(cache) == ["2"]
