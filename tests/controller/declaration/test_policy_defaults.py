"""Defaults for many rollouts, as the controller finds and remembers them: played with a simulated API server."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.declaration.policy_defaults import DEFAULTS, remembered_defaults
from bluegreen.core.record import Record
from tests.controller.simulated.play import NAME, Play, play
from tests.controller.simulated.server import Refusal

NOW = datetime(2030, 1, 1, tzinfo=UTC)


def declare(play: Play, name: str = "defaults", namespace: str = NAME, **spec: Any) -> None:
    play.server.create(ROLLOUT_POLICY, namespace, {"metadata": {"name": name}, "spec": spec})


def change(play: Play, name: str = "defaults", namespace: str = NAME, **spec: Any) -> None:
    play.server.patch(ROLLOUT_POLICY, namespace, name, {"spec": spec})


def noted(play: Play) -> Any:
    """What the status says of the defaults: the condition's status, and its message."""
    found = [one for one in play.status("conditions") if one["type"] == DEFAULTS]
    return (found[0]["status"], json.loads(found[0]["message"])) if found else None


def counting(play: Play) -> list[Any]:
    """The specs of the defaults that the present attempt runs with."""
    status, said = noted(play) or ("True", {"policies": []})
    assert status == "True"
    return [one["spec"] for one in said["policies"]]


async def release(play: Play) -> None:
    """Another revision, which then waits for a person."""
    play.team.release(NAME)
    await asyncio.sleep(10)


@pytest.mark.parametrize("restarted", [False, True])
def test_a_changed_default_counts_from_the_next_attempt_on(restarted: bool) -> None:
    first, second = {"defaultFor": "namespace", "settleSeconds": 3}, {"defaultFor": "namespace", "settleSeconds": 4}

    async def scene(play: Play) -> None:
        declare(play, **first)
        await release(play)
        assert counting(play) == [first]
        change(play, **second)
        if restarted:
            await play.restart()
        await asyncio.sleep(5)
        play.team.promote(NAME)
        await asyncio.sleep(60)
        assert play.status("phase") == "Healthy"
        assert counting(play) == [first]
        await release(play)
        assert counting(play) == [second]

    play(scene)


def test_a_default_that_comes_or_changes_costs_a_rollout_at_rest_nothing() -> None:
    async def scene(play: Play) -> None:
        await asyncio.sleep(60)
        version, calls = play.team.rollout(NAME)["metadata"]["resourceVersion"], play.process.api.calls
        declare(play, defaultFor="namespace", settleSeconds=3)
        declare(play, "all", "default", defaultFor="cluster", settleSeconds=5)
        await asyncio.sleep(5)
        change(play, settleSeconds=4)
        await asyncio.sleep(5)
        assert play.team.rollout(NAME)["metadata"]["resourceVersion"] == version
        assert play.process.api.calls == calls
        assert noted(play) is None

    play(scene)


@pytest.mark.parametrize(
    ("policies", "said"),
    [
        ([("a", {"defaultFor": "namespace", "setleSeconds": 3})], "did you mean settleSeconds?"),
        ([("a", {"defaultFor": "namespace"}), ("b", {"defaultFor": "namespace"})], f"{NAME}/a and {NAME}/b"),
    ],
)
@pytest.mark.parametrize("restarted", [False, True])
def test_a_default_that_cannot_be_read_holds_promotions_up_and_nothing_else(
    policies: list[tuple[str, Any]], said: str, restarted: bool
) -> None:
    async def scene(play: Play) -> None:
        await release(play)
        for name, spec in policies:
            declare(play, name, **spec)
        play.team.promote(NAME)  # what has begun goes on
        await asyncio.sleep(30)
        assert play.status("phase") == "Healthy"
        served = play.team.shows(NAME)
        await release(play)
        if restarted:
            await play.restart()
        status, message = noted(play)
        assert status == "False"
        assert said in message["unreadable"]
        play.team.change(NAME, {"spec": {"replicas": 3}})
        play.team.promote(NAME)
        await asyncio.sleep(20)
        assert play.replicas()[-2:] == [3, 3]
        assert play.team.shows(NAME) == served
        play.team.abort(NAME)
        await asyncio.sleep(60)
        assert play.status("phase") == "Degraded"
        assert play.replicas()[-2:] == [3, 0]
        await release(play)
        play.server.delete(ROLLOUT_POLICY, NAME, "a")
        await asyncio.sleep(2)
        assert play.status("phase") == "Paused"
        assert (noted(play) or ("True",))[0] == "True"
        play.team.promote(NAME)
        await asyncio.sleep(20)
        assert play.status("phase") == "Healthy"

    play(scene)


