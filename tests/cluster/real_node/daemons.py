"""Starts the control plane, containerd and the kubelet inside the sandbox, and then creates the file `ready`."""

from __future__ import annotations

import shutil
import signal
import sys
from ipaddress import ip_network
from pathlib import Path
from string import Template
from typing import Final

from tests.cluster import commands, conda
from tests.cluster.cluster import USERS, token
from tests.cluster.control_plane import KUBECONFIG
from tests.cluster.network import NODE, SERVICES, Network
from tests.cluster.process import Processes, answers
from tests.cluster.programs import PATH
from tests.cluster.real_node import images, tools
from tests.cluster.real_node.node import RealNode
from tests.cluster.real_node.subprocesses import run

WITHIN_S: Final = 180.0
"""How long a daemon may take to become ready on a busy machine."""
SCHEDULER_LEASE: Final = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"
LONG_LEASE: Final = ("--leader-elect-lease-duration=1h", "--leader-elect-renew-deadline=30m")
"""The Lease shows that the scheduler works. With the default times, it would exit when the machine stalls for 10 s."""


def start(node: RealNode, processes: Processes) -> None:
    """Start all daemons, and return when pods can run. Raises `RuntimeError` with the log of a daemon that fails."""
    folder = node.folder
    processes.start("etcd", commands.etcd(node))
    processes.start("kube-apiserver", _api_server(node))
    runtime = f"{tools.unpacked('containerd')}/usr/bin:{tools.unpacked('runc')}/usr/sbin:{PATH}"
    processes.start("containerd", ["containerd", f"--config={folder}/config/containerd.toml"], {"PATH": runtime})
    processes.wait_for("containerd", (folder / "containerd.sock").exists, WITHIN_S)
    for archive in (folder / "images").iterdir():
        node.ctr("images", "import", archive)
    shutil.rmtree(folder / "images")
    processes.wait_for("etcd", lambda: answers("http://127.0.0.1:2379/health") == 200, WITHIN_S)
    processes.wait_for("kube-apiserver", lambda: node.has("/readyz"), WITHIN_S)

    admin = f"--kubeconfig={node.kubeconfig}"
    # Real pods also need the API server's certificate in their namespace, and a node without the not-ready taint.
    # The API server's proxy to a Service reads the older Endpoints objects.
    for_pods = ["--controllers=root-ca-cert-publisher,nodelifecycle,endpoint", f"--root-ca-file={node.certificate}"]
    processes.start("kube-controller-manager", [*commands.controllers(node), *for_pods])
    processes.start("kube-scheduler", [conda.find("kube-scheduler"), admin, "--secure-port=0", *LONG_LEASE])
    # The kubelet's garbage collector counts a container that is created but not yet started as dead. If it runs during
    # a restart, it deletes the previous container, with the exit code and the log that tests expect.
    keep_containers = "--minimum-container-ttl-duration=1h"
    config = f"--config={folder}/config/kubelet.yaml"
    processes.start("kubelet", [conda.find("kubelet"), admin, config, f"--node-ip={NODE}", keep_containers])
    processes.wait_for("kubelet", lambda: _is_ready(node), WITHIN_S)
    processes.start("kube-proxy", commands.proxy(node))
    processes.wait_for("kube-proxy", lambda: answers(commands.PROXY_HEALTH) == 200, WITHIN_S)
    root_ca = "/api/v1/namespaces/default/configmaps/kube-root-ca.crt"
    processes.wait_for("kube-controller-manager", lambda: node.has(root_ca), WITHIN_S)
    processes.wait_for("kube-scheduler", lambda: node.has(SCHEDULER_LEASE), WITHIN_S)


def write_files(node: RealNode) -> None:
    """Write the daemons' configuration, keys and accounts."""
    folder = node.folder
    values = {"folder": folder, "pause": images.PAUSE, "cni": tools.unpacked("containernetworking-plugins")}
    shutil.copytree(Path(__file__).with_name("config"), folder / "config")
    for config in (folder / "config" / "containerd.toml", folder / "config" / "kubelet.yaml"):
        config.write_text(Template(config.read_text()).substitute(values))
    users = ("admin", "controllers", "proxy")
    (folder / "tokens.csv").write_text("".join(f"{token(user)},{user},{user},{USERS[user]}\n" for user in users))
    for user in users:
        access = {"server": node.server, "certificate": node.certificate, "user": user, "token": token(user)}
        node.kubeconfig_of(user).write_text(KUBECONFIG.format(**access))
    node.certificate.parent.mkdir()
    for key in ("accounts.key", "tls.key"):
        run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", folder / key)
    # Pods reach the API server at the first Service address.
    names = f"subjectAltName=IP:127.0.0.1,IP:{NODE},IP:{ip_network(SERVICES)[1]}"
    extensions = ["-addext", names, "-addext", "keyUsage=digitalSignature,keyCertSign"]
    run(
        "openssl",
        "req",
        "-x509",
        "-subj",
        "/CN=node",
        "-key",
        folder / "tls.key",
        "-out",
        node.certificate,
        *extensions,
    )


def _api_server(node: RealNode) -> commands.Command:
    """Return the command of an API server that pods can reach, and that gives them their ServiceAccount's token."""
    return [
        *commands.basic_api_server(node),
        f"--tls-cert-file={node.certificate}",
        f"--tls-private-key-file={node.folder}/tls.key",
        "--kubelet-preferred-address-types=InternalIP",
    ]


def _is_ready(node: RealNode) -> bool:
    nodes = node.ask("GET", "/api/v1/nodes")["items"]
    conditions = nodes[0]["status"].get("conditions", ()) if nodes else ()
    return any((condition["type"], condition["status"]) == ("Ready", "True") for condition in conditions)


def main(folder: Path) -> None:
    """Run the daemons until the sandbox is killed."""
    node = RealNode(folder, Network(Path("/proc/self/ns/net")))
    with Processes(node.network, folder / "logs") as processes:
        try:
            write_files(node)
            start(node, processes)
        except RuntimeError as error:
            sys.exit(str(error))
        (folder / "ready").touch()
        signal.pause()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
