"""Live traffic goes to the port that the Service in the cluster targets, and only to a revision that has it."""

import pytest

from bluegreen.core.exit_code import Exit
from tests.contract.manifest import GATEWAY
from tests.contract.modes import scenario
from tests.contract.shop import WARM, Shop

SERVICE = "a Service object"


def declares(port: int, **more: str) -> dict:
    return {"ports": [{"containerPort": port, **more}]}


def probes(port: int) -> dict:
    return {"readinessProbe": {"httpGet": {"path": "/", "port": port}}}


async def is_held(shop: Shop, port: int | str) -> None:
    await shop.becomes("Degraded")
    await shop.settle()
    view = await shop.user.view()
    assert f"Service shop targets port {port}" in view["message"]
    assert (view["down"], shop.served, shop.world.answering) == (False, ["v1"], "v1")


async def is_down(shop: Shop, port: int | str) -> None:
    async def says_why() -> bool:
        view = await shop.user.view()
        return view["down"] and f"Service shop targets port {port}" in view["message"]

    await shop.until(says_why, "the status says Down, and why", every_s=1)
    assert shop.world.answering is None
    if hasattr(shop.user, "status"):

        async def is_unavailable() -> bool:
            status = await shop.user.status()
            available = next(condition for condition in status["conditions"] if condition["type"] == "Available")
            return available["status"] == "False" and status["phase"] != "Healthy"

        await shop.until(is_unavailable, "the Rollout is not Available", every_s=1)
    assert await shop.phase() != "Healthy"


@scenario(needs=SERVICE)
async def test_a_moved_container_port_holds_the_release_until_the_service_follows(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080), progressDeadlineSeconds=20, migration=True)
    await shop.sync("v2", container=declares(9090))
    await is_held(shop, 8080)
    assert shop.world.migrations() == ["v1"]
    await shop.world.set_target_port(9090)
    await shop.serves("v2")
    await shop.becomes("Healthy")


@scenario(needs=SERVICE)
async def test_a_moved_probe_holds_the_release_although_the_file_moves_the_target_port_too(shop: Shop) -> None:
    await shop.release("v1", container=probes(8080))
    await shop.sync("v2", container=probes(9090), targetPort=9090)
    await is_held(shop, 8080)


@scenario(needs=SERVICE)
async def test_a_port_that_is_declared_only_later_was_served_before(shop: Shop) -> None:
    await shop.world.set_target_port(8080)
    await shop.sync("v1", container=probes(8081), autoPromotionEnabled=False)
    await shop.becomes("Healthy")
    await shop.sync("v2", container=probes(8081) | declares(8080))
    await shop.becomes("Paused")
    assert (await shop.user.cli("status"), (await shop.user.view())["down"]) == (Exit.PAUSED, False)


@scenario(needs=SERVICE)
async def test_a_full_promotion_overrides_the_hold(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080))
    await shop.sync("v2", container=declares(9090))
    await shop.becomes("Degraded")
    assert await shop.promote(full=True) == Exit.OK
    await shop.world.set_target_port(9090)
    await shop.serves("v2")


@scenario(needs=SERVICE)
async def test_a_named_port_can_move_but_its_name_must_stay(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080, name="http"), targetPort="http")
    await shop.sync("v2", container=declares(8080, name="web"), targetPort="web")
    await is_held(shop, "http")
    await shop.release("v3", container=declares(9090, name="http"), targetPort="http")


@scenario(needs=SERVICE)
async def test_an_upgrade_that_moves_both_ports_is_down_until_its_promotion(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080), autoPromotionEnabled=False)
    await shop.world.set_target_port(9090)
    await shop.sync("v2", container=declares(9090), targetPort=9090)
    await shop.becomes("Paused")
    await is_down(shop, 9090)
    assert await shop.promote() == Exit.OK
    await shop.serves("v2")
    assert not (await shop.user.view())["down"]


