"""How a command reads a controller's answer, in states that a real controller shows too briefly or not at all."""

import asyncio
import re
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import JOB, ROLLOUT
from bluegreen.cli.commands import promote
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release import published as closing_lines
from bluegreen.client.controlled import send
from bluegreen.client.controlled.receipt import RequestReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.controlled.send import _leave_request
from bluegreen.client.controlled.status_text import status_lines
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.controller.declaration import fallback_rollout
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core import commands
from bluegreen.core.exit_code import Exit
from bluegreen.core.operator_command import Command
from bluegreen.core.record import Paused, PauseReason
from bluegreen.core.spec import ProbeSpec, RouterSpec
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import BackendError, IllegalCommand
from tests.cli.in_memory import Machine
from tests.client.test_object_client import Scripted, published
from tests.controller.objects import declared, status_now
from tests.controller.reconcilers.rollout.test_retirement_hooks import finish, jobs, start_contract
from tests.controller.simulated import play as simulated
from tests.controller.simulated.api import SimulatedApi
from tests.controller.status.test_client_requests import waiting
from tests.controller.status.test_command_requests import with_requests
from tests.support.readings import published_ending, seen
from tests.support.worlds import V1, V2, healthy, released


@pytest.mark.search
@pytest.mark.parametrize("command", ["abort", "promote"])
def test_a_request_keeps_waiting_while_the_controller_can_only_report_an_invalid_spec(command, monkeypatch):
    async def scene(play):
        def read():
            body = play.team.rollout(simulated.NAME)
            return RolloutObject(SimulatedApi(play.server), ROLLOUT, body, record_in(body))

        play.team.release(simulated.NAME)
        await asyncio.sleep(1.5)  # the controller now has progress of the release that it has not written
        play.team.change(simulated.NAME, {"spec": {"replicas": -1}})
        monkeypatch.setattr(fallback_rollout, "read_revisions", lambda _: ())  # so no fallback spec can be built
        receipt = await _leave_request(read(), Command(command, read().record.current), None, "ann")
        await asyncio.sleep(5)
        assert "InvalidSpec" in play.status("message")
        assert await receipt.confirmation(read()) is None
        play.team.change(simulated.NAME, {"spec": {"replicas": 2}})
        await asyncio.sleep(20)
        assert await receipt.confirmation(read()) == "The controller has recorded the request."
        assert [entry.by for entry in read().record.history if entry.by] == ["ann (unverified)"]
        assert play.status("phase") == {"abort": "Degraded", "promote": "Healthy"}[command]

    simulated.play(scene)


@pytest.mark.search
def test_retry_makes_the_controller_run_a_failed_retirement_hook_again(monkeypatch):
    async def scene(play):
        async def read(_handle, **_):
            body = play.team.rollout(simulated.NAME)
            return RolloutObject(SimulatedApi(play.server), ROLLOUT, body, record_in(body))

        async def find_any(*_):
            handle = ControlledRollout(SimpleNamespace(secrets=None, home=None), ROLLOUT, simulated.NAME, "default")
            handle.declared = AsyncMock(side_effect=BackendError("the user may not read the policy"))
            return handle

        monkeypatch.setattr(RolloutObject, "read", read)
        monkeypatch.setattr(promote, "find_any", find_any)
        monkeypatch.setattr(send, "_requester", AsyncMock(return_value="ann"))
        await start_contract(play)
        await finish(play, "Failed")
        await asyncio.sleep(60)
        (failed,) = jobs(play)
        retry = asyncio.create_task(Machine(Path())("retry"))
        await asyncio.sleep(20)
        (job,) = (job for job in jobs(play) if job["metadata"]["name"] != failed["metadata"]["name"])
        assert not retry.done()
        end = {"type": "Complete", "status": "True", "lastTransitionTime": format_time(play.server.now())}
        play.server.patch(JOB, simulated.NAME, job["metadata"]["name"], {"status": {"conditions": [end]}}, "status")
        done = await retry
        assert (done.code, "To run it again" in done.text, play.status("message") or "") == (Exit.OK, False, "")

    simulated.play(scene)


async def test_a_request_that_the_controller_ignored_is_an_error():
    play = healthy()
    play.record = apply_client_requests(with_requests(play, "abort"), play.memory, play.now)
    with pytest.raises(IllegalCommand, match=r"ignored the request to abort: .*use undo to roll back"):
        await RequestReceipt(1, "0").confirmation(seen(play))


def test_an_abort_ends_only_when_every_router_is_back_on_the_stable_revision():
    play = healthy(layers=("edge", "inner"), scale_down_delay_seconds=600)
    play.apply("v2")
    play.go(60)
    assert published_ending(Goal(revision=V2), seen(play)).code is Exit.OK
    assert published_ending(Goal(Until.RETIRED, V2), seen(play)).code is None
    play.command(commands.abort, why="all traffic is on fire")
    goal = Goal(revision=V2, rollback=True)
    while V2 in play.live().values():
        play.step(act=False)
        assert published_ending(goal, seen(play)).code is None
        play.step()
    play.go(10)
    assert published_ending(goal, seen(play)).code is Exit.OK
    assert published_ending(Goal(revision=V2), seen(play)).code is Exit.DEGRADED


