"""The controller runs an `afterRetirement` Job although the Rollout is Healthy. The API server is simulated."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import JOB, REPLICA_SET, ROLLOUT_POLICY, Object
from bluegreen.backends.kubernetes.rollout_client import RolloutStatus
from bluegreen.controller.reconcilers.rollout import reconciler
from bluegreen.controller.status.command_requests import CommandRequest, argo_fields
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.standing import Standing, standing_of
from tests.controller.simulated.play import NAME, Play, play

pytestmark = pytest.mark.search
GATE = "afterRetirement/contract"


def jobs(scene: Play) -> list[Object]:
    return list(scene.server.select(JOB, NAME))


async def start_contract(scene: Play) -> None:
    """Release a revision with a hook, and wait until its Job runs."""
    job = {"spec": {"template": {"spec": {"containers": [{"name": "drop", "command": ["drop"]}]}}}}
    spec = {"rolloutRef": {"name": NAME}, "hooks": {"afterRetirement": [{"name": "contract", "job": job}]}}
    scene.server.create(ROLLOUT_POLICY, NAME, {"metadata": {"name": NAME}, "spec": spec})
    scene.strategy(autoPromotionEnabled=True, scaleDownDelaySeconds=100)
    await asyncio.sleep(5)
    scene.team.change(NAME, {"spec": {"template": {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}}})
    await asyncio.sleep(90)
    assert (scene.status("phase"), scene.replicas(), jobs(scene)) == ("Healthy", [2, 2], [])
    await asyncio.sleep(40)
    assert (scene.status("phase"), scene.replicas()) == ("Healthy", [0, 2])
    (started,) = jobs(scene)
    assert started["spec"]["template"]["spec"]["containers"][0]["image"] == "shop:v1"
    scene.server.patch(JOB, NAME, started["metadata"]["name"], {"status": {"ready": 1}}, "status")


async def finish(scene: Play, result: str) -> None:
    """End the only Job, which must not have been stopped."""
    (job,) = jobs(scene)
    assert job["spec"].get("activeDeadlineSeconds") != 0
    end = {"type": result, "status": "True", "lastTransitionTime": format_time(scene.server.now())}
    status = {"conditions": [{**end, "reason": "BackoffLimitExceeded", "message": "the pod failed"}]}
    scene.server.patch(JOB, NAME, job["metadata"]["name"], {"status": status}, "status")
    await asyncio.sleep(10)


def results(scene: Play) -> list[str]:
    return [entry.what for entry in record_in(scene.team.rollout(NAME)).history if GATE in entry.what]


def test_the_job_runs_once_across_a_restart_and_the_old_revision_stays_unfit(monkeypatch: pytest.MonkeyPatch) -> None:
    opened = []
    open_engine = reconciler.open_engine
    monkeypatch.setattr(reconciler, "open_engine", lambda *a, **k: opened.append(a) or open_engine(*a, **k))

    @play
    async def _(scene: Play) -> None:
        old = scene.status("stableRS")
        await start_contract(scene)
        opened.clear()
        await asyncio.sleep(30)
        assert opened == [], "the engine that waits for the Job is not closed as idle"
        await scene.restart()
        await asyncio.sleep(10)
        assert scene.status("message") == f"running hook {GATE}"
        await finish(scene, "Complete")
        assert (scene.status("phase"), scene.status("message") or "") == ("Healthy", "")
        assert results(scene) == [f"Gate {GATE} said yes"]
        assert GATE in unfit_reason(record_in(scene.team.rollout(NAME)), old)
        calls = scene.server.calls
        await asyncio.sleep(20)
        assert scene.server.calls == calls


def test_a_failed_job_is_shown_and_the_rollout_stays_healthy() -> None:
    @play
    async def _(scene: Play) -> None:
        await start_contract(scene)
        await finish(scene, "Failed")
        await scene.restart()
        await asyncio.sleep(30)
        assert (scene.status("phase"), len(jobs(scene))) == ("Healthy", 1)
        assert scene.status("message").startswith(f"{GATE} failed, but the release is complete")


def test_a_new_revision_starts_as_soon_as_the_job_has_a_result() -> None:
    @play
    async def _(scene: Play) -> None:
        await start_contract(scene)
        scene.team.change(NAME, {"spec": {"template": {"spec": {"containers": [{"name": "shop", "image": "v2"}]}}}})
        await asyncio.sleep(30)
        assert scene.replicas() == [0, 2]
        assert not RolloutStatus.of(scene.team.rollout(NAME)).seen, "clients must not take Healthy for its result"
        await finish(scene, "Failed")
        assert (scene.replicas(), results(scene)) == ([0, 2, 2], [f"Gate {GATE} said no"])


@pytest.mark.parametrize("invalid", ["rollout", "policy"])
def test_an_invalid_spec_does_not_stop_the_job(invalid: str) -> None:
    @play
    async def _(scene: Play) -> None:
        await start_contract(scene)
        if invalid == "rollout":
            scene.team.spoil(NAME)
        else:
            scene.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"setleSeconds": 1}})
        await asyncio.sleep(60)
        scene.strategy(prePromotionAnalysis=None)
        scene.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"setleSeconds": None}})
        await asyncio.sleep(10)
        await finish(scene, "Complete")
        assert results(scene) == [f"Gate {GATE} said yes"]


def test_after_argos_undo_only_approve_starts_the_unfit_revision() -> None:
    @play
    async def _(scene: Play) -> None:
        old = scene.status("stableRS")
        await start_contract(scene)
        await finish(scene, "Complete")
        await scene.restart()
        template = scene.server.get(REPLICA_SET, NAME, f"{NAME}-{old}")["spec"]["template"]
        scene.team.change(NAME, {"spec": {"template": template}})  # as `kubectl argo rollouts undo` does
        await asyncio.sleep(20)
        scene.team.change(NAME, {"status": {"pauseConditions": None}}, "status")  # and its `promote`
        await asyncio.sleep(20)
        assert (scene.status("phase"), scene.replicas()) == ("Paused", [0, 2])
        assert "approve --gate unfit" in scene.status("message")
        assert standing_of(record_in(scene.team.rollout(NAME))) is Standing.WAITING, (
            "`run` must not take it for a timed pause"
        )
        record = record_in(scene.team.rollout(NAME))
        assert "promote does not pass the gate unfit" in record.history[-1].why
        scene.team.change(NAME, {"status": {"promoteFull": True}}, "status")
        await asyncio.sleep(20)
        assert (scene.status("phase"), scene.replicas()) == ("Paused", [0, 2])

        request = CommandRequest("1", "approve", record.current, record.attempt, "unfit")
        conditions = [*scene.status("conditions"), request.condition(scene.server.now())]
        scene.team.change(NAME, {"status": {**argo_fields(request, record), "conditions": conditions}}, "status")
        await asyncio.sleep(150)
        assert (scene.status("phase"), scene.status("stableRS"), len(jobs(scene))) == ("Healthy", old, 1)
