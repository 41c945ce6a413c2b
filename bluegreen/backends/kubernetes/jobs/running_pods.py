"""Finds the pods of hook Jobs that may still do work. The next hook must not run beside them."""

from __future__ import annotations

import time
from datetime import datetime
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import POD, Object

LOST_NODE_S: Final = 60.0
"""Seconds after the end of its grace period at which a deleted pod counts as gone. A lost node never confirms that."""


async def running_pods(api: Api, namespace: str, labels: str) -> list[Object]:
    """Return the pods with these labels that have not ended, including those that are pending or terminating."""
    pods, _ = await api.list(POD, namespace, labels=labels)  # the Role of a pipeline may not get or watch pods
    now_s = api.server_time_s() or time.time()
    return [
        pod for pod in pods if pod["status"].get("phase") not in ("Succeeded", "Failed") and not _is_lost(pod, now_s)
    ]


def _is_lost(pod: Object, now_s: float) -> bool:
    grace_end = pod["metadata"].get("deletionTimestamp")
    return grace_end is not None and now_s > datetime.fromisoformat(grace_end).timestamp() + LOST_NODE_S
