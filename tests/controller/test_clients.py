"""Clients that we did not write, and a controller that they take for Argo's: each does what its user expects."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import aclosing, asynccontextmanager
from itertools import groupby
from typing import Any
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ANALYSIS_TEMPLATE
from tests.cluster.cluster import Cluster
from tests.cluster.node.pod import PREFIX
from tests.cluster.process import Processes
from tests.cluster.programs import find
from tests.cluster.skipping import skipping
from tests.controller.argo.program import health
from tests.controller.measured import is_over, run_when
from tests.controller.plugin import ARGO, Command
from tests.controller.program import bluegreen
from tests.controller.shop import Shop
from tests.controller.watching import There
from tests.controller.world import World
from tests.support.waiting import WITHIN_S

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}
CLEARED = b"\033[H\033[2J"
"""What a command that watches prints before it draws anew."""


@asynccontextmanager
async def watching(command: Command, *arguments: str) -> AsyncGenerator[Callable[[str], Awaitable[str]]]:
    """Runs a command that goes on for ever. Whoever asks gets what it has printed last, once these words are in it."""
    line = command.line(*arguments)
    process = await asyncio.create_subprocess_exec(*line, stdout=asyncio.subprocess.PIPE)
    screens = [""]

    async def seen(words: str) -> str:
        assert process.stdout
        async with asyncio.timeout(WITHIN_S):
            while words not in screens[-1]:
                screens.append((await process.stdout.readuntil(CLEARED)).decode())
        return screens[-1]

    try:
        yield seen
    finally:
        process.terminate()
        await process.wait()


@pytest.fixture(scope="module")
def instance(cluster: Cluster, access: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The label of the rollouts that are minded by `bluegreen controller`, a program of its own."""
    instance, folder = f"test-{uuid4().hex[:8]}", tmp_path_factory.mktemp("controller")
    with Processes(cluster.network, folder) as processes:
        program = bluegreen(processes, access, instance, "--no-leader-elect", "--qps=1000")
        program.start()
        yield instance
        program.stop()
        assert "Traceback" not in program.said()


@pytest.fixture
def world(api: Api, namespace: str, instance: str) -> World:
    """A namespace in which that controller minds what is declared."""
    return World(api, namespace, instance)


@pytest.fixture
def kubectl(cluster: Cluster, namespace: str) -> Command:
    """kubectl there."""
    return Command(cluster, namespace)


@pytest.fixture
def plugin(cluster: Cluster, namespace: str) -> Command:
    """`kubectl argo rollouts` there."""
    with skipping():
        find(ARGO)
    return Command(cluster, namespace, ARGO)


def above(shown: str) -> dict[str, str]:
    """What `get rollout` says above its tree."""
    return dict(re.findall(r"^ *([A-Z]\w+): +(\S.*?) *$", shown, re.MULTILINE))


def tree(shown: str) -> dict[str, str]:
    """The revisions in its tree, each with what it is now."""
    return dict(re.findall(r"# revision:(\d+).*\n.*⧉ \S+ +ReplicaSet +\S+ \w+ +\S+ *(\S*)", shown))


async def paused(world: World, **declared: Any) -> Shop:
    """A shop whose v1 is live, while v2 waits for a person, and can be tried."""
    shop = await world.deploy(strategy=BY_HAND, **declared)
    await shop.release("v2")
    await waits(shop)
    return shop


async def waits(shop: Shop) -> None:
    """Until a release waits for a person, and its status says that the preview shows it."""

    def there(found: There) -> bool:
        status = found["shop"]["status"]
        shown = status.get("blueGreen", {}).get("previewSelector")
        return bool(status["phase"] == "Paused" and shown == status["currentPodHash"] != status["stableRS"])

    await shop.until(shop.kind, there, "it is paused with a preview")


async def measuring(world: World, stage: str) -> dict[str, Any]:
    """The part of a strategy that has an analysis, which measures for longer than any test lasts."""
    pod = {"containers": [{"name": "smoke", "image": "smoke"}], "restartPolicy": "Never"}
    template = {"metadata": {"annotations": {f"{PREFIX}after": "1h"}}, "spec": pod}
    metric = {"name": "smoke", "provider": {"job": {"spec": {"template": template}}}}
    await world.make(ANALYSIS_TEMPLATE, "smoke", spec={"metrics": [metric]})
    return {f"{stage}PromotionAnalysis": {"templates": [{"templateName": "smoke"}]}}


async def running(shop: Shop) -> str:
    """The name of the AnalysisRun, once it is there."""
    found = await shop.until(ANALYSIS_RUN, bool, "something is measured")
    return next(iter(found))


async def test_get_shows_what_is_live_and_what_waits(world: World, plugin: Command) -> None:
    await paused(world, replicas=2)
    shown = plugin("get", "rollout", "shop", "--no-color")
    assert above(shown) == {
        "Name": "shop",
        "Namespace": world.namespace,
        "Status": "॥ Paused",
        "Message": "BlueGreenPause",
        "Strategy": "BlueGreen",
        "Images": "shop:v1 (stable, active)",
        "Desired": "2",
        "Current": "4",
        "Updated": "2",
        "Ready": "2",
        "Available": "2",
    }
    assert " shop:v2 (preview)\n" in shown
    assert tree(shown) == {"2": "preview", "1": "stable,active"}


async def test_a_promotion_is_watched_until_it_is_done(world: World, plugin: Command) -> None:
    shop = await paused(world)
    async with watching(plugin, "get", "rollout", "shop", "--watch", "--no-color") as seen:
        await seen("॥ Paused")
        assert plugin("promote", "shop") == "rollout 'shop' promoted\n"
        assert plugin("status", "shop").splitlines()[-1] == "Healthy"
        found = tree(await seen("shop:v2 (stable, active)"))
        assert found["2"] == "stable,active"
        assert re.fullmatch(r"(delay:\d+s)?", found["1"]), "how long it stays, once that is known"
    assert await shop.traffic() == ["v1", "v2"]


