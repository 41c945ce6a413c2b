"""The controller's metrics, in the numbers that real engines lead to."""

import asyncio
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

import pytest
from prometheus_client.parser import text_string_to_metric_families

from bluegreen import Engine, Healthy, Paused, Rollout
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, ROLLOUT
from bluegreen.backends.memory import World, backend_for
from bluegreen.controller.reconcilers.context import ObjectKey
from tests.controller.stories import Errors, Telling, declared
from tests.support.engines import driving, virtual
from tests.support.worlds import Does, measuring, rollout

SHOP = {"namespace": "default", "name": "shop"}


async def samples(told: Telling, name: str) -> dict[frozenset[tuple[str, str]], float]:
    """The samples of this name, by their labels. No two of a page are the same, or Prometheus would refuse it."""
    found: dict[tuple[str, frozenset[tuple[str, str]]], float] = {}
    for family in text_string_to_metric_families((await told.page()).decode()):
        for one in family.samples:
            key = one.name, frozenset(one.labels.items())
            assert key not in found, f"{key} is there twice"
            found[key] = one.value
    return {labels: value for (named, labels), value in found.items() if named == name}


async def number(told: Telling, sample: str, /, **labels: str) -> float | None:
    """The sample with exactly these labels."""
    return (await samples(told, sample)).get(frozenset(labels.items()))


Release = Callable[[Engine, World], Coroutine[Any, Any, None]]


async def played(start: Rollout, release: Release, told: Telling | None = None) -> Telling:
    """The metrics after a first deployment and whatever `release` does then. Replicas are ready after five seconds."""
    told, world = told or Telling(declared()), World(start, ready_after_s=5)
    async with driving(start, told.heard, world=world) as (engine, _):
        await release(engine, world)
    return told


# Releases.


@virtual
async def test_a_release_is_counted_with_what_was_decided_and_written_for_it() -> None:
    async def release(engine: Engine, _: World) -> None:
        writes = await number(told, "bluegreen_writes_total", what="point")
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        assert await number(told, "bluegreen_writes_total", what="point") == (writes or 0) + 1

    told = Telling(declared())
    await played(rollout(), release, told)
    for reason in ("RolloutUpdated", "ScalingReplicaSet", "RolloutCompleted"):
        assert await number(told, "rollout_events_total", **SHOP, type="Normal", reason=reason) == 2
    assert await number(told, "rollout_duration_seconds_count", status="Promoted") == 2
    assert (await number(told, "bluegreen_decisions_total") or 0) > 2
    assert (await number(told, "bluegreen_writes_total", what="record") or 0) > 2


@virtual
async def test_the_time_that_people_took_is_told_apart() -> None:
    start = rollout(auto_promotion_enabled=False)

    async def release(engine: Engine, _: World) -> None:
        revision = await engine.apply(start.with_image("v2"))
        await engine.wait_for(Paused)
        await asyncio.sleep(1000)
        await engine.promote(revision, by="ann")
        await engine.wait_for(Healthy)

    told = await played(start, release)
    whole = await number(told, "rollout_duration_seconds_sum", status="Promoted") or 0
    waited = await number(told, "rollout_manual_pause_duration_seconds_sum", status="Promoted") or 0
    worked = await number(told, "rollout_progression_duration_seconds_sum", status="Promoted") or 0
    assert 1000 <= waited <= 1001
    assert whole == pytest.approx(waited + worked)
    assert 10 <= worked < 20


async def _abort(engine: Engine, _: World) -> None:
    await engine.abort(await _waiting(engine), by="ann")


async def _supersede(engine: Engine, _: World) -> None:
    await _waiting(engine)
    await engine.apply(engine.rollout.with_image("v3"))


async def _go_back(engine: Engine, _: World) -> None:
    await _waiting(engine)
    await engine.apply(engine.rollout.with_image("v1"))
    await engine.wait_for(Healthy)


async def _force(engine: Engine, _: World) -> None:
    await engine.promote_full(await _waiting(engine), by="ann")
    await engine.wait_for(Healthy)


async def _waiting(engine: Engine) -> Any:
    revision = await engine.apply(engine.rollout.with_image("v2"))
    await engine.wait_for(Paused)
    await asyncio.sleep(100)
    return revision


@pytest.mark.parametrize(
    ("how", "status"),
    [(_abort, "Aborted"), (_supersede, "Superseded"), (_go_back, "FastRolledBack"), (_force, "FastPromoted")],
)
def test_how_a_release_ended_is_in_argos_words(how: Release, status: str) -> None:
    @virtual
    async def test() -> None:
        told = await played(rollout(auto_promotion_enabled=False), how)
        counts = await samples(told, "rollout_duration_seconds_count")
        ended = {dict(labels)["status"]: count for labels, count in counts.items()}
        assert ended == {"Promoted": 1, status: 1}  # the first deployment, and this
        assert 100 <= (await number(told, "rollout_duration_seconds_sum", status=status) or 0) <= 110

    test()