@scenario(needs=SERVICE)
async def test_a_rollback_to_the_old_port_is_not_held_but_is_down(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080), **WARM)
    await shop.world.set_target_port(9090)
    await shop.release("v2", container=declares(9090), targetPort=9090)
    await shop.undo(waits=False)
    await shop.has(0, "v2")
    await is_down(shop, 9090)
    await shop.world.set_target_port(8080)
    await shop.serves("v1")
    await shop.becomes("Healthy")


@scenario(needs="a CI job on a cluster")
async def test_no_command_reports_success_without_the_port(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080), **WARM)
    assert await shop.job("v2", container=declares(9090), timeout_s=20) == Exit.DEGRADED
    assert shop.served == ["v1"]
    await shop.world.set_target_port(9090)
    await shop.release("v3", targetPort=9090)
    assert await shop.user.cli("undo", "--timeout", "20") != Exit.OK
    await is_down(shop, 9090)
    assert await shop.user.cli("status", "--timeout", "3") != Exit.OK
    assert await shop.job("v1", container=declares(8080), timeout_s=5) != Exit.OK


@pytest.mark.parametrize("target", [8080, "login"])
@scenario(needs=SERVICE)
async def test_a_gateway_gets_the_port_of_a_service_that_only_the_cluster_has(shop: Shop, target: int | str) -> None:
    login = {"name": "login", "image": "login:1", **declares(8080, name="login")}
    await shop.world.set_target_port(target)
    with shop.world.gateway() as gateway:
        await shop.sync("v1", container=declares(3000), sidecars=[login], targetPort=None, routers=GATEWAY)
        await shop.until(lambda: isinstance(gateway.state.active, str), "the gateway routes to v1")
        await shop.world.delete_service()
        await shop.settle()
        await shop.restart_supervisor()
        first = gateway.state.active
        await shop.sync("v2")
        await shop.until(lambda: gateway.state.active != first, "the gateway routes to v2")
        await shop.user.stop()
    assert gateway.ports == {8080}


@scenario(needs=SERVICE)
async def test_the_port_of_a_deleted_service_holds_a_revision_that_lacks_it(shop: Shop) -> None:
    await shop.world.set_target_port(8080)
    with shop.world.gateway() as gateway:
        await shop.sync("v1", container=declares(8080), targetPort=None, routers=GATEWAY)
        await shop.becomes("Healthy")
        first = gateway.state.active
        await shop.world.delete_service()
        await shop.sync("v2", container=declares(9090))
        await shop.becomes("Degraded")
        assert (gateway.state.active, gateway.ports) == (first, {8080})
        await shop.world.set_target_port(9090)
        await shop.until(lambda: gateway.state.active != first, "the gateway routes to v2")
        await shop.user.stop()


@scenario(needs=SERVICE)
async def test_a_gateway_gets_no_other_port_in_place_of_an_unknown_name(shop: Shop) -> None:
    login = {"name": "login", "image": "login:1", **declares(8080, name="login")}
    await shop.world.set_target_port("login")
    with shop.world.gateway() as gateway:
        await shop.sync("v1", container=declares(3000), sidecars=[login], targetPort=None, routers=GATEWAY)
        await shop.becomes("Healthy")
        await shop.world.set_target_port("logon")
        await is_down(shop, "logon")
        await shop.user.stop()
    assert gateway.ports == {8080}


@scenario(needs=SERVICE)
async def test_a_named_port_of_an_injected_sidecar_counts_once_a_pod_has_it(shop: Shop) -> None:
    await shop.release("v1", container=declares(8080, name="http"), targetPort="http")
    with shop.world.injecting({"name": "login", "image": "login:1", **declares(4180, name="http")}):
        await shop.sync("v2", container=declares(3000), targetPort=None)
        await is_held(shop, "http")
        assert await shop.promote(full=True) == Exit.OK
        await shop.release("v3")
        await shop.settle()
        assert (await shop.phase(), (await shop.user.view())["down"]) == ("Healthy", False)