async def test_promote_full_waits_neither_for_an_analysis_nor_for_a_person(world: World, plugin: Command) -> None:
    shop = await world.deploy(strategy={**BY_HAND, **await measuring(world, "pre")})
    await shop.release("v2")
    run = await running(shop)
    assert re.search(rf"{run} +AnalysisRun +\S Running", plugin("get", "rollout", "shop", "--no-color"))
    assert plugin("promote", "shop", "--full") == "rollout 'shop' fully promoted\n"
    assert plugin("status", "shop").splitlines()[-1] == "Healthy"
    assert await shop.traffic() == ["v1", "v2"]


async def test_an_analysis_that_is_terminated_has_no_verdict(world: World, plugin: Command) -> None:
    shop = await world.deploy(strategy=await measuring(world, "pre"))
    await shop.release("v2")
    run = await running(shop)
    assert plugin("terminate", "analysisrun", run) == f"analysisRun '{run}' terminated\n"
    await shop.becomes("Paused", "InconclusiveAnalysisRun")
    await run_when(world, run, is_over)  # which is written after the Rollout's status
    assert re.search(rf"{run} +AnalysisRun +\? Inconclusive", plugin("get", "rollout", "shop", "--no-color"))


async def test_an_aborted_release_fails_a_pipeline_until_it_is_retried(world: World, plugin: Command) -> None:
    shop = await paused(world)
    assert plugin("abort", "shop") == "rollout 'shop' aborted\n"
    assert "in a degraded state with message: RolloutAborted: aborted by" in plugin.fails("status", "shop")
    assert above(plugin("get", "rollout", "shop", "--no-color"))["Status"] == "✖ Degraded"
    assert plugin("retry", "rollout", "shop") == "rollout 'shop' retried\n"
    await waits(shop)
    assert plugin("status", "shop", "--watch=false") == "Paused - BlueGreenPause\n"
    assert await shop.traffic() == ["v1"]


async def test_undo_goes_back_to_what_was_live_before_whatever_that_was(world: World, plugin: Command) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    for arguments in ([], [], ["--to-revision=1"]):
        assert plugin("undo", "shop", *arguments) == "rollout 'shop' undo\n"
        await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v3", "v2", "v3", "v1"]


async def test_a_new_image_is_held_until_the_pause_ends(world: World, plugin: Command) -> None:
    shop = await world.deploy()
    assert plugin("pause", "shop") == "rollout 'shop' paused\n"
    assert plugin("set", "image", "shop", "shop=shop:v2") == 'rollout "shop" image updated\n'
    await shop.becomes("Paused", "manually paused")
    await shop.runs(v1=1, v2=1)
    assert await shop.live() == "v1"
    plugin("promote", "shop")
    await shop.becomes("Healthy")
    row = plugin("list", "rollouts").splitlines()[1].split()
    assert row[:3] == ["shop", "BlueGreen", "Healthy"]
    assert await shop.live() == "v2"


async def test_a_restart_replaces_all_pods_and_moves_no_traffic(world: World, plugin: Command) -> None:
    shop = await world.deploy(replicas=2)
    before = {one["metadata"]["name"] for one in await shop.pods("v1")}
    await asyncio.sleep(1)  # pods are dated in whole seconds
    assert plugin("restart", "shop") == "rollout 'shop' restarts in 0s\n"
    assert plugin("status", "shop").splitlines()[-1] == "Healthy"
    await shop.has_pods("v1", 2)  # the ReplicaSet may not have missed the last one yet
    after = {one["metadata"]["name"] for one in await shop.pods("v1")}
    assert (len(after), after & before) == (2, set())
    assert await shop.traffic() == ["v1"]


async def test_kubectl_waits_for_phases_and_conditions(world: World, kubectl: Command) -> None:
    shop = await paused(world)
    reason = 'jsonpath={.status.conditions[?(@.type=="Progressing")].reason}'
    assert kubectl("get", "rollout", "shop", "-o", reason) == "RolloutPaused"
    kubectl("wait", "rollout/shop", "--for=condition=Paused")
    assert "timed out" in kubectl.fails("wait", "rollout/shop", "--for=condition=Completed", "--timeout=1s")
    await shop.promote()
    kubectl("wait", "rollout/shop", "--for=jsonpath={.status.phase}=Healthy", "--timeout=60s")
    for condition in ("Available", "Completed", "Healthy"):
        kubectl("wait", "rollout/shop", f"--for=condition={condition}", "--timeout=60s")
    assert kubectl("get", "rollout", "shop", "-o", reason) == "NewReplicaSetAvailable"


async def test_argo_cd_shows_each_release_from_its_first_moment_to_its_last(world: World) -> None:
    shop = await paused(world)
    before = (await shop.get())["metadata"]["resourceVersion"]
    await shop.promote()
    await shop.becomes("Healthy")
    await shop.release("v3")
    await waits(shop)
    await shop.abort()
    newest = (await shop.becomes("Degraded"))["metadata"]["resourceVersion"]
    shown, seen = ["Suspended"], before
    async with aclosing(shop.api.watch(shop.kind, shop.namespace, before)) as changes:
        while seen != newest:
            _, one = await anext(changes)
            seen = one["metadata"]["resourceVersion"]
            shown += [health(one)] if "spec" in one else []
    assert [one for one, _ in groupby(shown)] == [
        *("Suspended", "Progressing", "Healthy"),
        *("Progressing", "Suspended", "Degraded"),
    ]