@pytest.mark.parametrize(("opens", "code"), [(False, Exit.PAUSED), (True, Exit.TIMED_OUT)])
def test_run_waits_for_a_window_only_if_it_will_open(opens, code):
    play = waiting()
    now = play.now
    phase = Paused(V2, now, PauseReason.GATE, "window: closed", "window", now if opens else None)
    api = Scripted()
    play.record = evolve(play.memory, phase=phase)
    api.status |= published(play)
    assert api.release(timeout_s=5).exit_code == code


@pytest.mark.parametrize("wrong", ["", "spec.policy.approvals.0.minApproval: unknown field"])
def test_the_result_of_an_abort_says_once_where_the_traffic_is_even_if_the_spec_is_invalid(wrong):
    play = healthy(scale_down_delay_seconds=600)
    play.apply("v2")
    play.go(60)
    play.command(commands.abort, why="prod is down")
    play.go(10)
    text = "\n".join(status_lines(seen(play, declared(play.rollout, status_now(play, wrong=wrong)))))
    assert text.count(f"all traffic is on revision {V1}") == 1
    assert not wrong or f"Degraded: InvalidSpec: {wrong}\n" in text


def with_new_template(current):
    """Return the object after a change of its template that the controller has not seen."""
    metadata = {**current.body["metadata"], "generation": current.body["metadata"]["generation"] + 1}
    spec = {**current.body["spec"], "template": {"spec": {"containers": [{"name": "shop", "image": "shop:v3"}]}}}
    return evolve(current, body={**current.body, "metadata": metadata, "spec": spec})


def test_retry_is_not_suggested_once_another_template_is_declared():
    play = waiting()
    play.command(commands.abort)
    play.go(10)
    (before,), (after,) = status_lines(seen(play)), status_lines(with_new_template(seen(play)))
    assert "retry" in before
    assert after.endswith(f"all traffic is on revision {V1}")


async def test_the_suggested_command_is_one_that_would_continue_the_release(capsys, monkeypatch):
    monkeypatch.setattr(closing_lines, "_observed_view", AsyncMock(return_value=None))  # only the status can be read

    async def suggested(current):
        common = CommonOptions(None, OutputFormat.TEXT, debug=False)
        await closing_lines._print_hints(common, Screen(), SimpleNamespace(name="shop"), current)
        return re.findall(r"To continue: bluegreen (\w+)", capsys.readouterr().out)

    play = waiting()
    assert await suggested(seen(play)) == ["promote"]
    assert await suggested(seen(play, declared(play.rollout, status_now(play), paused=True))) == ["resume"]
    assert await suggested(with_new_template(seen(play))) == []


def test_a_release_that_waits_at_a_gate_shows_what_the_controller_warns_of():
    play = waiting()
    play.apply(replicas=0)
    play.world.delete_elsewhere(V1)
    play.go(5)
    (line,) = status_lines(seen(play))
    assert ("Paused" in line, f"{V1} was deleted" in line) == (True, True)


def test_a_release_that_waits_at_a_gate_also_shows_a_manual_pause():
    play = waiting()
    paused = seen(play, declared(play.rollout, status_now(play), paused=True))
    assert ["spec.paused" in "".join(status_lines(current)) for current in (seen(play), paused)] == [False, True]


@pytest.mark.parametrize(
    ("declared_next", "is_promoted", "code", "is_named"),
    [("v3", True, Exit.DEGRADED, True), ("v3", False, Exit.OK, True), ("v1", True, Exit.OK, False)],
)
def test_an_abort_names_a_newer_revision_that_is_released_after_it(declared_next, is_promoted, code, is_named):
    play = healthy(auto_promotion_enabled=is_promoted)
    play.apply("v2")
    play.go(10)
    play.command(commands.abort)
    play.apply(declared_next)
    play.go(60)
    ending = published_ending(Goal(revision=V2, rollback=True), seen(play))
    assert (ending.code, play.memory.current in ending.reason) == (code, is_named)


@pytest.mark.parametrize(("seconds", "code"), [(15, None), (25, Exit.OK)])
def test_an_abort_succeeds_once_the_probe_has_confirmed_the_rollback(seconds, code):
    play = released(scale_down_delay_seconds=300)
    play.world.layers["edge"].converge_after_s = 20
    play.command(commands.abort)
    play.go(seconds)
    routers = (RouterSpec("service", "edge", probe=ProbeSpec("http://shop.invalid/")),)
    play.rollout = evolve(play.rollout, policy=evolve(play.rollout.policy, routers=routers))
    assert published_ending(Goal(revision=V2, rollback=True), seen(play)).code is code
