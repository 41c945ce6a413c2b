"""A rollout's objects are deleted with their owner, and a new owner with the same name starts afresh."""

from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from types import MappingProxyType
from typing import Any
from uuid import uuid4

import pytest
from attrs import evolve
from kubernetes_asyncio.client import V1ConfigMap, V1ObjectMeta

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import ConfigMapRecords, Connection, DriverLease
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    JOB,
    LEASE,
    REPLICA_SET,
    ROLLOUT_LABEL,
    SERVICE,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.jobs.hooks import JobJournal
from bluegreen.backends.kubernetes.lease import lease_spec
from bluegreen.backends.kubernetes.owners import is_live, is_namesake, read_owner
from bluegreen.backends.kubernetes.rbac_manifest import RIGHTS, rules_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.supervise import CommandSession
from bluegreen.client.stores.cluster import ClusterRolloutStore
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.errors import BackendError, PermanentBackendError, RecordError, SpecError
from tests.backends.kubernetes.embedding import QUICK, allow, declared, names_of
from tests.backends.kubernetes.jobs.support import job, marking, times_run
from tests.support.waiting import until

KINDS = (CONFIG_MAP, JOB, LEASE, REPLICA_SET, SERVICE)


def uncollected(name: str = "app") -> dict[str, Any]:
    """Return a new owner in an API version that the cluster lacks, so the garbage collector leaves its objects."""
    return {"apiVersion": "v0", "kind": "ConfigMap", "metadata": {"name": name, "uid": str(uuid4())}}


def migrating(namespace: str, mark: Path, image: str = "shop:v1") -> Rollout:
    hook = Hook("migrate", HookPoint.BEFORE_PREVIEW, "job", job(marking(mark)))
    return declared(namespace, image, policy=evolve(QUICK, hooks=(hook,)))


async def released(rollout: Rollout, opened: Connection, owner: Object | None) -> None:
    async with kubernetes.backend_for(rollout, opened, owner=owner) as backend, Engine(rollout, backend) as engine:
        await engine.apply(rollout)
        await engine.wait_for(Healthy, timeout_s=60)


async def all_gone(api: Api, namespace: str) -> None:
    async def left() -> list[str]:
        return [f"{kind.name} {name}" for kind in KINDS for name in await names_of(api, kind, namespace)]

    await until(left, holds=lambda names: not names)


def test_an_owner_is_a_mapping_or_a_model_object() -> None:
    wanted = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app", "uid": "1"}}
    model = V1ConfigMap(api_version="v1", kind="ConfigMap", metadata=V1ObjectMeta(name="app", uid="1", namespace="a"))
    assert read_owner(model, "a") == read_owner(MappingProxyType(wanted), "a") == wanted
    with pytest.raises(SpecError, match="the owner is in namespace a and the rollout in b"):
        read_owner(model, "b")
    with pytest.raises(SpecError, match="the owner has no apiVersion, kind, uid"):
        read_owner(V1ConfigMap(metadata=V1ObjectMeta(name="app")), "a")


