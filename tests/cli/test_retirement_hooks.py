"""`afterRetirement` hooks from the command line and from `deploy()`, in virtual time."""

import asyncio
from collections.abc import Callable
from contextlib import nullcontext
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest
import yaml
from junitparser import JUnitXml

from bluegreen import deploy_async, load, release
from bluegreen.backends import memory
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.engine import Engine
from bluegreen.testing import virtual_time
from tests.cli.in_memory import Machine, MemoryRollout, play

GATE = "afterRetirement/contract"


class Runner:
    """Runs each hook for 100 seconds. `runs` has the start time and the image of each."""

    def __init__(self) -> None:
        self.runs: dict[Key, tuple[float, str]] = {}
        self.error = ""

    @property
    def images(self) -> list[str]:
        return [image for _, image in self.runs.values()]

    async def start(self, key: Key, hook) -> None:
        self.runs.setdefault(key, (asyncio.get_running_loop().time(), hook["release"]["image"]))

    async def poll(self, key: Key) -> Outcome | None:
        await asyncio.sleep(self.runs[key][0] + 100 - asyncio.get_running_loop().time())
        now = datetime.now(UTC)
        return Outcome(key, now, now, {"output": "dropped"}, error=self.error, retry=False)

    async def cancel(self, key: Key) -> None:
        pass


@pytest.fixture
def runner(monkeypatch: pytest.MonkeyPatch) -> Runner:
    hooks = Runner()
    monkeypatch.setattr(memory, "backend_for", partial(memory.backend_for, hooks=hooks))
    return hooks


def with_contract(machine: Machine, image: str = "shop:v2", *, is_removed: bool = False) -> str:
    path = Path(machine.write(image=image))
    hooks = {} if is_removed else {"afterRetirement": [{"name": "contract", "command": ["drop"]}]}
    spec = {"rolloutRef": {"name": "shop"}, "hooks": hooks}
    policy = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "RolloutPolicy", "metadata": {"name": "shop"}}
    path.write_text(f"{path.read_text()}---\n{yaml.safe_dump({**policy, 'spec': spec})}")
    return str(path)


@pytest.fixture
def released(tmp_path: Path, runner: Runner) -> Callable[..., None]:
    """Return a decorator that plays a scene on a machine whose first revision is live."""
    machine = Machine(tmp_path)

    async def main(scene) -> None:
        await machine("run", "-f", machine.write())
        await scene(machine)

    return lambda scene: play(main(scene), machine)


