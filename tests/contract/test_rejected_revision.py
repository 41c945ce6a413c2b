"""A revision that was undone, was aborted or has failed stays out until somebody asks for it by name."""

import asyncio

import pytest

from bluegreen.client.job.evidence import NOT_TRIED
from bluegreen.core.exit_code import Exit
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import COLD, WARM, Shop
from tests.contract.world import Health

UNDONE = ["v1", "v2", "v1"]


async def undo_v2(shop: Shop, **fields: object) -> None:
    await shop.release("v1", "v2", **{**WARM, **fields})
    assert await shop.undo() == Exit.OK
    await shop.serves("v1")


async def assert_v2_stays_out(shop: Shop, served: list[str]) -> None:
    migrations = shop.world.migrations()
    await shop.settle()
    assert (shop.served, shop.world.answering) == (served, served[-1])
    assert await shop.phase() == "Degraded"
    assert shop.world.migrations() == migrations


@scenario(needs="a CI job", ci=["machine", "real-cluster"])
async def test_a_repeated_job_fails_after_an_undo_unless_it_retries(shop: Shop) -> None:
    await undo_v2(shop)
    assert await shop.job("v2") == Exit.DEGRADED
    assert await shop.job("v2", replicas=3) == Exit.DEGRADED
    assert shop.served == UNDONE
    assert await shop.job("v2", retry=True) == Exit.OK
    await shop.serves("v2", within_s=1)


@scenario(ci=["real-engines"])
async def test_a_sync_after_an_undo_releases_nothing_even_after_a_restart(shop: Shop) -> None:
    await undo_v2(shop, migration=True)
    migrations = shop.world.migrations()
    await shop.restart_supervisor()
    await shop.sync("v2")
    await assert_v2_stays_out(shop, UNDONE)
    assert (shop.world.replicas("v2"), shop.world.migrations()) == (0, migrations)


@scenario()
async def test_a_template_that_helm_has_only_relabelled_stays_rejected(shop: Shop) -> None:
    await undo_v2(shop, labels={"helm.sh/chart": "shop-1.0.0", "app.kubernetes.io/version": "1.0.0"})
    await shop.sync("v2", labels={"helm.sh/chart": "shop-1.0.1", "app.kubernetes.io/version": "1.0.1"})
    await assert_v2_stays_out(shop, UNDONE)
    assert shop.world.replicas("v2") == 0


def chart(version: str, setting: str = "", *, labels_pods: bool = True) -> dict[str, object]:
    """Return the pod metadata of a chart whose checksum covers a whole ConfigMap, with its chart label."""
    labels = {"helm.sh/chart": f"shop-{version}"} if labels_pods else {}
    return {"labels": labels, "annotations": {"checksum/config": f"shop-{version}{setting}"}}


@pytest.mark.parametrize("labels_pods", [True, False])
@scenario()
async def test_a_checksum_that_follows_the_chart_version_releases_nothing(shop: Shop, labels_pods: bool) -> None:
    await undo_v2(shop, **chart("1", labels_pods=labels_pods))
    await shop.sync("v2", **chart("2", labels_pods=labels_pods))
    await assert_v2_stays_out(shop, UNDONE)
    assert shop.world.replicas("v2") == 0
    assert "retry" in (await shop.user.view())["message"]
    assert await shop.retry() == Exit.OK
    await shop.serves("v2")


@scenario()
async def test_a_corrected_setting_in_the_same_chart_version_is_a_new_release(shop: Shop) -> None:
    await undo_v2(shop, **chart("1"))
    await shop.release("v2", **chart("1", "corrected"))
    await shop.release("v2", **chart("2", "corrected"))
    assert (shop.served, await shop.phase()) == ([*UNDONE, "v2"], "Healthy")


