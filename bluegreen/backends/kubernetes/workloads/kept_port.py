"""Keeps the port for pod addresses on the ReplicaSets, so that it outlasts a deletion of the active Service.

Any other port of the pods could bypass a login proxy.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import annotations_of
from bluegreen.backends.kubernetes.workloads.pod_ports import TCP, Port
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError

TARGET_PORT: Final = "bluegreen.dev/target-port"
"""The active Service's name and its target port, as in `shop:8080`."""


def kept_targets(rollout: Rollout, replica_sets: Sequence[ReplicaSetRevision]) -> list[Port]:
    """Return the target port that the active Service last had, if it ever had one."""
    for replica_set in reversed(replica_sets):
        service, _, port = annotations_of(replica_set.body).get(TARGET_PORT, "").partition(":")
        if service == rollout.strategy.active_service:
            return [(int(port) if port.isdecimal() else port, TCP)]
    return []


async def keep_target(
    api: Api, rollout: Rollout, replica_sets: Sequence[ReplicaSetRevision], targets: Sequence[Port]
) -> None:
    """Store the port for `kept_targets` on every revision, also a Deployment, because any may be the only one."""
    for port, _ in targets:
        text = f"{rollout.strategy.active_service}:{port}"
        with suppress(BackendError):  # a rollback must not wait for this, and the next observation tries again
            for replica_set in reversed(replica_sets):
                if annotations_of(replica_set.body).get(TARGET_PORT) != text:
                    change = {"metadata": {"annotations": {TARGET_PORT: text}}}
                    await api.patch(replica_set.kind, rollout.namespace, replica_set.name, change)
