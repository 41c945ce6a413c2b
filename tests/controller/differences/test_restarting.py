"""Releases that stood still with Argo Rollouts since its controller had been restarted."""

from pathlib import Path

import pytest
import yaml
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import LEASE, Kind
from bluegreen.controller.install.rbac import NAME, lease_rules
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.controller.world import RBAC, World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]


async def test_the_controller_restarts(world: World, access: Path, tmp_path: Path) -> None:
    config = yaml.safe_load(access.read_text())
    config["contexts"][0]["context"]["namespace"] = world.namespace  # where its Lease is
    role = {"apiGroup": RBAC, "kind": "Role", "name": "home"}
    accounts = {"apiGroup": RBAC, "kind": "Group", "name": "system:serviceaccounts:default"}
    await world.make(Kind(f"{RBAC}/v1", "Role", "roles"), "home", rules=lease_rules(NAME))
    await world.make(Kind(f"{RBAC}/v1", "RoleBinding", "rolebindings"), "home", roleRef=role, subjects=[accounts])
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    own = evolve(world, instance=world.namespace)
    options = ManagerOptions(str(tmp_path / "kubeconfig"), instance=own.instance, metrics_port=0, lease_duration_s=5)
    with beside(run_manager(options)):
        shop = await own.deploy(strategy={"autoPromotionEnabled": False})
        await shop.release("v2")
        await shop.becomes("Paused")
    leases = (await world.api.list(LEASE, world.namespace))[0]
    assert [one["spec"].get("holderIdentity") for one in leases] == [None], "the next one need not wait"
    with beside(run_manager(options)):
        await shop.promote()
        await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]
