"""The test cluster, by hand: python -m tests.cluster --help."""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from tests.cluster import conda, programs
from tests.cluster.cache import Missing, kept
from tests.cluster.control_plane import control_plane, prepare
from tests.cluster.mesh import mesh
from tests.cluster.network import new_network

TOLD: Final = """\
The cluster is up, until you type Ctrl-C. Its files are in {folder}
  a shell in its network:   nsenter --net={folder}/network env KUBECONFIG={kubeconfig} PATH={path}:$PATH bash
  tests on it:              BLUEGREEN_CLUSTER={folder} {python} -m pytest tests/backends/kubernetes
"""


def compiled(module: str) -> Path:
    """Build a Go module's programs unless they are there, and return their folder."""
    if not kept(module, programs.MODULES / module).exists():
        print(f"== building the test cluster's {module}: some minutes, once", file=sys.stderr)
    return programs.build(module)


def build(*modules: str) -> None:
    """Install Kubernetes, build these Go modules, and prepare the database with which each cluster begins."""
    conda.install(conda.PACKAGES)
    for module in modules:
        compiled(module)
    prepare()
    prepare(argo=True)


def up(*, with_mesh: bool) -> None:
    """Runs a cluster until somebody ends it."""
    build(*(["istiod"] if with_mesh else []))
    with ExitStack() as stack:
        cluster = stack.enter_context(control_plane(stack.enter_context(new_network()), argo=True))
        path, python = programs.find("kubectl").parent, sys.executable
        print(TOLD.format(folder=cluster.folder, kubeconfig=cluster.kubeconfig, path=path, python=python), flush=True)
        if with_mesh:
            istio = stack.enter_context(mesh(cluster))
            print(f"  Istio's ingress gateway:  {istio.url} (the Gateway {istio.gateway})", flush=True)
        signal.pause()


def lend(command: Sequence[str]) -> int:
    """Runs a command whose tests share a cluster, however many processes they run in; its exit code.

    Where there can be no cluster it runs all the same: the tests say what is missing.
    """
    with ExitStack() as stack:
        env = dict(os.environ)
        with suppress(Missing):
            cluster = stack.enter_context(control_plane(stack.enter_context(new_network()), argo=True))
            env["BLUEGREEN_CLUSTER"] = str(cluster.folder)
            stack.callback(lambda: print(cluster.processes.crashes(), end="", file=sys.stderr))
        return subprocess.run(command, env=env, check=False).returncode


def main() -> None:
    """Does what the command line says. What cannot be built here is told, and is no error: the tests skip."""
    parser = argparse.ArgumentParser(prog="python -m tests.cluster", description="The test cluster, by hand.")
    verbs = parser.add_subparsers(dest="verb", required=True)
    verbs.add_parser("build", help="fetch and build its programs, if they are not there yet: some minutes, once")
    verbs.add_parser("newest", help="build the newest Kubernetes, and print its folder for KUBEBUILDER_ASSETS")
    playing = verbs.add_parser("up", help="a cluster to play with, and to run tests on, until Ctrl-C")
    playing.add_argument("--mesh", action="store_true", help="with Istio and its ingress gateway")
    lending = verbs.add_parser(
        "lend", help="a cluster for the tests of one command, such as: lend pytest -n 4 tests/backends/kubernetes"
    )
    lending.add_argument("command", nargs=argparse.REMAINDER)
    asked = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        if asked.verb == "lend":
            sys.exit(lend(asked.command))
        elif asked.verb == "newest":
            print(compiled("kubernetes"))
        elif asked.verb == "build":
            build("argo", "istiod")
        else:
            up(with_mesh=asked.mesh)
    except KeyboardInterrupt:
        print("The cluster is gone." if asked.verb == "up" else "Stopped.")
    except Missing as missing:
        print(f"There is no test cluster: {missing}")
        sys.exit(asked.verb != "build")
    except RuntimeError as error:
        print(error, file=sys.stderr)
        sys.exit(2)  # 1 is for the tests that have failed


if __name__ == "__main__":
    main()
