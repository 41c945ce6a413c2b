"""A Service that no Rollout names any more keeps nothing of ours. It leads to pods all the time, and to none of a
revision that nobody has released."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterator
from random import Random
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_TEMPLATE,
    CONFIG_MAP,
    HASH_LABEL,
    INSTANCE,
    POD,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
    Object,
)
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK, marked_name
from bluegreen.controller import controller
from bluegreen.controller.controller import Controller
from bluegreen.controller.reconcilers.rollout.status_records import read_only_records
from bluegreen.core.spec.policy_version import POLICY_VERSION
from bluegreen.errors import RecordConflict
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.machinery import is_ready
from tests.controller.simulated.server import Change, Server

NAME, PREVIEW = "shop-0", "shop-0-preview"
DELETED = {"metadata": {"deletionTimestamp": "2026-01-01T12:00:00Z", "finalizers": ["foregroundDeletion"]}}
ORPHANED = {"metadata": {**DELETED["metadata"], "finalizers": ["orphan"]}}


class Cluster:
    """A rollout with two replicas at rest, and the controller that minds it."""

    def __init__(self) -> None:
        self.server = Server()
        self.team = Team(self.server, Random(1), 1)
        self.process = Process.start(self.server)
        self.customers = set[str]()
        """The images of all pods that the active Service has led to since this was emptied last."""
        self.server.heard.append(self._watch)

    def _watch(self, change: Change) -> None:
        if change.kind in (POD, SERVICE):
            self.customers.update(self.reached(NAME))

    def reached(self, service: str) -> Iterator[str]:
        """The images behind a Service, now."""
        for selector in [one["spec"].get("selector") for one in self.server.select(SERVICE, NAME, name=service)]:
            labels = ",".join(f"{key}={value}" for key, value in (selector or {"nobody": ""}).items())
            for pod in filter(is_ready, self.server.select(POD, NAME, labels)):
                yield pod["spec"]["containers"][0]["image"]

    def service(self, name: str = NAME) -> Object:
        """A Service."""
        return self.server.get(SERVICE, NAME, name)

    def is_released(self, name: str = NAME) -> bool:
        """Whether a Service has nothing of ours any more."""
        one = self.service(name)
        return HASH_LABEL not in one["spec"]["selector"] and not marked_name(one)

    def replicas(self) -> dict[str, int]:
        """What is asked for, by image."""
        found = self.server.select(REPLICA_SET, NAME)
        return {one["spec"]["template"]["spec"]["containers"][0]["image"]: one["spec"]["replicas"] for one in found}

    def strategy(self, **changes: Any) -> None:
        """Changes spec.strategy.blueGreen."""
        self.team.change(NAME, {"spec": {"strategy": {"blueGreen": changes}}})

    def deploy(self) -> None:
        """Starts pods beside the Rollout's, as a Deployment does."""
        template = {"metadata": {"labels": {"app": NAME}}, "spec": {"containers": [{"name": "shop", "image": "plain"}]}}
        body = {"metadata": {"name": "plain"}, "spec": {"replicas": 2, "template": template}}
        self.server.create(REPLICA_SET, NAME, body)

    def delete(self, cascade: str) -> None:
        """`kubectl delete rollout --cascade=...`"""
        if cascade == "foreground":
            self.team.change(NAME, DELETED)
            for one in self.server.select(REPLICA_SET, NAME):
                if one["metadata"]["name"] != "plain":
                    self.server.delete(REPLICA_SET, NAME, one["metadata"]["name"])
        if cascade == "orphan":
            self.team.change(NAME, ORPHANED)
        if cascade in ("orphan", "orphan during a gap in the watch"):
            for one in self.server.select(REPLICA_SET, NAME):
                self.server.patch(REPLICA_SET, NAME, one["metadata"]["name"], {"metadata": {"ownerReferences": None}})
        self.server.delete(ROLLOUT, NAME, NAME)

    async def restart(self, meanwhile: Callable[[], None]) -> None:
        """Something happens while no controller runs."""
        await self.process.kill()
        meanwhile()
        await asyncio.sleep(60)
        self.process = Process.start(self.server)


