"""The record and the applied Rollout, side by side in a ConfigMap named `bluegreen-ROLLOUT`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, MANAGER, new_write
from bluegreen.backends.kubernetes.workloads.revisions import MANAGED_BY
from bluegreen.backends.last_look import LastLook
from bluegreen.codec import dump_record, dump_rollout, load_record, load_rollout
from bluegreen.core.gates import Gate
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import Conflict, PermanentBackendError, RecordConflict, RecordDamaged
from bluegreen.ports import Stored

RECORD_LABEL: Final = "bluegreen.dev/record"
"""On each such ConfigMap: the name of its rollout."""
BYTES_MAX: Final = 1024 * 1024
"""A ConfigMap holds no more."""
_NO_VERSION: Final = "none"
"""The version of what is not there yet."""
_NULL: Final = "null"
"""In the place of a record or a Rollout that there is none of: no text at all would be a damaged one."""


class ConfigMapRecords:
    """Keeps the promises of `Records`, for the rollout of this name.

    A version is the ConfigMap's resourceVersion, which no object has twice, deleted and made again or not.

    `gates` are the gates written in code, which the stored Rollout names.
    """

    def __init__(self, api: Api, caches: Informers, rollout: str, namespace: str, gates: Sequence[Gate] = ()) -> None:
        self._api = api
        self._caches = caches
        self._rollout = rollout
        self._namespace = namespace
        self._name = record_name(rollout)
        self._gates = tuple(gates)
        self._seen = LastLook(("", ""))
        """The version that was loaded, and the one of the whole namespace at that moment."""

    async def load(self) -> Stored:
        # A list of one, since a list has a resourceVersion even when it is empty.
        found, seen = await self._api.list(CONFIG_MAP, self._namespace, fields=f"metadata.name={self._name}")
        version = found[0]["metadata"]["resourceVersion"] if found else _NO_VERSION
        self._seen.look((version, seen))
        if not found:
            return Stored(version)
        texts = found[0].get("data") or {}
        if not {"record", "rollout"} <= set(texts):
            raise RecordDamaged(f"ConfigMap {self._namespace}/{self._name} lacks its record or its rollout")
        record = load_record(texts["record"]) if texts["record"] != _NULL else None
        rollout = load_rollout(texts["rollout"], self._gates) if texts["rollout"] != _NULL else None
        return Stored(version, record, rollout)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        data = {
            "record": dump_record(record) if record else _NULL,
            "rollout": dump_rollout(rollout) if rollout else _NULL,
        }
        self._check_size(data)
        notes = new_write()
        try:
            if if_version == _NO_VERSION:
                labels = {RECORD_LABEL: self._rollout, MANAGED_BY: MANAGER}
                metadata: dict[str, Any] = {"name": self._name, "labels": labels, "annotations": notes}
                made = await self._api.create(CONFIG_MAP, self._namespace, {"metadata": metadata, "data": data})
            else:
                metadata = {"resourceVersion": if_version, "annotations": notes}
                body = {"metadata": metadata, "data": data}
                made = await self._api.patch(CONFIG_MAP, self._namespace, self._name, body)
        except (Conflict, AlreadyExists, NotFound) as error:
            raise RecordConflict("the record was saved by somebody else since it was read") from error
        version: str = made["metadata"]["resourceVersion"]
        if self._seen.value[0] == if_version:
            self._seen.value = version, version
        return version

    async def changed(self) -> None:
        """Returns when somebody else has saved."""
        await self._caches.newer(CONFIG_MAP, self._namespace, self._seen.wait()[1], name=self._name)

    def _check_size(self, data: dict[str, str]) -> None:
        sizes = {name: len(text.encode()) for name, text in data.items()}
        if sum(sizes.values()) >= BYTES_MAX:
            said = " and ".join(f"the {name} {size // 1024} KiB" for name, size in sizes.items())
            message = f"ConfigMap {self._namespace}/{self._name} holds 1024 KiB, and {said}: nothing was saved"
            raise PermanentBackendError(message, remedy="keep fewer analysis runs, or a smaller pod template")


def record_name(rollout: str) -> str:
    """The name of the ConfigMap that has this rollout's record."""
    return f"bluegreen-{rollout}"


async def all_records(api: Api, namespace: str) -> list[str]:
    """The names of the rollouts that have a record in this namespace, sorted."""
    found, _ = await api.list(CONFIG_MAP, namespace, labels=RECORD_LABEL)
    return sorted(one["metadata"]["labels"][RECORD_LABEL] for one in found)
