"""Installs the programs of the node.

Debian's container packages are only unpacked into the cache. Installing them would add a containerd service to the
machine, or replace the one that it has.
"""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.cluster import conda
from tests.cluster.cache import kept, once
from tests.cluster.process import ROOT
from tests.cluster.programs import on_path
from tests.cluster.real_node.subprocesses import run

FROM_CONDA: Final = ("etcd", "helm", "kubectl", "kubelet")
"""The kubelet's package also has the other Kubernetes servers."""
ON_THE_MACHINE: Final = {"ip": "iproute2", "iptables": "iptables", "openssl": "openssl"}
"""Programs that the other cluster tests need too, with their Debian packages."""
UNPACKED: Final = (
    "containerd",
    "runc",
    "containernetworking-plugins",
    "busybox-static",
    "libc6",
    "libgcc-s1",
    "libstdc++6",
)
"""Debian 12's packages. They have no pinned versions, because the archive drops a version after a security update."""


def install() -> None:
    """Install all programs that are missing. Raises `Missing` or `RuntimeError` if one cannot be installed."""
    for program in FROM_CONDA:
        conda.installed(program)
    print(run(ROOT / ".ci" / "debian", *ON_THE_MACHINE.values()), end="", flush=True)  # noqa: T201
    for program, package in ON_THE_MACHINE.items():
        on_path(program, package)
    unpacked("containerd")


def unpacked(package: str) -> Path:
    """Return the folder with the files of a package in `UNPACKED`. The first call downloads all of them."""
    return once(kept("debian-node", *UNPACKED, Path("/etc/os-release")), _unpack) / package


def _unpack(folder: Path) -> None:
    print(f"== unpacking from Debian: {' '.join(UNPACKED)}", flush=True)  # noqa: T201
    with TemporaryDirectory(dir=folder) as name:
        # The machine's package lists may be missing or stale, so apt gets lists of its own.
        downloads = Path(name)
        (downloads / "lists" / "partial").mkdir(parents=True)
        apt = ["apt-get", "-o", f"Dir::State::Lists={downloads}/lists", "-o", f"Dir::Cache={downloads}"]
        run(*apt, "update")
        run(*apt, "download", *UNPACKED, cwd=downloads)
        for archive in downloads.glob("*.deb"):
            run("dpkg-deb", "--extract", archive, folder / archive.name.partition("_")[0])
