"""Releases go on in a cluster where others have to do with the same objects."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from random import Random
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    ROLLOUT,
    SERVICE,
    SERVICE_LABEL,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.routers.service_selector import SLICE_MANAGER
from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Refusal, Server, merged

NAME = "shop-0"


class IntegerGenerations(Server):
    """One whose definition of Argo's kind has an integer for `status.observedGeneration`."""

    def patch(self, kind: Kind, namespace: str, name: str, change: Mapping[str, Any], part: str = "") -> Object:
        """Refuses a text there, in the words of an API server."""
        status = merged(self.get(kind, namespace, name), change).get("status") or {}
        if kind is ROLLOUT and isinstance(status.get("observedGeneration"), str):
            field = "status.observedGeneration"
            wrong = f'{field}: Invalid value: "string": {field} in body must be of type integer: "string"'
            raise Refusal(422, f'Rollout.argoproj.io "{name}" is invalid: {wrong}')
        return super().patch(kind, namespace, name, change, part)


def play(server_type: type[Server], scene: Callable[[Server, Team], Awaitable[None]]) -> None:
    """Plays a scene with a rollout that promotes by itself, and the controller that minds it."""

    async def main() -> None:
        server = server_type()
        team = Team(server, Random(1), 1)
        team.change(NAME, {"spec": {"strategy": {"blueGreen": {"autoPromotionEnabled": True}}}})
        process = Process.start(server)
        await scene(server, team)
        await process.kill()

    virtual_time.run(main())


def test_a_release_ends_where_a_mesh_of_clusters_adds_addresses_to_the_service() -> None:
    async def scene(server: Server, team: Team) -> None:
        labels = {SERVICE_LABEL: NAME, SLICE_MANAGER: "endpointslice-mesh-controller.cilium.io"}
        body = {"metadata": {"name": "elsewhere", "labels": labels}, "endpoints": [{"addresses": ["10.9.0.1"]}]}
        server.create(ENDPOINT_SLICE, NAME, body)
        team.mend(NAME)
        await asyncio.sleep(60)
        status = team.rollout(NAME)["status"]
        assert (status["phase"], status["stableRS"]) == ("Healthy", status["currentPodHash"])

    play(Server, scene)


@pytest.mark.parametrize("phase", ["Paused", "Healthy"])
def test_a_revision_that_was_forced_out_of_a_selector_is_back_at_once(phase: str) -> None:
    """After an event and some requests, of 2 ms each; whoever looked from time to time would take seconds."""

    async def scene(server: Server, team: Team) -> None:
        team.change(NAME, {"spec": {"strategy": {"blueGreen": {"scaleDownDelaySeconds": 600}}}})
        team.bring_preview(NAME)
        await asyncio.sleep(60)
        if phase == "Paused":
            team.change(NAME, {"spec": {"strategy": {"blueGreen": {"autoPromotionEnabled": False}}}})
        team.mend(NAME)
        await asyncio.sleep(60)
        assert team.rollout(NAME)["status"]["phase"] == phase
        before = server.get(SERVICE, NAME, NAME)["spec"]["selector"]
        server.patch(SERVICE, NAME, NAME, {"spec": {"selector": {HASH_LABEL: None}}})
        await asyncio.sleep(0.05)
        assert server.get(SERVICE, NAME, NAME)["spec"]["selector"] == before

    play(Server, scene)


def test_argos_kind_has_its_generations_as_the_installed_definition_wants_them() -> None:
    async def scene(server: Server, team: Team) -> None:
        for _ in range(2):
            team.mend(NAME)
            await asyncio.sleep(60)
            rollout = team.rollout(NAME)
            assert rollout["status"]["phase"] == "Healthy"
            assert rollout["status"]["observedGeneration"] == rollout["metadata"]["generation"]
        version = rollout["metadata"]["resourceVersion"]
        await asyncio.sleep(600)
        assert team.rollout(NAME)["metadata"]["resourceVersion"] == version, "a settled rollout is not written"

    play(IntegerGenerations, scene)
