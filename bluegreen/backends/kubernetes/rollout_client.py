"""Applies and watches a Rollout object that a controller manages, without running the release in this process."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, ROLLOUT, Object
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError

HEALTHY: Final = "Healthy"


@frozen
class RolloutStatus:
    """The status that the controller wrote. `seen` is True if it describes the current generation of the spec.

    `current`, `stable` and `active` are revisions. `pause` is the reason of the first pause condition. `template` is
    the pod template in the spec, and `version` is the object's resourceVersion.
    """

    phase: str
    message: str
    seen: bool
    current: str
    stable: str
    active: str
    aborted: bool
    pause: str
    template: object = field(repr=False)
    version: str

    @staticmethod
    def of(obj: Object) -> RolloutStatus:
        """Return the status of a Rollout object."""
        status = obj.get("status") or {}
        return RolloutStatus(
            phase=str(status.get("phase", "")),
            message=str(status.get("message", "")),
            seen=str(status.get("observedGeneration", "")) == str(obj["metadata"]["generation"]),
            current=str(status.get("currentPodHash", "")),
            stable=str(status.get("stableRS", "")),
            active=str((status.get("blueGreen") or {}).get("activeSelector", "")),
            aborted=bool(status.get("abort")),
            pause=next((str(pause.get("reason")) for pause in status.get("pauseConditions") or ()), ""),
            template=obj["spec"].get("template"),
            version=str(obj["metadata"]["resourceVersion"]),
        )


class RolloutClient:
    """Reads, applies and watches one Rollout object in the Kubernetes API."""

    def __init__(self, api: Api, rollout: Rollout) -> None:
        self._api = api
        self._rollout = rollout
        self._kind = ROLLOUT

    async def exists(self) -> bool:
        """Return True if the object exists in Argo's API group or in bluegreen's. The other methods use that group."""
        with suppress(NotFound):
            await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
            self._kind = ROLLOUT
            return True
        with suppress(NotFound, Forbidden):  # A Role from an older `bluegreen rbac` does not cover this group.
            await self._api.get(OWN_ROLLOUT, self._rollout.namespace, self._rollout.name)
            self._kind = OWN_ROLLOUT
            return True
        return False

    async def declare(self, document: Object) -> RolloutStatus:
        """Update the Rollout from `document`, using server-side apply.

        A field that `document` omits is kept if another field manager owns it. Raises `CommandError` if `document`
        is of the other API group.
        """
        name = self._rollout.name
        if document["apiVersion"] != self._kind.version:
            raise CommandError(
                f"Rollout {name} has apiVersion {self._kind.version} in the cluster, but {document['apiVersion']} in "
                "the manifest: change the manifest's apiVersion"
            )
        metadata = {**document["metadata"], "namespace": self._rollout.namespace}
        body = {**document, "metadata": metadata}
        return RolloutStatus.of(await self._api.apply(self._kind, self._rollout.namespace, name, body))

    async def status(self) -> RolloutStatus:
        """Read the Rollout's current status."""
        return RolloutStatus.of(await self._api.get(self._kind, self._rollout.namespace, self._rollout.name))

    async def abort(self, seen: RolloutStatus) -> None:
        """Request an abort, as `kubectl argo rollouts abort` does. Raises `Conflict` if the object changed since."""
        body = {"metadata": {"resourceVersion": seen.version}, "status": {"abort": True}}
        await self._api.patch(self._kind, self._rollout.namespace, self._rollout.name, body, part="status")
