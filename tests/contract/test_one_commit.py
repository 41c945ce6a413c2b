"""The objects of one commit give one release, in whichever order they arrive."""

from __future__ import annotations

import asyncio
import json
from itertools import permutations
from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_POLICY, SERVICE
from bluegreen.core.exit_code import Exit
from tests.contract.edited import edited
from tests.contract.manifest import NAME, PREVIEW, VERSIONED
from tests.contract.modes import scenario
from tests.contract.shop import COLD, WARM, Shop
from tests.contract.users import ControllerUser

ORDERS = {"-".join(order): order for order in permutations(("ConfigMap", "Rollout", "RolloutPolicy"))}


async def apply_in_order(shop: Shop, build: str, kinds: tuple[str, ...], **fields: object) -> None:
    bodies = list(yaml.safe_load_all(shop._write(build, fields).read_text()))
    for kind in kinds:
        part = shop.folder / "part.yaml"
        part.write_text(yaml.safe_dump_all(body for body in bodies if body["kind"] == kind))
        await shop.user.sync(part)
        await asyncio.sleep(2)


@pytest.mark.parametrize("order", ORDERS)
@scenario(needs="a controller")
async def test_ten_commits_give_ten_releases_each_with_its_own_hook(shop: Shop, order: str) -> None:
    await shop.sync("v0", mode="m0", migration="to0", config_map=VERSIONED)
    await shop.becomes("Healthy")
    numbers = range(11 if shop.is_virtual else 3)
    for number in numbers[1:]:
        await apply_in_order(shop, f"v{number}", ORDERS[order], mode=f"m{number}", migration=f"to{number}")
        await shop.serves(f"v{number}m{number}")
    await shop.becomes("Healthy")
    assert shop.world.migrations() == [f"v{number}to{number}m{number}" for number in numbers]
    assert len((await shop.user.view())["revisions"]) == len(numbers)


@scenario(needs="a ConfigMap object")
async def test_a_manifest_with_a_new_image_config_map_and_hook_is_one_release(shop: Shop) -> None:
    for number in range(3):
        await shop.sync(f"v{number}", mode=f"m{number}", migration=f"to{number}", config_map=VERSIONED)
        await shop.serves(f"v{number}m{number}")
        await shop.becomes("Healthy")
    assert shop.world.migrations() == ["v0to0m0", "v1to1m1", "v2to2m2"]


@pytest.mark.parametrize("order", ORDERS)
@scenario(needs="a controller")
async def test_the_next_commit_runs_no_hook_for_a_paused_release(shop: Shop, order: str) -> None:
    await shop.sync("v0", mode="m0", migration="to0", config_map=VERSIONED, autoPromotionEnabled=False)
    await shop.becomes("Healthy")
    await shop.sync("v1", mode="m1", migration="to1")
    await shop.has(2, "v1")
    await apply_in_order(shop, "v2", ORDERS[order], mode="m2", migration="to2")
    await shop.has(2, "v2")
    assert shop.world.migrations() == ["v0to0m0", "v1to1m1", "v2to2m2"]


@scenario(needs="a controller")
async def test_a_release_starts_5_s_after_the_last_change_and_within_30_but_a_return_does_not_wait(shop: Shop) -> None:
    await shop.release("v1", migration=True, **WARM)
    await shop.sync("v2")
    await asyncio.sleep(4)
    assert shop.world.migrations() == ["v1"]
    await shop.until(lambda: shop.world.migrations() == ["v1", "v2"], "the release starts", within_s=1.5)
    await shop.serves("v2")
    await shop.becomes("Healthy")
    await shop.sync("v1")
    await shop.serves("v1", within_s=1)
    await shop.becomes("Healthy")
    for number in range(11):
        await shop.sync("v3", migration=f"to{number}")
        await asyncio.sleep(2.9)
    assert shop.world.migrations()[2:3] == ["v3to10"] or not shop.is_virtual


@pytest.mark.parametrize("before", [False, "to1"], ids=["added", "changed"])
@scenario()
async def test_a_hook_that_arrives_before_the_switch_runs_before_it(shop: Shop, before: str | bool) -> None:
    await shop.release("v1", autoPromotionEnabled=False)
    await shop.sync("v2", migration=before)
    await shop.has(2, "v2")
    await shop.until(lambda: shop.world.ready("v2") == 2, "the preview is ready")
    await shop.sync("v2", migration="to2")
    await shop.until(lambda: "v2to2" in shop.world.migrations(), "the hook runs")
    await shop.settle()
    assert shop.served == ["v1"]
    assert await shop.promote() == Exit.OK
    await shop.sync("v2", migration="to3")
    await shop.settle()
    assert (shop.served, shop.world.migrations()) == (["v1", "v2"], ["v2to1", "v2to2"] if before else ["v2to2"])


