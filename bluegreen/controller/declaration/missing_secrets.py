"""Finds the Secrets that a rollout's next release would fail to read. Only the rollout's own namespace is read."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
from bluegreen.core.spec import Rollout, SecretKeyRef
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.datadog import Datadog
from bluegreen.ports.secret_references import required_secrets

READ_S: Final = 2.0
"""Timeout for all reads of one check, in seconds. The reconcile waits for them."""
RECHECK_S: Final = 60.0
"""Seconds before a check that did not pass is repeated. The controller has no permission to watch Secrets."""


class MissingSecrets:
    """Checks the Secrets of one rollout. `again_s` is the delay before the next check, or None if none is needed."""

    def __init__(self) -> None:
        self.warning = ""
        self.again_s: float | None = None
        self._checked: object = None
        self._due_s = 0.0

    async def check(self, api: Api, rollout: Rollout, uptime_s: float) -> None:
        """Update `warning` if the references or the pod template are new, or a check is due. An outage leaves it."""
        refs = tuple(dict.fromkeys(required_secrets(rollout)))
        if self._checked == (refs, rollout.template) and (self.again_s is None or uptime_s < self._due_s):
            return
        self._checked = refs, rollout.template
        self._due_s = uptime_s + RECHECK_S
        self.again_s = RECHECK_S
        with suppress(BackendError, TimeoutError):
            async with asyncio.timeout(READ_S):
                warnings = [await _warning(api, rollout, ref) for ref in refs]
            self.warning = "; ".join(dict.fromkeys(filter(None, warnings)))
            self.again_s = RECHECK_S if self.warning else None


async def _warning(api: Api, rollout: Rollout, ref: SecretKeyRef) -> str:
    try:
        await KubernetesSecrets(api, rollout.namespace).read(ref.name, ref.key)
    except PermanentBackendError as error:
        analyses = filter(None, (rollout.strategy.pre_promotion_analysis, rollout.strategy.post_promotion_analysis))
        queries = [metric.query for analysis in analyses for metric in analysis.metrics if metric.provider == "datadog"]
        if any(ref in Datadog.secret_refs(query) for query in queries):
            remedy = "to share keys, set DD_API_KEY, DD_APP_KEY and DD_ADDRESS on the controller, and use no secretRef"
            return f"a Datadog metric has no credentials: {error}; {remedy}"
        return f"a metric or a hook has no credentials: {error}"
    return ""
