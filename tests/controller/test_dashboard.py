"""`bluegreen dashboard` on a real cluster, with and without the controller, as an administrator and an approver."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, CONFIG_MAP, ROLLOUT, ROLLOUT_POLICY
from bluegreen.backends.kubernetes.configmap_records import RECORD_LABEL
from bluegreen.controller.approvals import decisions, enforcement
from bluegreen.controller.approvals.rules import APPROVALS
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.dashboard.buttons import Button
from bluegreen.dashboard.cluster import Permissions
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cli.dashboard.support import form_of, get, page_with, post, text_of, undo_form_of
from tests.cli.support import Cli, Manifest, read_until
from tests.controller.approvals.people import cluster_with_users, install, logged_in
from tests.controller.installed import Kubectl
from tests.controller.meter import meter
from tests.controller.shop import Shop
from tests.controller.world import World, beside
from tests.metrics.servers.running import free_port

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(400)]


@pytest.fixture
def cli(tmp_path: Path) -> Iterator[Cli]:
    """Yield the real program, and stop the dashboards that the test has started with it."""
    program = Cli(tmp_path / "state")
    yield program
    for process in program.started:
        process.kill()
        process.communicate()


async def start_as(user: str, kubectl: Kubectl, cli: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
    """Start a dashboard with the permissions of `user`, in a context whose namespace is `shop`."""
    async with logged_in(kubectl, user):
        kubeconfig = kubectl.cluster.folder / f"as-{user}.kubeconfig"
    kubectl(f"--kubeconfig={kubeconfig}", "config", "set-context", "--current", "--namespace=shop")
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    cli.start("dashboard", "--no-open", "--backend", "kubernetes")


async def promote_and_approve(world: World, admin: str, approver: str) -> Shop:
    listed = f"{admin}?q=shop/shop"  # another release runs in the namespace `other` at the same time
    shop = await world.deploy()
    await page_with(listed, "Healthy 1 shop shop Healthy")
    async with meter(1) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric(count=2, interval="1s")]})
        analysis = {"templates": [{"templateName": "measured"}]}
        await shop.strategy(autoPromotionEnabled=False, prePromotionAnalysis=analysis)
        await world.api.patch(ROLLOUT_POLICY, "shop", "shop", {"spec": {"approvals": [{"gate": "business"}]}})
        await shop.release("v2")
        overview = await page_with(listed, "Needs action 1 shop shop Ready to promote", "shop:v1 → shop:v2")
    await shop.until(ROLLOUT, lambda found: APPROVALS in str(found["shop"]["status"]), "the controller has the rule")
    promote = form_of(overview, "promote")
    page = await page_with(f"{approver}rollouts/shop/shop", "success threshold 1", "Ready to promote")
    assert "Abort, Promote: you need the role rollout-promoter in namespace shop." in text_of(page)
    assert "<form" not in page
    assert page.count('class="point good"') == 2
    status, text = await post(f"{approver}rollouts/shop/shop", promote)
    assert (status, "the role rollout-promoter has the permission" in text) == (403, True)
    assert (await post(f"{admin}rollouts/shop/shop", {**promote, "attempt": "1"}))[0] == 409
    assert (await post(f"{admin}rollouts/shop/shop", promote))[0] == 200
    await page_with(approver, "Needs action 1 shop shop Needs approval")
    approve = form_of(await get(f"{approver}rollouts/shop/shop"), "approve:approval/business")
    assert await shop.live() == "v1"
    assert (await post(f"{approver}rollouts/shop/shop", {**approve, "reason": "<b>checked</b>"}))[0] == 200
    await shop.shows("v2")
    await page_with(f"{admin}rollouts/shop/shop", "Approved business", "ann <b>checked</b>")
    await shop.strategy(autoPromotionEnabled=True, prePromotionAnalysis=None)
    await shop.release("v3")
    page = await page_with(f"{approver}rollouts/shop/shop", "Needs approval", "shop:v3")
    assert (await post(f"{approver}rollouts/shop/shop", form_of(page, "reject:approval/business")))[0] == 200
    page = await page_with(f"{admin}rollouts/shop/shop", "Rejected business", "Degraded")
    assert await shop.live() == "v2"
    assert (await post(f"{admin}rollouts/shop/shop", form_of(page, "retry")))[0] == 200
    await page_with(listed, "Needs action 1 shop shop Needs approval")
    return shop


async def release_without_a_controller(kubectl: Kubectl, manifest: Manifest) -> None:
    strategy = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600}
    for image in ("shop:v1", "shop:v2"):
        words = (
            "run",
            "-f",
            manifest.write(image, strategy=strategy, policy={"settleSeconds": 0}),
            "--until",
            "paused",
        )
        await asyncio.to_thread(bluegreen, kubectl.cluster.kubeconfig, "other", *words)


async def roll_back_without_a_controller(kubectl: Kubectl, admin: str) -> None:
    await page_with(admin, "shop other Ready to promote", "shop:v1 → shop:v2")
    url = f"{admin}rollouts/other/shop"
    status, text = await post(url, form_of(await page_with(url, "No supervisor is running"), "promote"))
    assert (status, "Promotion requested." in text) == (200, True)
    page = await page_with(url, "Live · revision 2", "Roll back")
    assert (await post(url, form_of(page, "rollback")))[0] == 200
    await page_with(url, "Live · revision 1", "No supervisor is running")
    await asyncio.to_thread(bluegreen, kubectl.cluster.kubeconfig, "other", "freeze", "--why", "stocktaking")
    await page_with(admin, "Degraded 1 shop other Degraded", "calendar bluegreen-freeze.other (stocktaking)")
    assert "stocktaking" in await get(url)
    assert "stocktaking" not in await get(f"{admin}rollouts/shop/shop")


async def undo_under_the_controller(shop: Shop, admin: str, approver: str) -> None:
    """Undo the release of v3, which waits for an approval, and then follow an outage."""
    url = f"{admin}rollouts/shop/shop"
    form = undo_form_of(await get(f"{url}/undo/2"))
    command = "bluegreen undo shop/shop --to-revision 2 --backend kubernetes"
    assert command in text_of(await get(f"{approver}rollouts/shop/shop"))
    refusal = await get(f"{approver}rollouts/shop/shop/undo/2")
    assert (command in text_of(refusal), "<form" in refusal) == (True, False)
    generation = (await shop.get())["metadata"]["generation"]
    assert (await post(f"{approver}rollouts/shop/shop", form))[0] == 409
    assert [(await post(url, form))[0] for _ in range(2)] == [200, 200]
    await shop.becomes("Healthy")
    assert (await shop.live(), (await shop.get())["metadata"]["generation"]) == ("v2", generation + 1)
    await shop.befall("v2", "never-ready")
    await page_with(admin, "Down 1 shop shop Down since at least")
    await shop.befall("v2", None)


async def undo_without_a_controller(admin: str) -> None:
    """Declare revision 1 again, which has the traffic since the abort."""
    url = f"{admin}rollouts/other/shop"
    form = undo_form_of(await get(f"{url}/undo/1"))
    assert [(await post(url, form))[0] for _ in range(2)] == [200, 200]
    await page_with(url, "shop Healthy", "Live · revision 1", "Roll back to revision 2")
    assert "must wait" in text_of(await get(f"{url}/undo/2"))


async def check_permissions(kubectl: Kubectl) -> None:
    buttons = [Button("any", "Any", "approve", gate=gate) for gate in ("", "approval/business", "window")]
    for user, needed in (
        ("pat", ["", "rollout-approver", ""]),
        ("sam", ["rollout-promoter", "the verb approve on the gate business", ""]),
        ("ann", ["rollout-promoter", "", "rollout-promoter"]),
    ):
        async with logged_in(kubectl, user) as api:
            for button, text in zip(buttons, needed, strict=True):
                refusal = await Permissions(api).refusal(ROLLOUT, "shop", "shop", button)
                assert text in refusal if text else not refusal, (user, button.gate, refusal)


@pytest.mark.nightly
async def test_it_follows_the_cluster_and_acts_with_the_permissions_of_its_user(
    cli: Cli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    manifest = Manifest(tmp_path / "shop.yaml", free_port(), free_port())
    monkeypatch.setattr(enforcement, "PROPAGATION_S", 2)
    monkeypatch.setattr(decisions, "AGAIN_S", 0.5)
    with cluster_with_users() as kubectl:
        install(kubectl, "--with", "approvals")
        options = ManagerOptions(str(kubectl.login(tmp_path)), instance="test", metrics_port=0, leader_elect=False)
        for user in ("admin", "ann"):
            await start_as(user, kubectl, cli, monkeypatch)
        admin, approver = (read_until(process, "Dashboard: ").split()[-1] for process in cli.started)
        assert ", all namespaces<" in await page_with(admin, "No rollouts yet")
        assert ", namespace shop<" in await page_with(approver, "You may not list and watch configmaps")
        async with logged_in(kubectl, "admin") as api:
            with beside(run_manager(options)):
                shop, _ = await asyncio.gather(
                    promote_and_approve(World(api, "shop", "test"), admin, approver),
                    release_without_a_controller(kubectl, manifest),
                )
                await undo_under_the_controller(shop, admin, approver)
            await check_permissions(kubectl)
            await roll_back_without_a_controller(kubectl, admin)
            await undo_without_a_controller(admin)
            metadata = {"name": "bluegreen-broken", "labels": {RECORD_LABEL: "broken"}}
            await api.create(CONFIG_MAP, "other", {"metadata": metadata, "data": {"record": json.dumps([])}})
            await api.create(ROLLOUT, "other", {"metadata": {"name": "argos"}, "spec": (await shop.get())["spec"]})
        await page_with(admin, "broken other Unreadable", "Not managed by the bluegreen controller", "shop shop")
        assert "broken" not in text_of(await get(approver))
        kubectl.cluster.kill_api_server()
        await asyncio.gather(
            page_with(admin, "Cannot follow the cluster, so this list may be out of date", "shop other"),
            page_with(f"{admin}rollouts/shop/shop", "only its last reported state is shown", "undo shop/shop"),
        )
