"""The controller promotes a Rollout only after another one, on a simulated API server."""

import asyncio
from contextlib import asynccontextmanager
from random import Random

import pytest

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, INSTANCE, POD, ROLLOUT, ROLLOUT_POLICY, SERVICE
from bluegreen.client.controlled.approval import rule_for
from bluegreen.controller.controller import Controller
from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.controller.status.command_requests import CommandRequest
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core.operator_command import Command
from bluegreen.engine.clock import Clock
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.life import Team
from tests.controller.simulated.server import Refusal, Server
from tests.support.engines import virtual


class Pair:
    """The Rollouts `api` and `web`, each in a namespace of its name. `instance` is api's controller.

    `watched` is the namespace of web's controller, or "" for all.
    """

    def __init__(self, instance="", watched=""):
        self._watched = watched
        self.server = Server()
        self.team = Team(self.server, Random(1), 0)
        self.reasons = list[str]()
        self._tracker = RolloutTracker()
        policy = {"rolloutRef": {"name": "web"}, "after": [{"name": "api", "namespace": "api"}]}
        self.server.create(ROLLOUT_POLICY, "web", {"metadata": {"name": "web"}, "spec": policy})
        for name in ("api", "web"):
            self.server.create(SERVICE, name, {"metadata": {"name": name}, "spec": {"selector": {"app": name}}})
            strategy = {"blueGreen": {"activeService": name, "scaleDownDelaySeconds": 30}}
            self.team.create(name, {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "strategy": strategy})
            self.release(name, "v1")
        self.team.change("api", {"metadata": {"labels": {INSTANCE: instance or None}}})

    def release(self, name, image):
        template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": image}]}}
        self.team.change(name, {"spec": {"template": template}})

    def status(self, name, field):
        return self.team.rollout(name)["status"].get(field, "")

    def approve(self, gate):
        record = record_in(self.team.rollout("web"))
        request = CommandRequest("1", "approve", record.current, record.attempt, gate)
        conditions = [*self.status("web", "conditions"), request.condition(self.server.now())]
        self.team.change("web", {"status": {"conditions": conditions}}, "status")

    @asynccontextmanager
    async def controlled(self, *instances, dry_run=False):
        tasks = [asyncio.create_task(self._control(instance, dry_run)) for instance in dict.fromkeys(instances)]
        try:
            await asyncio.sleep(20)
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def _control(self, instance, dry_run):
        api = SimulatedApi(self.server)
        clock = Clock(wall=self.server.now)
        opened = Connection(api, Informers(api))
        scope = {"instance": instance, "namespace": "" if instance else self._watched}
        controller = Controller(opened, **scope, dry_run=dry_run, clock=clock, on_event=self._on_event)
        async with controller.watching():
            await controller.lead()

    def _on_event(self, owner, event):
        if owner["metadata"]["name"] == "web":
            self.reasons += [one.reason for one in self._tracker.on_event(event)]


@pytest.mark.parametrize("instance", ["", pytest.param("other", marks=pytest.mark.search)])
def test_web_waits_for_a_terminating_pod_and_reports_a_rollback_once(instance):
    async def main():
        pair = Pair(instance)
        async with pair.controlled("", instance):
            old_api, old_web = pair.team.shows("api"), pair.team.shows("web")
            assert pair.status("web", "phase") == "Healthy"
            owner = {"kind": "ReplicaSet", "name": f"api-{old_api}", "uid": "gone", "controller": True}
            metadata = {"name": "slow", "labels": {HASH_LABEL: old_api}, "ownerReferences": [owner]}
            pair.server.create(POD, "api", {"metadata": {**metadata, "deletionTimestamp": "2026-01-01T00:00:00Z"}})
            pair.release("api", "v2")
            pair.release("web", "v2")
            await asyncio.sleep(90)
            assert record_in(pair.team.rollout("api")).previous is None
            assert pair.team.shows("web") == old_web
            assert f"still has its old revision {old_api}" in pair.status("web", "message")
            pair.server.delete(POD, "api", "slow")
            await asyncio.sleep(4)
            assert pair.team.shows("web") != old_web

            await asyncio.sleep(60)
            pair.release("api", "v1")
            await asyncio.sleep(68 if instance else 8)
            assert pair.status("web", "phase") == "Healthy"
            assert "runs against an older api/api" in pair.status("web", "message")
            version = pair.team.rollout("web")["metadata"]["resourceVersion"]
            await asyncio.sleep(60)
            calls = pair.server.calls
            await asyncio.sleep(30)
            assert pair.team.rollout("web")["metadata"]["resourceVersion"] == version
            assert pair.server.calls - calls <= (3 if instance else 0)
        async with pair.controlled("", instance):
            pair.team.change("web", {"spec": {"replicas": 2}})
            await asyncio.sleep(10)
        assert pair.reasons.count("DependencyUnmet") == 1

    virtual_time.run(main())


