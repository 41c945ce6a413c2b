"""Engines in processes of their own, each killed with SIGKILL where it is told to, until the last one may finish.

    python -m tests.backends.kubernetes.driver KUBECONFIG FILE UNTIL [POINT ...]

They drive the rollout in FILE (as `dump_rollout` writes it). The first is killed at the first POINT (look, decide,
save, act, acted) of the first step that moves live traffic, the next one at the second, and so on. The last one goes
on until the release is `healthy`, or traffic is `back`, and then all of it exits with 0.
"""

import argparse
import asyncio
import signal
import sys
from multiprocessing import get_context
from pathlib import Path

from bluegreen import Engine, Rollout
from bluegreen.backends import kubernetes
from bluegreen.codec import load_rollout
from tests.backends.local.driver import Killer, until_rest


def drive(kubeconfig: str, rollout: Rollout, until: str, point: str) -> None:
    """One engine's life."""

    async def live() -> None:
        async with kubernetes.connect(rollout, kubeconfig=kubeconfig) as backend:
            engine = Engine(rollout, backend, observers=[Killer(point, "Point", signal.SIGKILL)])
            async with engine.tasks:
                await until_rest(engine, until)

    asyncio.run(live())


def main() -> None:
    """Lives one life after another."""
    parser = argparse.ArgumentParser()
    parser.add_argument("kubeconfig")
    parser.add_argument("file", type=Path)
    parser.add_argument("until", choices=("healthy", "back"))
    parser.add_argument("points", nargs="*")
    given = parser.parse_args()
    rollout = load_rollout(given.file.read_text())
    for point in (*given.points, ""):
        life = get_context("fork").Process(
            target=drive, args=(given.kubeconfig, rollout, given.until, point), daemon=True
        )
        life.start()
        life.join()
        if life.exitcode != (-signal.SIGKILL if point else 0):
            sys.exit(f"the engine that was to be killed at {point!r} exited with {life.exitcode}")


if __name__ == "__main__":
    main()
