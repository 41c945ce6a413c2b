"""Gives a page of the manual its own Kubernetes cluster.

The test node runs no containers. So a background thread acts as the kubelet for the two programs that pages install:
it runs one process for each Deployment of the bluegreen controller or the Argo Rollouts controller. Each process logs
to `NAMESPACE.DEPLOYMENT.log`, in the directory of the kubeconfig.
"""

from __future__ import annotations

import os
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event
from typing import Any, Final

import yaml

from tests.cluster import crds
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import control_plane
from tests.cluster.network import new_network
from tests.cluster.process import Processes
from tests.cluster.programs import find
from tests.cluster.skipping import skipping
from tests.manual import wheel

TOOLS: Final = ("kubectl", "helm", "kubectl-argo-rollouts")
ARGO: Final = "argo-rollouts"
BLUEGREEN: Final = "bluegreen-controller"
POLL_S: Final = 0.3
LOG_TAIL: Final = 3000
"""How many characters of each controller's log a failure shows."""


@contextmanager
def cluster() -> Generator[dict[str, str]]:
    """Start an empty cluster, move this thread into its network, and yield environment variables for the page's shell.

    `PATH` holds only the directories of the cluster's tools. `ARGO_CRDS` is a directory with Argo's own CRDs, for
    `kubectl create -f`. The test is skipped if this machine cannot run a cluster.
    """
    with skipping():
        path = os.pathsep.join(str(find(tool).parent) for tool in TOOLS)
        env = {"PATH": path, "ARGO_CRDS": str(crds.build("argo"))}
        with new_network() as network, control_plane(network) as plane, network.entered(), ThreadPoolExecutor() as pool:
            stop = Event()
            kubelet = pool.submit(_run_controllers, plane, stop)
            try:
                yield {**env, "KUBECONFIG": str(plane.kubeconfig), "KUBECACHEDIR": str(plane.folder / "cache")}
            except AssertionError as error:
                for log in plane.folder.glob("*.*.log"):
                    error.add_note(f"The end of {log.name}:\n{log.read_text(errors='replace')[-LOG_TAIL:]}")
                raise
            finally:
                stop.set()
                kubelet.result()


def _run_controllers(plane: Cluster, stop: Event) -> None:
    """Keep one process running for each controller Deployment that has replicas, until `stop` is set."""
    running: dict[str, object] = {}
    with Processes(plane.network, plane.folder) as processes:
        while not stop.wait(POLL_S):
            with suppress(OSError):  # for example, the ServiceAccount does not exist yet
                desired = _controller_deployments(plane)
                for name in list(running):
                    if name not in desired or running[name] != desired[name]["spec"]["template"]:
                        processes.end(name)
                        del running[name]
                for name in desired.keys() - running.keys():
                    namespace = desired[name]["metadata"]["namespace"]
                    processes.start(name, _command(plane, desired[name]), {"POD_NAMESPACE": namespace})
                    running[name] = desired[name]["spec"]["template"]


def _controller_deployments(plane: Cluster) -> dict[str, Any]:
    """Return the controller Deployments that have replicas, by `NAMESPACE.NAME`."""
    return {
        "{namespace}.{name}".format(**deployment["metadata"]): deployment
        for deployment in plane.ask("GET", "/apis/apps/v1/deployments")["items"]
        if deployment["metadata"]["name"] in (ARGO, BLUEGREEN) and deployment["spec"]["replicas"]
    }


def _command(plane: Cluster, deployment: Any) -> list[str | Path]:
    """Return the command line of the Deployment's container.

    All processes share one network. So only the controller in the namespace `bluegreen` keeps its metrics port, 8090.
    """
    namespace = deployment["metadata"]["namespace"]
    pod = deployment["spec"]["template"]["spec"]
    kubeconfig = _kubeconfig(plane, namespace, pod.get("serviceAccountName", "default"))
    arguments = [*pod["containers"][0].get("args", ()), f"--kubeconfig={kubeconfig}"]
    if deployment["metadata"]["name"] == ARGO:
        return [find("rollouts-controller"), *arguments, "--metricsPort=0", "--healthzPort=0"]
    return [wheel.BIN / "bluegreen", *arguments, *([] if namespace == "bluegreen" else ["--metrics-port=0"])]


def _kubeconfig(plane: Cluster, namespace: str, account: str) -> Path:
    """Write a kubeconfig with a token of the ServiceAccount, and return its path."""
    reply = plane.ask("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token", '{"spec": {}}')
    config = yaml.safe_load(plane.kubeconfig_of("outsider").read_text())  # the page may edit its own kubeconfig
    config["users"][0]["user"] = {"token": reply["status"]["token"]}
    config["contexts"][0]["context"]["namespace"] = namespace
    path = plane.folder / f"{namespace}.{account}.kubeconfig"
    path.write_text(yaml.safe_dump(config))
    return path
