"""Rollouts in a cluster, without CRD and controller: the record is a ConfigMap beside the pods.

Where the cluster has a Rollout object of the same name, its controller drives, and a command only follows it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Iterable
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime

from attrs import evolve

from bluegreen import hooks, metrics
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, ROLLOUTS, SERVICE, Kind, Object
from bluegreen.backends.kubernetes.preflight import object_warnings
from bluegreen.backends.kubernetes.rollout_client import RolloutClient, RolloutStatus
from bluegreen.cli.end_condition import Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import ManifestObject, PrintedLine, RolloutHandle, RolloutStore
from bluegreen.cli.stores.secrets import check_rollout_secrets, secrets_in
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError, CommandError
from bluegreen.manifests import Check, CheckAround
from bluegreen.ports import Backend, Records, Stored

DEFAULT = "default"
FOLLOW_S = 0.5
"""How often the status of a Rollout object is read."""
ANSWER_S = 30.0
"""A controller that has not noticed a change after so long is not there."""


class ClusterRolloutStore(RolloutStore):
    """The rollouts of one namespace. One connection serves the whole command."""

    backend = "kubernetes"
    check: Check = staticmethod(kubernetes.check)
    check_around: CheckAround = staticmethod(kubernetes.check_around)

    def __init__(self, common: CommonOptions) -> None:
        self._common = common
        self._opened: Connection | None = None
        context = f"context {common.context}" if common.context else "the current context"
        self.where = f"{context}, namespace {common.namespace}" if common.namespace else context

    async def connection(self) -> Connection:
        """The command's connection, opened at first use."""
        if self._opened is None:
            opening = kubernetes.connection(context=self._common.context)
            self._opened = await self._common.closing.enter_async_context(opening)
        return self._opened

    async def namespace(self) -> str:
        """The namespace of the options, or else of the kubeconfig's context."""
        return self._common.namespace or (await self.connection()).api.namespace

    async def all(self) -> list[RolloutHandle]:
        namespace = await self.namespace()
        found = await kubernetes.all_records((await self.connection()).api, namespace)
        return [ClusterRollout(self, name, namespace, self._common) for name in found]

    async def controlled(self, name: str) -> RolloutHandle | None:

        namespace, _, plain = name.rpartition("/")
        namespace = namespace or await self.namespace()
        for kind in ROLLOUTS:
            with suppress(NotFound, Forbidden):  # whoever drives without objects need not be allowed to read them
                await (await self.connection()).api.get(kind, namespace, plain)
                return ControlledRollout(self, kind, plain, namespace, self._common)
        return None

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        return ClusterRollout(self, rollout.name, rollout.namespace, self._common)

    async def create_missing(
        self, objects: Iterable[ManifestObject], rollout: Rollout, say: Callable[[str], None]
    ) -> None:
        """Creates the Services that are missing, and warns of those that are to be switched, unless the same was warned
        of in the manifest."""
        objects = list(objects)
        api = (await self.connection()).api
        for one in objects:
            if one.get("kind") == "Service" and one.get("apiVersion") == "v1":
                name = one["metadata"]["name"]
                try:
                    await api.get(SERVICE, rollout.namespace, name)
                except NotFound:
                    await api.create(SERVICE, rollout.namespace, _new_service(one, rollout.namespace))
                    say(f"created Service {name}")
        declared = next((one for one in objects if _is_declaration(one, rollout)), None)
        said = {one.problem for one in object_warnings(rollout, declared, objects)}
        for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
            with suppress(NotFound):  # the layer tells of it, and goes on when it comes
                live = {**await api.get(SERVICE, rollout.namespace, name), "kind": SERVICE.name}
                for odd in object_warnings(rollout, declared, [live]):
                    if odd.problem not in said:
                        say(f"warning: {odd.problem}")

    async def hand_over(
        self, objects: Iterable[ManifestObject], rollout: Rollout, screen: Screen, stop: StopSignal, until: Until
    ) -> Exit | None:
        """Applies the Rollout object and follows its controller; None when the cluster has no object of this name."""
        client = RolloutClient((await self.connection()).api, rollout)
        if not await client.exists():
            return None
        return await hand_over(client, objects, rollout.name, screen, stop, until)

    async def with_namespace(self, rollout: Rollout) -> Rollout:
        if self._common.namespace and rollout.namespace not in (DEFAULT, self._common.namespace):
            message = f"the manifest puts {rollout.name} into namespace {rollout.namespace}"
            raise CommandError(f"{message}, and --namespace says {self._common.namespace}: leave one of them out")
        here = evolve(rollout.policy.local, folder="")  # a folder of this machine is of no use to a cluster
        rollout = evolve(rollout, policy=evolve(rollout.policy, local=here))
        return evolve(rollout, namespace=await self.namespace()) if rollout.namespace == DEFAULT else rollout


