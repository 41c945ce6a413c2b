"""A good build goes live without one failed request, and a bad one is taken back. `make demo` runs this.

    v1 serves, and customers ask it 200 times a second.
    v2 is released: started beside v1, put under load, promoted, watched, and v1 kept for a way back.
    v3 is released likewise, and breaks some seconds after it went live. The analysis sees that, and takes it back.

Everything runs on this machine, on free ports, in a temporary folder, and is gone afterwards. The exit code is 0 only
if v2's release failed no request, and live traffic ended on v2.
"""

from __future__ import annotations

import asyncio
import signal
import socket
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from attrs import evolve

from bluegreen import Backend, Engine, Healthy, Paused, Rollout, metrics
from bluegreen.backends import local
from bluegreen.core.record import PauseReason
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BluegreenError, RolloutDegraded
from bluegreen.manifests import load_path
from examples.demo.customers import Customers, customers
from examples.demo.report import BAD, GOOD, Report

HERE = Path(__file__).parent
PATIENCE_S = 60.0
"""No step takes so long unless something is wrong."""
INTRODUCTION = """\
A small service runs on this machine: two processes behind a real proxy. Customers send it 200 requests a second.
Two new builds of it are released, a good one and a bad one. That takes some 40 seconds, and leaves nothing behind.
Until then its files are in {folder}
"""


async def demo() -> bool:
    """The whole of it, from nothing to nothing. Says whether all went well."""
    rollout = rollout_on_this_machine()
    report = Report()
    with TemporaryDirectory(prefix="bluegreen-demo-", ignore_cleanup_errors=True) as folder:
        print(INTRODUCTION.format(folder=folder), flush=True)
        try:
            seen = await run(rollout, folder, report)
        finally:
            await local.delete(folder, rollout.name, rollout.namespace)
    print(report.text(seen))
    return report.good


def rollout_on_this_machine() -> Rollout:
    """The manifest's rollout, on free ports, its service run by this very Python."""
    rollout = load_path(HERE / "demo.yaml")
    strategy = rollout.strategy
    listen = {str(service): free_address() for service in (strategy.active_service, strategy.preview_service)}
    policy = evolve(rollout.policy, local=evolve(rollout.policy.local, listen=listen))
    spec = rollout.template["spec"]
    containers = [{**one, "command": [sys.executable, str(HERE / "app.py")]} for one in spec["containers"]]
    return evolve(rollout, policy=policy, template={**rollout.template, "spec": {**spec, "containers": containers}})


def free_address() -> str:
    """An address of this machine where nobody listens. The system gives its port to nobody else for a minute, since a
    connection was closed there."""
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()),
        server.accept()[0],
    ):
        return f"127.0.0.1:{server.getsockname()[1]}"


async def run(rollout: Rollout, folder: str, report: Report) -> Customers:
    """Drives the rollout from its first deployment through both releases, and returns what its customers saw."""
    url = f"http://{rollout.policy.local.listen[rollout.strategy.active_service]}/"
    async with (
        local.connect(rollout, state_dir=folder) as processes,
        metrics.connect(rollout, processes.workloads) as providers,
    ):
        backend = evolve(processes, metrics=providers)
        async with Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, PATIENCE_S)
            report.say(f"v1 is live at {url}")
            async with customers(url) as seen:
                await release_both(engine, backend, seen, report)
    return seen


async def release_both(engine: Engine, backend: Backend, seen: Customers, report: Report) -> None:
    """Two releases, under load."""
    await asyncio.sleep(2)
    report.say("v2 starts beside v1, and gets a test load. Customers still get v1.", title="The good build")
    good = await release(engine, GOOD, report)
    report.say("It has no errors, and stays. v1 keeps running for a while, for a quick way back.")
    await asyncio.sleep(3)
    report.failed_by_v2 = seen.failed
    report.say("v3 starts beside v2, and gets a test load. Customers still get v2.", title="The bad build")
    try:
        await release(engine, BAD, report)
    except RolloutDegraded as caught:
        report.aborted_at = time.monotonic()
        report.say("It breaks. That is seen, and traffic goes back without anybody's help. The reason:")
        report.say(getattr(caught.phase, "why", str(caught)))
    await back_on(backend, good)
    report.say("All customers get v2 again.")
    await asyncio.sleep(1)
    report.ended_on = await answering(seen)


async def release(engine: Engine, image: str, report: Report) -> RevisionId:
    """Declares the image, promotes it when it has passed its tests, and waits until its customers found no fault.

    Raises `RolloutDegraded` when they do.
    """
    revision = await engine.apply(engine.rollout.with_image(image))
    await only_a_person_is_missing(engine)
    report.say("It passed, and is promoted: all customers get it at once, and it is watched for errors.")
    report.promoted_at[image] = time.monotonic()
    await engine.promote(revision, by="demo")
    await engine.wait_for(Healthy, PATIENCE_S)
    return revision


async def only_a_person_is_missing(engine: Engine) -> None:
    """Waits until nothing but a person's yes is missing."""
    async with asyncio.timeout(PATIENCE_S):
        while True:
            phase = await engine.wait_for(Paused, PATIENCE_S)
            if phase.reason is PauseReason.PERSON:
                return
            await asyncio.sleep(0.1)


async def back_on(backend: Backend, revision: RevisionId) -> None:
    """Waits until live traffic shows the revision on every layer, and the layers have followed."""
    async with asyncio.timeout(PATIENCE_S):
        while True:
            states = [await router.observe() for router in backend.routers]
            if all(state.active == revision and state.converged for state in states):
                return
            await asyncio.sleep(0.2)


async def answering(seen: Customers) -> str:
    """The one image whose answers the customers get, all of them good; else what is wrong, in words."""
    before = dict(seen.counts)
    await asyncio.sleep(1)
    moved = {image: count for image, count in seen.counts.items() if count != before.get(image)}
    if len(moved) != 1:
        return f"several: {', '.join(moved)}" if moved else "nobody"
    image, count = moved.popitem()
    failed = count.failed - (before[image].failed if image in before else 0)
    return f"{image}, which fails" if failed else image


async def main() -> int:
    """Runs the demo; SIGTERM and Ctrl-C end it early, with everything stopped."""
    running = asyncio.create_task(demo())
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, running.cancel)
    try:
        return 0 if await running else 1
    except asyncio.CancelledError:
        print("stopped before its end", file=sys.stderr)
        return 130
    except (BluegreenError, TimeoutError) as error:
        print(f"it did not go as it should: {str(error) or 'a step took too long'}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
