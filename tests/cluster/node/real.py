"""Pods whose command really runs: started, probed, restarted and stopped as kubelet does it."""

from __future__ import annotations

import asyncio
import os
import signal
from contextlib import aclosing, suppress
from pathlib import Path
from typing import Any, Final

from attrs import define, evolve, field, frozen

from tests.cluster.node.back_off import BackOff
from tests.cluster.node.client import Object, Refusal
from tests.cluster.node.environment import environment, expand
from tests.cluster.node.pod import Pod
from tests.cluster.node.probes import Target, verdicts
from tests.cluster.node.status import Container, now, running, terminated, waiting

LAST_GRACE_S: Final = 2.0
"""A process has at least this between SIGTERM and SIGKILL, whatever its preStop hook took, as kubelet gives it."""


@frozen
class Process:
    """The command of a container, as PID 1 of its own namespace; it dies with this program.

    The kernel drops each signal that PID 1 does not handle, except SIGKILL, and kills the namespace when PID 1 ends.
    """

    target: Target
    process: asyncio.subprocess.Process
    """`unshare`, which is the parent of the command and exits with its code, or with 1 if something else killed it."""

    @staticmethod
    async def start(target: Target, log: Path) -> Process:
        """Runs the container's command, with all its output appended to `log`."""
        argv = [expand(one, target.env) for key in ("command", "args") for one in target.spec.get(key, ())]
        with log.open("ab") as output:
            process = await asyncio.create_subprocess_exec(
                *("setpriv", "--pdeathsig", "KILL", "--"),
                *("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--", *argv),
                env=target.env,
                cwd=target.spec.get("workingDir"),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        return Process(target, process)

    async def stop(self, grace_s: float) -> None:
        """The preStop hook, then SIGTERM, then SIGKILL when the grace period is over, which counts from now."""
        clock = asyncio.get_running_loop().time
        end = clock() + grace_s
        if hook := self.target.spec.get("lifecycle", {}).get("preStop"):
            await self.target.perform(hook, grace_s)
        with suppress(FileNotFoundError, ProcessLookupError):  # `unshare` does not pass signals on
            for child in Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split():
                os.kill(int(child), signal.SIGTERM)
        with suppress(TimeoutError):
            async with asyncio.timeout(max(end - clock(), LAST_GRACE_S)):
                await self.process.wait()
        self.kill()

    def kill(self) -> None:
        """Ends it at once, with whatever it started."""
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)


@define(eq=False)
class Program:
    """The container of a pod as a process, for as long as the pod lives."""

    pod: Pod
    log: Path
    """Gets all its output."""
    _told: Container = field(init=False)
    _process: Process | None = None

    def __attrs_post_init__(self) -> None:
        self._told = Container(waiting("ContainerCreating"), restarts=self.pod.restarts)

    async def run(self) -> None:
        """Keeps it running until the pod is deleted; cancelled, it kills it at once."""
        async with asyncio.TaskGroup() as group:
            life = group.create_task(self._live())
            await self.pod.deleted.wait()
            if self._process:
                await self._process.stop(self.pod.grace_s)
            else:
                life.cancel()
        never_ran = terminated(137, now(), now())
        await self._tell(state=self._told.last or never_ran, over=True)  # if it was waiting to start
        await self.pod.remove()

    async def _live(self) -> None:
        back_off = BackOff(self.pod)
        clock = asyncio.get_running_loop().time
        while True:
            start_s = clock()
            code = await self._once()
            done = self.pod.policy == "Never" or (self.pod.policy == "OnFailure" and code == 0)
            if done or self.pod.deleted.is_set():
                return
            last = self._told.state
            if delay_s := back_off.next_s(clock() - start_s):
                await asyncio.gather(self._tell(state=back_off.state(), last=last), asyncio.sleep(delay_s))
            self._told = evolve(self._told, last=last, restarts=self._told.restarts + 1)

    async def _once(self) -> int:
        """Runs the process to its end, and returns its exit code."""
        target = await self._prepared()
        began = now()
        self._process = one = await Process.start(target, self.log)
        try:
            async with asyncio.TaskGroup() as group:
                probes = group.create_task(self._probe(one, began))
                code = await one.process.wait()
                probes.cancel()
        finally:
            self._process = None
            one.kill()
            await one.process.wait()
        code = code if code >= 0 else 128 - code
        await self._tell(state=terminated(code, began, now()), ready=False, over=self.pod.deleted.is_set())
        return code

    async def _prepared(self) -> Target:
        """Waits until everything that the template refers to is there."""
        spec = self.pod.seen["spec"]["containers"][0]
        while True:
            try:
                if not (spec.get("command") or spec.get("args")):
                    raise LookupError("an image is only a name here: the container needs a command")
                return Target(spec, self.pod.address, await environment(self.pod, spec))
            except (LookupError, Refusal) as error:
                await self._tell(state=waiting("CreateContainerConfigError", str(error)))
                await asyncio.sleep(1)

    async def _probe(self, one: Process, began: str) -> None:
        spec = one.target.spec
        startup, readiness, liveness = (spec.get(f"{kind}Probe") for kind in ("startup", "readiness", "liveness"))
        await self._tell(state=running(began), started=not startup, ready=not (startup or readiness))
        if startup:
            async with aclosing(verdicts(startup, one.target)) as answers:
                if not await anext(answers):
                    await one.stop(self.pod.grace_s)
                    return
            await self._tell(started=True, ready=not readiness)
        async with asyncio.TaskGroup() as group:
            if readiness:
                group.create_task(self._heed_readiness(readiness, one))
            if liveness:
                group.create_task(self._heed_liveness(liveness, one))

    async def _heed_readiness(self, probe: Object, one: Process) -> None:
        async for well in verdicts(probe, one.target):
            await self._tell(ready=well)

    async def _heed_liveness(self, probe: Object, one: Process) -> None:
        async for well in verdicts(probe, one.target):
            if not well and not self.pod.deleted.is_set():
                await one.stop(self.pod.grace_s)
                return

    async def _tell(self, *, over: bool = False, **changes: Any) -> None:
        self._told = evolve(self._told, **changes)
        await self.pod.report(self._told, over=over)
