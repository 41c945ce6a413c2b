"""The condition that says what the rules warn of."""

from __future__ import annotations

import asyncio

from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, ROLLOUT, SERVICE
from bluegreen.controller.status.conditions import WARNINGS
from tests.controller.declaration.test_invalid_spec import NAME, Play, play
from tests.controller.simulated.server import Change


def warned(status: dict[str, list[dict[str, str]]]) -> str:
    """What a status warns of; empty when it has no such condition."""
    return next((one["message"] for one in status.get("conditions", ()) if one["type"] == WARNINGS), "")


def test_the_warnings_stand_in_one_condition_and_only_what_is_declared_changes_them() -> None:
    told = list[str]()

    def hear(change: Change) -> None:
        if change.kind is ROLLOUT and (change.body.get("status") or {}).get("conditions"):
            told.append(warned(change.body["status"]))

    async def scene(play: Play) -> None:
        first = warned(play.team.rollout(NAME)["status"])
        assert "[no-prestop]" in first
        play.server.heard.append(hear)
        play.team.release(NAME)
        await asyncio.sleep(10)
        play.team.promote(NAME)
        await play.restart()
        await asyncio.sleep(60)
        assert len(told) > 5
        assert set(told) == {first}

    play(scene)


def test_a_services_warnings_are_among_them_until_they_are_mended_or_allowed() -> None:
    async def scene(play: Play) -> None:
        play.server.patch(SERVICE, NAME, NAME, {"spec": {"sessionAffinity": "ClientIP"}})
        await asyncio.sleep(5)
        assert "[no-prestop]" in warned(play.team.rollout(NAME)["status"])
        assert f"Service {NAME} uses sticky sessions" in warned(play.team.rollout(NAME)["status"])
        allow = {"bluegreen.dev/allow": "sticky: sessions are in Redis\nno-prestop: the proxy tries again"}
        play.team.change(NAME, {"metadata": {"annotations": allow}})
        await asyncio.sleep(5)
        assert "[sticky]" not in warned(play.team.rollout(NAME)["status"])

    play(scene)


def test_the_workload_that_has_the_template_is_looked_at_too() -> None:
    async def scene(play: Play) -> None:
        template = play.team.rollout(NAME)["spec"]["template"]
        play.server.create(DEPLOYMENT, NAME, {"metadata": {"name": "web"}, "spec": {"template": template}})
        play.team.change(NAME, {"spec": {"template": None, "workloadRef": {"kind": "Deployment", "name": "web"}}})
        await asyncio.sleep(20)
        assert "spec.template.spec.containers: the pods have no preStop" in warned(play.team.rollout(NAME)["status"])

    play(scene)
