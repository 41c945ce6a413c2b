"""What an engine logs about a release."""

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path

import pytest

from bluegreen import Engine, Healthy, Paused, Rollout
from bluegreen.backends.memory import World, backend_for
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.errors import PermanentBackendError
from bluegreen.testing.virtual_time import run
from tests.support.engines import driving
from tests.support.worlds import V1, V2, V3, Says, rollout

PAGE = Path(__file__).parents[2] / "docs/reference/api/engine.md"
GATES = (Says("smoke", Yes("200 OK")), Says("errors", No("30% errors\nin 5 m"), Stage.POST_PROMOTION))


@pytest.fixture(autouse=True)
def info(caplog) -> None:
    caplog.set_level(logging.INFO, "bluegreen.release")


def release_v2(caplog, declared: Rollout, prepare: Callable[[World], None] = lambda _world: None) -> None:
    """Release v2 over v1, and keep only the log records of that release."""

    async def scenario() -> None:
        async with driving(declared) as (engine, world):
            await asyncio.sleep(60)
            caplog.clear()
            prepare(world)
            await engine.apply(declared.with_image("v2"))
            await engine.wait_until_retired(timeout_s=600)

    run(scenario())


def test_a_release_with_a_rollback_is_logged_step_by_step(caplog) -> None:
    release_v2(caplog, rollout(gates=GATES))
    assert [message.removeprefix("default/shop: ") for message in caplog.messages] == [
        f"Healthy -> Progressing, revision {V2}: waiting for revision {V2} to become available",
        "Gate smoke passed: 200 OK",
        f"Progressing -> Promoting, revision {V2}: switching router edge to revision {V2}",
        f"Switched live traffic on router edge to revision {V2}",
        "Gate errors failed: 30% errors in 5 m",
        f"Promoting -> Degraded (GateFailed), revision {V2}: gate errors failed: 30% errors in 5 m",
        f"Switched live traffic on router edge to revision {V1}",
        f"Scaled revision {V2} down to 0 replicas",
    ]
    assert {record.levelno for record in caplog.records} == {logging.INFO}


def test_every_record_has_the_documented_fields(caplog) -> None:
    release_v2(caplog, rollout(gates=GATES, namespace="prod"))
    standard = {*vars(logging.makeLogRecord({})), "message", "asctime"}
    fields = [{key: value for key, value in vars(record).items() if key not in standard} for record in caplog.records]
    assert next(entry for entry in fields if entry["kind"] == "transition" and entry["phase"] == "Degraded") == {
        "kind": "transition",
        "rollout": "shop",
        "namespace": "prod",
        "revision": V2,
        "attempt": 2,
        "phase": "Degraded",
        "previous_phase": "Promoting",
        "reason": "GateFailed",
        "gate": "",
        "result": "",
        "router": "",
    }
    assert [(entry["gate"], entry["result"]) for entry in fields if entry["kind"] == "gate"] == [
        ("smoke", "passed"),
        ("errors", "failed"),
    ]
    assert [entry["revision"] for entry in fields if entry["kind"] == "traffic"] == [V2, V1]
    assert all(entry.keys() == fields[0].keys() for entry in fields)
    assert [key for key in fields[0] if f"`{key}`" not in PAGE.read_text()] == []


def test_a_new_revision_in_the_same_phase_is_a_transition(caplog) -> None:
    async def scenario() -> None:
        async with driving() as (engine, world):
            world.ready_after_s = 100
            caplog.clear()
            await engine.apply(rollout("v2"))
            await engine.apply(rollout("v3"))

    run(scenario())
    assert [(record.phase, record.revision) for record in caplog.records] == [("Progressing", V2), ("Progressing", V3)]


def test_an_abort_by_an_operator_is_logged(caplog) -> None:
    async def scenario() -> None:
        async with driving(rollout(auto_promotion_enabled=False)) as (engine, _):
            await engine.apply(engine.rollout.with_image("v2"))
            await engine.wait_for(Paused)
            caplog.clear()
            await engine.abort(V2, by="ann", why="wrong build")

    run(scenario())
    assert caplog.messages == [
        f"default/shop: Paused -> Degraded (Aborted), revision {V2}: aborted by ann: wrong build"
    ]


def test_a_failing_action_is_logged_once(caplog) -> None:
    refused = "layer edge point: refused"
    release_v2(caplog, rollout(), lambda world: world.refuse("layer edge point", 4))
    assert [(record.router, record.message) for record in caplog.records if record.kind == "failure"] == [
        ("edge", f"default/shop: Could not switch live traffic on router edge to revision {V2}; retrying: {refused}")
    ]


def test_environment_values_are_not_logged(caplog) -> None:
    container = {"name": "shop", "image": "v1", "env": [{"name": "TOKEN", "value": "hunter2"}]}
    release_v2(caplog, rollout(gates=GATES, template={"spec": {"containers": [container]}}))
    assert caplog.records
    assert "hunter2" not in repr([vars(record) for record in caplog.records])


def test_a_logging_filter_that_raises_does_not_stop_the_release(monkeypatch) -> None:
    monkeypatch.setattr(logging.getLogger("bluegreen.release"), "filters", [lambda _record: 1 / 0])

    async def scenario() -> None:
        async with driving() as (engine, _):
            await engine.apply(rollout("v2"))
            assert (await engine.wait_for(Healthy, timeout_s=60)).revision == V2

    run(scenario())


def test_the_log_says_why_a_first_release_cannot_start(caplog) -> None:
    async def refuse(call: str) -> None:
        if call == "layer edge observe":
            raise PermanentBackendError("the Service belongs to cart", remedy="rename it")

    async def scenario() -> None:
        world = World(rollout())
        world.before = refuse
        await Engine(rollout(), backend_for(world)).step()

    run(scenario())
    assert "belongs to cart" in caplog.text
