"""A control plane of one's own: there in some seconds, and gone with whoever started it."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from attrs import frozen

from tests.cluster import commands, crds
from tests.cluster.cache import kept, once
from tests.cluster.cluster import DEFINITIONS, USERS, Cluster, token
from tests.cluster.network import Network, new_network
from tests.cluster.process import Processes, answers
from tests.cluster.programs import find, on_path

AUDIT: Final = """\
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{level: Metadata}]
"""
KUBECONFIG: Final = """\
apiVersion: v1
kind: Config
clusters: [{{name: test, cluster: {{server: "{server}", certificate-authority: {certificate}}}}}]
users: [{{name: {user}, user: {{token: {token}}}}}]
contexts: [{{name: test, context: {{cluster: test, user: {user}}}}}]
current-context: test
"""


@frozen
class ControlPlane(Cluster):
    """A cluster whose API server may be killed."""

    processes: Processes

    def kill_api_server(self) -> None:
        """Kills it, as a crash does."""
        self.processes.kill("kube-apiserver")

    async def start_api_server(self) -> None:
        """Starts it after it was killed, and returns when it is ready. The event loop goes on meanwhile."""
        self.processes.start("kube-apiserver", commands.api_server(self))
        await asyncio.to_thread(self.processes.wait_for, "kube-apiserver", lambda: self.has("/readyz"))


@contextmanager
def control_plane(network: Network, *, argo: bool = False) -> Generator[ControlPlane]:
    """A new cluster in this network, for as long as the block lasts. It knows Istio's and the Gateway API's kinds, and
    with `argo` those of Argo Rollouts as Argo defines them.

    Raises `Missing` when a program is not on this machine, and `RuntimeError` with the end of its log when one does not
    start.
    """
    with _api_server(network, prepare(argo=argo)) as cluster:
        processes = cluster.processes
        processes.start("kube-controller-manager", commands.controllers(cluster))
        processes.start("node", commands.node(cluster), {"TMPDIR": str(cluster.folder)})
        processes.start("kube-proxy", commands.proxy(cluster))
        account = "/api/v1/namespaces/default/serviceaccounts/default"
        processes.wait_for("kube-controller-manager", lambda: cluster.has(account))
        processes.wait_for("kube-proxy", lambda: answers(commands.PROXY_HEALTH) == 200)
        try:
            yield cluster
        finally:
            processes.end("node")  # which ends whatever its pods have started


def prepare(*, argo: bool = False) -> Path:
    """The database with which each cluster begins, made by the first one. All kinds are defined in it: to take their
    definitions costs an API server ten seconds of computing, to know them already one."""

    modules = ("istiod", "argo") if argo else ("istiod",)

    def define(folder: Path) -> None:
        with new_network() as apart, _api_server(apart) as cluster:
            for definition in chain.from_iterable(map(crds.definitions, modules)):
                cluster.ask("POST", DEFINITIONS, definition)
            cluster.processes.wait_for("kube-apiserver", lambda: _all_established(cluster))
            cluster.processes.kill("kube-apiserver")
            cluster.processes.kill("etcd")
            _copy(cluster.folder / "etcd", folder / "etcd")

    definitions = map(crds.build, modules)
    place = kept("database", str(find("kube-apiserver").resolve()), *definitions, Path(commands.__file__))
    return once(place, define)


@contextmanager
def _api_server(network: Network, database: Path | None = None) -> Generator[ControlPlane]:
    with (
        TemporaryDirectory(prefix="bluegreen-cluster-", ignore_cleanup_errors=True) as name,
        Processes(network, Path(name)) as processes,
    ):
        cluster = ControlPlane(Path(name), network, processes)
        _write_files(cluster)
        if database:
            _copy(database / "etcd", cluster.folder / "etcd")
        processes.start("etcd", commands.etcd(cluster))
        processes.start("kube-apiserver", commands.api_server(cluster))
        processes.wait_for("kube-apiserver", lambda: cluster.has("/readyz"))
        yield cluster


def _write_files(cluster: Cluster) -> None:
    folder = cluster.folder
    (folder / "network").symlink_to(cluster.network.path)
    (folder / "audit.yaml").write_text(AUDIT)
    (folder / "tokens.csv").write_text("".join(f'{token(user)},{user},{user},"{USERS[user]}"\n' for user in USERS))
    for user in USERS:
        access = {"server": cluster.server, "certificate": cluster.certificate, "user": user, "token": token(user)}
        cluster.kubeconfig_of(user).write_text(KUBECONFIG.format(**access))
    curve = ["ecparam", "-name", "prime256v1", "-genkey", "-noout"]
    subprocess.run([on_path("openssl", "openssl"), *curve, "-out", folder / "accounts.key"], check=True)


def _copy(source: Path, target: Path) -> None:
    """Copies etcd's files, which are large and nearly empty."""
    subprocess.run(["cp", "--recursive", "--sparse=always", source, target], check=True)


def _all_established(cluster: Cluster) -> bool:
    """Whether all kinds that were defined are served."""
    found = cluster.ask("GET", DEFINITIONS)["items"]
    conditions = (one.get("status", {}).get("conditions") or () for one in found)
    return all(any((one["type"], one["status"]) == ("Established", "True") for one in each) for each in conditions)
