"""Applies and watches a Rollout object that a controller manages, without running the release in this process."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, Object
from bluegreen.core.spec import Rollout

HEALTHY: Final = "Healthy"


@frozen
class RolloutStatus:
    """The status that the controller wrote. `seen` is True if it describes the current generation of the spec."""

    phase: str
    message: str
    seen: bool


class RolloutClient:
    """Reads, applies and watches one Rollout object in the Kubernetes API."""

    def __init__(self, api: Api, rollout: Rollout) -> None:
        self._api = api
        self._rollout = rollout

    async def exists(self) -> bool:
        """Return True if the object exists. Return False if it, or the Rollout CRD, does not."""
        try:
            await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
        except NotFound:
            return False
        return True

    async def declare(self, document: Object) -> None:
        """Create or update the Rollout from `document`, using server-side apply.

        A field that `document` omits is kept if another field manager owns it.
        """
        metadata = {**document["metadata"], "namespace": self._rollout.namespace}
        await self._api.apply(ROLLOUT, self._rollout.namespace, self._rollout.name, {**document, "metadata": metadata})

    async def status(self) -> RolloutStatus:
        """Read the Rollout's current status."""
        obj = await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
        status = obj.get("status") or {}
        seen = str(status.get("observedGeneration", "")) == str(obj["metadata"]["generation"])
        return RolloutStatus(str(status.get("phase", "")), str(status.get("message", "")), seen)
