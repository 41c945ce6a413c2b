"""A ConfigMap keeps every rule of a record's place."""

import json
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords, all_records
from bluegreen.errors import PermanentBackendError, RecordConflict
from bluegreen.ports import Records
from bluegreen.testing.conformance import records
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.backends.kubernetes.replicasets import rollout_of
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster]
NAME = "bluegreen-shop"


def case(cluster: Cluster, api: Api, namespace: str) -> records.RecordsCase:
    """A ConfigMap of its own, and a connection to it that can be cut."""
    rollouts = rollout_of(namespace, "v1"), rollout_of(namespace, "v2")

    @asynccontextmanager
    async def make() -> AsyncGenerator[records.RecordsStage]:
        async with (
            connect(kubeconfig=str(cluster.kubeconfig)) as own,
            Informers(own) as caches,
            Informers(api) as others,
        ):

            def spoil(key: str, change: Callable[[str], str | None]) -> Callable[[], Awaitable[None]]:
                async def spoiled() -> None:
                    text = (await api.get(CONFIG_MAP, namespace, NAME)).get("data", {}).get(key, "")
                    await api.patch(CONFIG_MAP, namespace, NAME, {"data": {key: change(text)}})

                return spoiled

            async def reopened() -> Records:
                return ConfigMapRecords(api, others, "shop", namespace)

            @asynccontextmanager
            async def cut() -> AsyncGenerator[None]:
                with changed_access(own, server="https://127.0.0.1:1"):
                    yield

            damaged = {
                "half of the record": spoil("record", lambda text: text[: len(text) // 2]),
                "no letter of the record": spoil("record", lambda _: ""),
                "another record": spoil("record", lambda _: '{"no": "record"}'),
                "no record": spoil("record", lambda _: None),
            }
            future = spoil("record", lambda text: json.dumps(json.loads(text) | {"schema": 99}))
            mine, another = (ConfigMapRecords(*on, "shop", namespace) for on in ((own, caches), (api, others)))
            yield records.RecordsStage(mine, another, reopened, cut, damaged, future)

    return records.RecordsCase(make, rollouts, unknown_version="1")


@pytest.mark.parametrize("rule", records.RULES)
async def test_a_config_map_keeps_the_rule(rule: str, cluster: Cluster, api: Api, namespace: str) -> None:
    await records.check(rule, case(cluster, api, namespace))


async def test_deleted_and_made_again_it_has_other_versions(api: Api, caches: Informers, namespace: str) -> None:
    rollout = rollout_of(namespace)
    mine = ConfigMapRecords(api, caches, "shop", namespace)
    old = await mine.save(None, rollout, if_version=(await mine.load()).version)
    await api.delete(CONFIG_MAP, namespace, NAME)
    with pytest.raises(RecordConflict):
        await mine.save(None, rollout, if_version=old)
    again = await mine.save(None, rollout, if_version=(await mine.load()).version)
    assert again != old
    with pytest.raises(RecordConflict):
        await mine.save(None, rollout, if_version=old)


async def test_what_does_not_fit_is_refused_before_anything_is_lost(
    api: Api, caches: Informers, namespace: str
) -> None:
    rollout = rollout_of(namespace)
    mine = ConfigMapRecords(api, caches, "shop", namespace)
    version = await mine.save(None, rollout, if_version=(await mine.load()).version)
    notes = {"note": "ü" * 512 * 1024}
    with pytest.raises(
        PermanentBackendError, match=rf"{namespace}/{NAME} is limited to 1024 KiB, .* nothing was saved"
    ):
        await mine.save(None, rollout_of(namespace, annotations=notes), if_version=version)
    assert (await mine.load()).rollout == rollout


async def test_all_rollouts_that_have_a_record_are_found(api: Api, caches: Informers, namespace: str) -> None:
    assert await all_records(api, namespace) == []
    for name in ("shop", "cart"):
        mine = ConfigMapRecords(api, caches, name, namespace)
        await mine.save(None, None, if_version=(await mine.load()).version)
    assert await all_records(api, namespace) == ["cart", "shop"]
