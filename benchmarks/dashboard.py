"""Benchmark the dashboard in Chromium with 1,000 Rollout objects, compared with `kubectl get rollouts -A`."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from benchmarks.bulk import run_limited, with_retries
from benchmarks.programs import bluegreen, new_cluster
from benchmarks.rollout_objects import all_reach, deploy, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT, Object
from tests.cluster.control_plane import ControlPlane
from tests.cluster.programs import find
from tests.reports.browser import Tab, chromium

ROLLOUTS: Final = 1000
PAUSED_EVERY: Final = 20
NAMESPACES: Final = 10
ROUNDS: Final = 5
_PAINTED: Final = "new Promise(done => requestAnimationFrame(() => setTimeout(done)))"


async def _patterns(cluster: ControlPlane, api: Api) -> dict[str, tuple[Object, list[Object]]]:
    """Let the controller release two rollouts, and return the Rollout and the ReplicaSets of each, by phase."""
    patterns = dict[str, tuple[Object, list[Object]]]()
    async with bluegreen(cluster):
        for phase in ("Healthy", "Paused"):
            namespace = phase.lower()
            cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
            await deploy(api, namespace, "pattern", autoPromotionEnabled=False)
            await all_reach(api, namespace, "Healthy")
            if phase == "Paused":
                await release(api, namespace, "pattern", "v2")
                await all_reach(api, namespace, "Paused")
            patterns[phase] = await api.get(ROLLOUT, namespace, "pattern"), (await api.list(REPLICA_SET, namespace))[0]
    return patterns


async def _copy(api: Api, rollout: Object, replicasets: list[Object], number: int) -> None:
    """Copy a rollout with its record and its ReplicaSets. The copies have no pods; the dashboard reads none."""
    namespace = f"team-{number % NAMESPACES}"
    for kind, source in ((ROLLOUT, rollout), *((REPLICA_SET, replicaset) for replicaset in replicasets)):
        metadata = {key: source["metadata"].get(key) for key in ("name", "labels", "annotations")}
        text = json.dumps({"metadata": metadata, "spec": {**source["spec"], "replicas": 0}})
        body = json.loads(text.replace("pattern", f"service-{number}"))
        await with_retries(lambda kind=kind, body=body: api.create(kind, namespace, body))
    status = {"status": {**rollout["status"], "observedGeneration": "1"}}
    await with_retries(lambda: api.patch(ROLLOUT, namespace, f"service-{number}", status, part="status"))


async def _populate(cluster: ControlPlane) -> None:
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig)) as connection:
        patterns = await _patterns(cluster, connection.api)
        for number in range(NAMESPACES):
            cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": f"team-{number}"}}))
        await run_limited(
            _copy(connection.api, *patterns["Healthy" if number % PAUSED_EVERY else "Paused"], number)
            for number in range(ROLLOUTS - len(patterns))
        )


@asynccontextmanager
async def _dashboard(cluster: ControlPlane) -> AsyncGenerator[str]:
    """Run the command for the duration of the block, and yield the URL that it prints."""
    command = (sys.executable, "-m", "bluegreen", "dashboard", "--backend=kubernetes", "--no-open", "--output=json")
    environment = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig)}
    process = await asyncio.create_subprocess_exec(*command, env=environment, stdout=asyncio.subprocess.PIPE)
    try:
        assert process.stdout is not None
        yield json.loads(await process.stdout.readline())["url"]
    finally:
        process.terminate()
        await process.wait()


async def _show_s(tab: Tab, url: str) -> float:
    """Return the seconds from the navigation until all rows are loaded and the window has been painted."""
    await tab.open("about:blank")
    began = time.monotonic()
    await tab.open(url)
    await tab.call("Runtime.evaluate", expression=_PAINTED, awaitPromise=True)
    took_s = time.monotonic() - began
    assert await tab.value("all('.rollouts li').filter(row => row.offsetHeight).length") == ROLLOUTS
    assert await tab.value("all('#group-action button.primary').length") > ROLLOUTS // PAUSED_EVERY
    return took_s


async def _kubectl_s(cluster: ControlPlane) -> float:
    command = (str(find("kubectl")), f"--kubeconfig={cluster.kubeconfig}", "get", "rollouts.argoproj.io", "-A")
    began = time.monotonic()
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    output, _ = await process.communicate()
    assert len(output.splitlines()) == ROLLOUTS + 1
    return time.monotonic() - began


async def _measure(cluster: ControlPlane, profile: Path) -> dict[str, list[float]]:
    """Take each measurement once per round, so that load on the machine affects all of them equally."""
    await _populate(cluster)
    rounds = list[tuple[float, ...]]()
    async with chromium(profile) as tab:
        await _kubectl_s(cluster)  # fills its discovery cache
        for _ in range(ROUNDS):
            kubectl_s = await _kubectl_s(cluster)
            began = time.monotonic()
            async with _dashboard(cluster) as url:
                start_s = time.monotonic() - began
                rounds.append((kubectl_s, start_s, await _show_s(tab, url), await _show_s(tab, url)))
    names = ("kubectl get rollouts -A", "start of the command", "first page in Chromium", "later page in Chromium")
    return dict(zip(names, map(list, zip(*rounds, strict=True)), strict=True))


def main() -> None:
    """Start a dedicated control plane, which needs root, and print each median time with its ratio to kubectl."""
    if not shutil.which("chromium"):
        print("chromium is not installed; on Debian, run: apt-get install chromium")
        return
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, new_cluster() as cluster:
        times = asyncio.run(_measure(cluster, Path(profile)))
    kubectl_s = statistics.median(times["kubectl get rollouts -A"])
    for name, took in times.items():
        median_s = statistics.median(took)
        print(
            f"{ROLLOUTS} rollouts, {name}: {median_s:.2f} s, slowest of {ROUNDS} {max(took):.2f} s, "
            f"{median_s / kubectl_s:.1f} x kubectl"
        )
