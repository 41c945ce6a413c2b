"""A cluster of its own for approvals, whose admission policies would affect other tests, and the users in it."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import AsyncGenerator, Generator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Final

import pytest
import yaml
from attrs import frozen
from click.testing import CliRunner

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Refused
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_APPROVAL, Object
from bluegreen.cli.program import program
from tests.cluster.programs import find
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

    ann and ben may approve the gate `business`, and sam `security` and `window`. pat is a promoter, and eve an editor.
    The ServiceAccount `robot` has the same roles as ann. In `other`, ann may create approvals, but has no gate.
    """
    with new_cluster(argo=True) as kubectl:
        robot = {"kind": "ServiceAccount", "name": "robot", "namespace": "shop"}
        ann, ben, sam, pat, eve = ({"kind": "User", "name": name} for name in ("ann", "ben", "sam", "pat", "eve"))
        objects = [
            *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in ("shop", "other")),
            *map(_gate_role, ("business", "security", "window")),
            _binding("shop", "rollout-approver", ann, ben, sam, robot),
            _binding("shop", "approve-business", ann, ben, robot),
            _binding("shop", "approve-security", sam),
            _binding("shop", "approve-window", sam),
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


@frozen
class Users:
    """Runs the command line as any user of the cluster."""

    kubectl: Kubectl

    async def run(self, user, *words, code=0):
        async with logged_in(self.kubectl, user):
            environment = {"KUBECONFIG": str(self.kubectl.cluster.folder / f"as-{user}.kubeconfig"), "LOGNAME": "os"}
        arguments = [*words, "--backend", "kubernetes", "-n", "shop"]
        result = await asyncio.to_thread(CliRunner().invoke, program, arguments, env=environment)
        sys.stdout.write(f"[{user}] $ bluegreen {' '.join(words)}\n{result.output}[exit {result.exit_code}]\n")
        assert result.exit_code == code, result.output
        return result.stdout if "json" in words else result.output

    def plugin(self, user, *words):
        """Run Argo's kubectl plugin, and return its output."""
        return self.kubectl.shell(f"{find('kubectl-argo-rollouts')} --as {user} -n shop {' '.join(words)}")

    def add_minimal_approver(self):
        """Let min get the Rollout, create approvals and approve the gate `business`, and nothing else."""
        for name, verb, resource in (("get", "get", "rollouts.argoproj.io"), ("add", "create", "rolloutapprovals")):
            self.kubectl("-n", "shop", "create", "role", name, "--verb", verb, "--resource", resource)
            self.kubectl("-n", "shop", "create", "rolebinding", name, "--role", name, "--user", "min")
        self.kubectl("-n", "shop", "create", "rolebinding", "min", "--clusterrole", "approve-business", "--user", "min")

    async def wait_until_the_record_is_protected(self):
        """Try to write a protected field as the promoter, until that is refused. The controller removes it again."""
        patch = {"status": {"blueGreen": {"scaleUpPreviewCheckPoint": True}}}
        async with logged_in(self.kubectl, "pat") as api, asyncio.timeout(100):
            with pytest.raises(Refused, match="only the controller may write the record"):  # noqa: PT012
                while True:
                    await api.patch(ROLLOUT, "shop", "shop", patch, part="status")
                    await asyncio.sleep(0.2)