def play(scene: Callable[[Cluster], Awaitable[None]]) -> Cluster:
    """Plays a scene; the active Service always leads to somebody."""

    async def main() -> Cluster:
        cluster = Cluster()
        cluster.team.change(NAME, {"spec": {"replicas": 2}})
        cluster.strategy(
            autoPromotionEnabled=False, scaleDownDelaySeconds=5, previewReplicaCount=None, previewService=PREVIEW
        )
        cluster.team.bring_preview(NAME)
        await asyncio.sleep(20)
        assert cluster.replicas() == {"shop:v0": 2}
        assert HASH_LABEL in cluster.service()["spec"]["selector"]
        cluster.customers.clear()
        await scene(cluster)
        await cluster.process.kill()
        assert cluster.team.dark == []
        return cluster

    return virtual_time.run(main())


@pytest.mark.parametrize("missed", [False, True], ids=["", "while no controller runs"])
@pytest.mark.parametrize("cascade", ["background", "foreground", "orphan"])
def test_a_deleted_rollout_leaves_its_service_to_the_deployment_beside_it(
    cascade: str, missed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(controller, "STAGGER_S", 100.0)  # as if there were many rollouts at rest

    async def scene(cluster: Cluster) -> None:
        cluster.deploy()
        await asyncio.sleep(20)
        if missed:
            cluster.team.dark.clear()
            await cluster.restart(lambda: cluster.delete(cascade))
            cluster.team.dark.clear()
        else:
            cluster.delete(cascade)
        await asyncio.sleep(1)
        assert set(cluster.reached(NAME)) >= {"plain"}
        assert cluster.is_released()
        assert cluster.is_released(PREVIEW)

    play(scene)


@pytest.mark.parametrize("cascade", ["orphan", "foreground, and something holds it up"])
def test_a_preview_is_scaled_down_before_the_service_of_a_deleted_rollout_selects_everything(cascade: str) -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 2}
        if cascade == "orphan":
            cluster.delete(cascade)
        else:
            cluster.team.change(NAME, DELETED)
        await asyncio.sleep(2)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 0}
        assert cluster.is_released()
        assert cluster.customers == {"shop:v0"}

    play(scene)


def test_the_previous_revision_does_not_stay_for_ever_when_its_rollout_is_deleted() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.strategy(scaleDownDelaySeconds=300)
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        cluster.team.promote(NAME)
        await asyncio.sleep(20)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 2}
        cluster.delete("orphan")
        await asyncio.sleep(2)
        assert (cluster.replicas(), cluster.is_released()) == ({"shop:v0": 0, "shop:v1": 2}, True)

    play(scene)


@pytest.mark.parametrize("terminating_s", [0, 5, None])
@pytest.mark.parametrize("status_shows_switch", [False, True])
def test_a_rollout_that_is_orphaned_during_its_switch_leaves_one_revision_in_the_service(
    status_shows_switch: bool, terminating_s: float | None
) -> None:
    async def scene(cluster: Cluster) -> None:
        metric = {"name": "late", "initialDelay": "1h", "provider": {"web": {"url": "http://127.0.0.1:1"}}}
        cluster.server.create(ANALYSIS_TEMPLATE, NAME, {"metadata": {"name": "late"}, "spec": {"metrics": [metric]}})
        cluster.strategy(postPromotionAnalysis={"templates": [{"templateName": "late"}]})
        cluster.strategy(abortScaleDownDelaySeconds=600)
        old = cluster.team.shows(NAME)
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        aborted = cluster.team.rollout(NAME)["status"]["currentPodHash"]
        cluster.team.abort(NAME)
        await asyncio.sleep(20)
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        switched = asyncio.Event()
        cluster.server.heard.append(lambda _: cluster.team.shows(NAME) != old and switched.set())
        cluster.team.promote(NAME)
        await asyncio.wait_for(switched.wait(), 20)
        if status_shows_switch:
            await asyncio.sleep(20)
        status = cluster.team.rollout(NAME)["status"]
        assert (status["stableRS"], status["blueGreen"]["activeSelector"] != old) == (old, status_shows_switch)
        cluster.customers.clear()
        if terminating_s:
            cluster.team.change(NAME, ORPHANED)
            await asyncio.sleep(terminating_s)
        cluster.delete("orphan during a gap in the watch" if terminating_s is None else "orphan")
        await asyncio.sleep(60)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 2 if terminating_s is None else 0, "shop:v2": 2}
        assert not cluster.is_released()
        for revision in (old, aborted):
            cluster.server.patch(REPLICA_SET, NAME, f"{NAME}-{revision}", {"spec": {"replicas": 0}})
        await asyncio.sleep(2)
        assert (cluster.customers, cluster.is_released(), cluster.is_released(PREVIEW)) == ({"shop:v2"}, True, True)

    play(scene)


