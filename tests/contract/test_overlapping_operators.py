"""When two processes of an operator overlap, the latest generation of its object stays live."""

import pytest

from bluegreen import Engines
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP
from bluegreen.errors import StaleCommand
from bluegreen.manifests import load_path
from tests.contract.modes import scenario
from tests.contract.shop import Shop
from tests.contract.users import spawn

OWNER_TYPE = {"apiVersion": CONFIG_MAP.version, "kind": CONFIG_MAP.name}


async def apply(shop: Shop, engines: Engines, build: str, generation: int) -> None:
    """Apply the build as this generation of the owner. The owner exists, or Kubernetes would delete what it owns."""
    api = shop.world._api
    owner = await api.apply(CONFIG_MAP, shop.namespace, "app", {"metadata": {"name": "app"}} | OWNER_TYPE)
    owner = {**OWNER_TYPE, "metadata": {**owner["metadata"], "generation": generation}}
    await spawn(engines.apply(load_path(shop._write(build, {})), owner=owner))


@pytest.mark.parametrize("has_run", [True, False], ids=["it has an engine", "it has none"])
@scenario(needs="an operator's object")
async def test_an_older_generation_is_refused(shop: Shop, has_run: bool) -> None:
    new = shop.user._engines
    async with Engines("kubernetes") as old:
        await apply(shop, old if has_run else new, "v1", 1)
        await shop.serves("v1")
        await apply(shop, new, "v3", 3)
        await shop.serves("v3")
        for engines in (old, new):
            with pytest.raises(StaleCommand):
                await apply(shop, engines, "v2", 2)
        await shop.settle()
        assert set(shop.served) - {"v1+v3"} == {"v1", "v3"}  # endpoints change one by one
        await apply(shop, old, "v4", 4)
        await shop.serves("v4")


@scenario(needs="an operator's object")
async def test_a_revert_is_stored_by_a_process_that_missed_the_generation_in_between(shop: Shop) -> None:
    new = shop.user._engines
    async with Engines("kubernetes") as old:
        await apply(shop, new, "v1", 1)
        await shop.serves("v1")
        await apply(shop, old, "v2", 2)
        await shop.serves("v2")
        await apply(shop, new, "v1", 3)
        await shop.serves("v1")
