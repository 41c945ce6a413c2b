"""Programs that use the library: one-call releases, the status, functions as gates, policy tests and SQL checks."""

import asyncio
import pickle
from datetime import UTC, datetime, timedelta
from pathlib import Path
from xml.etree import ElementTree

import pytest
from attrs import evolve
from hypothesis import Phase, given, settings

import bluegreen
from bluegreen import (
    Degraded,
    Engine,
    Healthy,
    Paused,
    ReleaseReport,
    Rollout,
    RolloutView,
    deploy_async,
    load,
    release,
)
from bluegreen.backends import memory
from bluegreen.controller import install
from bluegreen.core import commands
from bluegreen.core.spec import BlueGreen, Dependency, HookPoint, RolloutPolicy
from bluegreen.engine.events import Transition
from bluegreen.errors import BluegreenError, RolloutDegraded
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.migrations import Dialect, Effect, MigrationError, MigrationScript, check_migrations
from bluegreen.testing import invariants, virtual_time
from bluegreen.testing.backtest import backtest
from bluegreen.testing.simulator import (
    Build,
    Errors,
    Faults,
    Noise,
    Recorded,
    SimulatedWorld,
    StepChange,
    outcome_rates,
    simulate,
)
from bluegreen.testing.strategies import builds_with, fault_plans, values_between, worlds

SHOP = load("shop.yaml")
TEMPLATE = {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
PLAIN = Rollout("shop", BlueGreen(active_service="shop"), TEMPLATE)
BUILDS = builds_with(good={"errors": values_between(0, 0.02)}, bad={"errors": values_between(0.1, 1)}, within_s=20)


def test_the_package_has_a_version():
    assert isinstance(bluegreen.__version__, str)


def test_deploy_releases_a_good_build_and_rolls_back_a_bad_one(tmp_path):
    error_ratio = [0.0]

    async def main():
        backend = memory.backend_for(memory.World(SHOP), metrics={"prometheus": lambda query: error_ratio})
        await deploy_async("shop.yaml", backend=backend, by="ci")
        good = await deploy_async("shop.yaml", image="shop:v2", container="shop", backend=backend, timeout_s=3600)
        error_ratio[0] = 0.5
        bad = await deploy_async(SHOP, image="shop:v3", backend=backend, abort_on_stop=True, rollback_timeout_s=60)
        return good, bad

    good, bad = virtual_time.run(main())
    assert isinstance(good, ReleaseReport)
    assert (good.ok, good.result, good.reason, good.exit_code) == (True, "released", "released", 0)
    assert (bad.ok, bad.reason, bad.exit_code) == (False, "gate_failed", 3)
    assert good.live == bad.live == good.revision
    assert good.started_at <= good.finished_at
    assert "postPromotionAnalysis" in [gate.name for gate in bad.gates]
    assert pickle.loads(pickle.dumps(bad)).reason == bad.reason
    bad.write(tmp_path / "release.xml")
    assert ElementTree.parse(tmp_path / "release.xml").findall(".//failure")


def test_a_release_that_times_out_is_aborted_on_request():
    async def main():
        world = memory.World(PLAIN)
        world.set_ready_after("shop:v2", memory.NEVER)
        async with Engine(PLAIN, memory.backend_for(world)) as engine:
            first = await release(engine, PLAIN)
            options = {"timeout_s": 30, "abort_on_stop": True, "rollback_timeout_s": 60}
            return first, await release(engine, PLAIN.with_image("shop:v2"), **options)

    first, report = virtual_time.run(main())
    assert (report.result, report.reason, report.exit_code, report.live) == ("refused", "timed_out", 5, first.revision)


def test_status_watch_and_async_observers():
    transitions = []

    async def observe(event):
        if isinstance(event, Transition):
            transitions.append((event.namespace, event.rollout_name, type(event.after)))

    async def main():
        async with memory.connect(PLAIN) as backend, Engine(PLAIN, backend, observers=[observe]) as engine:
            await engine.wait_for(Paused, Healthy, timeout_s=60)
            revision = await engine.change(lambda rollout: commands.set_image(rollout, "shop:v2"))
            async for status in engine.watch():
                if status.current == revision and status.phase == "Healthy":
                    break
            await engine.wait_until_retired(timeout_s=600)
            assert engine.last_error == ""
            return revision, await engine.status()

    revision, status = virtual_time.run(main())
    assert isinstance(status, RolloutView)
    assert [entry.images for entry in status.revisions if entry.live_on] == [("shop:v2",)]
    assert (status.data()["phase"], status.data()["stable"]) == ("Healthy", revision)
    assert transitions[-1] == ("default", "shop", Healthy)


def test_a_function_is_a_gate():
    def is_allowed(release) -> bool:
        return release.rollout.template["spec"]["containers"][0]["image"] != "shop:bad"

    async def main():
        shop = evolve(PLAIN, gates=(is_allowed,))
        async with memory.connect(shop) as backend, Engine(shop, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            await engine.apply(shop.with_image("shop:v2"))
            await engine.wait_for(Healthy, timeout_s=60)
            await engine.apply(shop.with_image("shop:bad"))
            with pytest.raises(RolloutDegraded):
                await engine.wait_for(Healthy, timeout_s=60)

    virtual_time.run(main())


def test_after_holds_a_promotion_until_the_other_rollout_is_released():
    payments = evolve(PLAIN, name="payments")
    shop = evolve(PLAIN, policy=RolloutPolicy(after=(Dependency("payments"),)))

    async def main():
        other = memory.World(payments, stops_after_s=1)
        async with Engine(shop, memory.backend_for(memory.World(shop, dependencies=[other]))) as engine:
            await asyncio.sleep(30)
            assert (await engine.wait_for(Paused, timeout_s=60)).gate == "after/payments"
            async with Engine(payments, memory.backend_for(other)):
                await engine.wait_for(Healthy, timeout_s=600)

    virtual_time.run(main())


def test_the_new_policy_fields_are_read():
    rollout = load("fields.yaml")
    policy = rollout.policy
    assert policy.close_preview is True
    assert [(entry.name, entry.version) for entry in policy.after] == [("payments", "2.0")]
    assert [(rule.gate, rule.min_approvals, rule.deadline_seconds) for rule in policy.approvals] == [
        ("business", 2, 86400)
    ]
    assert [window.kind for window in policy.windows] == ["allow", "deny"]
    assert len(policy.notify) == 2
    assert [(hook.point, hook.name) for hook in policy.hooks] == [(HookPoint.AFTER_RETIREMENT, "contract")]
    (metric,) = rollout.strategy.post_promotion_analysis.metrics
    assert (metric.sequential_test.acceptable_rate, metric.sequential_test.unacceptable_rate) == (0.01, 0.05)


def test_a_provider_reads_its_query_with_fields():
    def read_query(fields: Fields):
        url = fields.address("url") / fields.text("item", wanted=True)
        fields.refuse_unknown()
        return url

    query = {"url": "https://stock.example", "item": "apples"}
    assert str(parse_query("stock", query, read_query)) == "https://stock.example/apples"
    with pytest.raises(BluegreenError):
        parse_query("stock", {**query, "unknown": 1}, read_query)


def test_an_installation_takes_the_new_options():
    options = {"lease_name": "releases", "lease_duration": "45", "metrics_address": "0.0.0.0"}
    options |= {"notification_namespace": "alerts", "self_service_notifications": True}
    objects = install.installation("bluegreen:test", "bluegreen", **options)
    (deployment,) = [body for body in objects if body["kind"] == "Deployment"]
    assert "releases" in str(deployment)
    assert "ReleaseCalendar" in [crd["spec"]["names"]["kind"] for crd in install.bluegreen_crds()]


@pytest.mark.parametrize("value", [0.01, Noise(0.01, 0.001), Recorded([(0, 0.01), (60, 0.02)]), Errors(0.001, 500)])
def test_a_build_with_good_values_is_promoted(value):
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, Build("v2", values={"errors": value}), seed=1))
    assert len(trace.promotions) == 1, trace
    assert trace.downtime == timedelta(0), trace


