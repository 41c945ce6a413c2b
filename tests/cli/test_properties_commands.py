"""Whatever happens to a machine, and whatever is typed when: what a command's exit code says is so."""

import asyncio
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from attrs import define, field, frozen
from hypothesis import event, example, given
from hypothesis import strategies as st

from bluegreen.backends import memory
from bluegreen.backends.memory.objects import revision_of
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import is_given_up
from tests.cli.in_memory import Machine, Said, play

pytestmark = [pytest.mark.property, pytest.mark.timeout(600)]

TIMEOUT_S = 900
IMAGES = ("shop:v1", "shop:v2", "shop:v3", "shop:bad")
RELEASES = ("promote", "approve --gate promotion", "retry", "resume", "undo")
MISHAPS = ("reboot", "reboot", "crash", "kill", "serve", "stop serving", "clock", "blind", "elsewhere")


@frozen
class Step:
    """What happens so many seconds after the step before: a mishap, or a command that is typed."""

    after_s: float
    what: str
    image: str = "shop:v1"
    replicas: int = 1
    manual: bool = False
    until: str = "retired"
    strategy: str = "plain"


STRATEGIES: dict[str, dict[str, Any]] = {
    "plain": {},
    "patient": {"scaleDownDelaySeconds": 100, "abortScaleDownDelaySeconds": 200, "spec": {"minReadySeconds": 5}},
    "hasty": {"scaleDownDelayRevisionLimit": 0, "spec": {"progressDeadlineSeconds": 30}},
    "by a clock": {"autoPromotionSeconds": 50, "spec": {"progressDeadlineSeconds": 60, "progressDeadlineAbort": True}},
}

STEPS = st.builds(
    Step,
    after_s=st.sampled_from([0.0, 1.0, 4.0, 40.0, 200.0]),
    what=st.sampled_from(["run", "run", "set image", "status", "abort", "pause", *RELEASES, *MISHAPS]),
    image=st.sampled_from(IMAGES),
    replicas=st.sampled_from([1, 2, 3, 0]),
    manual=st.booleans(),
    until=st.sampled_from(["retired", "healthy", "promoted"]),
    strategy=st.sampled_from(list(STRATEGIES)),
)


@define
class Session:
    """A machine, what was typed on it, and whoever serves."""

    machine: Machine
    typed: list[asyncio.Task[None]] = field(factory=list[asyncio.Task[None]])
    serving: asyncio.Task[None] | None = None
    happened: list[float] = field(factory=list[float])
    """When each step was taken."""

    async def take(self, step: Step) -> None:
        """Lets the step happen."""
        await asyncio.sleep(step.after_s)
        self.happened.append(now())
        world = self.machine.worlds.get("shop")
        live = self.machine.live() if world else None
        match step.what:
            case "reboot":
                await self._end_all()
                self.machine.reboot()
            case "kill":
                await self._end_all()
            case "stop serving" if self.serving:
                self.serving.cancel()
            case "serve" if world and world.stored.rollout and not self.machine.drivers:
                self.serving = asyncio.create_task(self._serve())
            case "clock":
                self.machine.clock_off_s += 3600.0 * (step.replicas - 1.5)
            case "crash" if world and live:
                world.fail(live.id, 1, for_s=10)
            case "blind" if world:
                world.blind("layer service")
                asyncio.get_running_loop().call_later(20, world.see, "layer service")
            case "elsewhere" if world and world.revisions:
                world.point_elsewhere("service", next(iter(world.revisions)))
            case what if what not in MISHAPS:
                self.typed.append(asyncio.create_task(self.type(step)))

    async def type(self, step: Step) -> None:
        """Runs a command, and checks what its end says."""
        fields = {"autoPromotionEnabled": not step.manual, **STRATEGIES[step.strategy]}
        match step.what:
            case "run":
                file = self.machine.write(image=step.image, replicas=step.replicas, **fields)
                words = ["run", "-f", file, "--until", step.until]
            case "set image":
                words = ["set", "image", "shop=" + step.image]
            case _:
                words = step.what.split()
        began, before = now(), len(self.happened)
        said = await self.machine(*words, *(["--timeout", str(TIMEOUT_S)] if step.what != "pause" else []))
        event(f"{step.what}: {said.code.name}")
        assert now() - began <= TIMEOUT_S + 15, "it ends in time"
        if all(at < now() - 2 for at in self.happened[before:]):  # else it may not have seen that
            self.check(step, said, has_rival=self.typed[-1:] not in ([], [asyncio.current_task()]))

    def check(self, step: Step, said: Said, *, has_rival: bool = False) -> None:
        """The rule, for a command that has just ended in a world that was calm for a moment.

        With `has_rival`, a later command was typed. If its release fails, the earlier one has still succeeded.
        """
        about = f"{step}\n{said.text}"
        live, world = self.machine.live(), self.machine.worlds["shop"]
        rollout, record = world.stored.rollout, world.record
        if said.code not in (Exit.OK, Exit.DEGRADED, Exit.PAUSED) or step.what == "pause":
            return
        assert rollout is not None, about
        if live is not None:
            assert live.available >= rollout.replicas, about
        has_outlasted = has_rival and record is not None and is_given_up(record)
        if said.code is Exit.OK and rollout.replicas and step.what != "abort":
            assert live is not None, about
            assert live.id == (record.stable if has_outlasted else revision_of(rollout.template)), about
            assert step.what not in ("run", "set image") or step.image in str(live.template), about
        if said.code is Exit.OK and step.until != "promoted" and step.what not in ("abort", "status"):
            assert has_outlasted or "shop: Healthy" in said.text, about
        if said.code is Exit.PAUSED:
            assert record is not None, about
            assert "To continue: bluegreen" in said.text, about

    async def _serve(self) -> None:
        async with self.machine.served():
            await asyncio.sleep(1e6)

    async def _end_all(self) -> None:
        ending = [one for one in (*self.typed, self.serving) if one is not None and not one.done()]
        for one in ending:
            one.cancel()
        await asyncio.gather(*ending, return_exceptions=True)


def now() -> float:
    """The virtual time."""
    return asyncio.get_running_loop().time()


async def session(machine: Machine, steps: Sequence[Step]) -> None:
    """All of it happens; then, once nothing goes wrong any more, a last release comes to its end."""
    at_it = Session(machine)
    await at_it.type(Step(0, "run"))
    machine.worlds["shop"].set_ready_after("shop:bad", memory.NEVER)
    for step in steps:
        await at_it.take(step)
    await asyncio.gather(*(one for one in at_it.typed if not one.cancelled()))
    machine.worlds["shop"].mend()
    await machine("resume", "--timeout", "60")
    await asyncio.sleep(60)
    last = await machine("run", "-f", machine.write(image="shop:last", replicas=2), "--timeout", "7200")
    assert last.code is Exit.OK, last.text
    at_it.check(Step(0, "run", "shop:last", 2), last)
    if at_it.serving:
        at_it.serving.cancel()


@pytest.mark.search
@given(st.lists(STEPS, max_size=8))
@example([Step(0, "reboot"), Step(0, "resume"), Step(0, "run", "shop:bad", strategy="by a clock")])
def test_what_an_exit_code_says_is_so(steps: list[Step]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        machine = Machine(Path(folder))
        play(session(machine, steps), machine)
