"""Restarts without a release, on a real cluster: every old pod is replaced, and nobody notices."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, asynccontextmanager, suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, ROLLOUT, Kind, Object
from bluegreen.backends.kubernetes.workloads.pods import ready_since
from bluegreen.controller.controller import Controller
from bluegreen.controller.status.parser import format_time
from tests.backends.kubernetes.replicasets import pods
from tests.backends.kubernetes.shop import expose
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(240)]
BUDGET = Kind("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets")
LABELS = {"app": "shop"}
SOON_S = 60.0


def spec_of(version: str, replicas: int, *, ready_after: str = "500ms", **strategy: Any) -> dict[str, Any]:
    """A shop whose pods take this long to be ready."""
    template = {
        "metadata": {"labels": LABELS, "annotations": {"test.bluegreen.dev/ready-after": ready_after}},
        "spec": {"containers": [{"name": "shop", "image": f"shop:{version}"}], "terminationGracePeriodSeconds": 0},
    }
    blue_green = {"activeService": "shop", "scaleDownDelaySeconds": 0, **strategy}
    selector = {"matchLabels": LABELS}
    return {"replicas": replicas, "selector": selector, "template": template, "strategy": {"blueGreen": blue_green}}


async def status(api: Api, namespace: str) -> dict[str, Any]:
    """The shop's status."""
    return dict((await api.get(ROLLOUT, namespace, "shop")).get("status") or {})


async def comes_to(api: Api, namespace: str, **fields: Any) -> None:
    """Waits until the status has these fields."""

    async def there() -> bool:
        return fields.items() <= (await status(api, namespace)).items()

    await until(there, f"the status has {fields}", SOON_S)


@asynccontextmanager
async def minded(cluster: Cluster, api: Api, namespace: str, spec: dict[str, Any]) -> AsyncGenerator[None]:
    """The shop, live, with a controller."""
    await expose(api, namespace, "shop")
    await api.create(ROLLOUT, namespace, {"metadata": {"name": "shop"}, "spec": spec})
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig), qps=200) as opened:
        controller = Controller(opened, namespace=namespace, on_event=lambda *_: None)
        async with controller.watching():
            leading = asyncio.create_task(controller.lead())
            await comes_to(api, namespace, phase="Healthy")
            yield
            leading.cancel()
            with suppress(asyncio.CancelledError):
                await leading


async def restart(api: Api, namespace: str) -> str:
    """Asks for a restart of whatever runs now, as Argo's plugin does."""
    at = format_time(datetime.now(UTC) + timedelta(seconds=1))
    await api.patch(ROLLOUT, namespace, "shop", {"spec": {"restartAt": at}})
    return at


async def uids(api: Api, namespace: str, revision: str) -> set[str]:
    """Which pods a revision has."""
    found = [one["metadata"] for one in await pods(api, namespace)]
    return {one["uid"] for one in found if one["labels"][HASH_LABEL] == revision}


@asynccontextmanager
async def ready(api: Api, namespace: str, revision: str) -> AsyncGenerator[list[int]]:
    """How many pods of a revision serve: now, and after every change."""
    label = f"{HASH_LABEL}={revision}"
    found, version = await api.list(POD, namespace, labels=label)
    serving = {one["metadata"]["name"] for one in found if serves(one)}
    counts = [len(serving)]

    async def follow() -> None:
        async with aclosing(api.watch(POD, namespace, version, labels=label)) as events:
            async for what, one in events:
                if what != "BOOKMARK":
                    change = serving.add if what != "DELETED" and serves(one) else serving.discard
                    change(one["metadata"]["name"])
                    counts.append(len(serving))

    following = asyncio.create_task(follow())
    yield counts
    assert not following.done(), "nobody has counted"
    following.cancel()


def serves(pod: Object) -> bool:
    """It is ready, and nobody has told it to go."""
    return "deletionTimestamp" not in pod["metadata"] and bool(ready_since(pod))