@pytest.mark.real
@pytest.mark.cluster
async def test_deleting_the_owner_deletes_everything_that_the_rollout_created(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await released(migrating(namespace, tmp_path / "runs"), Connection(api, caches), owner)
    assert all([await names_of(api, kind, namespace) for kind in KINDS])
    await api.delete(CONFIG_MAP, namespace, "app")
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_what_a_process_without_an_owner_creates_is_deleted_with_the_owner_of_the_record(
    cluster, api, caches, namespace, tmp_path
):
    account = Kind("v1", "ServiceAccount", "serviceaccounts")  # the process has no permission on this kind
    owner = await api.create(account, namespace, {"metadata": {"name": "app"}})
    await released(declared(namespace), Connection(api, caches), owner)
    await api.delete(LEASE, namespace, "bluegreen-shop")
    rollout = migrating(namespace, tmp_path / "runs", "shop:v2")
    kubeconfig = await allow(cluster, namespace, rules_of(*(RIGHTS[feature] for feature in ("", "alone", "job"))))
    async with kubernetes.connect(rollout, kubeconfig=kubeconfig) as backend, Engine(rollout, backend) as engine:
        await engine.apply(rollout)
        await engine.wait_for(Healthy, timeout_s=60)
        assert times_run(tmp_path / "runs") == 1
        await api.delete(account, namespace, "app")
        await until(lambda: engine.last_error, holds=lambda error: "ServiceAccount app" in error)
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_the_owner_completes_an_inherited_replicaset_and_a_late_apply_leaves_nothing(api, caches, namespace):
    opened = Connection(api, caches)
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    rollout = declared(namespace, "shop:v2")
    await released(declared(namespace), opened, owner)
    await released(rollout, opened, None)
    await released(rollout, opened, owner)
    replica_sets, _ = await api.list(REPLICA_SET, namespace, labels="app=shop")
    assert [body["metadata"]["ownerReferences"][0]["blockOwnerDeletion"] for body in replica_sets] == [True, True]

    async with kubernetes.backend_for(rollout, opened) as backend:
        await backend.records.load()
        await api.delete(CONFIG_MAP, namespace, "app")
        await all_gone(api, namespace)
        with pytest.raises(RecordError):
            await Engine(rollout, backend).step()
        with pytest.raises(RecordError):
            await Engine(rollout, backend).apply(rollout)
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_a_supervisor_that_takes_over_during_the_deletion_declares_nothing(
    cluster, api, caches, namespace, monkeypatch
):
    rollout = declared(namespace)
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await released(rollout, Connection(api, caches), owner)
    held = DriverLease.held

    @asynccontextmanager
    async def after_the_deletion(lease):
        await api.delete(CONFIG_MAP, namespace, "app")
        await all_gone(api, namespace)
        async with held(lease):
            yield

    monkeypatch.setattr(DriverLease, "held", after_the_deletion)
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    async with AsyncExitStack() as stack:
        handle = ClusterRolloutStore(stack).handle_for(rollout)
        with StopSignal(60) as stop:
            ending = await CommandSession(handle, LoggedProgress(), stop, None).run(rollout)
    assert (ending.code, await names_of(api, REPLICA_SET, namespace)) == (Exit.DEGRADED, [])
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_a_command_gets_a_new_lease_while_a_finalizer_holds_the_owner(api, caches, namespace):
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app", "finalizers": ["example.com/wait"]}})
    await released(declared(namespace), Connection(api, caches), owner)
    await api.delete(CONFIG_MAP, namespace, "app")
    await api.delete(LEASE, namespace, "bluegreen-shop")
    async with DriverLease(api, "shop", namespace).held():
        assert await names_of(api, LEASE, namespace) == ["bluegreen-shop"]
    await api.patch(CONFIG_MAP, namespace, "app", {"metadata": {"finalizers": None}})
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_an_owner_adopts_the_lease_that_another_process_holds(api, caches, namespace):
    await api.create(LEASE, namespace, {"metadata": {"name": "bluegreen-shop"}, "spec": lease_spec("serve", 60)})
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await released(declared(namespace), Connection(api, caches), owner)
    assert await DriverLease(api, "shop", namespace).holder() == "serve"
    await api.delete(CONFIG_MAP, namespace, "app")
    await all_gone(api, namespace)


@pytest.mark.real
@pytest.mark.cluster
async def test_a_process_without_an_owner_keeps_an_orphaned_rollout(api, caches, namespace):
    opened = Connection(api, caches)
    rollout = declared(namespace)
    await released(rollout, opened, await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}}))
    async with kubernetes.backend_for(rollout, opened) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await api.patch(CONFIG_MAP, namespace, "bluegreen-shop", {"metadata": {"ownerReferences": None}})
        await engine.apply(rollout.with_image("shop:v2"))
        await engine.wait_for(Healthy, timeout_s=60)
        created = await api.get(REPLICA_SET, namespace, f"shop-{(await engine.status()).stable}")
    assert "ownerReferences" not in created["metadata"]