def test_without_its_status_nobody_knows_what_was_released_and_the_service_stays_with_who_had_it(caplog) -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        await cluster.restart(lambda: cluster.delete("orphan"))
        await asyncio.sleep(60)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 2}
        assert cluster.customers == {"shop:v0"}
        live = cluster.service()["spec"]["selector"][HASH_LABEL]
        calls = cluster.process.api.calls
        await asyncio.sleep(600)
        assert cluster.process.api.calls - calls <= 200, "about ten requests per Service and minute"
        assert [record.levelname for record in caplog.records if live in record.getMessage()] == ["WARNING"]
        cluster.server.patch(REPLICA_SET, NAME, f"{NAME}-{live}", {"spec": {"replicas": 0}})
        await asyncio.sleep(1)
        assert cluster.is_released(), "or it would lead to nobody"

    play(scene)


@pytest.mark.parametrize("named_in", ["strategy", "policy"])
def test_a_service_that_waits_for_a_user_passes_to_a_new_rollout_at_once(named_in: str) -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        spec = cluster.team.rollout(NAME)["spec"]
        await cluster.restart(lambda: cluster.delete("orphan"))
        await asyncio.sleep(5)
        calls = cluster.process.api.calls
        cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": "other"}, "spec": {"strategy": {"canary": {}}}})
        await asyncio.sleep(5)
        assert cluster.process.api.calls == calls
        if named_in == "policy":
            spec = {**spec, "strategy": {"blueGreen": {"activeService": "another"}}}
            policy = {"rolloutRef": {"name": "renamed"}, "routers": [{"service": {"active": NAME}}]}
            cluster.server.create(ROLLOUT_POLICY, NAME, {"metadata": {"name": "policy"}, "spec": policy})
        cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": "renamed"}, "spec": spec})
        await asyncio.sleep(1)
        assert (marked_name(cluster.service()), cluster.customers) == ("renamed", {"shop:v0"})

    play(scene)


async def replace_with_rollout_on_another_service(cluster: Cluster, metadata: Object) -> None:
    """Orphan the live v0 and the preview v1. A new Rollout declares v1, and names neither of the old Services."""
    cluster.team.release(NAME)
    await asyncio.sleep(20)
    strategy = {"blueGreen": {"activeService": "another", "autoPromotionEnabled": False}}
    spec = {**cluster.team.rollout(NAME)["spec"], "strategy": strategy}
    await cluster.restart(lambda: cluster.delete("orphan"))
    cluster.server.create(SERVICE, NAME, {"metadata": {"name": "another"}, "spec": {"selector": {"app": NAME}}})
    cluster.server.create(ROLLOUT, NAME, {"metadata": metadata, "spec": spec})
    await asyncio.sleep(150)


def test_a_service_keeps_waiting_when_another_rollout_releases_the_orphaned_preview() -> None:
    async def scene(cluster: Cluster) -> None:
        await replace_with_rollout_on_another_service(cluster, {"name": "renamed"})
        assert cluster.server.get(ROLLOUT, NAME, "renamed")["status"]["phase"] == "Healthy"
        assert (cluster.customers, cluster.is_released()) == ({"shop:v0"}, False)

    play(scene)


@pytest.mark.parametrize("is_invalid_at_first", [False, True])
def test_a_late_policy_takes_over_a_waiting_service_and_skips_no_gate(is_invalid_at_first: bool) -> None:
    async def scene(cluster: Cluster) -> None:
        def phase() -> str:
            return cluster.server.get(ROLLOUT, NAME, "renamed")["status"]["phase"]

        metadata = {"name": "renamed", "annotations": {POLICY_VERSION: "1"}}
        await replace_with_rollout_on_another_service(cluster, metadata)
        phases = set[str]()
        cluster.server.heard.append(lambda _: phases.add(phase()))
        routers = [{"service": {}}, {"name": "old", "service": {"active": NAME}}]
        policy = {"rolloutRef": {"name": "renamed"}, "routers": routers, **({"typo": 1} if is_invalid_at_first else {})}
        cluster.server.create(ROLLOUT_POLICY, NAME, {"metadata": metadata, "spec": policy})
        await asyncio.sleep(20)
        assert ("Degraded" in phases) == is_invalid_at_first
        cluster.server.patch(ROLLOUT_POLICY, NAME, "renamed", {"spec": {"typo": None}})
        await asyncio.sleep(60)
        assert (marked_name(cluster.service()), phase(), cluster.customers) == ("renamed", "Progressing", {"shop:v0"})

    play(scene)


