"""A Rollout object that has a controller: it is declared there and followed, and nobody drives beside it."""

import asyncio

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, ROLLOUT, ROLLOUTS, Kind
from bluegreen.backends.kubernetes.rollout_client import RolloutClient
from bluegreen.cli.output.screen import Screen
from bluegreen.client.controlled import client
from bluegreen.client.job.job import JobOptions
from bluegreen.client.signals import StopSignal
from bluegreen.controller.install import bluegreen_crds
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Ending
from bluegreen.errors import CommandError
from tests.backends.kubernetes import shop
from tests.client.test_object_client import object_job
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


def declared(kind: Kind, image: str) -> dict[str, object]:
    """A manifest, as far as it matters here."""
    head = {"apiVersion": kind.version, "kind": kind.name, "metadata": {"name": "shop"}}
    spec = {"selector": {"matchLabels": {"app": "shop"}}, "strategy": {"blueGreen": {"activeService": "shop"}}}
    return {**head, "spec": {**spec, "replicas": 2, "template": shop.template(image=image)}}


async def answering(api: Api, kind: Kind, namespace: str, phases: list[str]) -> None:
    """A controller that says one phase after the other of each generation."""
    done = 1
    while phases:
        found = await api.get(kind, namespace, "shop")
        if (generation := found["metadata"]["generation"]) > done:
            done = generation
            observed = str(generation) if kind is ROLLOUT else generation
            for phase in phases.pop(0).split():
                status = {"phase": phase, "observedGeneration": observed, "message": "as it is"}
                status |= {"currentPodHash": f"v{done}", "blueGreen": {"activeSelector": f"v{done}"}}
                await api.patch(kind, namespace, "shop", {"status": status}, part="status")
                await asyncio.sleep(0.3)
        await asyncio.sleep(0.1)


@pytest.mark.parametrize("kind", ROLLOUTS, ids=lambda kind: kind.version)
async def test_a_rollout_with_a_controller_is_declared_and_followed(
    cluster: Cluster,
    api: Api,
    kind: Kind,
    namespace: str,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster.define(bluegreen_crds())
    await until(lambda: cluster.has(f"/apis/{kind.version}/rollouts"))
    rollout = RolloutClient(api, shop.rollout(namespace))
    with monkeypatch.context() as elsewhere:
        elsewhere.setattr(
            "bluegreen.backends.kubernetes.rollout_client.ROLLOUT", evolve(ROLLOUT, version="unknown.dev/v1")
        )
        assert not await rollout.exists(), "a cluster without the kind has none"
    assert not await rollout.exists()
    await api.create(kind, namespace, declared(kind, "shop:v1"))
    assert await rollout.exists()
    with pytest.raises(CommandError, match="change the manifest's apiVersion"):
        await rollout.declare(declared(OWN_ROLLOUT if kind is ROLLOUT else ROLLOUT, "shop:v2"))

    async def released(image: str, stop: StopSignal) -> Ending:
        job = await object_job(api, kind, declared(kind, image), shop.rollout(namespace), JobOptions(), Screen())
        return await job.run(stop, job.apply)

    controller = asyncio.create_task(answering(api, kind, namespace, ["Progressing Healthy", "Progressing Degraded"]))
    for image, code in (("shop:v2", Exit.OK), ("shop:v3", Exit.DEGRADED)):
        with StopSignal(timeout_s=30) as stop:
            assert (await released(image, stop)).code is code
        found = await api.get(kind, namespace, "shop")
        assert found["spec"]["template"]["spec"]["containers"][0]["image"] == image
    await controller
    assert "shop: Degraded: as it is" in capsys.readouterr().out

    monkeypatch.setattr(client, "ANSWER_S", 0.1)
    with StopSignal(timeout_s=30) as stop:
        ending = await released("shop:v4", stop)
    assert ending.code is Exit.TIMED_OUT
    assert "No controller has observed Rollout" in ending.reason
