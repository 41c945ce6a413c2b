"""`bluegreen logs` on the Rollout objects of a controller."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, OWN_ROLLOUT, ROLLOUT, Kind
from bluegreen.controller.install.rbac import user_roles
from tests.backends.kubernetes.jobs.support import SLEEPS
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.controller.shop import template
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def talking(version: str) -> Any:
    pod = template(version, run="true")
    pod["spec"]["containers"][0]["command"] = ["sh", "-c", f"echo here is {version}; {SLEEPS}"]
    return pod


@pytest.mark.sampled("workloadRef-argoproj.io")
@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT], ids=lambda kind: kind.group)
@pytest.mark.parametrize("by_reference", [False, True], ids=["template", "workloadRef"])
async def test_logs_prints_the_pods_of_a_rollout_object(
    world: World, cluster: Cluster, kind: Kind, by_reference: bool
) -> None:
    if by_reference:
        selector = {"matchLabels": {"app": "shop"}}
        await world.make(DEPLOYMENT, "web", spec={"replicas": 0, "selector": selector, "template": talking("v1")})
        reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        shop = await world.declare(None, kind=kind, replicas=2, workloadRef=reference)
    else:
        shop = await world.declare(talking("v1"), kind=kind, replicas=2)
    await shop.becomes("Healthy")
    await until(
        lambda: asyncio.to_thread(bluegreen, cluster.kubeconfig, world.namespace, "logs", "shop", "--all"),
        holds=lambda output: output.count("here is v1") == 2,
    )


@pytest.mark.nightly
async def test_a_user_who_may_not_read_logs_is_told_so(world: World, cluster: Cluster, tmp_path: Path) -> None:
    await world.deploy()
    rbac = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{world.namespace}"
    accounts = f"/api/v1/namespaces/{world.namespace}/serviceaccounts"
    role = next(role for role in user_roles(world.namespace) if role["metadata"]["name"] == "rollout-viewer")
    binding = {
        "metadata": {"name": "viewer"},
        "roleRef": {"kind": "Role", "name": "rollout-viewer"},
        "subjects": [{"kind": "ServiceAccount", "name": "viewer", "namespace": world.namespace}],
    }
    cluster.ask("POST", accounts, json.dumps({"metadata": {"name": "viewer"}}))
    cluster.ask("POST", f"{rbac}/roles", json.dumps(role))
    cluster.ask("POST", f"{rbac}/rolebindings", json.dumps(binding))
    kubeconfig = yaml.safe_load(cluster.kubeconfig.read_text())
    kubeconfig["users"][0]["user"] = {"token": cluster.ask("POST", f"{accounts}/viewer/token", "{}")["status"]["token"]}
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
    await asyncio.to_thread(bluegreen, tmp_path / "kubeconfig", world.namespace, "get", "shop")
    await asyncio.to_thread(bluegreen, tmp_path / "kubeconfig", world.namespace, "logs", "shop", code=6)