async def test_all_pods_are_replaced_and_no_more_are_missing_than_may_be(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    spec = spec_of("v1", 4, ready_after="3s", maxUnavailable="50%")  # whoever does not wait for them is found out
    async with minded(cluster, api, namespace, spec):
        revision = (await status(api, namespace))["stableRS"]
        before = await uids(api, namespace, revision)
        async with ready(api, namespace, revision) as counts:
            at = await restart(api, namespace)
            await comes_to(api, namespace, phase="Progressing", message="rollout is restarting")
            await comes_to(api, namespace, phase="Healthy", restartedAt=at)
        assert not before & await uids(api, namespace, revision)
        assert min(counts) == 2


@pytest.mark.nightly
async def test_the_only_pod_stays_until_another_is_there(cluster: Cluster, api: Api, namespace: str) -> None:
    async with minded(cluster, api, namespace, spec_of("v1", 1)):
        revision = (await status(api, namespace))["stableRS"]
        before = await uids(api, namespace, revision)
        async with ready(api, namespace, revision) as counts:
            await comes_to(api, namespace, phase="Healthy", restartedAt=await restart(api, namespace), replicas=1)

            async def alone() -> bool:
                return len(await uids(api, namespace, revision)) == 1

            await until(alone, "the spare pod has gone", SOON_S)  # the status counts those that are asked for
        after = await uids(api, namespace, revision)
        assert (len(after), after & before) == (1, set())
        assert min(counts) == 1


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("budgets", "cause", "phase"),
    [
        (["keep-two"], "keep-two", "Healthy"),
        (["keep-two"], "keep-two", "Paused"),
        (["first", "second"], "more than one PodDisruptionBudget", "Healthy"),
    ],
    ids=["one budget", "during a pause", "two budgets"],
)
async def test_the_status_names_a_budget_for_as_long_as_it_blocks_the_restart(
    cluster: Cluster, api: Api, namespace: str, budgets: list[str], cause: str, phase: str
) -> None:
    async with minded(cluster, api, namespace, spec_of("v1", 2)):
        revision = (await status(api, namespace))["stableRS"]
        before = await uids(api, namespace, revision)
        await api.patch(ROLLOUT, namespace, "shop", {"spec": {"paused": phase == "Paused"}})
        budget = {"minAvailable": 2, "selector": {"matchLabels": LABELS}}
        for name in budgets:
            await api.create(BUDGET, namespace, {"metadata": {"name": name}, "spec": budget})
        at = await restart(api, namespace)
        field = "conditions" if phase == "Paused" else "message"  # scripts compare the message of a pause
        await until(lambda: status(api, namespace), within_s=SOON_S, holds=lambda seen: cause in str(seen.get(field)))
        assert await uids(api, namespace, revision) == before
        for name in budgets:
            await api.delete(BUDGET, namespace, name)
        await comes_to(api, namespace, phase=phase, restartedAt=at)
        assert not before & await uids(api, namespace, revision)
        await until(lambda: status(api, namespace), within_s=SOON_S, holds=lambda seen: cause not in str(seen))


@pytest.mark.nightly
@pytest.mark.sampled("with its own size")
@pytest.mark.parametrize(
    ("replicas", "strategy", "least"),
    [(2, {}, 1), (1, {}, 1), (2, {"previewReplicaCount": 1}, 0)],
    ids=["one at a time", "with a second pod", "with its own size"],
)
async def test_a_restart_during_a_pause_replaces_the_previews_pods_too(
    cluster: Cluster, api: Api, namespace: str, replicas: int, strategy: dict[str, int], least: int
) -> None:
    async with minded(cluster, api, namespace, spec_of("v1", replicas, autoPromotionEnabled=False, **strategy)):
        old = (await status(api, namespace))["stableRS"]
        await api.patch(ROLLOUT, namespace, "shop", {"spec": {"template": spec_of("v2", 2)["template"]}})
        await comes_to(api, namespace, phase="Paused")
        new = (await status(api, namespace))["currentPodHash"]
        before = await uids(api, namespace, old) | await uids(api, namespace, new)
        async with ready(api, namespace, old) as live, ready(api, namespace, new) as preview:
            await comes_to(api, namespace, phase="Paused", stableRS=old, restartedAt=await restart(api, namespace))
        assert not before & (await uids(api, namespace, old) | await uids(api, namespace, new))
        assert (min(live), min(preview)) == (1, least)
