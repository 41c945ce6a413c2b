"""A Rollout object that has a controller: it is declared there and followed, and nobody drives beside it."""

import asyncio

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.backends.kubernetes.rollout_client import RolloutClient
from bluegreen.cli.end_condition import Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores import cluster as cluster_rollouts
from bluegreen.cli.stores.cluster import hand_over
from tests.backends.kubernetes import shop

pytestmark = [pytest.mark.real, pytest.mark.cluster]


def declared(image: str) -> dict[str, object]:
    """A manifest, as far as it matters here."""
    head = {"apiVersion": ROLLOUT.version, "kind": ROLLOUT.name, "metadata": {"name": "shop"}}
    return {**head, "spec": {"replicas": 2, "template": shop.template(image=image)}}


async def answering(api: Api, namespace: str, phases: list[str]) -> None:
    """A controller that says one phase after the other of each generation."""
    done = 1
    while phases:
        found = await api.get(ROLLOUT, namespace, "shop")
        if (generation := found["metadata"]["generation"]) > done:
            done = generation
            for phase in phases.pop(0).split():
                status = {"phase": phase, "observedGeneration": str(generation), "message": "as it is"}
                await api.patch(ROLLOUT, namespace, "shop", {"status": status}, part="status")
                await asyncio.sleep(0.3)
        await asyncio.sleep(0.1)


async def test_a_rollout_with_a_controller_is_declared_and_followed(
    api: Api, namespace: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    rollout = RolloutClient(api, shop.rollout(namespace))
    with monkeypatch.context() as elsewhere:
        elsewhere.setattr(
            "bluegreen.backends.kubernetes.rollout_client.ROLLOUT", evolve(ROLLOUT, version="unknown.dev/v1")
        )
        assert not await rollout.exists(), "a cluster without the kind has none"
    assert not await rollout.exists()
    await api.create(ROLLOUT, namespace, declared("shop:v1"))
    assert await rollout.exists()
    controller = asyncio.create_task(answering(api, namespace, ["Progressing Healthy", "Progressing Degraded"]))
    for image, code in (("shop:v2", Exit.OK), ("shop:v3", Exit.DEGRADED)):
        documents = [declared(image)]
        with StopSignal(timeout_s=30) as stop:
            assert await hand_over(rollout, documents, "shop", Screen(), stop, Until.HEALTHY) is code
        found = await api.get(ROLLOUT, namespace, "shop")
        assert found["spec"]["template"]["spec"]["containers"][0]["image"] == image
    await controller
    assert "shop: Degraded: as it is" in capsys.readouterr().out

    monkeypatch.setattr(cluster_rollouts, "ANSWER_S", 0.1)
    with StopSignal(timeout_s=30) as stop:
        code = await hand_over(rollout, [declared("shop:v4")], "shop", Screen(), stop, Until.HEALTHY)
    assert code is Exit.TIMED_OUT
    assert "No controller has observed Rollout" in capsys.readouterr().out