def test_run_waits_for_the_hook_and_undo_then_needs_force(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        done = await machine("run", "-f", with_contract(machine))
        assert (done.code, runner.images) == (Exit.OK, ["shop:v2"])
        assert "Hook contract succeeded" in done.text
        assert "still due" not in done.text

        stored = machine.worlds["shop"].stored
        refused = await machine("undo")
        assert (refused.code, machine.worlds["shop"].stored) == (Exit.BAD_INPUT, stored)
        assert f"hook {GATE} of the later revision" in refused.text
        assert "undo --force" in (await machine("abort")).text

        forced = await machine("undo", "--force", "--until", "retired")
        assert (forced.code, machine.live().ordinal, runner.images) == (Exit.OK, 1, ["shop:v2"])
        assert f"warning: hook {GATE}" in forced.text
        assert f"Skipped {GATE}" in (await machine("history")).text


def test_an_undo_behind_an_abort_hook_names_the_command_that_ends_the_wait(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", machine.write(image="shop:v2"))
        path = Path(with_contract(machine, "shop:v3"))
        path.write_text(path.read_text().replace("afterRetirement", "onAbort"))
        await machine("run", "-f", str(path), "--until", "healthy")
        async with machine.served():
            await machine("abort", "--timeout", "5")
            waiting = await machine("undo", "--to-revision", "1", "--timeout", "5")
            command = waiting.text.partition("(to pass it: bluegreen ")[2].partition(")")[0]
            assert (await machine(*command.split())).code is Exit.OK
        assert (runner.images, machine.live().ordinal) == (["shop:v3"], 1)


async def release_with_abort_hook(machine: Machine) -> None:
    path = Path(with_contract(machine))
    path.write_text(path.read_text().replace("afterRetirement", "onAbort"))
    await machine("run", "-f", str(path), "--until", "healthy")


def test_commands_that_wait_only_for_an_abort_hook_say_so(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        await release_with_abort_hook(machine)
        async with machine.served():
            abort = await machine("abort", "--timeout", "10")
            assert (abort.code, "could not complete: the rollback is complete" in abort.text) == (Exit.DEGRADED, True)
            await machine("set", "image", "shop:v3", "--timeout", "5", "--no-abort-on-stop")
            queued = await machine("retry")
            assert (queued.code, "bluegreen undo shop" in queued.text) == (Exit.BAD_INPUT, True)
            undo = await machine("undo", "--timeout", "5")
            assert (undo.code, "--gate onAbort/contract" in undo.text.splitlines()[0]) == (Exit.TIMED_OUT, True)
            assert "hook onAbort/contract  running" in (await machine("get", "shop")).text
            assert (await machine("approve", "--gate", "onAbort/contract")).code is Exit.OK
        assert machine.live().ordinal == 1


def test_an_abort_stops_a_push_that_waits_for_an_abort_hook(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        await release_with_abort_hook(machine)
        async with machine.served():
            await machine("abort", "--timeout", "10")
            await machine("set", "image", "shop:v3", "--timeout", "5", "--no-abort-on-stop")
            assert (await machine("abort")).code is Exit.OK
            assert (await machine("status")).code is Exit.DEGRADED
        assert (runner.images, machine.live().ordinal) == (["shop:v2"], 1)


def test_a_command_that_exits_earlier_says_what_runs_the_hook(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        early = await machine("run", "-f", with_contract(machine), "--until", "healthy")
        assert f"Hook {GATE} is still due. To run it: bluegreen serve shop" in early.text
        async with machine.served():
            await asyncio.sleep(60)
            assert runner.images == ["shop:v2"]
            status = await machine("status", "--timeout", "0")
            assert status.code is Exit.OK
            assert f"Hook {GATE} is still due. The supervisor (process 4711) runs it." in status.text
        assert (await machine("status")).code is Exit.OK
        resumed = await machine("run", "-f", with_contract(machine))
        assert "Hook contract succeeded" in resumed.text
        assert runner.images == ["shop:v2"]


def test_a_failed_hook_fails_a_run_and_is_a_failed_case_in_the_report(released, runner: Runner, tmp_path: Path) -> None:
    runner.error = "exit code 3: lock timeout"

    @released
    async def _(machine: Machine) -> None:
        done = await machine("run", "-f", with_contract(machine), "--report", str(tmp_path / "release.xml"))
        assert "lock timeout" in done.text
        for result, code in ((done, Exit.DEGRADED), (await machine("status"), Exit.OK)):
            assert result.code is code
            assert f"warning: hook {GATE} failed" in result.text
        assert "Hook contract failed" in (await machine("history")).text
        assert (await machine("undo")).code is Exit.BAD_INPUT

    (suite,) = JUnitXml.fromfile(str(tmp_path / "release.xml"))
    assert {case.name: case.is_passed for case in suite} == {"release": True, GATE: False}


def test_retry_and_an_explicit_until_retired_fail_with_the_hook(released, runner: Runner) -> None:
    runner.error = "exit code 3: lock timeout"

    @released
    async def _(machine: Machine) -> None:
        assert (await machine("run", "-f", with_contract(machine), "--until", "retired")).code is Exit.DEGRADED
        assert (await machine("retry")).code is Exit.DEGRADED
        assert (await machine("set", "image", "shop:v3", "--until", "retired")).code is Exit.DEGRADED
        assert (machine.live().ordinal, runner.images) == (3, ["shop:v2", "shop:v2", "shop:v3"])
        runner.error = ""
        assert (await machine("run", "-f", with_contract(machine, "shop:v4"), "--until", "retired")).code is Exit.OK


def test_a_report_counts_the_time_of_a_hook_that_is_still_running(released, runner: Runner, capsys) -> None:
    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", with_contract(machine), "--timeout", "60")
        ((started_s, _),) = runner.runs.values()
        capsys.readouterr()
        await machine("report", "--format", "junit")
        (suite,) = JUnitXml.fromstring(capsys.readouterr().out.encode())
        (hook,) = (case for case in suite if case.name == GATE)
        assert 10 < hook.time == pytest.approx(asyncio.get_running_loop().time() - started_s, abs=1)


def test_an_approved_hook_is_skipped_and_leaves_undo_possible(released, runner: Runner) -> None:
    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", with_contract(machine), "--until", "healthy")
        approved = await machine("approve", "--gate", GATE)
        assert (approved.code, "still due" in approved.text) == (Exit.OK, False)
        await machine("run", "-f", with_contract(machine))
        assert ((await machine("undo")).code, runner.images) == (Exit.OK, [])


def test_a_failure_is_recorded_although_the_next_revision_was_waiting(released, runner: Runner) -> None:
    runner.error = "exit code 3: lock timeout"

    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", with_contract(machine), "--timeout", "60")
        assert (await machine("set", "image", "shop:v3")).code is Exit.OK
        assert "Hook contract failed" in (await machine("history")).text


@pytest.mark.parametrize("is_served", [False, pytest.param(True, marks=pytest.mark.search)])
def test_retry_runs_a_failed_hook_and_waits_for_it(released, runner: Runner, capsys, is_served: bool) -> None:
    runner.error = "exit code 3: lock timeout"

    @released
    async def _(machine: Machine) -> None:
        assert "To run it again: bluegreen retry shop" in (await machine("run", "-f", with_contract(machine))).text
        await machine("list")
        assert f"shop: {GATE} failed" in capsys.readouterr().err
        runner.error = ""
        async with machine.served() if is_served else nullcontext():
            done = await machine("retry")
        assert (done.code, runner.images) == (Exit.OK, ["shop:v2", "shop:v2"])
        assert [gate.answer for gate in machine.worlds["shop"].stored.record.gates] == ["yes"]
        assert (await machine("retry")).code is Exit.BAD_INPUT


@pytest.mark.search
def test_run_says_that_it_waits_for_a_removed_hook_and_approve_ends_the_wait(released) -> None:
    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", with_contract(machine), "--timeout", "60")
        removed = with_contract(machine, "shop:v3", is_removed=True)
        waited = await machine("run", "-f", removed, "--timeout", "10", "--no-abort-on-stop")
        assert waited.code is Exit.TIMED_OUT
        assert f"Waiting: hook {GATE} of the previous release must finish first, although it was removed" in waited.text
        assert ((await machine("approve", "--gate", GATE)).code, machine.live().ordinal) == (Exit.OK, 3)


@pytest.mark.search
def test_the_hints_at_the_gate_unfit_lead_back_to_healthy(released, monkeypatch) -> None:
    monkeypatch.setattr(MemoryRollout, "hook_log_location", lambda _, key: "output.log" if key.attempt == 2 else "")

    @released
    async def _(machine: Machine) -> None:
        await machine("run", "-f", with_contract(machine))
        paused = await machine("run", "-f", machine.write())
        assert (paused.code, "bluegreen abort" in paused.text) == (Exit.PAUSED, False)
        assert "To keep the stable revision: apply its manifest again" in paused.text
        assert f"{GATE} (secrets are not masked): output.log" in (await machine("logs", "--hook")).text
        assert (await machine("abort")).code is Exit.BAD_INPUT
        assert (await machine("run", "-f", with_contract(machine))).code is Exit.OK


def test_deploy_runs_the_hook_and_release_leaves_it_to_the_engine(tmp_path: Path, runner: Runner) -> None:
    async def main() -> None:
        shop = load(with_contract(Machine(tmp_path), "shop:v1"))
        backend = memory.backend_for(memory.World(shop))
        report = await deploy_async(shop, backend=backend)
        assert (report.ok, [(gate.name, gate.answer) for gate in report.gates]) == (True, [(GATE, "yes")])
        async with Engine(shop, backend) as engine:
            report = await release(engine, shop.with_image("shop:v2"))
            assert (report.ok, GATE in report.why, runner.images) == (True, True, ["shop:v1"])
            report.write(tmp_path / "release.md")
            await engine.wait_until_retired()
            assert [gate.answer for gate in (await engine.status()).gates if gate.name == GATE] == ["yes"]
        assert runner.images == ["shop:v1", "shop:v2"]

    virtual_time.run(main())
    assert "once only the stable revision is left" in (tmp_path / "release.md").read_text()
