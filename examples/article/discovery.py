"""Service discovery for a local Prometheus. It lists the replicas behind each Service, like a ServiceMonitor.

    python -m examples.article.discovery examples/article/targets.json

The program rewrites the file (in Prometheus' file_sd format) once per second. Each replica gets the labels `service`
and `rollouts_pod_template_hash`.

Between releases, both Services route to the same revision. That revision is listed only under the active Service.
Otherwise the next preview would start with two minutes of the old revision's good metrics, and be promoted on them.
"""

from __future__ import annotations

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from bluegreen import Backend, Rollout
from bluegreen.backends import local
from bluegreen.manifests import load_path

MANIFEST = Path(__file__).parent / "as-written"
INTERVAL_S = 1.0


async def targets(rollout: Rollout, backend: Backend) -> list[dict[str, Any]]:
    """Return the replicas that are currently behind each Service, as file_sd target groups."""
    workloads = await backend.workloads.observe(rollout)
    addresses = {revision.id: list(revision.addresses) for revision in workloads.revisions}
    routes = [await router.observe() for router in backend.routers]
    strategy = rollout.strategy
    pairs = [(strategy.active_service, routes[0].active), (strategy.preview_service, routes[0].preview)]
    if routes[0].preview == routes[0].active:
        pairs.pop()
    return [
        {
            "targets": addresses[revision],
            "labels": {"service": service, "rollouts_pod_template_hash": revision},
        }
        for service, revision in pairs
        if isinstance(revision, str) and addresses.get(revision)
    ]


async def discover(rollout: Rollout, backend: Backend, file: Path) -> None:
    """Keep the file up to date until cancelled. The backend is only read."""
    while True:
        content = json.dumps(await targets(rollout, backend))
        new = file.with_suffix(".new")
        new.write_text(content)
        new.replace(file)  # The rename is atomic, so a reader never sees a partial file.
        await asyncio.sleep(INTERVAL_S)


async def main(file: Path) -> None:
    """Run discovery for the example's rollout on this machine."""
    rollout = load_path(MANIFEST)
    async with local.connect(rollout, drive=False) as backend:
        await discover(rollout, backend, file)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
