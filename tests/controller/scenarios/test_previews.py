"""What people see of a release before it is live."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, SERVICE
from tests.controller.shop import PREVIEW
from tests.controller.watching import There
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def test_a_small_preview_grows_before_it_is_live(world: World) -> None:
    shop = await world.deploy(replicas=3, strategy={**BY_HAND, "previewReplicaCount": 1})
    await shop.release("v2", ready_after="1s")
    await shop.becomes("Paused")
    await shop.runs(v1=3, v2=1)
    await shop.promote()
    await shop.runs(v1=3, v2=3)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_without_a_preview_service_a_release_goes_live_all_the_same(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "previewService": ""})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    assert (await shop.live(), await shop.shown(PREVIEW)) == ("v2", "")


async def test_pods_are_labelled_by_their_role_while_they_have_it(world: World) -> None:
    roles: dict[str, Any] = {
        "activeMetadata": {"labels": {"role": "active"}},
        "previewMetadata": {"labels": {"role": "preview"}, "annotations": {"note": "not yet"}},
    }
    shop = await world.deploy(strategy={**BY_HAND, **roles})

    def are(**wanted: str | None) -> Any:
        def holds(found: There) -> bool:
            images = {one["spec"]["containers"][0]["image"][5:]: one["metadata"]["labels"] for one in found.values()}
            return {version: labels.get("role") for version, labels in images.items()} == wanted

        return holds

    await shop.until(POD, are(v1="active"), "v1 is active")
    await shop.release("v2")
    await shop.until(POD, are(v1="active", v2="preview"), "v2 is the preview")
    before = {one["metadata"]["uid"] for version in ("v1", "v2") for one in await shop.pods(version)}
    await shop.becomes("Paused")
    await shop.promote()
    await shop.until(POD, are(v1=None, v2="active"), "v2 is active")
    after = {one["metadata"]["uid"] for version in ("v1", "v2") for one in await shop.pods(version)}
    assert after == before, "no pod was restarted for its labels"
    assert all("note" not in (one["metadata"].get("annotations") or {}) for one in await shop.pods("v2"))


async def test_the_preview_keeps_away_from_the_nodes_with_live_pods(world: World) -> None:
    rule: dict[str, Any] = {"requiredDuringSchedulingIgnoredDuringExecution": {}}
    shop = await world.deploy(strategy={**BY_HAND, "antiAffinity": rule})
    await shop.release("v2")
    await shop.becomes("Paused")
    (pod,) = await shop.pods("v2")
    (term,) = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    (live,) = await shop.pods("v1")
    assert term["topologyKey"] == "kubernetes.io/hostname"
    (match,) = term["labelSelector"]["matchExpressions"]
    assert match["values"] == [live["metadata"]["labels"][match["key"]]]


async def test_with_close_preview_the_preview_service_selects_pods_only_during_a_release(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND, policy={"closePreview": True})

    def is_closed(found: There) -> bool:
        return found[PREVIEW]["spec"]["selector"].get(HASH_LABEL) == ""

    await shop.until(SERVICE, is_closed, "the preview is closed")
    for version, command, phase in ("v2", shop.promote, "Healthy"), ("v3", shop.abort, "Degraded"):
        await shop.release(version)
        await shop.becomes("Paused")
        assert await shop.shown(PREVIEW) == version
        await command()
        await shop.becomes(phase)
        await shop.until(SERVICE, is_closed, "the preview is closed")
    assert await shop.traffic() == ["v1", "v2"]