def test_a_default_for_the_cluster_counts_in_the_controllers_own_namespace_alone() -> None:
    here, elsewhere = ({"defaultFor": "cluster", "settleSeconds": seconds} for seconds in (3, 4))

    async def scene(play: Play) -> None:
        declare(play, "here", play.process.api.namespace, **here)
        declare(play, "elsewhere", NAME, **elsewhere)
        await release(play)
        assert counting(play) == [here]

    play(scene)


@pytest.mark.parametrize(
    "said",
    [
        "no JSON",
        {"attempt": 1, "policies": [{"name": "a", "namespace": NAME, "spec": {"rolloutRef": {"name": NAME}}}]},
        {"attempt": 1, "policies": [{"kind": "AnalysisTemplate"}]},
        {"attempt": 1, "policies": 7},
    ],
)
def test_what_somebody_writes_into_the_condition_gives_a_rollout_no_hooks(said: Any) -> None:
    condition = {"type": DEFAULTS, "message": said if isinstance(said, str) else json.dumps(said)}
    found = remembered_defaults({"status": {"conditions": [condition]}}, evolve(Record.new(NOW), attempt=1))
    assert found.policies == ()
    assert "is corrupt" in found.unreadable


FORBIDDEN = Refusal(403, 'rolloutpolicies is forbidden: User "controller" cannot list resource')
MISSING = Refusal(404, "the server could not find the requested resource")


async def refuse(play: Play, refusal: Refusal | None) -> None:
    """From a restart of the controller on, nobody can list policies; or everybody can again."""
    answer = type(play.server).answer

    def refusing(ask: ApiRequest) -> Any:
        if refusal and ask.kind is ROLLOUT_POLICY:
            raise refusal
        return answer(play.server, ask)

    play.server.answer = refusing
    if refusal:
        await play.restart()
    await asyncio.sleep(5)


@pytest.mark.parametrize(("refusal", "said"), [(FORBIDDEN, "forbidden"), (MISSING, "install it")])
def test_without_the_right_or_the_kind_releases_wait_and_aborts_do_not(refusal: Refusal, said: str) -> None:
    async def scene(play: Play) -> None:
        declare(play, defaultFor="namespace", settleSeconds=3)
        await release(play)
        play.team.promote(NAME)
        await asyncio.sleep(30)
        served = play.team.shows(NAME)
        await refuse(play, refusal)
        assert play.status("phase") == "Healthy"
        await release(play)
        status, message = noted(play)
        assert (status, said in message["unreadable"]) == ("False", True)
        play.team.promote(NAME)
        await asyncio.sleep(10)
        assert play.team.shows(NAME) == served
        play.team.abort(NAME)
        await asyncio.sleep(20)
        assert play.status("phase") == "Degraded"
        await release(play)
        await refuse(play, None)
        await asyncio.sleep(400)  # until the kind is looked for again
        assert counting(play) == [{"defaultFor": "namespace", "settleSeconds": 3}]
        play.team.promote(NAME)
        await asyncio.sleep(60)
        assert play.status("phase") == "Healthy"

    play(scene)


def test_a_cluster_that_never_had_the_kind_releases_with_the_built_in_values() -> None:
    async def scene(play: Play) -> None:
        await refuse(play, MISSING)
        await release(play)
        play.team.promote(NAME)
        await asyncio.sleep(30)
        assert play.status("phase") == "Healthy"
        assert noted(play) is None

    play(scene)
