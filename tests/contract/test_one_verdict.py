"""Every command, list, report and page gives the same result for a release, and success means that it serves."""

import asyncio
import json
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import pytest

from bluegreen.backends.gateways.webhook import Webhook
from bluegreen.backends.kubernetes.client.kinds import LEASE, POD, ROLLOUT_POLICY, Kind
from bluegreen.controller.controller import Controller
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import Slot
from bluegreen.dashboard.rows import RowGroup
from bluegreen.engine.clock import Clock
from bluegreen.errors import BackendError
from tests.contract.accounts import forbidden
from tests.contract.manifest import GATEWAY, NAME, documents
from tests.contract.modes import scenario
from tests.contract.shop import WARM, Shop
from tests.contract.world import Health
from tests.metrics.servers.running import free_port

TWO_ROUTERS = {"routers": [{"service": {}}, *GATEWAY], "container": {"ports": [{"containerPort": 8080}]}}


async def refuse(*_: object, **__: object) -> None:
    raise BackendError("503 Service Unavailable")


@scenario(needs="a Service object")
async def test_a_release_is_no_success_while_one_router_serves_the_old_revision(shop: Shop) -> None:
    with shop.world.gateway() as gateway:
        await shop.release("v1", "v2", **TWO_ROUTERS, **WARM)
        assert await shop.user.cli("status") == Exit.OK
        with patch.object(Webhook, "point", refuse):
            await gateway.point(Slot.ACTIVE, await shop.revision("v1"), if_version="")
            await shop.becomes("Progressing")
            assert await shop.user.cli("status", "--timeout", "3") == Exit.TIMED_OUT
            assert (await shop.user.report())["ok"] is False
        assert await shop.user.cli("status") == Exit.OK
        assert gateway.state.active == await shop.revision("v2")


@scenario(needs="a CI job on a cluster")
async def test_a_job_and_an_abort_wait_for_every_router(shop: Shop) -> None:
    with shop.world.gateway() as gateway:
        await shop.release("v1", "v2", **TWO_ROUTERS, **WARM)
        v1 = await shop.revision("v1")
        with patch.object(Webhook, "point", refuse):
            await gateway.point(Slot.ACTIVE, v1, if_version="")
            await shop.becomes("Progressing")
            assert (await shop.job("v2", timeout_s=3), shop.report.live) == (Exit.TIMED_OUT, None)
        await shop.becomes("Healthy")
        with patch.object(Webhook, "point", refuse):
            assert await shop.user.cli("abort", "--timeout", "5") == Exit.DEGRADED
        assert await shop.abort() == Exit.OK
        assert gateway.state.active == v1


async def sync_api(shop: Shop, folder: Path, build: str, ports: list[int]) -> None:
    """Apply a second rollout, `api`, whose old revision drains for 15 s."""
    objects = documents(shop.world, shop.namespace, build, {"scaleDownDelaySeconds": 15})
    objects[-1]["spec"]["template"]["metadata"].pop("annotations", None)  # the world scripts only the shop's pods
    for service, port in zip(objects, ports, strict=False):
        service["spec"]["ports"][0]["port"] = port
    path = folder / f"{build}.yaml"
    path.write_text("".join(f"---\n{json.dumps(body)}\n" for body in objects).replace(f'"{NAME}', '"api'))
    await shop.user.sync(path)


@scenario()
async def test_status_waits_for_a_dependency_that_only_drains(shop: Shop) -> None:
    ports = [free_port(), free_port()]
    await sync_api(shop, shop.folder, "a1", ports)
    await shop.release("v1", after=[{"name": "api"}])
    await sync_api(shop, shop.folder, "a2", ports)
    await shop.sync("v2")
    await shop.until(lambda: shop.world.ready("v2") == 2, "v2 is ready")
    assert await shop.user.cli("status") == Exit.OK
    await shop.serves("v2", within_s=1)


@pytest.mark.parametrize("words", [(), ("--until", "retired")], ids=["default", "explicit"])
@scenario(needs="a CI job")
async def test_a_failed_retirement_hook_fails_the_run(shop: Shop, words: tuple[str, ...]) -> None:
    await shop.release("v1", scaleDownDelaySeconds=1, drain={"minSeconds": 0})
    await shop.release("v1", hooks={"afterRetirement": [{"name": "contract", **shop.world.failing_hook()}]})
    assert await shop.run("v2", *words) == Exit.DEGRADED
    assert (shop.world.answering, shop.world.replicas("v1")) == ("v2", 0)