def test_a_build_that_turns_bad_is_rolled_back():
    build = Build("v2", live_values={"errors": StepChange(0.01, 0.2, at_s=10)}, bad_after_s=10)
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, build))
    assert isinstance(trace.phase, Degraded), trace
    assert trace.bad_live <= timedelta(minutes=3), trace


def test_outcome_rates_separate_a_good_build_from_a_bad_one():
    good = outcome_rates(SHOP, Build("v2", values={"errors": Errors(0.001, requests_per_s=100)}), runs=20)
    bad = outcome_rates(SHOP, Build("v2", values={"errors": Errors(0.5, requests_per_s=100)}), runs=20)
    assert good.promoted > 0.9
    assert bad.rolled_back > 0.9
    assert bad.promoted + bad.rolled_back + bad.paused == pytest.approx(1)


@settings(max_examples=3, deadline=None, derandomize=True, database=None, phases=[Phase.generate])
@given(worlds(SHOP, builds=BUILDS), fault_plans(crashes=1, quotas=1, slow_writes=1))
def test_the_invariants_hold_for_drawn_values_and_faults(world: SimulatedWorld, faults: Faults):
    invariants.check(simulate(SHOP, world, faults))


def test_a_backtest_detects_an_injected_regression(tmp_path: Path):
    start = datetime(2026, 3, 2, tzinfo=UTC)
    rows = [f"{start + timedelta(seconds=20 * number):%Y-%m-%dT%H:%M:%SZ},0.01\n" for number in range(100)]
    (tmp_path / "errors.csv").write_text("timestamp,value\n" + "".join(rows))
    result = backtest("shop.yaml", data={"errors": tmp_path / "errors.csv"}, inject=["errors=+0.1"])
    result.write(tmp_path / "backtest.html")
    (analysis,) = result.analyses
    assert analysis.false_rollback_rate == 0
    assert analysis.injected[0].detection_rate == 1
    assert (tmp_path / "backtest.html").stat().st_size


def test_a_dropped_column_fails_the_check_of_migrations():
    scripts = [
        MigrationScript("V1__users.sql", "CREATE TABLE users (id bigint PRIMARY KEY, nickname text);"),
        MigrationScript("V2__drop.sql", "ALTER TABLE users DROP COLUMN nickname;", in_transaction=True),
    ]
    options = {"dialect": Dialect("postgres"), "since": "V1__users.sql"}
    (finding,) = check_migrations(scripts, **options).failures()
    assert (finding.file, finding.line, finding.rule) == ("V2__drop.sql", 1, "drop-column")
    assert finding.subject == "users.nickname"
    assert Effect.BREAKS in finding.effects
    assert not check_migrations(scripts, allow=["drop-column users.nickname"], **options).failures()
    with pytest.raises(MigrationError):
        check_migrations([MigrationScript("V3__open.sql", "SELECT 'never closed")], dialect=Dialect("postgres"))