@virtual
async def test_the_end_of_the_previous_revision_is_written_even_if_nothing_else_in_the_status_changes():
    pair = Pair()
    async with pair.controlled(""):
        pair.release("api", "v2")
        await asyncio.sleep(15)
        retaining = pair.status("api", "conditions")
        await asyncio.sleep(60)
    record = next(condition for condition in retaining if condition["type"] == "bluegreen.dev/Record")
    others = [condition for condition in pair.status("api", "conditions") if condition["type"] != record["type"]]
    pair.team.change("api", {"status": {"conditions": [*others, {**record, "lastUpdateTime": "9999"}]}}, "status")
    assert record_in(pair.team.rollout("api")).previous is not None
    async with pair.controlled(""):
        assert record_in(pair.team.rollout("api")).previous is None


@virtual
async def test_a_request_approves_the_gate_of_a_missing_dependency():
    pair = Pair()
    pair.server.delete(ROLLOUT, "api", "api")
    async with pair.controlled(""):
        assert "waiting for api/api, which does not exist" in pair.status("web", "message")
        record = record_in(pair.team.rollout("web"))
        order = Command("approve", record.current, gate="after/api/api")
        assert rule_for(order, None, record) is None
        pair.approve(order.gate)
        await asyncio.sleep(20)
        assert pair.status("web", "phase") == "Healthy"


@virtual
async def test_a_restarted_controller_opens_the_gate_and_a_dry_run_writes_nothing():
    pair = Pair("other")
    async with pair.controlled(""):
        assert "has not started" in pair.status("web", "message")
    async with pair.controlled("other"):
        assert pair.status("api", "phase") == "Healthy"
    version = pair.server.version
    async with pair.controlled("", dry_run=True):
        assert pair.server.version == version
    async with pair.controlled(""):
        assert pair.status("web", "phase") == "Healthy"


@pytest.mark.search
@pytest.mark.parametrize("invalid", ["rollout", "after"])
def test_an_invalid_spec_does_not_let_a_full_promotion_skip_the_gate(invalid):
    async def main():
        pair = Pair()
        async with pair.controlled(""):
            live = pair.team.shows("web")
            pair.server.delete(ROLLOUT, "api", "api")
            pair.release("web", "v2")
            await asyncio.sleep(20)
            if invalid == "rollout":
                pair.team.spoil("web")
            else:
                pair.server.patch(ROLLOUT_POLICY, "web", "web", {"spec": {"after": None, "afterr": [{"name": "api"}]}})
            await asyncio.sleep(5)
            pair.team.change("web", {"status": {"promoteFull": True}}, "status")
            await asyncio.sleep(30)
            assert pair.team.shows("web") == live
            assert record_in(pair.team.rollout("web")).phase.gate == "declaration/after"
            pair.approve("declaration/after")
            await asyncio.sleep(30)
            assert pair.team.shows("web") != live

    virtual_time.run(main())


@pytest.mark.search
@virtual
async def test_a_namespaced_controller_reads_another_namespace_once_it_has_the_permission():
    pair = Pair("other", watched="web")
    async with pair.controlled("other"):
        assert pair.status("api", "phase") == "Healthy"
    answer = pair.server.answer

    def refuse_api(ask):
        if ask.namespace == "api":
            raise Refusal(403, f'User "controller" cannot get resource "{ask.kind.plural}"')
        return answer(ask)

    pair.server.answer = refuse_api
    async with pair.controlled(""):
        assert "waiting for api/api, which cannot be read" in pair.status("web", "message")
        version = pair.team.rollout("web")["metadata"]["resourceVersion"]
        await asyncio.sleep(30)
        assert pair.team.rollout("web")["metadata"]["resourceVersion"] == version
        pair.server.answer = answer
        await asyncio.sleep(20)
        assert pair.status("web", "phase") == "Healthy"


def test_a_first_deployment_waits_for_a_policy_that_is_created_just_after_it():
    async def main():
        pair = Pair()
        async with pair.controlled(""):
            pair.server.create(SERVICE, "new", {"metadata": {"name": "new"}, "spec": {"selector": {"app": "new"}}})
            template = {"metadata": {"labels": {"app": "new"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
            spec = {"selector": {"matchLabels": {"app": "new"}}, "strategy": {"blueGreen": {"activeService": "new"}}}
            pair.team.create("new", {**spec, "replicas": 1, "template": template})
            await asyncio.sleep(0.5)
            policy = {"rolloutRef": {"name": "new"}, "after": [{"name": "absent"}]}
            pair.server.create(ROLLOUT_POLICY, "new", {"metadata": {"name": "new"}, "spec": policy})
            await asyncio.sleep(30)
            assert "waiting for absent, which does not exist" in pair.status("new", "message")
            assert not pair.status("new", "replicas")

    virtual_time.run(main())