def _new_service(declared: ManifestObject, namespace: str) -> Object:
    """A Service as it is declared, without what a cluster wrote into it, where it was taken from one."""
    metadata = declared["metadata"]
    spec = declared["spec"]
    if "uid" in metadata and spec.get("clusterIP") != "None":
        spec = {key: value for key, value in spec.items() if key not in ("clusterIP", "clusterIPs")}
    own = {key: metadata[key] for key in ("name", "labels", "annotations") if key in metadata}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {**own, "namespace": namespace}, "spec": spec}


class ClusterRollout(RolloutHandle):
    """One rollout of a cluster."""

    def __init__(self, cluster: ClusterRolloutStore, plain: str, namespace: str, common: CommonOptions) -> None:
        self.plain = plain
        self.namespace = namespace
        self._cluster = cluster
        self._secrets = common.secrets

    async def driver(self) -> str | None:
        return await kubernetes.DriverLease((await self._cluster.connection()).api, self.plain, self.namespace).holder()

    async def stored(self) -> Stored:
        opened = await self._cluster.connection()
        return await kubernetes.ConfigMapRecords(opened.api, opened.caches, self.plain, self.namespace).load()

    async def check_secrets(self, rollout: Rollout) -> None:
        """Raises unless each can be read from the directory of --secrets; the cluster's own Secrets are not read."""
        if self._secrets is not None and await self.driver() is None:
            await check_rollout_secrets(rollout, self._secrets)

    @asynccontextmanager
    async def connect(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        async with kubernetes.backend_for(rollout, await self._cluster.connection(), drive=False) as backend:
            yield backend

    @asynccontextmanager
    async def connect_as_driver(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        """The backend with metric providers and hooks, while holding the Lease."""
        opened = await self._cluster.connection()
        jobs = kubernetes.Jobs(opened.api, opened.caches, rollout)
        job_metric = kubernetes.JobMetric(opened.api, opened.caches, rollout)
        services = await kubernetes.addresses(opened, rollout)
        async with (
            kubernetes.DriverLease(opened.api, self.plain, self.namespace).held(),
            hooks.with_webhooks("job", jobs) as steps,
            kubernetes.backend_for(rollout, opened, hooks=steps, secrets=secrets_in(self._secrets)) as backend,
            kubernetes.backend_for(rollout, opened, drive=False) as looking,
            metrics.connect(rollout, looking.workloads, services=services, own={"job": job_metric}) as providers,
        ):
            yield evolve(backend, metrics=providers)

    async def logs(
        self, revisions: Collection[RevisionId] | None, lines: int | None, since: datetime | None, *, follow: bool
    ) -> AsyncIterator[PrintedLine]:
        """Its pods' logs. Raises `CommandError` for `follow`, which kubectl does."""
        api = (await self._cluster.connection()).api
        if revisions is None:
            rollout = await self.declared()
            async with self.connect(rollout) as backend:
                revisions = [one.id for one in (await backend.workloads.observe(rollout)).revisions]
        labels = f"{HASH_LABEL} in ({','.join(revisions)})"
        if follow:
            raise CommandError(f"kubectl follows them: kubectl logs -f -n {self.namespace} -l '{labels}'")
        more = {"timestamps": "true"}
        if since:
            more["sinceSeconds"] = str(max(int((datetime.now(UTC) - since).total_seconds()), 1))
        found: list[PrintedLine] = []
        for pod in (await api.list(POD, self.namespace, labels=labels))[0] if revisions else ():
            name = pod["metadata"]["name"]
            container = pod["spec"]["containers"][0]["name"]
            revision = RevisionId(pod["metadata"]["labels"][HASH_LABEL])
            with suppress(BackendError):  # one that has not begun has none
                text = await api.log(self.namespace, name, container=container, lines=lines, **more)
                for at, _, line in (one.partition(" ") for one in text.splitlines()):
                    with suppress(ValueError):  # the last line may be cut within its time
                        found.append(PrintedLine(revision, name, datetime.fromisoformat(at), line))
        for one in sorted(found, key=lambda one: one.at):
            yield one

    async def exists(self) -> bool:
        return (await self.stored()).rollout is not None

    async def delete(self) -> None:
        connection = await self._cluster.connection()
        async with kubernetes.DriverLease(connection.api, self.plain, self.namespace).held():
            await kubernetes.delete(connection, self.plain, self.namespace)


def _is_declaration(one: ManifestObject, rollout: Rollout) -> bool:
    return one.get("kind") == "Rollout" and bool(one["metadata"]["name"] == rollout.name)


async def hand_over(
    client: RolloutClient, objects: Iterable[ManifestObject], name: str, screen: Screen, stop: StopSignal, until: Until
) -> Exit:
    """Applies the Rollout object of this name and follows its status as far as `until`."""
    screen.say(f"there is a Rollout object {name}, so its controller drives; following it")
    for one in objects:
        if one.get("kind") == "Rollout" and one["metadata"]["name"] == name:
            await client.declare(one)
    shown = ""
    patience_s = asyncio.get_running_loop().time() + ANSWER_S
    while True:
        status = await client.status()
        line = f"{name}: {status.phase}" + (f": {status.message}" if status.message else "")
        if status.seen and line != shown:
            shown = line
            screen.say(line)
        if (code := _exit_code(status, until)) is not None:
            return code
        if not status.seen and asyncio.get_running_loop().time() > patience_s:
            screen.say(f"no controller has noticed it: start the one for {name}, or delete the Rollout object")
            return Exit.TIMED_OUT
        if (code := await stop.sleep(FOLLOW_S)) is not None:
            return code


def _exit_code(status: RolloutStatus, until: Until) -> Exit | None:
    if not status.seen:
        return None
    paused = Exit.OK if until is Until.PAUSED else Exit.PAUSED
    return {"Healthy": Exit.OK, "Degraded": Exit.DEGRADED, "Paused": paused}.get(status.phase)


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
        async with kubernetes.backend_for(rollout, opened, records=await self._records(), drive=False) as backend:
            yield backend

    async def _records(self) -> Records:
        # The controller is slow to import, and most commands do not need it.
        from bluegreen.controller.declaration.policy_defaults import remembered_defaults
        from bluegreen.controller.declaration.spec_reader import SpecReader
        from bluegreen.controller.reconcilers.rollout.status_records import StatusRecords
        from bluegreen.controller.status.record_condition import record_in

        api = (await self._cluster.connection()).api

        async def read_spec(one: Object) -> Rollout:
            record = record_in(one)
            defaults = remembered_defaults(one, record).policies if record else ()
            return (await SpecReader().read(api, one, defaults)).rollouts[0]

        return StatusRecords(api, self._kind, self.namespace, self.plain, read_spec, lambda: datetime.now(UTC))
