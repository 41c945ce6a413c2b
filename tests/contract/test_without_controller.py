"""What needs the controller is refused without it, whoever applies the rollout."""

import pytest

from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, ROLLOUT_POLICY
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.core.exit_code import Exit
from bluegreen.errors import IllegalCommand, PermanentBackendError, SpecError
from tests.contract.edited import edited
from tests.contract.manifest import NAME
from tests.contract.modes import scenario
from tests.contract.shop import COLD, Shop
from tests.contract.users import EnginesUser

NEEDS = "a cluster without the controller"


async def require_approvals(shop: Shop) -> None:
    head = {"apiVersion": ROLLOUT_POLICY.version, "kind": ROLLOUT_POLICY.name, "metadata": {"name": "defaults"}}
    spec = {"defaultFor": "namespace", "approvals": [{"gate": "qa"}]}
    await shop.world._api.create(ROLLOUT_POLICY, shop.namespace, {**head, "spec": spec})


async def is_refused(shop: Shop, manifest, cause: str) -> None:
    if isinstance(shop.user, EnginesUser):
        with pytest.raises(SpecError, match=cause):
            await shop.user.sync(manifest)
    else:
        assert await shop.user.run(manifest) == Exit.BAD_INPUT


@scenario(needs=NEEDS)
async def test_the_approvals_of_a_default_policy_refuse_a_release_but_no_revert(shop: Shop) -> None:
    await shop.release("v1", "v2")
    await require_approvals(shop)
    await is_refused(shop, shop.manifest("v3"), "approvals")
    await shop.settle()
    assert shop.world.replicas("v3") == 0
    await shop.release("v1")


@scenario(needs=NEEDS)
async def test_they_refuse_every_command_that_starts_a_release_but_no_undo(shop: Shop) -> None:
    await shop.release("v1", "v2")
    await shop.sync("v3", autoPromotionEnabled=False)
    await shop.becomes("Paused")
    assert await shop.abort() == Exit.OK
    await require_approvals(shop)
    assert [await shop.retry(), await shop.promote(full=True), await shop.undo(to_revision=3)] == [Exit.BAD_INPUT] * 3
    if isinstance(shop.user, EnginesUser):
        with pytest.raises(IllegalCommand, match="approvals"):
            await shop.user._engine.change(lambda rollout: rollout.with_image("shop:v4"))
    else:
        assert await shop.user.set_image("shop:v4") == Exit.BAD_INPUT
    assert await shop.undo() == Exit.OK
    assert await shop.undo(to_revision=3) == Exit.BAD_INPUT
    assert await shop.undo(to_revision=1) == Exit.OK
    await shop.serves("v1")
    assert shop.served == ["v1", "v2", "v1"]


@scenario(needs=NEEDS)
async def test_a_restart_is_refused(shop: Shop) -> None:
    await shop.release("v1")
    manifest = edited(shop, "v1", lambda objects: objects["Rollout"]["spec"].update(restartAt="2090-01-01T00:00:00Z"))
    await is_refused(shop, manifest, "restartAt")


@scenario(needs=NEEDS)
async def test_a_supervisor_moves_no_traffic_for_a_record_that_has_missed_a_release(shop: Shop) -> None:
    api = shop.world._api
    place = (CONFIG_MAP, shop.namespace, record_name(NAME))
    await shop.release("v1", **COLD)
    old = (await api.get(*place))["data"]
    await shop.release("v2")
    await shop.has(0, "v1")
    await shop.user.stop()
    await api.patch(*place, {"data": old})
    if isinstance(shop.user, EnginesUser):
        shop.user._manifest = None
        await shop.user.start()
        with pytest.raises(PermanentBackendError, match="Delete that ConfigMap"):
            await shop.sync("v1")
    else:
        await shop.user.start()
        assert await shop.run("v2") == Exit.BAD_INPUT
    await shop.settle()
    assert (shop.world.answering, shop.world.replicas("v1")) == ("v2", 0)

    await shop.user.stop()
    await api.delete(*place)
    shop.user._manifest = None
    await shop.user.start()
    await shop.release("v2", "v3")
