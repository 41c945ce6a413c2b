"""A revision includes the ConfigMaps that belong to its release."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, DEPLOYMENT, HASH_LABEL, REPLICA_SET, ROLLOUT
from bluegreen.controller.install.rbac import user_roles
from bluegreen.core.exit_code import Exit
from tests.contract.accounts import forbidden
from tests.contract.edited import edited
from tests.contract.manifest import ERROR_RATE, NAME, SETTINGS, VERSIONED
from tests.contract.modes import scenario
from tests.contract.shop import COLD, WARM, Shop
from tests.contract.users import PROCESS, ControllerUser

READS = {"container": {"envFrom": [{"configMapRef": {"name": SETTINGS}}]}}
"""With these fields, the pods read a ConfigMap that is not in the manifest."""
CONFIG = "a ConfigMap object"


async def live(shop: Shop, answer: str) -> None:
    await shop.serves(answer)
    await shop.becomes("Healthy")


async def chart(shop: Shop, build: str, mode: str, **fields: Any) -> None:
    """Apply a chart with a checksum annotation: first its ConfigMap, and then the rest."""
    await shop.world.configure(mode)
    await shop.sync(build, annotations={"checksum/config": mode}, **READS, **fields)


async def replace_pods(shop: Shop, build: str) -> None:
    await shop.world.evict(build)
    await shop.until(lambda: not shop.world.answering, "the pods are gone")
    await shop.until(lambda: shop.world.answering, "new pods answer")


@scenario(needs=CONFIG, ci=["real-controller"])
async def test_an_undo_after_the_scale_down_restores_the_settings_of_a_chart(shop: Shop) -> None:
    await chart(shop, "v1", "good", **COLD)
    await live(shop, "v1good")
    await chart(shop, "v2", "bad")
    await live(shop, "v2bad")
    await shop.has(0, "v1")
    assert await shop.undo() == Exit.OK
    await shop.settle()
    assert shop.served == ["v1good", "v2bad", "v1good"]
    await shop.world.configure("fixed")
    await live(shop, "v1fixed")


@scenario(needs=CONFIG)
async def test_a_rollback_of_the_chart_returns_to_the_old_revision_without_its_hook(shop: Shop) -> None:
    await chart(shop, "v1", "good", migration=True, **WARM)
    await live(shop, "v1good")
    await chart(shop, "v1", "bad")
    await live(shop, "v1bad")
    await chart(shop, "v1", "good")
    await shop.serves("v1good", within_s=3)
    await shop.settle()
    assert (shop.served, len(shop.world.migrations())) == (["v1good", "v1bad", "v1good"], 2)


@scenario(needs=CONFIG)
async def test_a_setting_that_a_gate_has_stopped_reaches_no_live_pod_and_its_correction_is_released(shop: Shop) -> None:
    await chart(shop, "v1", "good", prePromotionAnalysis=ERROR_RATE)
    await live(shop, "v1good")
    shop.error_rate = 1
    await chart(shop, "v2", "bad", labels={"helm.sh/chart": "shop-2"})
    await shop.becomes("Degraded")
    await replace_pods(shop, "v1")
    shop.error_rate = 0
    await shop.sync("v2", annotations={"checksum/config": "relabelled"}, labels={"helm.sh/chart": "shop-3"})
    await shop.settle()
    assert shop.served == ["v1good"]
    await chart(shop, "v2", "fixed", labels={"helm.sh/chart": "shop-4"})
    await live(shop, "v2fixed")


@scenario(needs=CONFIG)
async def test_a_pruned_config_map_with_a_generated_name_changes_no_revision(shop: Shop) -> None:
    for mode, name in (("good", "settings-7k2t9f4bgh"), ("bad", "settings-m5c8d2hh6t")):
        await shop.world.configure(mode, name)
        await shop.sync("v1", container={"envFrom": [{"configMapRef": {"name": name}}]}, **COLD)
        await live(shop, f"v1{mode}")
    await shop.world.configure(None, "settings-7k2t9f4bgh")
    await shop.has(2, "v1")
    assert await shop.undo() == Exit.OK
    await shop.settle()
    assert shop.served == ["v1good", "v1bad", "v1good"]
    assert await shop.user.cli("get") == Exit.OK
    await shop.sync("v2", container={"envFrom": [{"configMapRef": {"name": "settings-7k2t9f4bgh"}}]})
    await live(shop, "v2good")


@scenario(needs="a CI job", ci=["real-cluster"])
async def test_a_job_releases_a_changed_config_map_and_an_undo_keeps_it_out(shop: Shop) -> None:
    await shop.release("v0", **COLD)
    assert await shop.job("v1", mode="good") == Exit.OK
    assert await shop.job("v1", mode="bad") == Exit.OK
    await shop.serves("v1bad", within_s=0.5)
    assert await shop.undo() == Exit.OK
    await shop.serves("v1good", within_s=0.5)
    assert await shop.job("v1", mode="bad") == Exit.DEGRADED
    assert await shop.job("v1", mode="fixed") == Exit.OK
    await shop.settle()
    assert shop.served == ["v0", "v1good", "v1bad", "v1good", "v1fixed"]


@scenario()
async def test_each_undo_of_a_setting_holds_until_the_next_edit(shop: Shop) -> None:
    await shop.sync("v1", mode="good", config_map=VERSIONED, **WARM)
    await live(shop, "v1good")
    for mode in ("bad", "worse"):
        await shop.sync("v1", mode=mode)
        await live(shop, f"v1{mode}")
        assert await shop.undo() == Exit.OK
        await shop.settle()
    assert shop.served == ["v1good", "v1bad", "v1good", "v1worse", "v1good"]


@scenario(needs="a CI job on a cluster")
async def test_a_job_copies_a_shared_config_map_for_the_live_revision_before_it_changes_it(shop: Shop) -> None:
    await shop.world.configure("good")
    await shop.sync("v1", autoPromotionEnabled=False, **READS)
    await live(shop, "v1good")
    await shop.world.configure("edited")
    assert await shop.job("v2", mode="bad") == Exit.PAUSED
    await replace_pods(shop, "v1")
    assert shop.served == ["v1good", "v1edited"]


@pytest.mark.parametrize("fault", ["number", "immutable", "forbidden"])
@scenario(needs="a CI job on a cluster")
async def test_a_config_map_that_cannot_be_applied_is_refused_before_any_write(shop: Shop, fault: str) -> None:
    await shop.world.configure("good", immutable=fault == "immutable")
    await shop.sync("v1", **READS)
    await live(shop, "v1good")
    manifest = edited(
        shop, "v2", lambda objects: objects["ConfigMap"]["data"].update(MODE=7 if fault == "number" else "x"), mode="x"
    )
    with forbidden(shop, CONFIG_MAP, lambda ask: fault == "forbidden" and (ask.verb, ask.name) == ("patch", SETTINGS)):
        assert await shop.user.run(manifest) == (Exit.BACKEND if fault == "forbidden" else Exit.BAD_INPUT)
    await shop.settle()
    await replace_pods(shop, "v1")
    assert (shop.served, shop.world.replicas("v2")) == (["v1good"], 0)


@pytest.mark.parametrize("why", ["no checksum", "another release", "opted out"])
@scenario(needs=CONFIG)
async def test_a_shared_config_map_starts_no_release_and_an_undo_says_that_it_stays(
    shop: Shop, why: str, capfd: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    annotations = {
        "another release": {"meta.helm.sh/release-name": "platform"},
        "opted out": {"bluegreen.dev/versioned": "false"},
    }
    await shop.world.configure("a", metadata={"annotations": annotations.get(why, {})})
    await shop.sync("v1", annotations={} if why == "no checksum" else {"checksum/secret": "1"}, **READS, **WARM)
    await live(shop, "v1a")
    await shop.sync("v2")
    await live(shop, "v2a")
    await shop.world.configure("b")
    await shop.settle()
    assert (shop.served, shop.world.copies()) == (["v1a", "v2a"], [])
    assert await shop.undo() == Exit.OK
    assert f"ConfigMap {SETTINGS} has changed" in "".join(capfd.readouterr()) + caplog.text
    await replace_pods(shop, "v1")
    assert shop.world.answering == "v1b"


@scenario(needs=CONFIG)
async def test_a_config_map_that_becomes_versioned_starts_no_release_until_it_changes(shop: Shop) -> None:
    await shop.world.configure("good")
    await shop.sync("v1", autoPromotionEnabled=False, migration=True, **READS)
    await live(shop, "v1good")
    await shop.world.configure("good", **VERSIONED)
    await shop.settle()
    assert (await shop.phase(), shop.world.migrations()) == ("Healthy", ["v1"])
    await shop.world.configure("bad")
    await shop.becomes("Paused", within_s=15)
    await replace_pods(shop, "v1")
    assert shop.served == ["v1good"]


@scenario(needs=CONFIG)
async def test_an_optional_config_map_that_appears_is_released_and_can_be_undone(shop: Shop) -> None:
    await shop.sync("v1", container={"envFrom": [{"configMapRef": {"name": SETTINGS, "optional": True}}]}, **COLD)
    await live(shop, "v1")
    await shop.world.configure("bad", **VERSIONED)
    await live(shop, "v1bad")
    await shop.has(2, "v1")
    assert await shop.undo() == Exit.OK
    await shop.settle()
    assert shop.served == ["v1", "v1bad", "v1"]


@scenario(needs=CONFIG)
async def test_a_release_waits_for_its_copy_and_says_why(shop: Shop) -> None:
    await chart(shop, "v1", "good", migration=True)
    await live(shop, "v1good")
    with forbidden(shop, CONFIG_MAP, lambda ask: ask.verb == "create" and "immutable" in ask.body):
        await chart(shop, "v2", "new")
        await shop.settle()
        view = await shop.user.view()
        assert (view["phase"], shop.world.migrations(), shop.world.replicas("v2")) == ("Progressing", ["v1"], 0)
        assert "cannot create" in view["message"]
    await live(shop, "v2new")


@scenario(needs=CONFIG)
async def test_a_deleted_copy_or_replica_set_comes_back_with_the_old_settings(shop: Shop) -> None:
    await chart(shop, "v1", "good", autoPromotionEnabled=False)
    await live(shop, "v1good")
    (deleted,) = shop.world.copies()
    await shop.world.configure(None, deleted["metadata"]["name"])
    await shop.until(lambda: shop.world.copies() not in ([], [deleted]), "the copy is back", within_s=90)
    await chart(shop, "v2", "bad")
    await shop.becomes("Paused")
    await shop.world._api.delete(REPLICA_SET, shop.namespace, f"{NAME}-{await shop.revision('v1')}")
    await shop.until(lambda: not shop.world.answering, "the pods are gone")
    await shop.until(lambda: shop.world.answering, "new pods answer")
    assert shop.served == ["v1good"]


@scenario(needs=CONFIG)
async def test_copies_live_as_long_as_their_revisions_and_no_longer_than_the_rollout(shop: Shop) -> None:
    for number in range(30 if shop.is_virtual else 4):
        await chart(shop, "v1", f"m{number}", revisionHistoryLimit=1, **COLD)
        await live(shop, f"v1m{number}")
    await shop.until(lambda: len(shop.world.copies()) == 2, "two copies are left", within_s=120)
    assert {copy["data"]["MODE"] for copy in shop.world.copies()} == {f"m{number - 1}", f"m{number}"}
    for copy in shop.world.copies():
        assert (copy["immutable"], copy["metadata"]["labels"]) == (True, {"bluegreen.dev/rollout": NAME})
        assert not copy["metadata"].get("annotations")
    await shop.user.delete()
    await shop.until(lambda: not shop.world.copies(), "no copy is left")


@scenario(needs="a Rollout object")
async def test_the_undo_of_argos_plugin_restores_the_settings_until_the_next_edit(shop: Shop) -> None:
    await shop.sync("v1", mode="good", config_map=VERSIONED, **COLD)
    await live(shop, "v1good")
    api = shop.world._api
    first = f"{NAME}-{await shop.revision('v1')}"
    for mode in ("bad", "worse", "worst"):
        await shop.world.configure(mode)
        await live(shop, f"v1{mode}")
        await shop.has(2, "v1")
        template = (await api.get(REPLICA_SET, shop.namespace, first))["spec"]["template"]
        del template["metadata"]["labels"][HASH_LABEL]
        await api.patch(ROLLOUT, shop.namespace, NAME, [{"op": "replace", "path": "/spec/template", "value": template}])
        await live(shop, "v1good")
        await shop.restart_supervisor()
        await shop.settle()
    assert shop.served == ["v1good", "v1bad", "v1good", "v1worse", "v1good", "v1worst", "v1good"]


@scenario(needs="a Rollout object")
async def test_an_account_that_may_not_read_config_maps_can_undo_a_setting(shop: Shop) -> None:
    await shop.sync("v1", mode="good", config_map=VERSIONED, **WARM)
    await live(shop, "v1good")
    await shop.world.configure("bad")
    await live(shop, "v1bad")
    controller = shop.user._supervisor.get_context()[PROCESS]
    with forbidden(shop, CONFIG_MAP, lambda _: PROCESS.get() != controller):
        assert await shop.user.set_image("shop:v2") == Exit.BACKEND
        assert await shop.undo() == Exit.OK
        await shop.settle()
    assert shop.served == ["v1good", "v1bad", "v1good"]
    spec = (await shop.world._api.get(ROLLOUT, shop.namespace, NAME))["spec"]
    assert ".bluegreen-" not in str(spec)


@scenario(needs=CONFIG)
async def test_half_of_a_commit_that_looks_like_an_earlier_revision_moves_no_traffic(shop: Shop) -> None:
    for mode in ("a", "b"):
        await shop.sync("v1", mode=mode, config_map=VERSIONED, **WARM)
        await live(shop, f"v1{mode}")
    await shop.world.configure("a")
    await asyncio.sleep(2)
    await shop.sync("v2", mode="a", autoPromotionEnabled=False)
    await shop.becomes("Paused")
    assert shop.served == ["v1a", "v1b"]


@scenario(needs=CONFIG)
async def test_the_old_values_alone_return_to_the_earlier_revision(shop: Shop) -> None:
    await shop.world.configure("a", **VERSIONED)
    await shop.sync("v1", migration=True, **READS, **WARM)
    for mode in ("a", "b", "a"):
        await shop.world.configure(mode)
        await shop.serves(f"v1{mode}", within_s=15)
        await shop.settle()
    assert len(shop.world.migrations()) == 2


@scenario(needs="a Rollout object")
async def test_a_job_whose_rollout_is_refused_changes_no_config_map(shop: Shop) -> None:
    await shop.sync("v1", mode="a", config_map=VERSIONED)
    await live(shop, "v1a")
    manifest = shop._write("v2", {"mode": "b"})
    with forbidden(shop, ROLLOUT, lambda ask: ask.verb == "apply"):
        assert await shop.user.run(manifest) == Exit.BACKEND
    await shop.settle()
    assert shop.served == ["v1a"]


@scenario(needs=CONFIG)
async def test_a_config_map_that_was_missing_at_an_undo_takes_effect_when_it_is_back(shop: Shop) -> None:
    await shop.world.configure("a", **VERSIONED)
    await shop.sync("v1", **READS, **WARM)
    await live(shop, "v1a")
    await shop.release("v2", container={})
    await shop.world.configure(None)
    assert await shop.undo() == Exit.OK
    await shop.world.configure("b", **VERSIONED)
    await live(shop, "v1b")


@scenario(needs="a Rollout object")
async def test_the_mark_of_an_undo_ends_with_the_next_release(shop: Shop) -> None:
    for build, mode in (("v1", "a"), ("v2", "b")):
        await shop.sync(build, mode=mode, config_map=VERSIONED, **WARM)
        await live(shop, build + mode)
    assert await shop.undo() == Exit.OK
    await shop.sync("v3", mode="b")
    await live(shop, "v3b")
    assert await shop.user.set_image("shop:v1", "--until", "healthy") == Exit.OK
    assert shop.served == ["v1a", "v2b", "v1a", "v3b", "v1b"]


@scenario(needs="a CI job on a cluster")
async def test_set_image_is_refused_until_the_undone_values_are_corrected(shop: Shop) -> None:
    for build, mode in (("v1", "good"), ("v2", "bad")):
        await shop.sync(build, mode=mode, config_map=VERSIONED, **WARM)
        await live(shop, build + mode)
    assert await shop.undo() == Exit.OK
    assert await shop.user.set_image("shop:v1", "--until", "healthy") == Exit.OK
    assert await shop.user.set_image("shop:v3", "--until", "healthy") == Exit.BAD_INPUT
    await shop.settle()
    await shop.world.configure("good")
    assert await shop.user.set_image("shop:v3", "--until", "healthy") == Exit.OK
    assert shop.served == ["v1good", "v2bad", "v1good", "v3good"]


@pytest.mark.parametrize("edit", ["before", "after"])
@scenario(needs="a Rollout object")
async def test_a_controller_that_has_missed_an_undo_releases_only_a_later_edit(shop: Shop, edit: str) -> None:
    for build, mode in (("v1", "good"), ("v2", "bad")):
        await shop.sync(build, mode=mode, config_map=VERSIONED, **WARM)
        await live(shop, build + mode)
    await shop.user.stop()
    if edit == "before":
        await shop.world.configure("edited")
    await shop.undo(1, waits=False)
    if edit == "after":
        await shop.world.configure("edited")
    await shop.user.start()
    await live(shop, "v1edited" if edit == "after" else "v1good")
    await shop.settle()
    assert shop.served == ["v1good", "v2bad", "v1good", *(["v1edited"] if edit == "after" else [])]


@scenario(needs=CONFIG)
async def test_the_config_map_of_a_referenced_workload_is_released_and_undone(shop: Shop) -> None:
    def refer(objects: dict) -> None:
        spec = objects["Rollout"]["spec"]
        workload.update(replicas=0, selector=spec["selector"], template=spec.pop("template"))
        spec["workloadRef"] = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}

    workload: dict[str, Any] = {}
    manifest = edited(shop, "v1", refer, **READS, **COLD)
    await shop.world.configure("good", **VERSIONED)
    await shop.world.create(DEPLOYMENT, {"metadata": {"name": "web"}, "spec": workload})
    await shop.user.sync(manifest)
    await live(shop, "v1good")
    await shop.world.configure("bad")
    await live(shop, "v1bad")
    await replace_pods(shop, "v1")
    assert shop.served == ["v1good", "v1bad"]
    if isinstance(shop.user, ControllerUser):  # only there does `undo` edit the workload
        assert await shop.undo() == Exit.OK
    else:
        await shop.world.configure("good")
    await live(shop, "v1good")


@scenario(needs=CONFIG)
async def test_an_undo_refuses_a_stopped_revision_whose_copy_is_lost(shop: Shop) -> None:
    for build, mode in (("v1", "a"), ("v2", "b")):
        await chart(shop, build, mode, **COLD)
        await live(shop, build + mode)
    await shop.has(0, "v1")
    await shop.world.configure(None, f"{SETTINGS}.bluegreen-{await shop.revision('v1')}")
    assert await shop.undo() == Exit.BAD_INPUT
    await shop.settle()
    assert shop.served == ["v1a", "v2b"]
    assert any(
        f"ConfigMap {SETTINGS}" in entry["why"] for entry in await shop.user.history() if entry["what"] == "Started"
    )


@scenario(needs="a CI job on a cluster")
async def test_a_job_writes_a_config_map_that_has_opted_out_and_leaves_it_shared(
    shop: Shop, capfd: pytest.CaptureFixture[str]
) -> None:
    await shop.world.configure("a", metadata={"annotations": {"bluegreen.dev/versioned": "false"}})
    await shop.sync("v1", **READS)
    await live(shop, "v1a")
    assert await shop.user.run(shop._write("v1", {"mode": "b"})) == Exit.OK
    assert f"ConfigMap {SETTINGS}" not in "".join(capfd.readouterr()), "no note says that it was not applied"
    await shop.settle()
    assert (shop.served, shop.world.copies()) == (["v1a"], [])
    await replace_pods(shop, "v1")
    assert shop.world.answering == "v1b"


@scenario(needs="a Rollout object")
async def test_a_status_is_no_success_while_a_stopped_controller_has_not_seen_a_config_map(shop: Shop) -> None:
    await shop.sync("v1", mode="a", config_map=VERSIONED)
    await live(shop, "v1a")
    await shop.user.stop()
    (viewer,) = (role for role in user_roles(shop.namespace) if role["metadata"]["name"] == "rollout-viewer")
    verbs = {verb for rule in viewer["rules"] if CONFIG_MAP.plural in rule["resources"] for verb in rule["verbs"]}
    for mode, code in (("a", Exit.OK), ("b", Exit.TIMED_OUT)):
        await shop.world.configure(mode)
        with forbidden(shop, CONFIG_MAP, lambda ask: ask.verb not in verbs):
            assert await shop.user.cli("status", "--timeout", "5") == code
