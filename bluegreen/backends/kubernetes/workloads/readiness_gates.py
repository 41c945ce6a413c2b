"""Finds the pods whose containers are ready, and that wait only for a readiness gate.

A load balancer's controller opens its gate only after a Service has selected the pod.
"""

from __future__ import annotations

from collections.abc import Collection

from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.workloads.pods import AWAITS_GATE
from bluegreen.core.snapshot import RevisionState
from bluegreen.core.spec import Rollout
from bluegreen.core.units import plural


def closed_gates(pod: Object) -> list[str]:
    """Return the readiness gates that keep a pod unready, or an empty list if its containers are not ready either."""
    conditions = (pod.get("status") or {}).get("conditions") or ()
    met = {condition["type"] for condition in conditions if condition["status"] == "True"}
    gates = (gate["conditionType"] for gate in pod["spec"].get("readinessGates") or ())
    return [gate for gate in gates if gate not in met] if "ContainersReady" in met else []


def with_readiness_gates(state: RevisionState, pods: Collection[Object], rollout: Rollout) -> RevisionState:
    """Add to a revision's state how many of its `pods` wait for a gate, and name the gates in a single reason."""
    waiting = [gates for gates in map(closed_gates, pods) if gates]
    if not waiting:
        return state
    names = ", ".join(sorted({name for gates in waiting for name in gates}))
    reason = f"{plural(len(waiting), 'pod')}: {AWAITS_GATE} {names}"
    if not rollout.strategy.preview_service:
        reason += " (if it opens only once a Service selects the pod, add a previewService with its own load balancer)"
    others = (other for other in state.reasons if not other.partition(": ")[2].startswith(AWAITS_GATE))
    return evolve(state, awaiting_traffic=len(waiting), reasons=(*others, reason))
