"""A rollout that a controller drives: its Rollout object declares it, and has the record in its status."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.kinds import Kind, Object
from bluegreen.cli.cluster_rollouts import ClusterRollout, ClusterRolloutStore
from bluegreen.cli.options import CommonOptions
from bluegreen.controller.policy_defaults import remembered_defaults
from bluegreen.controller.record_condition import record_in
from bluegreen.controller.spec_reader import SpecReader
from bluegreen.controller.status_records import StatusRecords
from bluegreen.ports import Backend, Stored
from bluegreen.spec import Rollout


class ControlledRollout(ClusterRollout):
    """It can be looked at, with the rights that whoever looks has, and not be driven from here."""

    def __init__(
        self, cluster: ClusterRolloutStore, kind: Kind, plain: str, namespace: str, common: CommonOptions
    ) -> None:
        super().__init__(cluster, plain, namespace, common)
        self._kind = kind

    async def driver(self) -> str:
        return "its controller"

    async def stored(self) -> Stored:
        return await (await self._records()).load()

    @asynccontextmanager
    async def connect(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        opened = await self._cluster.connection()
        async with kubernetes.over(rollout, opened, records=await self._records(), drive=False) as backend:
            yield backend

    async def _records(self) -> StatusRecords:
        api = (await self._cluster.connection()).api

        async def read_spec(one: Object) -> Rollout:
            record = record_in(one)
            defaults = remembered_defaults(one, record).policies if record else ()
            return (await SpecReader().read(api, one, defaults)).rollouts[0]

        return StatusRecords(api, self._kind, self.namespace, self.plain, read_spec, lambda: datetime.now(UTC))
