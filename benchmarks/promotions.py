"""Benchmark the time from `promote` until the Service is switched, with bluegreen and Argo Rollouts (if built)."""

from __future__ import annotations

import asyncio
import statistics
from collections import defaultdict
from datetime import datetime
from typing import Final

from benchmarks.programs import CONTROLLER_USER, Start, compared_controllers, new_cluster
from benchmarks.rollout_objects import PROMOTIONS, promotions
from bluegreen.backends import kubernetes
from tests.cluster.cluster import READS
from tests.cluster.control_plane import ControlPlane

CALLS: Final = {"update rollouts/status": "saving", "patch rollouts/status": "saving", "patch services/": "switch"}


def _promote_calls(cluster: ControlPlane, namespace: str) -> dict[str, float]:
    """Return the median time in ms of each API call between a promote and its traffic switch, from the audit log.

    All reads count as one call.
    """
    took = defaultdict[str, list[float]](list)
    spans = None
    for event in cluster.audited():
        reference = event.get("objectRef", {})
        who = event["user"]["username"]
        if reference.get("namespace") != namespace or event["verb"] == "watch":
            continue
        call = f"{event['verb']} {reference['resource']}/{reference.get('subresource', '')}"
        if who == "outsider" and call == "patch rollouts/status":
            spans = defaultdict[str, float](float)
            name = "the client's write"
        elif spans is not None and who == CONTROLLER_USER:
            name = "uncached read" if event["verb"] in READS else CALLS.get(call, "other writes")
        else:
            continue
        began, ended = (datetime.fromisoformat(event[f"{stage}Timestamp"]) for stage in ("requestReceived", "stage"))
        spans[name] = max(spans[name], 1000 * (ended - began).total_seconds())
        if name == "switch":
            for name, span in spans.items():
                took[name].append(span)
            spans = None
    return {name: statistics.median(durations) for name, durations in took.items() if len(durations) > PROMOTIONS / 2}


async def _median_ms(cluster: ControlPlane, start: Start) -> float:
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider"))) as connection, start(cluster):
        return 1000 * statistics.median((await promotions(connection.api, "default")).took_s)


def main() -> None:
    """Start a control plane for each controller, which needs root, and print the results."""
    for name, start in compared_controllers().items():
        with new_cluster() as cluster:
            median_ms = asyncio.run(_median_ms(cluster, start))
            calls = ", ".join(f"{call} {ms:.1f}" for call, ms in _promote_calls(cluster, "default").items())
        print(f"{name}: {median_ms:.1f} ms; in the API server: {calls} ms", flush=True)
