"""`deploy` on a backend in memory."""

import asyncio
import logging

import pytest
from junitparser import JUnitXml

from bluegreen import Degraded, Engine, deploy, deploy_async
from bluegreen.backends import memory
from bluegreen.core.gates import No, Yes
from bluegreen.errors import CommandError, PermanentBackendError, SpecError
from tests.cli.support import Manifest
from tests.support.engines import virtual
from tests.support.jobs import PREVIEWED, answer, judged_after, now
from tests.support.worlds import V1, V2, V3, changed, rollout


async def deployed(shop=PREVIEWED, **options):
    """Return a world in which the first revision is live, and its backend."""
    world = memory.World(shop, **options)
    backend = memory.backend_for(world)
    assert (await deploy_async(shop, backend=backend)).ok
    return world, backend


def running(world):
    """Return the revisions that have replicas."""
    return [name for name, revision in world.revisions.items() if revision.wanted]


@pytest.mark.parametrize(("passes", "live", "code"), [(True, V2, 0), (False, V1, 3)])
def test_only_the_live_revision_runs_at_the_end(passes, live, code):
    @virtual
    async def play():
        world, backend = await deployed()
        calls = []
        report = await deploy_async(PREVIEWED, image="v2", backend=backend, check=answer(passes, calls=calls))
        assert (report.exit_code, report.live, running(world)) == (code, live, [live])
        assert calls == [(V2, "http://shop-preview")]

    play()


def test_a_check_that_raises_is_logged_and_reported(caplog, tmp_path):
    async def check(_revision, _url):
        raise ConnectionRefusedError("no answer")

    @virtual
    async def play():
        _, backend = await deployed()
        report = await deploy_async(PREVIEWED, image="v2", backend=backend, check=check)
        assert (report.result, report.reason, report.live) == ("refused", "check_failed", V1)
        assert "the preview check raised ConnectionRefusedError" in str(report)
        report.write(tmp_path / "report.xml")

    play()
    assert [record.exc_info[0] for record in caplog.records if record.levelno == logging.ERROR] == [
        ConnectionRefusedError
    ]
    assert JUnitXml.fromfile(str(tmp_path / "report.xml")).failures >= 1


@pytest.mark.parametrize(("options", "live"), [({}, V1), ({"abort_on_stop": False}, V2)])
def test_a_timeout_rolls_back_unless_told_otherwise(options, live):
    @virtual
    async def play():
        world, backend = await deployed(shop := judged_after(100, No("30% errors")))
        report = await deploy_async(shop, image="v2", backend=backend, timeout_s=50, **options)
        assert (report.reason, report.exit_code, report.live, world.live()) == ("timed_out", 5, live, {"edge": live})

    play()


@virtual
async def test_a_timeout_after_healthy_only_stops_the_wait():
    world, backend = await deployed()
    began = now()
    report = await deploy_async(PREVIEWED, image="v2", backend=backend, timeout_s=20)
    assert (report.ok, report.exit_code, world.live(), running(world)) == (True, 0, {"edge": V2}, [V1, V2])
    assert now() - began < 22


@virtual
async def test_the_wait_for_a_rollback_has_its_own_limit():
    world, backend = await deployed(shop := judged_after(500, Yes("fine")))
    began = now()
    asyncio.get_running_loop().call_later(40, world.refuse, "layer edge point", 10**6)
    report = await deploy_async(shop, image="v2", backend=backend, timeout_s=50, rollback_timeout_s=30)
    assert (report.result, report.reason, report.exit_code, report.live) == ("late", "rollback_incomplete", 3, V2)
    assert 80 <= now() - began < 85


@virtual
async def test_an_old_observation_is_not_reported_as_current():
    world, backend = await deployed()
    asyncio.get_running_loop().call_later(15, world.blind, "records")
    report = await deploy_async(PREVIEWED, image="v2", backend=backend, timeout_s=20, rollback_timeout_s=30)
    assert (report.ok, report.live) == (False, None)
    assert "unknown where live traffic goes" in report.why


