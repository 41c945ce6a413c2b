"""`deploy`, `deploy_all`, `promote` and `undo` as a pipeline calls them, in memory and in virtual time."""

import asyncio
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from attrs import evolve

from bluegreen import Engine, deploy, deploy_all, load_all, promote, undo
from bluegreen.backends import memory
from bluegreen.client import ci_call
from bluegreen.client.signals import take_remembered_signal
from bluegreen.core import commands
from bluegreen.core.gates import No, Yes
from bluegreen.core.record import EntryKind
from bluegreen.core.spec import Analysis, Metric
from bluegreen.errors import CommandError, IllegalCommand, PermanentBackendError, SpecError, StaleCommand
from bluegreen.testing.virtual_time import VirtualTimeLoop
from tests.cli.in_memory import Machine
from tests.cli.release.test_release_order import declared_image, live, write
from tests.client.test_deploy import running
from tests.support.jobs import NO_WAIT, PREVIEWED, answer, judged_after
from tests.support.worlds import V1, V2, V3, changed

MANUAL = changed(PREVIEWED, auto_promotion_enabled=False)
NEXT = {"db": "db:2", "api": "api:2", "web": "shop=web:2"}
ERRORS = Analysis((Metric("errors", "errors", {}, count=3, interval_seconds=20, success_condition="result < 1"),))


@pytest.fixture
def loop(monkeypatch):
    """The event loop of all synchronous calls of a test."""
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        monkeypatch.setattr(asyncio, "run", runner.get_loop().run_until_complete)
        yield runner.get_loop()
    assert take_remembered_signal() is None


def in_loop(function, *arguments, **keywords):
    async def call():
        return function(*arguments, **keywords)

    return asyncio.run(call())


def deployed(shop=PREVIEWED, **options):
    world = in_loop(memory.World, shop)
    backend = memory.backend_for(world, **options)
    assert deploy(shop, backend=backend).ok
    return world, backend


def signal_after(loop, seconds, number=signal.SIGTERM):
    loop.call_later(seconds, os.kill, os.getpid(), number)


@pytest.fixture
def machine(loop, tmp_path, monkeypatch):
    """A machine on which `web`, `api` and `db` are live. Each waits for the next."""
    machine = Machine(tmp_path)
    monkeypatch.setattr(ci_call, "open_store", lambda *_, **__: machine)
    for name, *after in (("db",), ("api", "db"), ("web", "api")):
        in_loop(write, machine, name, "1", *after, previewService=f"{name}-preview")
    assert reasons(deploy_all(tmp_path)) == dict.fromkeys(NEXT, ("gates_waived", 0))
    return machine


def reasons(reports):
    return {name: (report.reason, report.exit_code) for name, report in reports.items()}


# Signals.


@pytest.mark.parametrize(("number", "code"), [(signal.SIGTERM, 143), (signal.SIGINT, 130)])
def test_a_signal_during_the_scale_down_cancels_only_the_next_release(loop, number, code):
    _, api = deployed()
    world, web = deployed()
    before = world.stored
    signal_after(loop, 20, number)
    first = deploy(PREVIEWED, image="v2", backend=api)
    assert (first.ok, first.exit_code, first.stopped) == (True, 0, True)
    undone = undo("shop", backend=api)
    assert (undone.ok, undone.live, undone.stopped) == (True, V1, False)
    second = deploy(PREVIEWED, image="v2", backend=web)
    assert (second.reason, second.exit_code, second.stopped, world.stored) == ("cancelled", code, True, before)
    assert deploy(PREVIEWED, image="v2", backend=web).live == V2


def test_a_remembered_signal_holds_a_promotion(loop):
    _, api = deployed()
    world, web = deployed(MANUAL)
    deploy(MANUAL, image="v2", backend=web)
    signal_after(loop, 20)
    deploy(PREVIEWED, image="v2", backend=api)
    assert (promote("shop", revision=V2, backend=web).reason, world.record.approvals) == ("cancelled", ())


