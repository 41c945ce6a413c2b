"""Helpers for the tests of programs that embed an engine."""

import json
from collections.abc import Sequence
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import Kind
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, Service, ServicePort
from tests.backends.kubernetes import shop
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

QUICK = RolloutPolicy(settle_seconds=0, drain_min_seconds=0)


def declared(namespace: str, image: str = "shop:v1", *, policy: RolloutPolicy = QUICK, **strategy: Any) -> Rollout:
    """Return a rollout that declares its own Services, and whose pods are ready at once."""
    blue_green = BlueGreen("shop", scale_down_delay_seconds=0, **strategy)
    names = filter(None, (blue_green.active_service, blue_green.preview_service))
    services = tuple(Service(name, (ServicePort(80, 8080),), shop.LABELS) for name in names)
    return shop.rollout(namespace, strategy=blue_green, services=services, policy=policy).with_image(image)


async def names_of(api: Api, kind: Kind, namespace: str) -> list[str]:
    """Return the sorted names of the objects of a kind, without those that Kubernetes adds to every namespace."""
    objects, _ = await api.list(kind, namespace)
    return sorted(obj["metadata"]["name"] for obj in objects if "shop" in obj["metadata"]["name"])


async def allow(cluster: Cluster, namespace: str, rules: Sequence[dict[str, Any]]) -> str:
    """Give the user `engine` these permissions, and return its kubeconfig once they are in force."""
    group = "rbac.authorization.k8s.io"
    path = f"/apis/{group}/v1/namespaces/{namespace}"
    metadata = {"name": "engine"}
    binding = {
        "metadata": metadata,
        "roleRef": {"apiGroup": group, "kind": "Role", "name": "engine"},
        "subjects": [{"apiGroup": group, "kind": "User", "name": "engine"}],
    }
    cluster.ask("POST", f"{path}/roles", json.dumps({"metadata": metadata, "rules": rules}))
    cluster.ask("POST", f"{path}/rolebindings", json.dumps(binding))
    asked = {"user": "engine", "resourceAttributes": {"namespace": namespace, "verb": "list", "resource": "pods"}}

    async def allowed() -> bool:
        review = cluster.ask("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", json.dumps({"spec": asked}))
        return bool(review["status"]["allowed"])

    await until(allowed)
    return str(cluster.kubeconfig_of("engine"))