def test_a_rollout_that_is_being_deleted_is_not_driven_any_more() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.change(NAME, DELETED)
        cluster.team.release(NAME)
        cluster.team.change(NAME, {"spec": {"replicas": 4}})
        status = cluster.team.rollout(NAME)["status"]
        await asyncio.sleep(5)
        calls = cluster.process.api.calls
        await asyncio.sleep(60)
        assert cluster.process.api.calls == calls
        assert cluster.replicas() == {"shop:v0": 2}
        assert cluster.team.rollout(NAME)["status"] == status

    play(scene)


def test_reading_the_record_of_a_rollout_that_is_being_deleted_fails() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.team.change(NAME, DELETED)
        records = read_only_records(SimulatedApi(cluster.server), ROLLOUT, NAME, NAME)
        with pytest.raises(RecordConflict, match="being deleted"):
            await records.load()

    play(scene)


def test_a_service_that_its_rollout_names_no_more_is_released_once_no_preview_runs() -> None:
    async def scene(cluster: Cluster) -> None:
        cluster.server.create(SERVICE, NAME, {"metadata": {"name": "other"}, "spec": {"selector": {"app": NAME}}})
        cluster.team.release(NAME)
        await asyncio.sleep(20)
        cluster.strategy(activeService="other")
        await asyncio.sleep(60)
        assert cluster.customers == {"shop:v0"}
        cluster.team.promote(NAME)
        await asyncio.sleep(60)
        assert cluster.replicas() == {"shop:v0": 0, "shop:v1": 2}
        assert cluster.is_released()
        assert HASH_LABEL in cluster.service("other")["spec"]["selector"]

    play(scene)


@pytest.mark.parametrize("cascade", ["background", "orphan"])
@pytest.mark.parametrize("image", ["shop:v0", "shop:v7"])
def test_a_rollout_under_a_new_name_takes_over_the_service(image: str, cascade: str) -> None:
    async def scene(cluster: Cluster) -> None:
        spec = json.loads(json.dumps(cluster.team.rollout(NAME)["spec"]))
        spec["template"]["spec"]["containers"][0]["image"] = image
        cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": "renamed"}, "spec": spec})
        await asyncio.sleep(60)
        assert "managed by another Rollout" in cluster.server.get(ROLLOUT, NAME, "renamed")["status"]["message"]
        cluster.delete(cascade)
        await asyncio.sleep(30)
        assert cluster.service()["metadata"]["annotations"][ARGO_MARK] == "renamed"
        if cascade == "background":  # its pods went, and only then there was a place for others
            cluster.team.dark.clear()
        phase = cluster.server.get(ROLLOUT, NAME, "renamed")["status"]["phase"]
        if (image, cascade) == ("shop:v7", "orphan"):
            assert (phase, set(cluster.reached(NAME))) == ("Paused", {"shop:v0"}), "nobody has promoted it"
        else:
            assert (phase, set(cluster.reached(NAME))) == ("Healthy", {image})

    play(scene)


@pytest.mark.parametrize("cascade", ["background", "orphan"])
def test_a_service_whose_manifest_has_no_selector_gets_one_that_it_keeps(cascade: str) -> None:
    async def scene(cluster: Cluster) -> None:
        for name in (NAME, PREVIEW):  # as somebody applies it who has the selector no more
            cluster.server.patch(SERVICE, NAME, name, {"spec": {"selector": None}})
        await asyncio.sleep(5)
        for name in (NAME, PREVIEW):
            assert set(cluster.service(name)["spec"]["selector"]) == {"app", HASH_LABEL}
        cluster.deploy()
        await asyncio.sleep(20)
        cluster.delete(cascade)
        await asyncio.sleep(60)
        assert cluster.service()["spec"]["selector"] == {"app": NAME}
        assert "plain" in set(cluster.reached(NAME))

    play(scene)


