"""What a released version has left in a cluster, in mid-release, is taken up where it was."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    INSTANCE,
    POD,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
    Kind,
)
from tests.controller.shop import Shop

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]
STORED = (Path(__file__).parent / "released" / "cluster.json").read_text()
CONFIG_MAP = Kind("v1", "ConfigMap", "configmaps")
KINDS = {one.name: one for one in (CONFIG_MAP, REPLICA_SET, ROLLOUT, ROLLOUT_POLICY, SERVICE)}


async def restore(api, namespace, who):
    """Makes the objects as they were, but for what names another cluster. The Rollout has nobody's label yet."""
    owners = []
    for one in json.loads(STORED.replace("NAMESPACE", namespace))[who]:
        metadata = {key: one["metadata"][key] for key in ("name", "annotations") if key in one["metadata"]}
        labels = {key: value for key, value in one["metadata"].get("labels", {}).items() if key != INSTANCE}
        if "ownerReferences" in one["metadata"]:
            metadata["ownerReferences"] = owners
        body = {**one, "metadata": {**metadata, "labels": labels}}
        made = await api.create(KINDS[one["kind"]], namespace, body)
        if one["kind"] == "Rollout":
            status = {**one["status"], "observedGeneration": str(made["metadata"]["generation"])}
            await api.patch(ROLLOUT, namespace, "shop", {"status": status}, part="status")
            owner = {key: made[key] for key in ("apiVersion", "kind")} | {
                "name": "shop",
                "uid": made["metadata"]["uid"],
            }
            owners = [{**owner, "controller": True, "blockOwnerDeletion": True}]


async def test_a_controller_goes_on_with_a_release(world):
    await restore(world.api, world.namespace, "controller")
    service = await world.api.get(SERVICE, world.namespace, "shop")
    shop = Shop(world.api, world.namespace, service["metadata"]["resourceVersion"])
    await shop.has(v1=2, v2=2)
    await world.api.patch(ROLLOUT, world.namespace, "shop", {"metadata": {"labels": {INSTANCE: world.instance}}})
    await shop.becomes("Paused")
    await shop.stays(2)
    assert await shop.live() == "v1"
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"
    assert sorted((await shop.versions()).values()) == ["v1", "v2"], "nothing was released that nobody changed"


async def test_the_command_goes_on_with_a_release(cluster, namespace, api):
    await restore(api, namespace, "command")
    service = await api.get(SERVICE, namespace, "shop")
    shop = Shop(api, namespace, service["metadata"]["resourceVersion"])
    await shop.until(POD, lambda found: len(found) == 4, "all pods are there")
    command = [sys.executable, "-m", "bluegreen", "promote", "--backend", "kubernetes", "--namespace", namespace]
    env = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig)}
    run = subprocess.run(command, env=env, capture_output=True, text=True, timeout=200, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
    assert await shop.live() == "v2"
    assert sorted((await shop.versions()).values()) == ["v1", "v2"]
