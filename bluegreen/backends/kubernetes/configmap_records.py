"""Stores the record and the applied Rollout together in a ConfigMap named `bluegreen-ROLLOUT`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, Forbidden, NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, MANAGER, Object, new_write
from bluegreen.backends.kubernetes.lease import DriverLease, shorten_idle_lease
from bluegreen.backends.kubernetes.owners import (
    REOPEN,
    OwnerUnknown,
    controller_of,
    discard,
    is_left_over,
    is_live,
    is_namesake,
    may_adopt,
    owned_by,
    owner_of,
    require_live,
)
from bluegreen.backends.kubernetes.workloads.restore_evidence import move_stable_mark
from bluegreen.backends.kubernetes.workloads.revisions import MANAGED_BY
from bluegreen.backends.last_observed import LastObserved
from bluegreen.codec import dump_readable_rollout, dump_record, load_record, load_rollout
from bluegreen.core.gates import Gate
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, RecordConflict, RecordDamaged, RecordError
from bluegreen.ports import Stored

RECORD_LABEL: Final = "bluegreen.dev/record"
"""The label on each record ConfigMap that holds the rollout's name."""
BYTES_MAX: Final = 1024 * 1024
"""Kubernetes' size limit for a ConfigMap, in bytes."""
_NO_VERSION: Final = "none"
"""The version reported while the ConfigMap does not exist."""
_NULL: Final = "null"
"""Stored in place of a missing record or Rollout. An empty string would count as damaged."""


class ConfigMapRecords:
    """Stores one rollout's record in a ConfigMap. Implements the `Records` interface.

    Concurrent saves are detected by the ConfigMap's resourceVersion, which never repeats, even if the ConfigMap is
    recreated. The ConfigMap also stores the Rollout. `gates` supplies the code of its Python gates, which an engine
    replaces with its own.

    `owner`, if given, owns the ConfigMap. A record of an earlier object with the owner's name is ignored and replaced.
    """

    def __init__(
        self,
        api: Api,
        caches: Informers,
        rollout: str,
        namespace: str,
        gates: Sequence[Gate] = (),
        *,
        owner: Object | None = None,
    ) -> None:
        self._owner = owner
        self._inherited_owner: Object | None = None
        """Without `owner`, the owner that the ConfigMap had when it was last seen."""
        self._has_owned = False
        """Whether the ConfigMap has belonged to `owner`. If another owner appears later, that one is the successor."""
        self._left_over: Object | None = None
        """The ConfigMap as it was last loaded, if it belongs to the owner's predecessor."""
        self._adoption: dict[str, Any] = {}
        """The metadata that the next save adds, if the ConfigMap has no owner yet."""
        self._may_adopt = True
        self._marked: str | None = None
        """The revision that this process last marked as stable."""
        self._api = api
        self._caches = caches
        self._rollout = rollout
        self._namespace = namespace
        self._name = record_name(rollout)
        self._gates = tuple(gates)
        self._seen = LastObserved(("", ""))
        """The version that was last loaded, and the resourceVersion of the list that returned it."""

    async def load(self) -> Stored:
        # Use a list, because a list has a resourceVersion even when it is empty.
        configmaps, seen = await self._api.list(CONFIG_MAP, self._namespace, fields=f"metadata.name={self._name}")
        version = configmaps[0]["metadata"]["resourceVersion"] if configmaps else _NO_VERSION
        self._seen.observe((version, seen))
        if not configmaps or not await self._is_own(configmaps[0]):
            return Stored(version)
        stored = stored_in(configmaps[0], self._gates)
        return evolve(stored, unsaved=bool(self._adoption) and stored.record is not None)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        data = {
            "record": dump_record(record) if record else _NULL,
            "rollout": dump_readable_rollout(rollout) if rollout else _NULL,
        }
        self._check_size(data)
        left_over = self._left_over
        try:
            if if_version == _NO_VERSION:
                saved = await self._create(data)
            elif left_over is not None and left_over["metadata"]["resourceVersion"] == if_version:
                saved = await self._replace(left_over, data)
            else:
                saved = await self._update(data, if_version)
        except (Conflict, AlreadyExists, NotFound) as error:
            raise RecordConflict("another process saved the record after it was read") from error
        version: str = saved["metadata"]["resourceVersion"]
        if self._seen.value[0] == if_version:
            self._seen.value = version, version
        if record is not None:
            await self._mark_stable(record)
        return version

    async def find_supervisor(self) -> str | None:
        """Return the holder of the rollout's Lease, or None. `Engine.status` reports it."""
        return await DriverLease(self._api, self._rollout, self._namespace).holder()

    async def changed(self) -> None:
        """Wait until another process has written the record's ConfigMap."""
        await self._caches.newer(CONFIG_MAP, self._namespace, self._seen.wait()[1], name=self._name)

    def find_owner(self) -> Object | None:
        """Return the owner for a new object of the rollout, as `FindOwner`."""
        return self._owner or self._inherited_owner

    async def _mark_stable(self, record: Record) -> None:
        """Mark the stable ReplicaSet in case the ConfigMap is lost. To delay no switch, wait until traffic is on it."""
        stable = record.stable
        if stable and stable != self._marked and record.may_show == (stable,) and not record.outstanding:
            self._marked = stable
            await move_stable_mark(self._api, self._namespace, self._rollout, stable)

    async def _is_own(self, configmap: Object) -> bool:
        """Return False if the ConfigMap belongs to the owner's predecessor. Raises if any other object owns it."""
        owner = self._owner
        if owner is None:
            self._inherited_owner = owner_of(configmap)
            return True
        controller = controller_of(configmap)
        if controller is not None and controller["uid"] != owner["metadata"]["uid"]:
            await self._require_left_over(configmap, controller)
            self._left_over = configmap
            self._adoption = {}
            return False
        if controller is not None:
            self._has_owned = True
        elif self._may_adopt and not await may_adopt(self._api, configmap, owner):
            self._may_adopt = False
        self._left_over = None
        self._adoption = owned_by(owner, configmap) if controller is None and self._may_adopt else {}
        return True

    async def _require_left_over(self, configmap: Object, controller: Object) -> None:
        where = f"ConfigMap {self._namespace}/{self._name}, which stores the rollout's state,"
        other = f"{controller['kind']} {controller['name']}"
        try:
            if await is_left_over(self._api, CONFIG_MAP, configmap, self._owner):
                return
        except OwnerUnknown:
            if self._has_owned:
                raise PermanentBackendError(f"{where} belongs to a newer {other}", remedy=REOPEN) from None
            raise
        raise BackendError(f"{where} belongs to {other}: delete that object, or give this rollout another name")

    async def _require_inherited_owner(self) -> None:
        """Raise unless the owner of a deleted record is known to exist. An engine would start the rollout again."""
        if (owner := self._inherited_owner) and not await is_live(self._api, self._namespace, owner):
            raise RecordError(
                f"ConfigMap {self._namespace}/{self._name} has been deleted, probably with its owner, "
                f"{owner['kind']} {owner['metadata']['name']}: leave it to the operator to create the rollout again"
            )

    async def _create(self, data: dict[str, str]) -> Object:
        await require_live(self._api, self._namespace, self._owner)
        await self._require_inherited_owner()
        labels = {RECORD_LABEL: self._rollout, MANAGED_BY: MANAGER}
        metadata = {"name": self._name, "labels": labels, "annotations": new_write(), **owned_by(self.find_owner())}
        created = await self._api.create(CONFIG_MAP, self._namespace, {"metadata": metadata, "data": data})
        self._has_owned = True
        return created

    async def _replace(self, left_over: Object, data: dict[str, str]) -> Object:
        """Create a new ConfigMap instead of reusing the old one, which the garbage collector is about to delete."""
        await discard(self._api, CONFIG_MAP, left_over)
        try:
            return await self._create(data)
        except AlreadyExists:
            if is_namesake(controller_of(await self._api.get(CONFIG_MAP, self._namespace, self._name)), self._owner):
                message = f"ConfigMap {self._namespace}/{self._name} is being deleted, and will be recreated"
                raise BackendError(message, retry_after_s=1) from None
            raise

    async def _update(self, data: dict[str, str], version: str) -> Object:
        adoption = self._adoption
        body = {"metadata": {"resourceVersion": version, "annotations": new_write(), **adoption}, "data": data}
        try:
            return await self._api.patch(CONFIG_MAP, self._namespace, self._name, body)
        except Forbidden, Refused:
            if not adoption:
                raise
        self._may_adopt = False  # some clusters let only an account that may delete an object change its owners
        self._adoption = {}
        return await self._update(data, version)

    def _check_size(self, data: dict[str, str]) -> None:
        sizes = {name: len(text.encode()) for name, text in data.items()}
        if sum(sizes.values()) >= BYTES_MAX:
            summary = " and ".join(f"the {name} needs {size // 1024} KiB" for name, size in sizes.items())
            configmap = f"ConfigMap {self._namespace}/{self._name}"
            message = f"{configmap} is limited to 1024 KiB, but {summary}: nothing was saved"
            remedy = "lower the history limits in the Rollout's spec.analysis, or use a smaller pod template"
            raise PermanentBackendError(message, remedy=remedy)