def test_a_service_with_nothing_but_a_revision_keeps_it_when_nobody_can_say_what_else_it_selects() -> None:
    async def scene(cluster: Cluster) -> None:
        revision = cluster.service()["spec"]["selector"][HASH_LABEL]
        cluster.team.change(NAME, {"spec": {"selector": None}})
        cluster.server.patch(SERVICE, NAME, NAME, {"spec": {"selector": {"app": None}}})
        await asyncio.sleep(5)
        cluster.delete("orphan")
        await asyncio.sleep(60)
        assert cluster.service()["spec"]["selector"] == {HASH_LABEL: revision}
        assert not marked_name(cluster.service())

    play(scene)


# Who still names it.

INTERNAL = "internal"


def layered(cluster: Cluster) -> None:
    """The policy has a layer of its own, for another Service."""
    routers = [{"service": {}}, {"name": "internal", "service": {"active": INTERNAL}}]
    policy = {"metadata": {"name": "policy"}, "spec": {"rolloutRef": {"name": NAME}, "routers": routers}}
    cluster.server.create(ROLLOUT_POLICY, NAME, policy)


def by_another_controller(cluster: Cluster) -> None:
    """A controller with another id drives a Rollout that names it."""
    metadata = {"name": "gone", "labels": {INSTANCE: "other"}}
    spec = {"strategy": {"canary": {"stableService": INTERNAL}}}
    cluster.server.create(ROLLOUT, NAME, {"metadata": metadata, "spec": spec})


def alone(cluster: Cluster) -> None:
    """An engine without a Rollout object has its record in a ConfigMap."""
    cluster.server.create(CONFIG_MAP, NAME, {"metadata": {"name": "bluegreen-gone"}})


@pytest.mark.parametrize(("named", "owner"), [(layered, NAME), (by_another_controller, "gone"), (alone, "gone")])
def test_a_service_that_somebody_still_needs_keeps_its_revision(named: Callable[[Cluster], None], owner: str) -> None:
    async def scene(cluster: Cluster) -> None:
        selector = {"app": NAME, HASH_LABEL: cluster.service()["spec"]["selector"][HASH_LABEL]}
        metadata = {"name": INTERNAL, "annotations": {ARGO_MARK: owner}}
        named(cluster)
        await asyncio.sleep(5)
        cluster.server.create(SERVICE, NAME, {"metadata": metadata, "spec": {"selector": selector}})
        await asyncio.sleep(60)
        assert cluster.service(INTERNAL)["spec"]["selector"] == selector

    play(scene)


class HalfBlindApi(SimulatedApi):
    """The cache is told of no Rollout. Who asks for those of a namespace gets them."""

    async def _call(self, ask: ApiRequest, read: Any) -> Any:
        if ask.kind is ROLLOUT and not ask.namespace:
            ask = evolve(ask, namespace="nowhere")
        return await super()._call(ask, read)


def test_a_cache_without_rollouts_releases_nothing() -> None:
    async def scene(cluster: Cluster) -> None:
        await cluster.process.kill()
        api = HalfBlindApi(cluster.server)
        version = cluster.service()["metadata"]["resourceVersion"]
        async with Informers(api) as caches:
            one = Controller(Connection(api, caches))
            async with one.watching():
                working = asyncio.create_task(one.lead())
                await asyncio.sleep(60)
                assert not list(caches.of(ROLLOUT).everywhere())
                working.cancel()
        assert cluster.service()["metadata"]["resourceVersion"] == version

    play(scene)


def test_services_at_rest_cost_no_request_and_a_dry_run_releases_nothing() -> None:
    async def scene(cluster: Cluster) -> None:
        for number in range(50):
            cluster.server.create(SERVICE, NAME, {"metadata": {"name": f"other-{number}"}, "spec": {"selector": {}}})
        await asyncio.sleep(5)
        before = cluster.process.api.calls
        await asyncio.sleep(600)
        assert cluster.process.api.calls == before
        await cluster.process.kill()
        cluster.delete("orphan")
        api = SimulatedApi(cluster.server)
        async with Informers(api) as caches:
            one = Controller(Connection(api, caches), dry_run=True)
            async with one.watching():
                working = asyncio.create_task(one.lead())
                await asyncio.sleep(60)
                working.cancel()
        assert not cluster.is_released()

    play(scene)
