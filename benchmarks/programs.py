"""The controllers that are measured, each as a program of its own: ours as the manual starts it, and Argo's."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from attrs import frozen

from tests.cluster.control_plane import ControlPlane
from tests.cluster.process import answers
from tests.cluster.programs import find

WHO: Final = "argo"
"""As whom a controller asks."""
NAMESPACE: Final = "default"
"""Where Argo's has its Lease."""
PORT: Final = 8090
TICKS: Final = os.sysconf("SC_CLK_TCK")


@frozen
class Program:
    """The process of a program."""

    pid: int

    def cpu_s(self) -> float:
        """Seconds of computing so far."""
        times = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(times[11]) + int(times[12])) / TICKS

    def memory_mb(self) -> float:
        """What it has in memory."""
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) / 1024

    def connections(self) -> int:
        """Its open sockets."""
        return sum("socket" in os.readlink(one) for one in Path(f"/proc/{self.pid}/fd").iterdir())


@asynccontextmanager
async def bluegreen(cluster: ControlPlane, *more: str) -> AsyncGenerator[Program]:
    """Our controller, from when it is ready until the block ends."""
    command = [sys.executable, "-m", "bluegreen", "controller", f"--kubeconfig={cluster.kubeconfig_of(WHO)}", *more]
    async with _running(cluster, command, f"http://127.0.0.1:{PORT}/readyz") as program:
        yield program


@asynccontextmanager
async def argo(cluster: ControlPlane, *more: str) -> AsyncGenerator[Program]:
    """Argo's controller, in the same way."""
    ports = f"--healthzPort={PORT}", f"--metricsPort={PORT + 1}"
    command = [find("rollouts-controller"), f"--kubeconfig={cluster.kubeconfig_of(WHO)}", *ports, *more]
    async with _running(cluster, command, f"http://127.0.0.1:{PORT}/healthz", POD_NAMESPACE=NAMESPACE) as program:
        yield program


@asynccontextmanager
async def _running(
    cluster: ControlPlane, command: Sequence[str | Path], health: str, **env: str
) -> AsyncGenerator[Program]:
    cluster.processes.start("controller", command, env)
    await asyncio.to_thread(cluster.processes.wait_for, "controller", lambda: answers(health) == 200, 120)
    try:
        yield Program(cluster.processes.pid("controller"))
    finally:
        await asyncio.to_thread(cluster.processes.end, "controller")
