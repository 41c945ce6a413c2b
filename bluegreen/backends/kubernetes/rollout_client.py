"""A client for a Rollout object that a controller owns: it is applied and watched, and never driven from here."""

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
    """The status that the controller wrote. `seen`: it is about the current spec, not about the one before."""

    phase: str
    message: str
    seen: bool


class RolloutClient:
    """The Rollout object of this name."""

    def __init__(self, api: Api, rollout: Rollout) -> None:
        self._api = api
        self._rollout = rollout

    async def exists(self) -> bool:
        """Whether there is one. Without its CRD there is none."""
        try:
            await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
        except NotFound:
            return False
        return True

    async def declare(self, document: Object) -> None:
        """Applies the manifest, server-side: fields that others own and it does not name stay as they are."""
        metadata = {**document["metadata"], "namespace": self._rollout.namespace}
        await self._api.apply(ROLLOUT, self._rollout.namespace, self._rollout.name, {**document, "metadata": metadata})

    async def status(self) -> RolloutStatus:
        """Its current status."""
        found = await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
        said = found.get("status") or {}
        seen = str(said.get("observedGeneration", "")) == str(found["metadata"]["generation"])
        return RolloutStatus(str(said.get("phase", "")), str(said.get("message", "")), seen)