@pytest.mark.parametrize("end", ["abort", "failed analysis"])
@scenario()
async def test_a_changed_manifest_does_not_release_a_build_that_has_ended_badly(shop: Shop, end: str) -> None:
    await shop.release("v1", prePromotionAnalysis=ERROR_RATE, autoPromotionEnabled=False)
    shop.error_rate = 0 if end == "abort" else 1
    await shop.sync("v2")
    if end == "abort":
        await shop.becomes("Paused")
        assert await shop.abort() == Exit.OK
    await shop.becomes("Degraded")
    shop.error_rate = 0
    await shop.sync("v2", autoPromotionEnabled=True)
    await assert_v2_stays_out(shop, ["v1"])
    await shop.release("v1")
    await shop.sync("v2")
    await assert_v2_stays_out(shop, ["v1"])


@scenario()
async def test_an_undo_after_a_push_during_an_undo_does_not_end_on_the_undone_build(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.SLOW, "v1")
    await shop.world.make(Health.UNREADY, "v3")
    assert await shop.undo(waits=False) == Exit.OK
    await shop.has(2, "v1")
    await shop.sync("v3")
    await shop.has(2, "v3")
    assert await shop.undo() == Exit.OK
    await shop.serves("v1", within_s=1)
    await shop.settle()
    assert (shop.served, await shop.phase()) == (UNDONE, "Healthy")


@scenario()
async def test_an_undo_succeeds_although_a_build_that_cannot_start_is_pushed_meanwhile(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.SLOW, "v1")
    await shop.world.make(Health.UNREADY, "v3")
    undo = asyncio.create_task(shop.undo())
    await shop.has(2, "v1")
    await shop.sync("v3")
    await shop.serves("v1", within_s=15)
    await shop.until(undo.done, "the undo has returned", within_s=10)
    assert (undo.result(), shop.served) == (Exit.OK, UNDONE)


@scenario()
async def test_a_fix_that_fails_during_a_slow_undo_does_not_bring_the_undone_build_back(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.UNREADY, "v1")
    shop.error_rate = 1
    assert await shop.undo(waits=False) == Exit.OK
    await shop.has(2, "v1")
    await shop.sync("v3", postPromotionAnalysis=ERROR_RATE)
    await shop.until(lambda: shop.measurements, "the analysis has failed")
    await shop.settle()
    assert shop.served == ["v1", "v2", "v3"]
    await shop.world.make(Health.WELL, "v1")
    await shop.serves("v1")
    await shop.has(0, "v2", within_s=10)
    assert shop.served == ["v1", "v2", "v3", "v1"]


@pytest.mark.parametrize("fields", [WARM, COLD], ids=["warm", "cold"])
@scenario()
async def test_a_loop_that_applies_the_bad_manifest_does_not_reverse_an_undo(shop: Shop, fields: dict) -> None:
    await shop.release("v1", "v2", **fields)
    await shop.has(2 if fields is WARM else 0, "v1")
    await shop.world.make(Health.SLOW, "v1")
    assert await shop.undo(waits=False) == Exit.OK
    for number in range(8):
        # `Engines` ignores a manifest that it has just applied, so each one differs in a field without effect here.
        await shop.sync("v2", progressDeadlineSeconds=600 + number)
        await asyncio.sleep(3)
    await assert_v2_stays_out(shop, UNDONE)
    assert shop.world.replicas("v2") == 0


@scenario(needs="a CI job")
async def test_a_job_that_applies_the_bad_build_during_a_slow_undo_fails_at_once(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.UNREADY, "v1")
    assert await shop.undo(waits=False) == Exit.OK
    job = asyncio.create_task(shop.job("v2"))
    await shop.until(job.done, "the job ends", within_s=5)
    assert (job.result(), shop.report.result, shop.report.reason) == (Exit.DEGRADED, "late", "rollback_incomplete")
    await shop.world.make(Health.WELL, "v1")
    await shop.serves("v1")


@scenario(needs="a CI job")
async def test_the_report_of_a_repeated_job_does_not_claim_a_new_failure(shop: Shop) -> None:
    await shop.release("v1", prePromotionAnalysis=ERROR_RATE)
    shop.error_rate = 1
    claims = []
    for build, retry in (("v2", False), ("v2", False), ("v2", True), ("v3", False)):
        measurements = shop.measurements
        assert await shop.job(build, retry=retry) == Exit.DEGRADED
        claims.append((shop.measurements > measurements, NOT_TRIED not in shop.report.why))
    assert claims == [(True, True), (False, False), (True, True), (True, True)]