def test_a_timeout_or_a_reported_cancellation_holds_nothing(loop):
    _, backend = deployed()
    timed_out = deploy(PREVIEWED, image="v2", backend=backend, timeout_s=20)
    assert (timed_out.ok, timed_out.stopped) == (True, False)
    signal_after(loop, 20)
    cancelled = deploy(PREVIEWED, image="v3", backend=backend, check=answer(True, after_s=100))
    assert (cancelled.result, cancelled.reason, cancelled.stopped) == ("refused", "cancelled", True)
    assert deploy(PREVIEWED, image="v3", backend=backend, check=answer(True)).live == V3


def test_a_forked_child_does_not_inherit_the_signal():
    program = """
import os
from bluegreen.client.signals import Exit, remember_signal, take_remembered_signal
remember_signal(Exit.TERMINATED)
if os.fork():
    os.wait()
print(take_remembered_signal())
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60).split() == ["None", "143"]


def test_a_release_in_a_thread_is_refused_unless_it_opts_out_of_the_abort(loop):
    world, backend = deployed(NO_WAIT)
    before = world.stored
    with ThreadPoolExecutor() as pool:
        with pytest.raises(CommandError, match="abort_on_stop=False"):
            pool.submit(deploy, NO_WAIT, image="v2", backend=backend).result()
        assert world.stored == before
        assert pool.submit(deploy, NO_WAIT, image="v2", backend=backend, abort_on_stop=False).result().ok


# Several rollouts.


def test_each_service_starts_when_its_dependency_is_live(machine):
    seen = []

    async def check(_revision, _url):
        seen.append(live(machine))
        return True

    reports = deploy_all(load_all(machine.folder), images=NEXT, check=dict.fromkeys(NEXT, check))
    assert reasons(reports) == dict.fromkeys(NEXT, ("released", 0))
    assert seen == [["db:1", "api:1", "web:1"], ["db:2", "api:1", "web:1"], ["db:2", "api:2", "web:1"]]


def test_a_failure_or_an_error_stops_only_the_dependents(machine):
    reports = deploy_all(machine.folder, images=NEXT, check={"api": answer(False)})
    assert reasons(reports) == {"db": ("released", 0), "api": ("check_failed", 3), "web": ("not_started", 3)}

    async def forbid(_call):
        raise PermanentBackendError("forbidden", remedy="grant it")

    machine.worlds["api"].before = forbid
    in_loop(write, machine, "other", "1")
    reports = reasons(deploy_all(machine.folder, images=NEXT))
    assert [reports[name] for name in ("api", "web", "other")] == [
        ("error", 6),
        ("not_started", 6),
        ("gates_waived", 0),
    ]
    assert declared_image(machine, "web") == "web:1"


def test_a_signal_stops_the_sequence_and_a_remembered_one_all_of_it(machine, loop):
    signal_after(loop, 20)
    reports = deploy_all(machine.folder, images=NEXT)
    assert reasons(reports) == {"db": ("released", 0), "api": ("not_started", 143), "web": ("not_started", 143)}
    signal_after(loop, 20)
    assert deploy(machine.folder, name="db", image="db:3").ok
    assert reasons(deploy_all(machine.folder, images=NEXT)) == dict.fromkeys(NEXT, ("cancelled", 143))
    assert [declared_image(machine, name) for name in NEXT] == ["db:3", "api:1", "web:1"]


def test_a_paused_dependency_is_promoted_by_a_later_job(machine):
    in_loop(write, machine, "api", "1", "db", previewService="api-preview", autoPromotionEnabled=False)
    reports = deploy_all(machine.folder, images=NEXT, until="paused", check={"api": answer(True)})
    assert reasons(reports) == {"db": ("released", 0), "api": ("paused", 4), "web": ("not_started", 4)}
    assert promote("api", revision=reports["api"].revision).ok
    assert deploy_all(machine.folder, images=NEXT)["web"].ok
    assert [undo(name).exit_code for name in ("web", "api", "db")] == [0, 0, 0]
    assert in_loop(live, machine) == ["db:1", "api:1", "web:1"]


def test_bad_input_changes_no_rollout(machine):
    before = [world.stored for world in machine.worlds.values()]
    bad_images = ({"wbe": "web:2"}, {"web": ""}, {"web": None}, {"web": "proxy=web:2"})
    for options in (
        {"images": "web:2"},
        {"until": "done"},
        {"retry": 3},
        {"check": answer(True)},
        *({"images": NEXT | bad} for bad in bad_images),
    ):
        with pytest.raises((CommandError, SpecError)):
            deploy_all(machine.folder, **{"images": NEXT, **options})
    with pytest.raises(CommandError, match="twice"):
        deploy_all(2 * list(load_all(machine.folder)))
    assert [world.stored for world in machine.worlds.values()] == before


# When a job ends.


def test_a_failed_job_waits_for_its_own_scale_down_and_an_unchanged_one_for_all(loop):
    world, backend = deployed(shop := changed(PREVIEWED, scale_down_delay_seconds=600))
    assert deploy(shop, image="v2", backend=backend, until="healthy").ok
    for retry in (False, True):
        failed = deploy(shop, image="v3", backend=backend, check=answer(False), retry=retry)
        assert (failed.reason, running(world)) == ("check_failed", [V1, V2])
    assert (deploy(shop, image="v3", backend=backend).exit_code, running(world)) == (3, [V2])


@pytest.mark.parametrize(
    ("until", "phase", "ok", "revisions"),
    [
        ("paused", "Promoting", False, [V1, V2]),
        ("promoted", "Promoting", False, [V1, V2]),
        ("healthy", "Healthy", True, [V1, V2]),
        ("retired", "Healthy", True, [V2]),
    ],
)
def test_until_takes_the_words_of_the_command_line(loop, until, phase, ok, revisions):
    world, backend = deployed(shop := changed(judged_after(10, Yes("fine")), scale_down_delay_seconds=60))
    report = deploy(shop, image="v2", backend=backend, until=until)
    assert (report.exit_code, report.live, report.status.phase, report.ok) == (0, V2, phase, ok)
    assert running(world) == revisions


@pytest.mark.parametrize("checks", [0, 1])
def test_until_paused_finishes_the_analysis_and_the_check_but_does_not_promote(loop, checks):
    shop = changed(MANUAL, pre_promotion_analysis=ERRORS)
    world, backend = deployed(shop, metrics={"errors": lambda: 0})
    calls = []
    report = deploy(
        shop, image="v2", backend=backend, until="paused", check=answer(True, calls=calls) if checks else None
    )
    assert (report.result, report.exit_code, report.status.gate, len(calls)) == ("waiting", 0, "promotion", checks)
    assert promote("shop", revision=report.revision, backend=memory.backend_for(world)).live == V2


def test_a_pause_before_the_check_is_no_success(loop):
    shop = changed(
        MANUAL, pre_promotion_analysis=Analysis((evolve(ERRORS.metrics[0], failure_condition="result > 9"),))
    )
    _, backend = deployed(shop, metrics={"errors": lambda: 5})
    assert deploy(shop, image="v2", backend=backend, until="paused", check=answer(True)).exit_code == 4


def test_a_flaky_check_runs_again_only_with_retry(loop):
    _, backend = deployed()
    calls = ({"check": answer(False)}, {"check": answer(True)}, {"check": answer(True), "retry": True}, {"retry": True})
    results = [deploy(PREVIEWED, image="v2", backend=backend, **options).reason for options in calls]
    assert results == ["check_failed", "check_failed", "released", "already_live"]


# Later jobs.


def test_only_the_named_revision_is_promoted(loop):
    world, backend = deployed(MANUAL)
    assert promote("shop", revision=V1, backend=backend).reason == "already_live"
    deploy(MANUAL, image="v2", backend=backend)
    deploy(MANUAL, image="v3", backend=backend)
    for revision, error in ((V2, StaleCommand), (V1, StaleCommand), (None, CommandError), ("", CommandError)):
        with pytest.raises(error):
            promote("shop", revision=revision, backend=backend)
    assert world.live() == {"edge": V1}
    report = promote("shop", revision=3, backend=backend, by="pipeline")
    assert (report.reason, report.revision, world.live()) == ("released", V3, {"edge": V3})
    assert [entry.by for entry in world.record.history if entry.kind is EntryKind.PROMOTED] == ["pipeline"]


@pytest.mark.parametrize(
    ("signal_s", "timeout_s", "reason", "code"),
    [(1000, None, "gate_failed", 3), (20, None, "cancelled", 143), (1000, 20, "timed_out", 5)],
)
def test_a_promotion_that_is_not_verified_is_rolled_back(loop, signal_s, timeout_s, reason, code):
    world, backend = deployed(shop := judged_after(100, No("30% errors"), MANUAL))
    deploy(shop, image="v2", backend=backend)
    signal_after(loop, signal_s)
    report = promote(shop, revision=V2, backend=backend, timeout_s=timeout_s)
    assert (report.result, report.reason, report.exit_code, world.live()) == ("refused", reason, code, {"edge": V1})


def test_a_promotion_without_the_metric_function_of_its_analysis_is_refused(loop):
    world, backend = deployed(shop := changed(MANUAL, post_promotion_analysis=ERRORS), metrics={"errors": lambda: 0})
    deploy(shop, image="v2", backend=backend)
    with pytest.raises(SpecError, match="errors"):
        promote("shop", revision=V2, backend=evolve(backend, metrics={}))
    assert world.record.approvals == ()


def test_undo_goes_back_once_and_further_only_on_request(loop):
    world, backend = deployed()
    deploy(PREVIEWED, image="v2", backend=backend)
    deploy(PREVIEWED, image="v3", backend=backend)
    report = undo("shop", backend=backend, by="pipeline")
    assert (report.ok, report.revision, world.live()) == (True, V2, {"edge": V2})
    assert "pipeline" in [entry.by for entry in world.record.history]
    for to_revision in (None, "", 9):
        with pytest.raises(IllegalCommand):
            undo("shop", to_revision=to_revision, backend=backend)
    assert undo("shop", to_revision="1", backend=backend).live == V1


def test_a_timeout_does_not_abort_an_undo(loop):
    world, backend = deployed(shop := judged_after(100, Yes("fine")))
    deploy(shop, image="v2", backend=backend)
    world.revisions[V1].ready_after_s = 100
    report = undo(shop, backend=backend, timeout_s=50)
    assert (report.result, report.exit_code, world.live()) == ("late", 5, {"edge": V2})
    assert undo(shop, backend=backend).ok


@pytest.mark.parametrize("name", ["", "shop.yaml", "services/", "cart", None])
def test_a_name_that_is_no_rollouts_is_refused(loop, name):
    world, backend = deployed()
    deploy(PREVIEWED, image="v2", backend=backend)
    with pytest.raises(CommandError):
        undo(name, backend=backend)
    assert world.record.current == V2


def test_a_timeout_does_not_abort_the_promotion_of_a_rollback(loop):
    world, backend = deployed(shop := judged_after(100, Yes("fine"), MANUAL))
    deploy(shop, image="v2", backend=backend, check=answer(True))
    assert deploy(evolve(shop, rollback_window_revisions=0), backend=backend).reason == "paused"
    assert (promote(shop, revision=V1, backend=backend, timeout_s=50).exit_code, world.live()) == (5, {"edge": V1})


def test_a_pause_that_the_supervisor_has_yet_to_save_is_reported(machine):
    in_loop(write, machine, "db", "2", autoPromotionEnabled=False)
    revision = deploy(machine.folder, name="db").revision
    world = machine.worlds["db"]
    asyncio.run(in_loop(Engine, world.stored.rollout, memory.backend_for(world)).change(commands.pause))
    machine.drivers["db"] = 1
    report = promote("db", revision=revision, timeout_s=60)
    assert (report.reason, report.exit_code) == ("paused", 4)
