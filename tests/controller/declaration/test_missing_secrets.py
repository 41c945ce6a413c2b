"""The status warns of a Secret that the next release would need and could not read."""

from __future__ import annotations

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, ROLLOUT, SECRET
from tests.controller.declaration.test_rollout_warnings import warned
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.play import NAME, Play, play

KEYS = {"api-key": "aHVudGVyMg==", "app-key": "aHVudGVyMg=="}
QUERY = {"query": "avg:errors{*}"}
DATADOG = {"datadog": QUERY}
TOKEN = {"name": "token", "valueFrom": {"secretKeyRef": {"name": "team", "key": "api-key"}}}
WEB = {"web": {"url": "http://meter.invalid", "headers": [{"key": "Token", "value": "{{args.token}}"}]}}


@pytest.fixture(autouse=True)
def reads(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The namespace of each read of a Secret. A read of the Secret `hung` never returns."""
    monkeypatch.delenv("DD_API_KEY", raising=False)
    namespaces = list[str]()
    call = SimulatedApi._call

    async def recorded(api, request, read):
        if request.kind is SECRET:
            namespaces.append(request.namespace)
            if request.name == "hung":
                await asyncio.Future()
        return await call(api, request, read)

    monkeypatch.setattr(SimulatedApi, "_call", recorded)
    return namespaces


async def declare(play: Play, provider: dict, *args: dict) -> list[dict]:
    """Add an analysis that never gets to measure, and return each status that is written for the new spec."""
    metric = {"name": "errors", "initialDelay": "24h", "successCondition": "result < 1", "provider": provider}
    spec = {"args": list(args), "metrics": [metric]}
    play.server.create(ANALYSIS_TEMPLATE, NAME, {"metadata": {"name": "errors"}, "spec": spec})
    play.strategy(postPromotionAnalysis={"templates": [{"templateName": "errors"}]})
    await asyncio.sleep(10)
    generation = str(play.team.rollout(NAME)["metadata"]["generation"])
    statuses = (change.body.get("status") or {} for change in play.server.changes if change.kind is ROLLOUT)
    return [status for status in statuses if status.get("observedGeneration") == generation]


def warnings(play: Play) -> str:
    return warned(play.team.rollout(NAME)["status"])


@pytest.mark.parametrize(
    ("provider", "args", "secret"),
    [
        (DATADOG, [], "datadog"),
        ({"datadog": {**QUERY, "secretRef": {"name": "team"}}}, [], "team"),
        ({"datadog": {**QUERY, "secretRef": {"name": "{{args.keys}}"}}}, [{"name": "keys", "value": "team"}], "team"),
        (WEB, [TOKEN], "team"),
    ],
)
def test_a_secret_in_another_namespace_gets_a_warning_until_it_is_copied(provider, args, secret, reads) -> None:
    async def scene(play: Play) -> None:
        body = {"metadata": {"name": secret}, "data": KEYS}
        for namespace in ("argo-rollouts", play.process.api.namespace):
            play.server.create(SECRET, namespace, body)
        before = warnings(play)
        statuses = await declare(play, provider, *args)
        assert {status["phase"] for status in statuses} == {"Healthy"}
        assert warned(statuses[0]).count(f"{NAME}/{secret}") == 1
        assert ("DD_API_KEY" in warned(statuses[0])) == ("datadog" in provider)
        assert before in warned(statuses[0])

        play.server.create(SECRET, NAME, body)
        await asyncio.sleep(120)
        assert warnings(play) == before
        assert set(reads) == {NAME}
        reads.clear()
        play.team.change(NAME, {"spec": {"replicas": 3}})
        await asyncio.sleep(600)
        assert not reads

        play.server.delete(SECRET, NAME, secret)
        await asyncio.sleep(360)
        assert f"{NAME}/{secret}" in warnings(play)

    play(scene)


def test_the_controllers_variables_need_no_secret(monkeypatch, reads) -> None:
    async def scene(play: Play) -> None:
        before = warnings(play)
        assert {warned(status) for status in await declare(play, DATADOG)} == {before}

    monkeypatch.setenv("DD_API_KEY", "key")
    monkeypatch.setenv("DD_APP_KEY", "key")
    play(scene)
    assert not reads


def test_a_key_that_was_removed_is_named_at_the_next_release() -> None:
    async def scene(play: Play) -> None:
        play.server.create(SECRET, NAME, {"metadata": {"name": "datadog"}, "data": KEYS})
        await declare(play, DATADOG)
        play.server.patch(SECRET, NAME, "datadog", {"data": {"app-key": None}})
        play.team.release(NAME)
        await asyncio.sleep(10)
        assert "app-key" in warnings(play)
        assert "hunter2" not in warnings(play)
        assert play.status("phase") == "Paused"

    play(scene)


def test_a_read_that_hangs_is_no_warning_and_blocks_no_rollback() -> None:
    async def scene(play: Play) -> None:
        before = warnings(play)
        stable = play.team.shows(NAME)
        await declare(play, {"datadog": {**QUERY, "secretRef": {"name": "hung"}}})
        assert warnings(play) == before
        play.team.release(NAME)
        await asyncio.sleep(15)
        play.team.promote(NAME)
        await asyncio.sleep(10)
        assert play.team.shows(NAME) != stable
        await play.restart()
        play.team.abort(NAME)
        await asyncio.sleep(1)
        assert play.team.shows(NAME) == stable

    play(scene)


@pytest.mark.parametrize("provider", ["influxdb", "newRelic", "wavefront"])
def test_argos_other_providers_with_a_shared_secret_are_refused_before_a_release(provider, reads) -> None:
    async def scene(play: Play) -> None:
        first, *_ = await declare(play, {provider: {"query": "errors"}})
        assert "InvalidSpec" in first["message"]
        assert provider in first["message"]

    play(scene)
    assert not reads