class CommandRecords(ConfigMapRecords):
    """The record store of a process that only sends commands, and relies on the holder of the Lease to run them."""

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        version = await super().save(record, rollout, if_version=if_version)
        await shorten_idle_lease(self._api, self._namespace, self._name)
        return version


def stored_in(configmap: Object, gates: Sequence[Gate] = ()) -> Stored:
    """Return the record and the rollout in a record's ConfigMap. Raises `RecordError` if they cannot be parsed."""
    metadata = configmap["metadata"]
    texts = configmap.get("data") or {}
    if not {"record", "rollout"} <= set(texts):
        raise RecordDamaged(
            f"ConfigMap {metadata['namespace']}/{metadata['name']}, which stores the rollout's state, is damaged: "
            "it lacks the data key `record` or `rollout`"
        )
    record = load_record(texts["record"]) if texts["record"] != _NULL else None
    rollout = load_rollout(texts["rollout"], gates) if texts["rollout"] != _NULL else None
    return Stored(metadata["resourceVersion"], record, rollout)


def record_name(rollout: str) -> str:
    """Return the name of the ConfigMap that stores this rollout's record."""
    return f"bluegreen-{rollout}"


async def all_records(api: Api, namespace: str) -> list[str]:
    """Return the sorted names of the rollouts that have a record in this namespace."""
    configmaps, _ = await api.list(CONFIG_MAP, namespace, labels=RECORD_LABEL)
    return sorted(configmap["metadata"]["labels"][RECORD_LABEL] for configmap in configmaps)
