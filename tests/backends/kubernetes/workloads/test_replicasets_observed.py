"""What a look tells of ReplicaSets and their pods, whoever has had a hand in them."""

import asyncio
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, REPLICA_SET, ROLLOUT_LABEL, SERVICE, Kind
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.backends.kubernetes.workloads.revisions import ORDINAL
from bluegreen.core.spec import PodMetadata, RolloutPolicy, RouterSpec, Service, ServicePort, WorkloadRef
from tests.backends.kubernetes.replicasets import made, pods, replica_sets, rollout_of, seen
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
FATE = "test.bluegreen.dev/fate"
QUOTA = Kind("v1", "ResourceQuota", "resourcequotas")


@pytest.mark.parametrize(
    ("fate", "words"),
    [
        ("image-pull", "2 pods: image shop:image-pull cannot be pulled (ErrImagePull)"),
        ("crash-loop", "2 pods: container shop is crashing (exit code "),
        ("unschedulable", "2 pods: cannot be scheduled: "),
        ("never-ready", "2 pods: container shop is running but not ready"),
    ],
)
async def test_why_pods_are_not_ready_is_said_once(
    fate: str, words: str, api: Api, caches: Informers, namespace: str
) -> None:
    rollout = rollout_of(namespace, fate, annotations={FATE: fate})
    workloads = ReplicaSets(api, caches, rollout)
    name = (await workloads.observe(rollout)).template
    await workloads.ensure(rollout, name, 2)

    async def told() -> bool:
        found = (await seen(workloads, rollout, name)).reasons
        return len(found) == 1 and found[0].startswith(words)

    await until(told, f"the reason is {words}")


async def test_pods_that_a_quota_refuses_are_told_of(api: Api, caches: Informers, namespace: str) -> None:
    hard = {"pods": "1"}
    await api.create(QUOTA, namespace, {"metadata": {"name": "small"}, "spec": {"hard": hard}})
    await api.patch(QUOTA, namespace, "small", {"status": {"hard": hard, "used": {"pods": "1"}}}, part="status")
    rollout = rollout_of(namespace)
    workloads = ReplicaSets(api, caches, rollout)
    name = (await workloads.observe(rollout)).template
    await workloads.ensure(rollout, name, 2)

    async def told() -> bool:
        found = (await seen(workloads, rollout, name)).reasons
        return any(one.startswith("pods are refused: exceeded quota: small") for one in found)

    await until(told, "the quota is named")


async def test_layers_without_labels_are_told_addresses(api: Api, caches: Informers, namespace: str) -> None:
    policy = RolloutPolicy(routers=(RouterSpec("haproxy", "edge"),))
    ports = (ServicePort(80, "web"),)
    container = {"name": "shop", "image": "shop", "ports": [{"containerPort": 1}, {"containerPort": 9, "name": "web"}]}
    rollout = rollout_of(
        namespace, policy=policy, services=(Service("shop", ports),), pod={"containers": [container]}, replicas=2
    )
    state = await made(ReplicaSets(api, caches, rollout), rollout, 2)
    there = sorted(f"{one['status']['podIP']}:9" for one in await pods(api, namespace))
    assert state.addresses == tuple(there)


async def test_a_referenced_deployment_has_the_ports_of_its_pods(api: Api, caches: Informers, namespace: str) -> None:
    plain = rollout_of(namespace)
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "shop"}}, "template": plain.template}
    await api.create(DEPLOYMENT, namespace, {"metadata": {"name": "shop"}, "spec": spec})
    ports = [{"port": 80, "targetPort": 8080}]
    await api.create(SERVICE, namespace, {"metadata": {"name": "shop"}, "spec": {"ports": ports}})
    await until(lambda: pods(api, namespace), "the Deployment has a pod")
    rollout = evolve(plain, template={}, workload_ref=WorkloadRef("shop"))
    workloads = ReplicaSets(api, caches, rollout)
    assert not (await workloads.observe(rollout))._missing_ports
    move = {"op": "replace", "path": "/spec/template/spec/containers/0/ports/0/containerPort", "value": 9090}
    await api.patch(DEPLOYMENT, namespace, "shop", [move])
    state = await workloads.observe(rollout)
    assert [(port.revision, port.owners) for port in state._missing_ports] == [
        (state.template, {state.revisions[0].id})
    ]


