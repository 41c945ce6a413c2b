"""Informers of a real API server, and what their watches have to live through."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Awaitable
from pathlib import Path

import pytest
from aiohttp import ClientTimeout

from bluegreen.backends.kubernetes.cache import reflector
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client import api as transport
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, ROLLOUT_LABEL, SERVICE, Kind
from tests.backends.kubernetes.fault_proxy import Faults, Trouble, faulty
from tests.backends.kubernetes.shop import WITHIN_S
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
LABELS = {ROLLOUT_LABEL: "shop"}


async def rung(waiting: Awaitable[None], within_s: float = WITHIN_S) -> bool:
    """Whether it returned in time."""
    done, _ = await asyncio.wait([waiting := asyncio.ensure_future(waiting)], timeout=within_s)
    waiting.cancel()
    return bool(done)


async def watched(faults: Faults, times: int) -> bool:
    """Whether so many watches were begun."""
    return faults.watches >= times


@pytest.fixture
async def faults(cluster: Cluster, tmp_path: Path) -> AsyncGenerator[Faults]:
    """A proxy that misbehaves."""
    async with faulty(cluster.kubeconfig, tmp_path) as faults:
        yield faults


@pytest.fixture
async def disturbed(faults: Faults) -> AsyncGenerator[Informers]:
    """Caches behind it."""
    async with connect(kubeconfig=str(faults.kubeconfig)) as api, Informers(api) as caches:
        yield caches


async def test_it_rings_for_what_changed_after_the_look_and_for_nothing_else(
    api: Api, caches: Informers, namespace: str
) -> None:
    maps = caches.of(CONFIG_MAP, namespace)
    await maps.known.wait()  # its first list rings for everybody
    one = {"metadata": {"name": "one", "labels": LABELS}, "data": {"much": "x" * 1000}}
    written = (await api.create(CONFIG_MAP, namespace, one))["metadata"]["resourceVersion"]
    assert await rung(maps.newer("0", namespace, name="one"))
    assert not await rung(maps.newer(written, namespace, name="one"), 0.2)
    kept = maps.get(namespace, "one")
    assert kept
    assert "data" not in kept
    assert "managedFields" not in kept["metadata"]
    _, seen = await api.list(CONFIG_MAP, namespace)
    await api.delete(CONFIG_MAP, namespace, "one")
    assert await rung(maps.newer(seen, namespace, name="one"))


async def test_it_rings_for_what_has_or_had_the_label(api: Api, caches: Informers, namespace: str) -> None:
    services, ports = caches.of(SERVICE, namespace), {"ports": [{"port": 80}]}
    await services.known.wait()  # its first list rings for everybody
    await api.create(SERVICE, namespace, {"metadata": {"name": "one", "labels": LABELS}, "spec": ports})
    _, seen = await api.list(SERVICE, namespace)
    waiting = asyncio.create_task(services.newer(seen, namespace, labels=f"{ROLLOUT_LABEL}=shop"))
    await api.create(SERVICE, namespace, {"metadata": {"name": "two"}, "spec": ports})
    assert not await rung(asyncio.shield(waiting), 0.2)
    await api.patch(SERVICE, namespace, "one", {"metadata": {"labels": {ROLLOUT_LABEL: None}}})
    assert await rung(waiting)
    assert await rung(services.newer(seen, namespace, labels=f"{ROLLOUT_LABEL}=shop"))
    assert {one.name for one in services.everywhere()} == {"one", "two"}


@pytest.mark.parametrize("stale", ["status", "event"])
async def test_what_went_while_nothing_could_be_watched_is_noticed(
    stale: str, api: Api, faults: Faults, disturbed: Informers, namespace: str
) -> None:
    await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "one"}})
    maps = disturbed.of(CONFIG_MAP, namespace)
    assert await rung(maps.newer("0", namespace, name="one"))
    _, seen = await api.list(CONFIG_MAP, namespace)
    waiting = asyncio.create_task(maps.newer(seen, namespace, name="one"))
    faults.trouble = Trouble(deaf=True)  # it goes before the watch is cut: a list before that would ring as well
    await api.delete(CONFIG_MAP, namespace, "one")
    faults.trouble = Trouble(stale="status" if stale == "status" else "event")
    faults.cut_watches()
    assert await rung(waiting)
    assert maps.get(namespace, "one") is None


async def test_a_watch_that_is_half_open_is_noticed_and_begun_anew(
    api: Api, faults: Faults, disturbed: Informers, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transport, "WATCH_TIMEOUT", ClientTimeout(sock_read=0.5))
    maps = disturbed.of(CONFIG_MAP, namespace)
    monkeypatch.setattr(reflector, "OUTAGE_S", 1)
    await maps.known.wait()
    _, seen = await api.list(CONFIG_MAP, namespace)
    faults.trouble = Trouble(deaf=True)
    waiting = asyncio.create_task(maps.newer(seen, namespace, name="one"))
    await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "one"}})
    assert await rung(waiting)
    await until(lambda: watched(faults, 2))  # no watch delivers anything, so it is a list that rings


async def test_a_watch_that_keeps_failing_is_begun_more_and_more_rarely(
    faults: Faults, disturbed: Informers, namespace: str
) -> None:
    faults.trouble = Trouble(stale="status")
    disturbed.of(CONFIG_MAP, namespace)
    await asyncio.sleep(2)
    assert faults.watches < 8
    await until(lambda: watched(faults, 3))


@pytest.mark.parametrize(
    ("kind", "user", "error"),
    [
        (CONFIG_MAP, "engine", Forbidden),
        (Kind("example.com/v1", "Nothing", "nothings"), "admin", NotInstalled),
    ],
)
async def test_what_cannot_be_watched_is_told_to_all_who_wait_and_once_in_the_log(
    kind: Kind,
    user: str,
    error: type[Exception],
    cluster: Cluster,
    namespace: str,
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "bluegreen")
    async with connect(kubeconfig=str(cluster.kubeconfig_of(user))) as api, Informers(api) as caches:
        cache = caches.of(kind, namespace)
        for _ in range(2):
            found = await asyncio.gather(*(cache.newer("1", namespace) for _ in range(3)), return_exceptions=True)
            assert [type(one) for one in found] == [error] * 3
    assert len([one for one in caplog.records if one.name == "bluegreen"]) == 1
    assert kind.plural in caplog.text
