"""Finds the cluster's default policies that a release without the controller would ignore."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY, Object
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.policy import DefaultFor
from bluegreen.errors import BackendError, error_text

_CONTROLLER_NAMESPACE = "bluegreen"
"""The default namespace of `bluegreen install`."""
_READ_S = 5.0
"""Timeout for listing the policies, in seconds. The release may be a rollback, which must not depend on them."""


async def bypassed_approvals(
    api: Api, rollout: Rollout, objects: Sequence[Object], report: Callable[[str], None]
) -> list[str]:
    """Describe the default policies that require approvals, and `report` the others that are not among `objects`."""
    try:
        async with asyncio.timeout(_READ_S):
            policies = await _readable_policies(api, rollout.namespace)
    except (BackendError, TimeoutError) as error:
        report(f"warning: cannot check whether the cluster has default policies: {error_text(error, _READ_S)}")
        return []
    declared = [obj["spec"] for obj in objects if obj["kind"] == ROLLOUT_POLICY.name]
    problems = list[str]()
    for policy in policies:
        spec = policy.get("spec") or {}
        home = policy["metadata"]["namespace"]
        scopes = tuple(DefaultFor) if home == rollout.namespace else (DefaultFor.CLUSTER,)
        if spec.get("defaultFor") not in scopes or spec in declared:
            continue
        name = f"the default RolloutPolicy {home}/{policy['metadata']['name']}"
        # A controller ignores a cluster default outside its own namespace, so no tenant can block the others with one.
        if spec.get("approvals") and home in (rollout.namespace, _CONTROLLER_NAMESPACE):
            cause = f"{name} requires approvals, which only the controller can verify"
            problems.append(f"{cause}. Create the Rollout object with kubectl apply, so that the controller runs it")
        else:
            report(f"note: {name} is not in the files, so it does not apply to a release without the controller")
    return problems


async def _readable_policies(api: Api, namespace: str) -> list[Object]:
    """Return the policies of all namespaces, or else those of this one."""
    for place in ("", namespace):
        with suppress(Forbidden, NotFound):
            return (await api.list(ROLLOUT_POLICY, place))[0]
    return []
