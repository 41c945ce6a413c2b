"""The proxy that misbehaves on demand: each trouble is what it says, and a connection comes through all of them."""

import asyncio
from collections.abc import AsyncGenerator
from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, Unauthorized
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP
from bluegreen.errors import BackendError, Conflict
from tests.backends.kubernetes.fault_proxy import Faults, Trouble, faulty
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.fixture
async def faults(cluster: Cluster, tmp_path: Path) -> AsyncGenerator[Faults]:
    """The proxy."""
    async with faulty(cluster.kubeconfig, tmp_path) as faults:
        yield faults


@pytest.fixture
async def disturbed(faults: Faults) -> AsyncGenerator[Api]:
    """A connection through it."""
    async with connect(kubeconfig=str(faults.kubeconfig)) as api:
        yield api


@pytest.mark.nightly
async def test_writes_fail_as_often_as_they_should_and_in_their_way(
    faults: Faults, disturbed: Api, api: Api, namespace: str
) -> None:
    async def create(name: str) -> BaseException | None:
        (said,) = await asyncio.gather(
            disturbed.create(CONFIG_MAP, namespace, {"metadata": {"name": name}}), return_exceptions=True
        )
        return said if isinstance(said, BaseException) else None

    async def there() -> set[str]:
        found, _ = await api.list(CONFIG_MAP, namespace)
        return {one["metadata"]["name"] for one in found} - {"kube-root-ca.crt"}

    faults.trouble = Trouble(conflict_every=2)
    assert [type(await create(name)) for name in "abcd"] == [type(None), Conflict, type(None), Conflict]
    assert await there() == {"a", "c"}
    faults.trouble = Trouble(error_every=1)
    assert "something went wrong" in str(await create("e"))
    faults.trouble = Trouble(busy_s=7)
    busy = await create("f")
    assert isinstance(busy, BackendError)
    assert busy.retry_after_s == 7
    assert await there() == {"a", "c"}
    faults.trouble = Trouble(reset_every=1)
    assert "closed the connection before the response was complete" in str(await create("g"))
    faults.trouble = Trouble()
    assert isinstance(await create("g"), AlreadyExists)


async def test_an_expired_token_is_refused_until_somebody_logs_in(
    faults: Faults, disturbed: Api, namespace: str
) -> None:
    await disturbed.list(CONFIG_MAP, namespace)
    faults.expire()
    faults.log_in()
    await disturbed.list(CONFIG_MAP, namespace)
    faults.expire()
    with pytest.raises(Unauthorized):
        await disturbed.list(CONFIG_MAP, namespace)


async def test_a_slow_server_is_slow_and_a_call_that_is_given_up_leaves_nothing(
    faults: Faults, disturbed: Api, namespace: str
) -> None:
    faults.trouble = Trouble(slow_s=0.3)
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.1):
            await disturbed.list(CONFIG_MAP, namespace)
    async with asyncio.timeout(5):
        await disturbed.list(CONFIG_MAP, namespace)
