"""Finds the Secrets that a rollout's next release would fail to read. Only the rollout's own namespace is read."""

from __future__ import annotations

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
from bluegreen.core.spec import Rollout, SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.metrics.datadog import Datadog
from bluegreen.ports.secret_references import required_secrets


async def secrets_warning(api: Api, rollout: Rollout) -> str:
    """Return a warning that names each missing Secret, or "". Raises `BackendError` in an outage."""
    warnings = [await _warning(api, rollout, ref) for ref in dict.fromkeys(required_secrets(rollout))]
    return "; ".join(dict.fromkeys(filter(None, warnings)))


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
