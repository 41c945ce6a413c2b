"""Reconciles the Rollout objects of a namespace inside your own process, and prints each change of phase.

    python -m examples.embedded_controller NAMESPACE

The cluster needs the CRDs, which `argo_crds()` and `bluegreen_crds()` in `bluegreen.controller.install` return. No
other controller may reconcile that namespace.
"""

import asyncio
import sys
from collections.abc import Mapping
from typing import Any

from bluegreen.backends import kubernetes
from bluegreen.controller.controller import Controller
from bluegreen.engine.events import Event, Transition


def print_phase(rollout: Mapping[str, Any], event: Event) -> None:
    if isinstance(event, Transition):
        print(rollout["metadata"]["name"], type(event.after).__name__, flush=True)


async def main(namespace: str) -> None:
    async with kubernetes.connection() as cluster:
        controller = Controller(cluster, namespace=namespace, on_event=print_phase)
        async with controller.watching():
            await controller.lead()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