@scenario(needs="a controller")
async def test_a_policy_that_a_renaming_has_detached_holds_the_releases(shop: Shop) -> None:
    def rename(objects: dict) -> None:
        objects["Rollout"]["metadata"]["name"] = objects["RolloutPolicy"]["metadata"]["name"] = f"{NAME}-eu"
        objects["RolloutPolicy"]["spec"]["rolloutRef"] = {"name": NAME}

    await shop.user.sync(edited(shop, "v1", rename, migration=True))
    await shop.settle()
    api = shop.world._api
    status = (await api.get(ROLLOUT, shop.namespace, f"{NAME}-eu"))["status"]
    assert (status["phase"], shop.world.replicas("v1")) == ("Progressing", 0)
    assert f"RolloutPolicy {NAME}-eu" in status["message"]
    await api.patch(ROLLOUT_POLICY, shop.namespace, f"{NAME}-eu", {"spec": {"rolloutRef": None}})
    await shop.serves("v1")
    assert shop.world.migrations() == ["v1"]


@scenario(needs="a controller")
async def test_the_policy_of_an_existing_rollout_holds_no_other(shop: Shop) -> None:
    def as_worker(objects: dict) -> None:
        del objects["RolloutPolicy"]
        objects["Rollout"]["metadata"]["name"] = f"{NAME}-worker"
        objects["Rollout"]["spec"]["strategy"] = {"blueGreen": {"activeService": "worker"}}
        objects["Rollout"]["spec"]["selector"]["matchLabels"] = labels
        objects["Rollout"]["spec"]["template"]["metadata"]["labels"] = labels

    labels = {"app": "worker"}
    await shop.release("v1")
    service = {
        "metadata": {"name": "worker"},
        "spec": {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]},
    }
    await shop.world.create(SERVICE, service)
    await shop.user.sync(edited(shop, "w1", as_worker))
    await shop.has(2, "w1")


def with_worker(shop: Shop, build: str, mode: str, *, is_after: bool) -> Path:
    """Write a manifest that also has the rollout `worker`, which reads the same ConfigMap, with the image `wBUILD`."""
    path = shop._write(build, {"mode": mode, "migration": True, **COLD})
    bodies = list(yaml.safe_load_all(path.read_text()))
    text = json.dumps([body for body in bodies if body["kind"] in ("Service", "RolloutPolicy", "Rollout")])
    for old, new in ((f"{NAME}:", f"{NAME}:w"), (f'"{NAME}"', '"worker"'), (PREVIEW, "worker-preview")):
        text = text.replace(old, new)
    *services, policy, rollout = json.loads(text)
    del rollout["spec"]["template"]["metadata"]["annotations"]  # the world makes only the pods of the shop ready
    policy["spec"] |= {"after": [{"name": NAME}]} if is_after else {}
    path.write_text(yaml.safe_dump_all([*bodies, *services, policy, rollout]))
    return path


@pytest.mark.parametrize("how", ["together", "only one", "in order"])
@scenario(needs="a CI job on a cluster")
async def test_a_job_gives_no_other_rollout_new_values_before_its_new_image(shop: Shop, how: str) -> None:
    first = with_worker(shop, "v1", "a", is_after=False)
    if isinstance(shop.user, ControllerUser):  # a job applies no policy there
        await shop.user.sync(first)
    assert await shop.user.run(first) == Exit.OK
    manifest = with_worker(shop, "v2", "b", is_after=how == "in order")
    if how == "in order" and isinstance(shop.user, ControllerUser):
        after = {"spec": {"after": [{"name": NAME}]}}
        await shop.world._api.patch(ROLLOUT_POLICY, shop.namespace, "worker", after)
    code = await shop.user.run(manifest, *([NAME] if how == "only one" else []))
    await shop.settle()
    released = {"v2b", "wv2b"} if how == "together" else set()
    assert (code, set(shop.world.migrations())) == (Exit.OK if released else Exit.BAD_INPUT, {"v1a", "wv1a", *released})