async def test_two_engines_that_begin_at_once_make_one_revision_each(api: Api, namespace: str) -> None:
    rollouts = [rollout_of(namespace, version) for version in ("v1", "v1", "v2", "v3")]
    async with Informers(api) as caches:
        engines = [ReplicaSets(api, caches, one) for one in rollouts]
        names = [(await engine.observe(one)).template for engine, one in zip(engines, rollouts, strict=True)]
        await asyncio.gather(*(e.ensure(r, n, 1) for e, r, n in zip(engines, rollouts, names, strict=True)))
        states = [(await engine.observe(one)).revisions for engine, one in zip(engines, rollouts, strict=True)]
    assert [one.id for one in states[0]] == [one.id for one in states[3]]
    assert {one.id for one in states[0]} == set(names)
    assert len({one.ordinal for one in states[0]}) == len(states[0]) == 3


async def test_a_longer_wait_for_readiness_restarts_nothing(api: Api, caches: Informers, namespace: str) -> None:
    rollout = rollout_of(namespace)
    workloads = ReplicaSets(api, caches, rollout)
    state = await made(workloads, rollout, 1)
    before = await pods(api, namespace)
    slow = rollout_of(namespace, min_ready_seconds=300)

    async def waits() -> bool:
        return (await seen(workloads, slow, state.id)).available == 0

    await until(waits, "nothing is available for five minutes")
    assert [one["metadata"]["uid"] for one in await pods(api, namespace)] == [before[0]["metadata"]["uid"]]


async def test_a_template_never_gets_the_name_of_another(api: Api, caches: Informers, namespace: str) -> None:
    first, second = rollout_of(namespace, "v1"), rollout_of(namespace, "v2")
    workloads = ReplicaSets(api, caches, first)
    taken = (await workloads.observe(second)).template
    labels = {"app": "shop", HASH_LABEL: taken}
    template = {**first.template, "metadata": {"labels": labels}}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    body = {"metadata": {"name": "shop-other", "labels": {"app": "shop", ROLLOUT_LABEL: "shop"}}, "spec": spec}
    await api.create(REPLICA_SET, namespace, body)
    state = await made(workloads, second, 1)
    assert state.id != taken
    assert (await workloads.observe(first)).template == taken
    assert (await workloads.observe(second)).template == state.id


async def test_new_pods_keep_away_from_those_with_the_traffic(api: Api, caches: Informers, namespace: str) -> None:
    how = "preferredDuringSchedulingIgnoredDuringExecution"
    strategy = {"anti_affinity": {how: {"weight": 30}}}
    first, second = (rollout_of(namespace, version, strategy=strategy) for version in ("v1", "v2"))
    workloads = ReplicaSets(api, caches, first)

    async def avoided(revision: str) -> list[str]:
        found = list[Any]()
        while not found:  # the ReplicaSet may still count a pod that goes
            there = await pods(api, namespace)
            found = [one["spec"]["affinity"] for one in there if revision in one["metadata"]["name"]]
        (rule,) = found[0]["podAntiAffinity"][how]
        assert (rule["weight"], rule["podAffinityTerm"]["topologyKey"]) == (30, "kubernetes.io/hostname")
        values: list[str] = rule["podAffinityTerm"]["labelSelector"]["matchExpressions"][0]["values"]
        return values

    old, new = await made(workloads, first, 1), await made(workloads, second, 1)
    assert await avoided(new.id) == [old.id]
    assert new.template == second.template
    await workloads.retire(old.id, if_version=(await seen(workloads, first, old.id)).version)

    async def gone() -> bool:  # a controller that never saw the 0 would keep the pod, which avoids nobody
        return not any(old.id in one["metadata"]["name"] for one in await pods(api, namespace))

    await until(gone, "the old revision's pod goes")
    assert (await made(workloads, first, 1)).id == old.id
    assert await avoided(old.id) == [new.id]


async def test_what_others_do_to_a_replica_set_is_seen_as_it_is(api: Api, caches: Informers, namespace: str) -> None:
    rollout = rollout_of(namespace, replicas=2)
    workloads = ReplicaSets(api, caches, rollout)
    state = await made(workloads, rollout, 2)
    name, same = next(iter(await replica_sets(api, namespace))), (state.id, state.ordinal, state.template)

    await api.patch(REPLICA_SET, namespace, name, {"spec": {"replicas": 1}})
    now = await seen(workloads, rollout, state.id)
    assert (now.replicas, now.available) == (1, 1)
    assert now.version != state.version

    lost: dict[str, Any] = {ROLLOUT_LABEL: None, HASH_LABEL: None}
    await api.patch(REPLICA_SET, namespace, name, {"metadata": {"labels": lost}})
    again = await seen(workloads, rollout, state.id)
    assert (again.id, again.ordinal, again.template) == same

    await api.delete(REPLICA_SET, namespace, name, propagation="Foreground")
    gone = await workloads.observe(rollout)
    assert gone.template == state.id
    assert all((one.replicas, one.available) == (0, 0) for one in gone.revisions)


