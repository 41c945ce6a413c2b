"""How each program of a control plane is called."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from tests.cluster.cluster import PORT, Cluster
from tests.cluster.network import NODE, PODS, SERVICES
from tests.cluster.programs import find, on_path

type Command = Sequence[str | Path]

NODE_NAME: Final = "node-0"
PROXY_HEALTH: Final = "http://127.0.0.1:10256/healthz"
NO_STREAMING_LISTS: Final = "--feature-gates=WatchList=false"
"""conda-forge's etcd is too old for streaming lists. While they are enabled, a watch from version 0 fails."""
CONTROLLERS: Final = (
    "deployment",
    "disruption",
    "endpointslice",
    "garbagecollector",
    "job",
    "namespace",
    "replicaset",
    "resourcequota",
    "serviceaccount",
    "ttl-after-finished",
)


def etcd(cluster: Cluster) -> Command:
    """The database, which does not wait for the disk: nothing here outlives a test."""
    return [find("etcd"), f"--data-dir={cluster.folder}/etcd", "--unsafe-no-fsync", "--log-level=error"]


def api_server(cluster: Cluster) -> Command:
    """The API server of simulated pods, with a log of who has asked for what."""
    folder = cluster.folder
    return [
        *basic_api_server(cluster),
        "--bind-address=127.0.0.1",
        f"--cert-dir={cluster.certificate.parent}",
        "--disable-admission-plugins=ServiceAccount",
        "--enable-admission-plugins=OwnerReferencesPermissionEnforcement",  # as OpenShift has it
        f"--audit-policy-file={folder}/audit.yaml",
        f"--audit-log-path={folder}/audit.log",
        "--audit-log-maxsize=100000",  # in MB: after 100 it would begin another file, and calls would not be counted
    ]


def basic_api_server(cluster: Cluster) -> Command:
    """What the API servers of simulated and of real pods have in common: real permissions and account tokens."""
    folder = cluster.folder
    gates = [] if os.environ.get("KUBEBUILDER_ASSETS") else [NO_STREAMING_LISTS]
    return [
        find("kube-apiserver"),
        *gates,
        "--etcd-servers=http://127.0.0.1:2379",
        f"--secure-port={PORT}",
        f"--advertise-address={NODE}",
        f"--service-cluster-ip-range={SERVICES}",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={folder}/accounts.key",
        f"--service-account-signing-key-file={folder}/accounts.key",
        "--authorization-mode=RBAC",
        f"--token-auth-file={folder}/tokens.csv",
    ]


def controllers(cluster: Cluster) -> Command:
    """The controllers that tests need, and quick: by default they would hold a test up."""
    return [
        find("kube-controller-manager"),
        f"--kubeconfig={cluster.kubeconfig_of('controllers')}",
        f"--controllers={','.join(CONTROLLERS)}",
        f"--service-account-private-key-file={cluster.folder}/accounts.key",
        "--leader-elect=false",
        "--secure-port=0",
        "--kube-api-qps=500",
        "--kube-api-burst=1000",
        "--concurrent-deployment-syncs=20",
        "--concurrent-replicaset-syncs=20",
    ]


def proxy(cluster: Cluster) -> Command:
    """The service proxy of the only node. It calls iptables."""
    on_path("iptables", "iptables")
    return [
        find("kube-proxy"),
        f"--kubeconfig={cluster.kubeconfig_of('proxy')}",
        "--proxy-mode=iptables",
        f"--hostname-override={NODE_NAME}",
        f"--cluster-cidr={PODS}",
        "--conntrack-max-per-core=0",
        "--conntrack-min=0",
        "--healthz-bind-address=127.0.0.1:10256",
    ]


def node(cluster: Cluster) -> Command:
    """What stands in for scheduler and kubelet."""
    return [sys.executable, "-m", "tests.cluster.node", "--kubeconfig", cluster.kubeconfig_of("node")]
