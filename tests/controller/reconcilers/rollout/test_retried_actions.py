"""A Rollout keeps watching its ReplicaSets while the controller retries a failed action."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from tests.controller.argo.test_argo_annotations import NAME, play
from tests.controller.simulated.server import Refusal
from tests.support.waiting import until


@pytest.mark.parametrize("refused_s", [0, 5, 20])
def test_traffic_is_switched_as_soon_as_a_replicaset_that_was_refused_is_available(monkeypatch, refused_s) -> None:
    async def scene(server, team, _process) -> None:
        team.change(NAME, {"spec": {"replicas": 2}})
        await asyncio.sleep(30)
        now = asyncio.get_running_loop().time
        allowed_s = now() + refused_s
        create = server.create

        def create_within_quota(kind, namespace, body):
            if kind is REPLICA_SET and now() < allowed_s:
                raise Refusal(403, "exceeded quota")
            return create(kind, namespace, body)

        def available() -> list[int]:
            return [body.get("status", {}).get("availableReplicas") for body in server.select(REPLICA_SET, NAME)]

        monkeypatch.setattr(server, "create", create_within_quota)
        team.release(NAME)
        await until(lambda: available() == [2, 2], every_s=0.1)
        await asyncio.sleep(1)
        assert team.shows(NAME) == team.rollout(NAME)["status"]["currentPodHash"]

    play(scene)