@pytest.mark.real
@pytest.mark.cluster
async def test_a_recreated_owner_uses_nothing_that_its_predecessor_left(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    opened = Connection(api, caches)
    rollout = migrating(namespace, tmp_path / "runs")
    old = uncollected()
    new = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await released(rollout, opened, old)
    stale = ConfigMapRecords(api, caches, "shop", namespace, owner=old)
    assert (await stale.load()).record is not None
    async with kubernetes.backend_for(rollout, opened, owner=new) as backend:
        assert (await backend.records.load()).record is None
        assert (await backend.workloads.observe(rollout)).revisions == ()
    for name in await names_of(api, REPLICA_SET, namespace):  # as the garbage collector would
        await api.delete(REPLICA_SET, namespace, name)
    (old_job,) = await names_of(api, JOB, namespace)  # it is left to the garbage collector
    await released(rollout, opened, new)
    assert times_run(tmp_path / "runs") == 2
    for kind in KINDS:
        for name in set(await names_of(api, kind, namespace)) - {"app", old_job}:
            references = (await api.get(kind, namespace, name))["metadata"]["ownerReferences"]
            assert [reference["uid"] for reference in references] == [new["metadata"]["uid"]], name
    with pytest.raises(PermanentBackendError, match="belongs to a newer ConfigMap app"):
        await stale.load()
    with pytest.raises(BackendError, match="belongs to ConfigMap app"):
        await ConfigMapRecords(api, caches, "shop", namespace, owner=uncollected("other")).load()


@pytest.mark.real
@pytest.mark.cluster
async def test_a_record_without_an_owner_is_kept_and_adopted(api: Api, caches: Informers, namespace: str) -> None:
    rollout = declared(namespace)
    records = ConfigMapRecords(api, caches, "shop", namespace)
    owner = uncollected()
    await released(rollout, Connection(api, caches), None)
    before = await api.get(CONFIG_MAP, namespace, "bluegreen-shop")
    stable = (await records.load()).record.stable
    await released(rollout, Connection(api, caches), owner)
    after = await api.get(CONFIG_MAP, namespace, "bluegreen-shop")
    assert (after["metadata"]["uid"], (await records.load()).record.stable) == (before["metadata"]["uid"], stable)
    assert after["metadata"]["ownerReferences"][0]["uid"] == owner["metadata"]["uid"]


def test_a_kind_of_another_api_group_is_no_namesake() -> None:
    owner = {"apiVersion": "a.example/v1", "kind": "App", "metadata": {"name": "app", "uid": "1"}}
    assert is_namesake({"apiVersion": "a.example/v2", "kind": "App", "name": "app", "uid": "2"}, owner)
    assert not is_namesake({"apiVersion": "b.example/v1", "kind": "App", "name": "app", "uid": "2"}, owner)


@pytest.mark.real
@pytest.mark.cluster
async def test_an_engine_of_a_replaced_owner_leaves_the_objects_of_the_successor_alone(
    api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    async def objects() -> set[tuple[str, str]]:
        found = [obj["metadata"] for kind in KINDS for obj in (await api.list(kind, namespace))[0]]
        return {(one["uid"], reference["uid"]) for one in found for reference in one.get("ownerReferences", ())}

    opened = Connection(api, caches)
    rollout = migrating(namespace, tmp_path / "runs")
    deleted = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await api.delete(CONFIG_MAP, namespace, "app")
    await released(rollout, opened, await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}}))
    before = await objects()
    for stale, words in ((deleted, "owner has been deleted"), (uncollected(), "may be newer")):
        async with kubernetes.backend_for(rollout, opened, owner=stale) as backend:
            for attempt in (
                backend.prepare(rollout),
                backend.records.load(),
                backend.workloads.observe(rollout),
                JobJournal(api, namespace, "shop", stale).read(),
            ):
                with pytest.raises(BackendError, match=words) as caught:
                    await attempt
                assert caught.value.permanent == (stale is deleted)
        async with DriverLease(api, "shop", namespace, owner=stale).held():
            assert await objects() == before


@pytest.mark.real
@pytest.mark.cluster
async def test_a_deleted_owner_adopts_nothing(api: Api, caches: Informers, namespace: str) -> None:
    deleted = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await api.delete(CONFIG_MAP, namespace, "app")
    for owner in (None, deleted):
        records = ConfigMapRecords(api, caches, "shop", namespace, owner=owner)
        await records.save(None, None, if_version=(await records.load()).version)
        await JobJournal(api, namespace, "shop", owner).read()
        async with DriverLease(api, "shop", namespace, owner=owner).held():
            pass
    for kind, name in ((CONFIG_MAP, "bluegreen-shop"), (CONFIG_MAP, "bluegreen.jobs-shop"), (LEASE, "bluegreen-shop")):
        assert "ownerReferences" not in (await api.get(kind, namespace, name))["metadata"]

    opened = Connection(api, caches)
    rollout = declared(namespace)
    await released(rollout, opened, None)
    (name,) = await names_of(api, REPLICA_SET, namespace)
    await api.patch(REPLICA_SET, namespace, name, {"metadata": {"labels": {ROLLOUT_LABEL: None}}})
    async with kubernetes.backend_for(rollout, opened, owner=deleted) as backend:
        with suppress(BackendError):
            await backend.workloads.observe(rollout)
    assert "ownerReferences" not in (await api.get(REPLICA_SET, namespace, name))["metadata"]


@pytest.mark.real
@pytest.mark.cluster
async def test_an_owner_is_found_in_any_group_and_scope(api: Api, namespace: str) -> None:
    grouped = await api.create(LEASE, namespace, {"metadata": {"name": "app"}})
    cluster_scoped = await api.get(Kind("v1", "Namespace", "namespaces"), "", namespace)
    assert await is_live(api, namespace, grouped)
    assert await is_live(api, namespace, cluster_scoped)
