"""A status is replaced, and nothing else of its object: with the right to update it, and without."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, ROLLOUT, Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.status.writer import StatusWriter
from bluegreen.errors import Conflict
from bluegreen.testing import virtual_time
from tests.controller.reconcilers.rollout.test_release_calls import Listening, declared
from tests.controller.simulated.life import Process
from tests.controller.simulated.server import Refusal

APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


def test_an_account_that_may_only_patch_releases_as_well_and_is_refused_once() -> None:
    class PatchesOnly(Listening):
        def answer(self, ask: ApiRequest) -> object:
            if ask.verb == "update":
                self.asked.append(ask)
                raise Refusal(403, 'User "engine" cannot update resource "rollouts/status"')
            return super().answer(ask)

    async def run() -> None:
        server = PatchesOnly()
        team, process = declared(server), Process.start(server)
        await asyncio.sleep(30)
        status = team.rollout("shop")["status"]
        assert (status["phase"], status.get("message"), status["stableRS"]) == ("Healthy", None, team.shows("shop"))
        assert [one.verb for one in server.asked].count("update") == 1
        await process.kill()

    virtual_time.run(run())


def without_status(one: Object) -> tuple[Any, ...]:
    """What is declared, and who has written which of its fields."""
    metadata = one["metadata"]
    owned = [each["fieldsV1"] for each in metadata["managedFields"] if "f:spec" in each["fieldsV1"]]
    parts = [(each["f:metadata"], each["f:spec"]) for each in owned]
    return one["spec"], metadata["annotations"], metadata["generation"], parts


@pytest.mark.real
@pytest.mark.cluster
async def test_all_else_of_a_cached_object_stays_and_stays_its_authors(api: Api, namespace: str) -> None:
    metadata = {"name": "shop", "annotations": {APPLIED: "{}"}, "labels": {INSTANCE: "nobody"}}
    await api.create(ROLLOUT, namespace, {"metadata": metadata, "spec": {"replicas": 3}})
    before = await api.patch(ROLLOUT, namespace, "shop", {"status": {"message": "old"}}, part="status")
    cached = CachedObject.of(ROLLOUT, await api.get(ROLLOUT, namespace, "shop"), None)
    after = await StatusWriter().write(api, ROLLOUT, cached.body, {"phase": "Healthy"}, cached.version)
    assert (after["status"], without_status(after)) == ({"phase": "Healthy"}, without_status(before))
    with pytest.raises(Conflict):
        await StatusWriter().write(api, ROLLOUT, after, {"phase": "Degraded"}, cached.version)
