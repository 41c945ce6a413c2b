"""The controller as pods, installed from the Helm chart with the chart's ServiceAccount and RBAC permissions."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from tests.cluster import conda
from tests.cluster.cache import once
from tests.cluster.process import ROOT
from tests.cluster.real_node.controller_image import CONTROLLER, write_controller_image
from tests.cluster.real_node.node import RealNode
from tests.compat.releases import source_of
from tests.support.waiting import until_blocking

START_S: Final = 300.0
"""How long the pods may take to start. On a busy machine that can include restarts, with the kubelet's back-off."""


def install_argo_crds(node: RealNode) -> None:
    """Create Argo's CRDs, as the manual says. The chart has only bluegreen's own."""
    crds = node.run(sys.executable, "-m", "bluegreen", "install", "--argo-kinds")
    node.kubectl("create", "-f", "-", stdin=crds)
    node.kubectl("wait", "--for=condition=Established", "--timeout=100s", "-f", "-", stdin=crds)


def released_image(node: RealNode, release: str) -> str:
    """Give the node the controller image of a released commit, and return its name."""
    tag = f"localhost/bluegreen:{release}"

    def add(folder: Path) -> None:
        write_controller_image(folder / "image.tar", tag, source_of(release))
        node.ctr("images", "import", folder / "image.tar")
        (folder / "image.tar").unlink()

    once(node.folder / f"image-{release}", add)
    return tag


@frozen
class Controller:
    """One Helm release. With an instance ID, it manages only the Rollouts that have this ID."""

    node: RealNode
    namespace: str
    instance: str = ""

    def install(self, release: str = "") -> None:
        """Install the chart and image of a released commit, or else the checkout's, without waiting for the pods."""
        self._helm("install", "--create-namespace", *self._chart(release))

    def change_version(self) -> None:
        """Run `helm upgrade` to the checkout. Wait until all earlier pods are gone."""
        earlier = {pod["metadata"]["uid"] for pod in self._pods()}
        self._helm("upgrade", *self._chart(""))

        def replaced() -> bool:
            return earlier.isdisjoint(pod["metadata"]["uid"] for pod in self._pods())

        until_blocking(replaced, lambda: f"the controller's pods to be replaced\n{self.describe()}", START_S)
        self.wait_until_ready()

    def uninstall(self) -> None:
        """Remove the release."""
        self._helm("uninstall", "bluegreen")

    def wait_until_ready(self) -> None:
        """Wait until both replicas are ready, and one of them is the leader."""
        path = f"/apis/apps/v1/namespaces/{self.namespace}/deployments/bluegreen-controller"

        def ready() -> bool:
            return self.node.ask("GET", path)["status"].get("readyReplicas") == 2 and bool(self.holder())

        until_blocking(ready, lambda: f"the controller to start\n{self.describe()}", START_S)

    def holder(self) -> str:
        """Return the identity in the Lease, which names the pod and is unique to one process. It may be empty."""
        leases = self.node.ask("GET", f"/apis/coordination.k8s.io/v1/namespaces/{self.namespace}/leases")["items"]
        return leases[0]["spec"].get("holderIdentity", "") if leases else ""

    def kill_leader(self) -> str:
        """Send SIGKILL to the leader's process, so that it cannot release the Lease. Return its identity."""
        holder = self.holder()
        (pod,) = (pod for pod in self._pods() if pod["metadata"]["name"] in holder)
        container = pod["status"]["containerStatuses"][0]["containerID"]
        self.node.ctr("tasks", "kill", "--signal", "SIGKILL", container.removeprefix("containerd://"))

        def exit_codes() -> list[int]:
            statuses = [status for pod in self._pods() for status in pod["status"]["containerStatuses"]]
            ends = [status[state].get("terminated", {}) for status in statuses for state in ("state", "lastState")]
            return [end["exitCode"] for end in ends if end.get("containerID") == container]

        assert until_blocking(exit_codes, "the kubelet to report the leader's exit")[0] == 137
        return holder

    def describe(self) -> str:
        """Return the state of the pods, and the end of their logs."""
        selector = "--selector=app.kubernetes.io/name=bluegreen-controller"
        pods = self.node.kubectl("--namespace", self.namespace, "get", "pods")
        return pods + self.node.kubectl("--namespace", self.namespace, "logs", selector, "--tail=30", "--ignore-errors")

    def _pods(self) -> list[Any]:
        return self.node.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods")["items"]

    def _chart(self, release: str) -> list[str]:
        """Return Helm's arguments for the chart and its values."""
        chart = f"{source_of(release) if release else ROOT}/deploy/chart"
        image = released_image(self.node, release) if release else CONTROLLER
        # The roles for users are cluster-scoped, so only one release can own them.
        values = f"image={image},instanceId={self.instance},roles={'false' if self.instance else 'true'}"
        return ["bluegreen", chart, "--set", values]

    def _helm(self, *arguments: str) -> None:
        self.node.run(conda.find("helm"), "--namespace", self.namespace, *arguments)
