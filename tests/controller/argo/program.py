"""Argo Rollouts' own controller, and the rule by which Argo CD judges a Rollout."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.cluster.programs import find
from tests.controller.program import Program
from tests.metrics.servers.running import free_port

LEASE_S: Final = 8
"""So long nobody leads after it has ended, however that was: it never gives its Lease back. And when it could not renew
it for nearly as long, as on a machine that is busy, it ends by itself."""


def argo(cluster: Cluster, processes: Processes, namespace: str, *more: str) -> Program:
    """Argo's controller, which has its Lease in this namespace."""
    port = free_port()
    options = (
        f"--kubeconfig={cluster.kubeconfig_of('argo')}",
        f"--healthzPort={port}",
        f"--metricsPort={free_port()}",
        f"--leader-election-lease-duration={LEASE_S}s",
        f"--leader-election-renew-deadline={LEASE_S - 1}s",
        "--leader-election-retry-period=200ms",
        "--qps=500",
        "--burst=1000",
        *more,
    )
    health, env = f"http://127.0.0.1:{port}/healthz", {"POD_NAMESPACE": namespace}
    return Program("argo", [find("rollouts-controller"), *options], health, processes, env)


def health(rollout: Mapping[str, Any]) -> str:
    """What Argo CD shows of a Rollout: Progressing, Suspended, Degraded or Healthy.

    It believes the phase, once the controller has seen the spec, and the workload that `workloadRef` names.
    """
    metadata, status = rollout["metadata"], rollout.get("status") or {}
    seen = status.get("observedGeneration", "")
    if not status or (seen.isdecimal() and int(seen) < metadata["generation"]):
        return "Progressing"
    noted = (metadata.get("annotations") or {}).get("rollout.argoproj.io/workload-generation")
    if "workloadRef" in rollout["spec"] and noted != status.get("workloadObservedGeneration"):
        return "Progressing"
    phase = str(status["phase"])
    return "Suspended" if phase == "Paused" else phase
