"""`bluegreen status` reports an outage of a Rollout object with the cause that `list` gives."""

import asyncio
import json
from functools import partial

import pytest

from tests.backends.kubernetes.test_cli import bluegreen
from tests.controller.failures.test_misspelled_specs import controller
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_status_says_down_only_when_the_last_live_replica_fails(api, namespace, cluster, access) -> None:
    cli = partial(asyncio.to_thread, bluegreen, cluster.kubeconfig, namespace)
    status = partial(cli, "status", "shop", "--timeout", "0", code=5)
    with controller(access, namespace):
        shop = await World(api, namespace, namespace).deploy(replicas=2)
        await shop.befall("v1", "never-ready", pods=1)
        await shop.becomes("Progressing")
        assert (await status()).startswith("shop: Progressing")
        await shop.befall("v1", "never-ready")
        await shop.has()
        (row,) = json.loads(await cli("list", "-o", "json"))
        assert (await status()).startswith(f"shop: Down: {row['outage']}\nshop: Progressing")
        assert json.loads(await status("-o", "json"))["down"] is True