@scenario(needs="a CI job")
async def test_run_waits_for_the_scale_down_only_until_retired(shop: Shop) -> None:
    await shop.release("v1", scaleDownDelaySeconds=8, drain={"minSeconds": 0})
    assert (await shop.run("v2", "--until", "healthy"), shop.world.replicas("v1")) == (Exit.OK, 2)
    assert (await shop.run("v2"), shop.world.replicas("v1")) == (Exit.OK, 0)


@scenario(needs="a CI job")
async def test_a_failed_release_ends_its_command_while_the_live_revision_is_dead(shop: Shop) -> None:
    await shop.release("v1", progressDeadlineSeconds=10, progressDeadlineAbort=True)
    await shop.world.make(Health.UNREADY, "v1", "v2")
    await shop.until(lambda: not shop.world.ready("v1"), "v1 is dead")
    command = asyncio.create_task(shop.run("v2"))
    await shop.until(command.done, "the command has ended", within_s=25)
    assert command.result() == Exit.DEGRADED


@scenario(needs="a controller")
async def test_the_dashboard_does_not_call_a_rollout_healthy_while_its_controller_is_dead(shop: Shop) -> None:
    watching = Controller.watching

    def with_lease(controller: Controller):
        controller.lease = f"{shop.namespace}/leader"
        return watching(controller)

    with patch.object(Controller, "watching", with_lease):
        await shop.restart_supervisor()
        await shop.release("v1")
    async with shop.user.dashboard() as dashboard:
        assert (await dashboard.row()).group is RowGroup.HEALTHY
        await shop.user.stop()
        renewed = f"{Clock().now() - timedelta(seconds=70):%Y-%m-%dT%H:%M:%S.000000Z}"
        lease = {"holderIdentity": "gone", "renewTime": renewed, "leaseDurationSeconds": 15}
        await shop.world.create(LEASE, {"metadata": {"name": "leader"}, "spec": lease})
        await asyncio.sleep(10)
        assert (await dashboard.row()).group is RowGroup.UNKNOWN
        assert "not responding" in await dashboard.page()


@scenario(needs="a Service object")
async def test_a_router_that_is_switched_away_during_a_pause_is_shown(shop: Shop) -> None:
    await shop.release("v1", autoPromotionEnabled=False)
    await shop.sync("v2")
    await shop.becomes("Paused")
    v2 = await shop.revision("v2")
    await shop.user.stop()
    await shop.world.select(v2)
    (row,) = await shop.user.listed()
    assert (row["phase"], "wrong route" in row["message"]) == ("Progressing", True)
    async with shop.user.dashboard() as dashboard:
        assert "wrong route" in await dashboard.page()


@scenario(needs="a controller")
async def test_a_new_rollout_without_its_service_is_degraded_everywhere(shop: Shop) -> None:
    await shop.sync("v1", targetPort=None)
    await shop.becomes("Degraded")
    (row,) = await shop.user.listed()
    assert (row["phase"], await shop.user.cli("status")) == ("Degraded", Exit.DEGRADED)
    assert (await shop.user.report())["reason"] == "stalled"
    async with shop.user.dashboard() as dashboard:
        page = await dashboard.page()
        assert ((await dashboard.row()).group, "Degraded" in page, "Progressing" in page) == (
            RowGroup.DEGRADED,
            True,
            False,
        )


@scenario(needs="a controller")
async def test_the_last_status_of_a_dead_controller_hides_no_outage(shop: Shop) -> None:
    await shop.release("v1")
    await shop.user.stop()
    assert await shop.user.cli("status") == Exit.OK
    await shop.world.make(Health.UNREADY, "v1")
    await shop.until(lambda: not shop.world.ready("v1"), "v1 is down")
    await shop.settle()
    assert await shop.user.cli("status", "--timeout", "0") == Exit.TIMED_OUT
    async with asyncio.timeout(60):  # there is no rollback to wait for
        assert (await shop.job("v1", timeout_s=3), shop.report.ok) == (Exit.TIMED_OUT, False)


@pytest.mark.parametrize("unreadable", [ROLLOUT_POLICY, POD], ids=lambda kind: kind.plural)
@scenario(needs="a controller")
async def test_an_account_that_cannot_observe_the_rollout_sees_that_outage_too(shop: Shop, unreadable: Kind) -> None:
    await shop.release("v1")
    await shop.user.stop()
    with forbidden(shop, unreadable):
        assert await shop.user.cli("status") == Exit.OK
    await shop.world.make(Health.UNREADY, "v1")
    await shop.until(lambda: not shop.world.ready("v1"), "v1 is down")
    await shop.settle()
    with forbidden(shop, unreadable):
        assert await shop.user.cli("status", "--timeout", "0") == Exit.TIMED_OUT
