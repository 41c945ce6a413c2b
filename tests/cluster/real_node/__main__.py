"""The commands of the real node: python -m tests.cluster.real_node --help."""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from collections.abc import Sequence
from typing import Final

from tests.cluster import conda
from tests.cluster.cache import Missing
from tests.cluster.real_node import subprocesses
from tests.cluster.real_node.node import STOP_SIGNALS, VARIABLE, running_node, unsupported

USAGE: Final = """\
The node runs until you type Ctrl-C. Its logs are in {folder}/logs
  kubectl:       nsenter --net={folder}/network {kubectl} --kubeconfig {kubeconfig} get pods -A
  tests on it:   {variable}={folder} {python} -m pytest tests/pods"""


def lend(command: Sequence[str]) -> int:
    """Run a command while a node runs, and return its exit code. Run nothing where no node is possible."""
    if reason := unsupported():
        print(f"The tests on real pods are left out: {reason}.")
        return 0
    start_s = time.monotonic()
    with running_node() as node:
        print(f"== the real node is ready after {time.monotonic() - start_s:.0f} s", flush=True)
        with subprocesses.started(command, env={**os.environ, VARIABLE: str(node.folder)}) as process:
            return process.wait()


def up() -> int:
    """Run a node until a signal arrives."""
    if reason := unsupported():
        raise Missing(reason)
    with running_node() as node:
        paths = {"folder": node.folder, "kubeconfig": node.kubeconfig, "kubectl": conda.find("kubectl")}
        print(USAGE.format(**paths, variable=VARIABLE, python=sys.executable), flush=True)
        signal.pause()
    return 0


def main(arguments: Sequence[str]) -> int:
    """Run the command line, and return the exit code. Code 2 means that the node failed."""
    parser = argparse.ArgumentParser(prog="python -m tests.cluster.real_node", description="A node with real pods.")
    verbs = parser.add_subparsers(dest="verb", required=True)
    verbs.add_parser("up", help="run a node until Ctrl-C, for debugging")
    lending = verbs.add_parser("lend", help="run a node for one command, such as: lend pytest -n 4 tests/pods")
    lending.add_argument("program")
    lending.add_argument("arguments", nargs=argparse.REMAINDER)
    options = parser.parse_args(arguments)
    try:
        return lend([options.program, *options.arguments]) if options.verb == "lend" else up()
    except KeyboardInterrupt:
        print("Stopped. The node is removed.", file=sys.stderr)
        return 130
    except (Missing, RuntimeError, OSError, AssertionError) as error:  # a wait that times out is an AssertionError
        print(f"The real node failed: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    for number in STOP_SIGNALS:
        signal.signal(number, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