@scenario(needs="a CI job")
async def test_the_abort_of_a_job_that_timed_out_rejects_nothing(shop: Shop) -> None:
    await shop.release("v1")
    await shop.world.make(Health.UNREADY, "v2")
    assert await shop.job("v2", timeout_s=5) == Exit.TIMED_OUT
    assert await shop.phase() == "Degraded"
    await shop.release("v1")
    await shop.world.make(Health.WELL, "v2")
    assert await shop.job("v2") == Exit.OK
    await shop.serves("v2", within_s=1)


@scenario(needs="a CI job")
async def test_a_job_that_timed_out_can_be_repeated(shop: Shop) -> None:
    await shop.release("v1")
    await shop.world.make(Health.UNREADY, "v2")
    assert await shop.job("v2", timeout_s=5) == Exit.TIMED_OUT
    await shop.world.make(Health.WELL, "v2")
    assert await shop.job("v2") == Exit.OK
    await shop.serves("v2", within_s=1)


@scenario()
async def test_a_revert_in_git_rejects_nothing(shop: Shop) -> None:
    await shop.release("v1", "v2", "v1", "v2", **WARM)
    assert shop.served == ["v1", "v2", "v1", "v2"]


@scenario()
async def test_the_rejection_of_a_live_build_outlasts_later_releases_and_its_replicas(shop: Shop) -> None:
    await undo_v2(shop, revisionHistoryLimit=1, **COLD)
    await shop.release("v3", "v4")
    await shop.has(0, "v3")
    await shop.sync("v2")
    await assert_v2_stays_out(shop, [*UNDONE, "v3", "v4"])
    assert shop.world.replicas("v2") == 0


async def declare_v2_again(shop: Shop) -> None:
    """Undo v2, and apply it again with an analysis and a manual promotion."""
    await undo_v2(shop)
    await shop.sync("v2", prePromotionAnalysis=ERROR_RATE, autoPromotionEnabled=False)
    await shop.becomes("Degraded", within_s=10)
    assert shop.measurements == 0


@scenario()
async def test_a_retry_releases_a_rejected_build_with_all_gates(shop: Shop) -> None:
    await declare_v2_again(shop)
    assert await shop.retry() == Exit.PAUSED
    assert (shop.served, shop.measurements) == (UNDONE, 3)
    assert await shop.promote() == Exit.OK
    await shop.serves("v2", within_s=1)


@scenario(needs="a Rollout object")
async def test_the_retry_of_argo_cd_releases_a_rejected_build_with_all_gates(shop: Shop) -> None:
    await declare_v2_again(shop)
    assert (await shop.user.status())["abort"] is True
    await shop.user.set_abort(False)
    await shop.becomes("Paused")
    assert (shop.served, shop.measurements) == (UNDONE, 3)


@scenario()
async def test_an_undo_to_the_rejected_revision_releases_it(shop: Shop) -> None:
    await undo_v2(shop)
    assert await shop.undo(to_revision=2) == Exit.OK
    await shop.serves("v2", within_s=1)
    await shop.settle()
    assert (shop.served, await shop.phase()) == ([*UNDONE, "v2"], "Healthy")


@scenario()
async def test_the_good_build_scales_and_restarts_while_the_spec_is_rejected(shop: Shop) -> None:
    await undo_v2(shop)
    await shop.sync("v2", replicas=3)
    await shop.until(lambda: shop.world.ready("v1") == 3, "v1 has grown")
    await shop.world.crash_once("v1")
    await assert_v2_stays_out(shop, UNDONE)
    assert (shop.world.ready("v1"), shop.world.replicas("v2")) == (3, 0)
    await shop.sync("v2", replicas=1)
    await shop.has(1, "v1")
