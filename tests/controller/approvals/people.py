"""A cluster of its own for approvals, whose admission policies would affect other tests, and the users in it."""

from __future__ import annotations

import json
from collections.abc import AsyncGenerator, Generator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Final

import yaml

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, Object
from tests.controller.installed import Kubectl, new_cluster, printed

RBAC: Final = "rbac.authorization.k8s.io"


def install(kubectl: Kubectl, *options: str) -> None:
    """Apply the output of `bluegreen install`, except for the controller's pods, and wait for its CRDs."""
    objects = [body for body in yaml.safe_load_all(printed(*options)) if body["kind"] != "Deployment"]
    kubectl("apply", "-f-", given=yaml.safe_dump_all(objects))
    names = [body["metadata"]["name"] for body in objects if body["kind"] == "CustomResourceDefinition"]
    kubectl("wait", "crd", *names, "--for=condition=Established", "--timeout=100s")


@contextmanager
def cluster_with_users() -> Generator[Kubectl]:
    """Start a cluster with Argo's CRDs, the namespaces `shop` and `other`, and users who have roles in `shop`.

    ann and ben may approve the gate `business`, and sam `security`. pat is a promoter, and eve an editor. The
    ServiceAccount `robot` has the same roles as ann. In `other`, ann may create approvals, but has no gate.
    """
    with new_cluster(argo=True) as kubectl:
        robot = {"kind": "ServiceAccount", "name": "robot", "namespace": "shop"}
        ann, ben, sam, pat, eve = ({"kind": "User", "name": name} for name in ("ann", "ben", "sam", "pat", "eve"))
        objects = [
            *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in ("shop", "other")),
            *map(_gate_role, ("business", "security")),
            _binding("shop", "rollout-approver", ann, ben, sam, robot),
            _binding("shop", "approve-business", ann, ben, robot),
            _binding("shop", "approve-security", sam),
            _binding("shop", "rollout-promoter", pat),
            _binding("shop", "rollout-editor", eve),
            _binding("other", "rollout-approver", ann),
        ]
        kubectl("create", "-f-", given="\n".join(map(json.dumps, objects)))
        yield kubectl


def _gate_role(gate: str) -> Object:
    rule = {"apiGroups": ["bluegreen.dev"], "resources": ["gates"], "resourceNames": [gate], "verbs": ["approve"]}
    return {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": f"approve-{gate}"}, "rules": [rule]}


def _binding(namespace: str, role: str, *subjects: Object) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "RoleBinding",
        "metadata": {"name": role, "namespace": namespace},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        "subjects": list(subjects),
    }


@asynccontextmanager
async def logged_in(kubectl: Kubectl, user: str) -> AsyncGenerator[Api]:
    """Connect with the name and the permissions of `user`."""
    config = yaml.safe_load(kubectl.cluster.kubeconfig.read_text())
    if user != "admin":
        config["users"][0]["user"]["as"] = user
    path = kubectl.cluster.folder / f"as-{user}.kubeconfig"
    path.write_text(yaml.safe_dump(config))
    async with connect(kubeconfig=str(path)) as api:
        yield api


async def create_approval(api: Api, approver: str, namespace: str = "shop", **spec: Any) -> Object:
    """Create a RolloutApproval. By default, it approves the gate `business` of the rollout `shop`."""
    usual = {"rollout": "shop", "revision": "abc", "attempt": 1, "gate": "business", "decision": "approve"}
    body = {"metadata": {"generateName": "shop-"}, "spec": {**usual, "approver": approver, **spec}}
    return await api.create(ROLLOUT_APPROVAL, namespace, body)
