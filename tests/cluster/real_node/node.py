"""Starts the node, and removes everything that it has created."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Generator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, Self

from attrs import frozen

from tests.cluster import conda
from tests.cluster.cluster import Cluster
from tests.cluster.commands import NODE_NAME
from tests.cluster.network import NODE, SERVICES, Network
from tests.cluster.process import ROOT
from tests.cluster.programs import PATH
from tests.cluster.real_node import cgroups, tools
from tests.cluster.real_node.controller_image import write_controller_image
from tests.cluster.real_node.folders import new_folder
from tests.cluster.real_node.images import write_small_images
from tests.cluster.real_node.subprocesses import run, started
from tests.support.waiting import until_blocking

VARIABLE: Final = "BLUEGREEN_REAL_NODE"
"""The environment variable that names the folder of a running node."""
STOP_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)
START_S: Final = 600.0
"""The time limit for the whole start. Each daemon has a shorter one, which gives a better error."""


@frozen
class RealNode(Cluster):
    """A running cluster whose only node has a real kubelet."""

    @classmethod
    def at(cls, folder: Path) -> Self:
        """Return the node that has its files in this folder."""
        return cls(folder, Network(folder / "network"))

    def run(self, *command: str | Path, stdin: str = "") -> str:
        """Run a client in the node's network, as the cluster's administrator, and return its output."""
        env = {"PATH": PATH, "HOME": str(self.folder), "KUBECONFIG": str(self.kubeconfig)}
        with self.network.entered():
            return run(*command, stdin=stdin, env=env, cwd=ROOT)

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        """Run kubectl, and return its output."""
        return self.run(conda.find("kubectl"), *arguments, stdin=stdin)

    def ctr(self, *arguments: str | Path) -> str:
        """Run containerd's client on the kubelet's containers and images, and return its output."""
        program = tools.unpacked("containerd") / "usr" / "bin" / "ctr"
        return self.run(program, "--address", self.folder / "containerd.sock", "--namespace", "k8s.io", *arguments)


def unsupported() -> str:
    """Return the reason why this machine cannot run the node, or an empty string if it must be able to."""
    if os.geteuid() != 0:
        return "a kubelet needs root"
    if not cgroups.is_v1():
        return "the node needs cgroup v1, which this machine does not use"
    return ""


@contextmanager
def running_node() -> Generator[RealNode]:
    """Run a new node for the duration of the block. If it does not start, the error has the end of the relevant log."""
    tools.install()
    with _cleanup() as stack:
        folder = stack.enter_context(new_folder())
        (folder / "logs").mkdir()
        (folder / "images").mkdir()
        write_small_images(folder / "images")
        write_controller_image(folder / "images" / "controller.tar")

        parents = cgroups.parents(folder.name)
        cgroups.create(parents)

        log = folder / "logs" / "sandbox.log"
        output = stack.enter_context(log.open("w"))
        # Proxy settings and the like must not reach the daemons.
        env = {name: os.environ[name] for name in ("HOME", "XDG_CACHE_HOME") if name in os.environ} | {"PATH": PATH}
        options = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output, "env": env, "cwd": ROOT}
        sandbox = stack.enter_context(started(_sandbox_command(folder, parents), **options))
        (folder / "network").symlink_to(f"/proc/{sandbox.pid}/ns/net")
        until_blocking(lambda: (folder / "ready").exists() or sandbox.poll() is not None, log.read_text, START_S)
        if sandbox.poll() is not None:
            raise RuntimeError(log.read_text()[-4000:].strip())
        yield RealNode.at(folder)


def _sandbox_command(folder: Path, parents: list[Path]) -> list[str | Path]:
    """Return the command that runs the node. Killing it ends the PID namespace, with all its processes and mounts."""
    # The cgroups are joined first, so that they become the root of the new cgroup namespace.
    join = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"'
    return [
        *("sh", "-ec", join, "sh", *parents, "--"),
        *("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", "--mount-proc"),
        *("bash", Path(__file__).with_name("sandbox.sh"), folder, NODE_NAME, NODE, SERVICES),
        *(sys.executable, "-m", "tests.cluster.real_node.daemons", folder),
    ]


@contextmanager
def _cleanup() -> Generator[ExitStack]:
    """Yield an ExitStack whose callbacks cannot be interrupted, for example by a second Ctrl-C."""
    stack = ExitStack()
    try:
        yield stack
    finally:
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            stack.close()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