async def test_who_only_looks_changes_nothing_and_is_told_where_the_pods_answer(
    api: Api, caches: Informers, namespace: str
) -> None:
    rollout = rollout_of(namespace)
    await made(ReplicaSets(api, caches, rollout), rollout, 1)
    before = await replica_sets(api, namespace)
    reader = ReplicaSets(api, caches, rollout, drives=False, addressed=True)
    told = (await reader.observe(rollout_of(namespace, min_ready_seconds=300))).revisions
    assert [one.addresses for one in told] == [(f"{(await pods(api, namespace))[0]['status']['podIP']}:8080",)]
    after = await replica_sets(api, namespace)
    notes = [[one["metadata"]["generation"] for one in found.values()] for found in (before, after)]
    assert notes[0] == notes[1]


async def test_the_metadata_of_the_active_revision_goes_where_the_traffic_goes(
    api: Api, caches: Informers, namespace: str
) -> None:
    strategy = {
        "active_metadata": PodMetadata({"role": "live"}, {"pager": "on"}),
        "preview_metadata": PodMetadata({"role": "next"}),
    }
    first, second = (rollout_of(namespace, version, strategy=strategy) for version in ("v1", "v2"))
    workloads = ReplicaSets(api, caches, first)
    old, new = (await made(workloads, first, 1)).id, (await made(workloads, second, 1)).id
    before = {one["metadata"]["uid"] for one in await pods(api, namespace)}

    async def point(service: str, revision: str) -> None:
        await api.patch(SERVICE, namespace, service, {"spec": {"selector": {"app": "shop", HASH_LABEL: revision}}})

    async def marks() -> dict[str, tuple[str | None, str | None]]:
        await workloads.observe(second)
        return {
            one["metadata"]["labels"][HASH_LABEL]: (
                one["metadata"]["labels"].get("role"),
                one["metadata"].get("annotations", {}).get("pager"),
            )
            for one in await pods(api, namespace)
        }

    for name, revision in (("shop", old), ("shop-preview", new)):
        spec = {"selector": {"app": "shop", HASH_LABEL: revision}, "ports": [{"port": 80}]}
        await api.create(SERVICE, namespace, {"metadata": {"name": name}, "spec": spec})
    assert await marks() == {old: ("live", "on"), new: ("next", None)}
    await point("shop", new)
    assert await marks() == {old: (None, None), new: ("live", "on")}
    assert {one["metadata"]["uid"] for one in await pods(api, namespace)} == before
    assert (await workloads.observe(second)).template == new


async def test_ordinals_are_written_down(api: Api, caches: Informers, namespace: str) -> None:
    first, second = rollout_of(namespace, "v1"), rollout_of(namespace, "v2")
    workloads = ReplicaSets(api, caches, first)
    for rollout in (first, second):
        await workloads.ensure(rollout, (await workloads.observe(rollout)).template, 0)
    found = (await replica_sets(api, namespace)).values()
    assert sorted(one["metadata"]["annotations"][ORDINAL] for one in found) == ["1", "2"]


async def test_two_looks_at_once_are_each_for_their_own_template(api: Api, caches: Informers, namespace: str) -> None:
    one, other = (rollout_of(namespace, version) for version in ("v1", "v2"))
    workloads = ReplicaSets(api, caches, one)
    alone = [(await workloads.observe(each)).template for each in (one, other)]
    together = await asyncio.gather(workloads.observe(one), workloads.observe(other))
    assert [each.template for each in together] == alone


async def test_a_crash_that_changes_no_replicaset_ends_the_wait(
    api: Api, caches: Informers, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bluegreen.backends.kubernetes.workloads.replicasets.POD_POLL_S", 3600)
    workloads = ReplicaSets(api, caches, rollout_of(namespace))
    good = await made(workloads, rollout_of(namespace), 1)
    rollout = rollout_of(namespace, "v2", annotations={FATE: "crash-loop", "test.bluegreen.dev/back-off": "1s"})
    state = await made(workloads, rollout, 1, available=0)

    async def has_exited() -> bool:
        return (await seen(workloads, rollout, state.id)).exited == 1

    await until(has_exited, "the pod has exited")
    state = await seen(workloads, rollout, state.id)
    wanted = state.exits + 2
    async with asyncio.timeout(60):
        while state.exits < wanted:
            await workloads.changed()
            state = await seen(workloads, rollout, state.id)
    assert state.exited == 1
    assert (await seen(workloads, rollout, good.id)).exits == 0