async def _abort_elsewhere(engine: Engine, _: World) -> None:
    revision = await _waiting(engine)
    await Engine(engine.rollout, engine.backend, clock=engine.clock).abort(revision, by="ann")
    await asyncio.sleep(20)


@virtual
async def test_a_pause_that_another_process_aborts_is_a_manual_pause() -> None:
    told = await played(rollout(auto_promotion_enabled=False), _abort_elsewhere)
    assert 100 <= (await number(told, "rollout_manual_pause_duration_seconds_sum", status="Aborted") or 0) <= 120


@virtual
async def test_a_switch_takes_from_the_decision_until_the_layer_has_followed() -> None:
    async def release(engine: Engine, world: World) -> None:
        world.layers["edge"].converge_after_s = 7
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)

    told = await played(rollout(), release)
    assert await number(told, "bluegreen_switch_seconds_count", direction="forward") == 2
    assert 7 <= (await number(told, "bluegreen_switch_seconds_sum", direction="forward") or 0) <= 10


@virtual
async def test_a_rollback_takes_from_the_abort_until_all_traffic_is_back() -> None:
    start = rollout(layers=("outer", "inner"))

    async def release(engine: Engine, world: World) -> None:
        revision = await engine.apply(start.with_image("v2"))
        await engine.wait_for(Healthy)
        assert await number(told, "bluegreen_rollback_seconds_count") == 0
        world.layers["inner"].converge_after_s = 5
        await engine.abort(revision, by="ann")
        await asyncio.sleep(60)

    told = Telling(declared())
    await played(start, release, told)
    assert await number(told, "bluegreen_rollback_seconds_count") == 1
    assert 5 <= (await number(told, "bluegreen_rollback_seconds_sum") or 0) <= 8
    assert await number(told, "bluegreen_switch_seconds_count", direction="back") == 2


@virtual
async def test_an_abort_before_the_promotion_is_no_rollback_of_traffic() -> None:
    told = await played(rollout(auto_promotion_enabled=False), _abort)
    assert await number(told, "bluegreen_rollback_seconds_count") == 0


@virtual
async def test_what_an_analysis_measured_is_shown_until_the_next_release() -> None:
    start = rollout(gates=(Does("check", measuring),))
    told, world = Telling(declared()), World(start)
    measured = backend_for(world, metrics={"numbers": Errors([0.25])})
    async with Engine(start, measured, observers=[told.heard]) as engine:
        await engine.wait_for(Healthy)
        await engine.apply(start.with_image("v2"))
        await engine.wait_for(Healthy)
        assert await number(told, "bluegreen_analysis_value", **SHOP, analysis="check", metric="errors") == 0.25
        await engine.apply(start.with_image("v3"))
        assert await samples(told, "bluegreen_analysis_value") == {}


# Objects.


@pytest.mark.parametrize(
    ("reason", "holds", "phase"),
    [
        ("NewReplicaSetAvailable", "True", "Completed"),
        ("ReplicaSetUpdated", "True", "Progressing"),
        ("RolloutPaused", "Unknown", "Paused"),
        ("ProgressDeadlineExceeded", "False", "Timeout"),
        ("RolloutAborted", "False", "Abort"),
        ("RolloutFrozen", "False", "Abort"),
        ("BackendError", "False", "Error"),
    ],
)
async def test_a_phase_has_the_name_that_argos_dashboard_asks_for(reason: str, holds: str, phase: str) -> None:
    told = Telling(declared(reason=reason, holds=holds))
    assert await samples(told, "rollout_info") == {
        frozenset({**SHOP, "strategy": "blueGreen", "traffic_router": "", "phase": phase}.items()): 1
    }
    old = {dict(labels)["phase"] for labels, value in (await samples(told, "rollout_phase")).items() if value}
    assert old == {phase}


async def test_a_rollout_that_cannot_be_used_is_an_invalid_spec() -> None:
    one = declared()
    one["status"]["conditions"].append({"type": "InvalidSpec", "status": "True", "reason": "InvalidSpec"})
    assert "InvalidSpec" in str(await samples(Telling(one), "rollout_info"))


@pytest.mark.parametrize(("what", "count"), [("available", 3), ("unavailable", 2), ("desired", 3), ("updated", 2)])
async def test_replicas_are_told_as_the_status_has_them(what: str, count: int) -> None:
    told = Telling(declared(replicas=5, availableReplicas=3, updatedReplicas=2))
    assert await number(told, f"rollout_info_replicas_{what}", **SHOP) == count


async def test_a_rollout_without_a_status_is_there_too() -> None:
    bare = {"metadata": {"namespace": "default", "name": "shop"}}
    assert await number(Telling(bare), "rollout_info_replicas_desired", **SHOP) == 1
    assert "Progressing" in str(await samples(Telling(bare), "rollout_info"))


def run_of(name: str, phase: str, **provider: Any) -> Mapping[str, Any]:
    """An AnalysisRun with one metric, whose name is a trap."""
    metric = {"name": 'err"ors\n', "provider": provider or {"prometheus": {"query": "up"}}}
    result = {"name": metric["name"], "phase": phase, "dryRun": True}
    status = {"phase": phase, "metricResults": [result]}
    return {"metadata": {"namespace": "default", "name": name}, "spec": {"metrics": [metric, metric]}, "status": status}