@virtual
async def test_a_superseded_job_does_not_abort_its_successor():
    world, backend = await deployed(ready_after_s=20)
    first = asyncio.create_task(deploy_async(PREVIEWED, image="v2", backend=backend, timeout_s=2.001))
    await asyncio.sleep(2)
    assert (await deploy_async(PREVIEWED, image="v3", backend=backend)).ok
    assert ((await first).reason, world.live()) == ("superseded", {"edge": V3})


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"backend": "k8s"}, CommandError, "unknown backend 'k8s'"),
        ({"namespace": "shop"}, CommandError, "namespace does not apply to the local backend"),
        ({"timeout_s": "900"}, CommandError, "timeout_s must be a number"),
        ({"image": ""}, CommandError, "the image is empty"),
        ({"container": "web"}, CommandError, "no image is given"),
        ({"image": "v2", "container": "web"}, SpecError, "no container named 'web'"),
        ({"name": "cart"}, CommandError, "no rollout named cart"),
        ({"check": lambda revision: True}, TypeError, r"takes \(revision, preview_url\)"),
    ],
)
def test_bad_input_is_refused_before_anything_is_created(tmp_path, options, error, message):
    manifest = Manifest(tmp_path / "shop.yaml", 18080, 18081).write()
    with pytest.raises(error, match=message):
        deploy(manifest, state_dir=tmp_path / "state", **options)
    assert not (tmp_path / "state").exists()


@virtual
async def test_a_check_needs_a_preview_service():
    world = memory.World(rollout())
    with pytest.raises(SpecError, match="add a preview Service"):
        await deploy_async(rollout(), backend=memory.backend_for(world), check=answer(True))
    assert world.stored.rollout is None


@virtual
async def test_the_synchronous_call_names_its_twin_inside_an_event_loop():
    with pytest.raises(CommandError, match="deploy_async"):
        deploy(PREVIEWED)


@virtual
async def test_a_live_revision_is_not_ok_if_the_rollout_could_not_be_applied():
    world, backend = await deployed(shop := changed(PREVIEWED, auto_promotion_enabled=False))
    assert (await deploy_async(shop, image="v2", backend=backend)).reason == "paused"
    world.refuse("records save", 10**6)
    report = await deploy_async(shop, backend=backend, timeout_s=10, rollback_timeout_s=5)
    assert (report.ok, report.reason) == (False, "timed_out")


@pytest.mark.parametrize("limit_s", [0, 2])
def test_the_abort_is_saved_and_carried_out_at_once_on_a_slow_backend(limit_s):
    @virtual
    async def play():
        world, backend = await deployed(shop := judged_after(500, Yes("fine")))
        world.before = lambda _call: asyncio.sleep(0.02)
        began = now()
        check = answer(True)
        report = await deploy_async(
            shop, image="v2", backend=backend, check=check, timeout_s=10, rollback_timeout_s=limit_s
        )
        assert V2 in [entry.revision for entry in world.record.history if entry.what == "Promoting"]
        assert (type(world.record.phase), report.live) == (Degraded, world.live()["edge"])
        assert report.reason == ("timed_out" if report.live == V1 else "rollback_incomplete")
        assert (report.live == V1 or not limit_s, now() - began < 13) == (True, True)

    play()


@virtual
async def test_a_stopped_job_with_nothing_to_abort_ends_at_once():
    world, backend = await deployed()
    world.fail(V1)
    began = now()
    report = await deploy_async(PREVIEWED, backend=backend, timeout_s=10)
    assert (report.ok, report.reason, now() - began < 12) == (False, "timed_out", True)


@virtual
async def test_an_abort_that_cannot_be_saved_is_reported():
    world, backend = await deployed(shop := judged_after(500, Yes("fine")))

    async def forbid(call):
        if call == "records save":
            raise PermanentBackendError("forbidden", remedy="grant it")

    asyncio.get_running_loop().call_later(40, setattr, world, "before", forbid)
    report = await deploy_async(shop, image="v2", backend=backend, timeout_s=50)
    assert (report.result, report.live) == ("late", V2)
    assert "cannot abort the release: forbidden" in report.why


@virtual
async def test_a_failed_pytest_assertion_in_a_check_aborts():
    _, backend = await deployed()
    report = await deploy_async(PREVIEWED, image="v2", backend=backend, check=lambda *_: pytest.fail("wrong total"))
    assert (report.reason, report.live, "raised Failed" in report.why) == ("check_failed", V1, True)


@virtual
async def test_promote_full_cancels_a_running_check():
    world, backend = await deployed()
    job = asyncio.create_task(deploy_async(PREVIEWED, image="v2", backend=backend, check=answer(False, after_s=15)))
    await asyncio.sleep(10)
    await Engine(PREVIEWED, memory.backend_for(world)).promote_full(V2, by="ann")
    report = await job
    assert (report.reason, report.why) == ("gates_waived", "the check was skipped: promote-full")
