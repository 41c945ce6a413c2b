"""Reconciles two rollouts from one queue with `Engine.step`. Run it with `python -m examples.work_queue`.

It uses bluegreen's `WorkQueue`, but any queue with delays works.
"""

import asyncio
from contextlib import AsyncExitStack

from bluegreen import Engine, Rollout
from bluegreen.backends import memory
from bluegreen.controller.runtime.workqueue import WorkQueue
from bluegreen.core.spec import BlueGreen
from bluegreen.errors import BackendError, RecordConflict


def rollout_for(name: str) -> Rollout:
    """Build the desired rollout. A real controller reads it from its custom resource."""
    template = {"spec": {"containers": [{"name": name, "image": f"{name}:v1"}]}}
    return Rollout(name, BlueGreen(active_service=name), template)


async def main() -> None:
    queue = WorkQueue[str]()
    engines: dict[str, Engine] = {}
    async with AsyncExitStack() as stack:
        for name in ("cart", "shop"):
            backend = await stack.enter_async_context(memory.connect(rollout_for(name)))
            engines[name] = Engine(rollout_for(name), backend)
            await stack.enter_async_context(engines[name].tasks)  # Runs measurements and hooks.
            queue.add(name)

        settled: set[str] = set()
        while len(settled) < len(engines):  # A real controller loops forever.
            name = await queue.take()
            engine = engines[name]
            try:
                await engine.apply(rollout_for(name))
                step = await engine.step()
            except BackendError, RecordConflict:
                queue.done(name, failed=True)  # Retry with backoff.
                continue
            queue.done(name, step.due_s(engine.clock.now()))
            if step.settled:
                settled.add(name)
        print("settled:", *sorted(settled))


if __name__ == "__main__":
    asyncio.run(main())