async def test_analysis_runs_and_templates_are_told_as_argo_tells_them() -> None:
    told = Telling(runs=[run_of("run", "Failed")], templates=[run_of("rates", "", web={})])
    run, metric = {"namespace": "default", "name": "run"}, {"metric": 'err"ors\n', "type": "Prometheus"}
    assert await number(told, "analysis_run_info", **run, phase="Failed") == 1
    assert await number(told, "analysis_run_phase", **run, phase="Failed") == 1
    assert await number(told, "analysis_run_phase", **run, phase="Successful") is None, "it will never be"
    assert await number(told, "analysis_run_metric_type", **run, **metric) == 1
    assert await number(told, "analysis_run_metric_phase", **run, **metric, dry_run="true", phase="Failed") == 1
    assert await number(told, "analysis_template_info", namespace="default", name="rates") == 1
    template = {"namespace": "default", "name": "rates", "type": "Web", "metric": 'err"ors\n'}
    assert await number(told, "analysis_template_metric_info", **template) == 1


async def test_a_phase_that_is_none_makes_no_label_of_its_own() -> None:
    told = Telling(runs=[run_of("run", "x" * 1000)])
    assert await number(told, "analysis_run_info", namespace="default", name="run", phase="") == 1


# The controller itself.


async def test_what_is_told_of_a_deleted_rollout_goes_with_it() -> None:
    told = Telling(declared("shop"), declared("cart"))
    for name in ("shop", "cart"):
        told.turned(name, took_s=0.02)
    told.turned("cart", took_s=2, failed=True)
    assert await number(told, "rollout_reconcile_count", namespace="default", name="cart") == 2
    assert await number(told, "rollout_reconcile_bucket", namespace="default", name="cart", le="1.0") == 1
    assert b'\nrollout_reconcile_error{namespace="default",name="cart"} 1\n' in await told.page(), "with no _total"
    told.has(declared("shop"))
    page = (await told.page()).decode()
    assert "shop" in page
    assert "cart" not in page


async def test_a_rollout_that_has_changed_is_told_of_anew() -> None:
    told = Telling(declared("shop"), declared("cart"))
    assert await number(told, "rollout_info_replicas_available", **SHOP) == 0
    told.has(declared("shop", availableReplicas=2), declared("cart"))
    assert await number(told, "rollout_info_replicas_available", **SHOP) == 2


async def test_two_rollouts_of_one_name_do_not_spoil_the_page() -> None:
    """One may be of Argo's group and one of ours; Prometheus refuses a page that says something twice."""
    told = Telling(declared())
    told.has(declared(), kind=OWN_ROLLOUT)
    assert len(await samples(told, "rollout_info")) == 1


async def test_calls_to_the_api_server_are_counted() -> None:
    told = Telling()
    told.metrics.on_request("patch", "rollouts", 409)
    name = "controller_clientset_k8s_request_total"
    assert await number(told, name, kind="rollouts", verb="Patch", status_code="409") == 1


async def test_the_queue_tells_how_long_things_wait_and_take() -> None:
    told, queue = Telling(), {"name": "Rollouts"}
    for name in ("shop", "cart", "shop"):
        told.queue.add(name)
    told.queue.add("later", 100)
    await asyncio.sleep(0.01)
    assert await number(told, "workqueue_depth", **queue) == 2
    taken = await told.queue.take()
    await asyncio.sleep(0.01)
    assert await number(told, "workqueue_depth", **queue) == 1
    assert (await number(told, "workqueue_longest_running_processor_seconds", **queue) or 0) >= 0.01
    timing = told.queue.done(taken, failed=True)
    told.observer.on_reconciled(ObjectKey(ROLLOUT, "default", taken), timing, ValueError("no"))
    assert await number(told, "workqueue_adds_total", **queue) == 1
    assert await number(told, "workqueue_retries_total", **queue) == 1
    assert await number(told, "workqueue_unfinished_work_seconds", **queue) == 0
    for what in ("queue", "work"):
        assert (await number(told, f"workqueue_{what}_duration_seconds_sum", **queue) or 0) >= 0.01


@pytest.mark.search
async def test_ten_thousand_rollouts_are_told_of_while_the_others_go_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.controller.observability.exposition.SLICE_S", -1)  # each rollout takes too long
    many = [declared(f"shop-{number}") for number in range(10_000)]
    told, turns = Telling(*many), 0
    for one in many:
        told.turned(one["metadata"]["name"])

    async def work() -> None:
        nonlocal turns
        while True:
            await asyncio.sleep(0)
            turns += 1

    working = asyncio.create_task(work())
    page = await told.page()
    working.cancel()
    assert page.count(b"\nrollout_info{") == 10_000
    assert turns >= 10_000


async def test_two_controllers_in_one_process_share_nothing() -> None:
    one, other = Telling(), Telling()
    one.metrics.on_request("get", "rollouts", 200)
    assert await samples(other, "controller_clientset_k8s_request_total") == {}
