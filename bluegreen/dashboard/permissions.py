"""Finds the buttons that the API server would refuse, so that a page can disable them."""

from __future__ import annotations

import asyncio
import time
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, Kind
from bluegreen.core.stored_text import APPROVAL_GATE_PREFIX, WINDOW_GATE
from bluegreen.dashboard.buttons import Button
from bluegreen.errors import BackendError

CACHE_S: Final = 30.0
_REVIEW_TIMEOUT_S: Final = 2.0
_REVIEW: Final = Kind(
    "authorization.k8s.io/v1", "SelfSubjectAccessReview", "selfsubjectaccessreviews", namespaced=False
)


class Permissions:
    """Checks the user's permissions on Rollout objects. If a check fails, its button stays enabled."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._denials: dict[tuple[str, ...], tuple[float, bool]] = {}

    async def refusal(self, kind: Kind, namespace: str, name: str, button: Button) -> str:
        """Return why the user may not use this button, or an empty string."""
        if button.gate.startswith(APPROVAL_GATE_PREFIX):
            return await self._approval_refusal(namespace, button.gate.removeprefix(APPROVAL_GATE_PREFIX))
        if not await self._is_denied(namespace, "patch", kind.group, kind.plural, "status", name):
            return ""
        # An override is a RolloutApproval if the policy has a rule for it, and an approver may be unable to read that.
        if button.gate == WINDOW_GATE and not await self._approval_refusal(namespace, WINDOW_GATE):
            return ""
        return f"you need the role rollout-promoter in namespace {namespace}"

    async def _approval_refusal(self, namespace: str, gate: str) -> str:
        if await self._is_denied(namespace, "create", ROLLOUT_APPROVAL.group, ROLLOUT_APPROVAL.plural, "", ""):
            return f"you need the role rollout-approver in namespace {namespace}"
        if await self._is_denied(namespace, "approve", ROLLOUT_APPROVAL.group, "gates", "", gate):
            return f"you need the verb approve on the gate {gate} in namespace {namespace}"
        return ""

    async def _is_denied(self, *request: str) -> bool:
        """Review a request. It includes the object's name, because a Role can be limited to some names."""
        if (known := self._denials.get(request)) and time.monotonic() < known[0]:
            return known[1]
        fields = dict(zip(("namespace", "verb", "group", "resource", "subresource", "name"), request, strict=True))
        try:
            async with asyncio.timeout(_REVIEW_TIMEOUT_S):
                review = await self._api.create(_REVIEW, "", {"spec": {"resourceAttributes": fields}})
        except (BackendError, TimeoutError):
            review = {}
        is_denied = (review.get("status") or {}).get("allowed") is False
        self._denials[request] = (time.monotonic() + CACHE_S, is_denied)
        return is_denied
