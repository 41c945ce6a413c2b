"""Programs that tests take from conda-forge, because Debian has no build of them, or none that is new enough.

    python -m tests.cluster.conda [PROGRAM ...]    install these programs, or all, once, into the user's cache

If a program cannot be installed, the command explains why and succeeds. The tests that need the program then skip.
"""

# ruff: noqa: T201

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

import pytest

from tests.cluster.cache import Missing, kept, once
from tests.cluster.skipping import skipping

KUBERNETES: Final = "1.34.3"
PACKAGES: Final[Mapping[str, tuple[str, str]]] = {
    "actionlint": ("actionlint=1.7.12", "bin/actionlint"),
    "caddy": ("caddy=2.11.2", "bin/caddy"),  # the oldest version that the local backend supports
    "etcd": ("etcd=3.4.16", "bin/etcd"),
    "helm": ("kubernetes-helm=4.2.0", "bin/helm"),
    "kube-apiserver": (f"kubernetes-server={KUBERNETES}", "bin/kube-apiserver"),
    "kube-controller-manager": (f"kubernetes-server={KUBERNETES}", "bin/kube-controller-manager"),
    "kube-proxy": (f"kubernetes-server={KUBERNETES}", "bin/kube-proxy"),
    "kube-scheduler": (f"kubernetes-server={KUBERNETES}", "bin/kube-scheduler"),
    "kubectl": (f"kubernetes-client={KUBERNETES}", "bin/kubectl"),
    "kubelet": (f"kubernetes-server={KUBERNETES}", "bin/kubelet"),
    "nginx": ("nginx=1.31.1", "sbin/nginx"),  # bin/nginx is a wrapper script that adds options
    "python3.14": ("python=3.14.8", "bin/python3.14"),  # the base of the controller's image on the real node
    "traefik": ("traefik=3.7.1", "bin/traefik"),
}
"""Each program's package, and the path of its executable in the environment."""


def find(program: str) -> Path:
    """Return the path of an installed program. Raises `Missing`, with the remedy, if it is not installed."""
    path = _prefix(program) / PACKAGES[program][1]
    if not path.is_file():
        command = f"{sys.executable} -m tests.cluster.conda {program}"
        raise Missing(f"{program} from conda-forge is not installed: install micromamba, then run {command}")
    return path


def required(program: str) -> str:
    """Return a program's path, or skip the test. Fail under `make test`, which must need nothing but Python."""
    if os.environ.get("BLUEGREEN_NO_SERVERS"):
        pytest.fail(f"{program} comes from conda-forge: mark this test `servers`")
    with skipping():
        return str(find(program))


def install(programs: Iterable[str]) -> None:
    """Install the programs that are not installed yet, and print the reason for each one that cannot be."""
    for program in programs:
        try:
            installed(program)
        except Missing as missing:
            print(f"Cannot install {program}, so the tests that need it will skip: {missing}")


def installed(program: str) -> Path:
    """Install a program unless it is installed, and return its path. Raises `Missing` if it cannot be installed."""
    once(_prefix(program), lambda prefix: _create(prefix, PACKAGES[program][0]))
    return find(program)


def _prefix(program: str) -> Path:
    package = PACKAGES[program][0]
    return kept(f"conda-{package.partition('=')[0]}", package)


def _create(prefix: Path, package: str) -> None:
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        raise Missing("micromamba is not on PATH")
    print(f"== installing from conda-forge: {package}", flush=True)
    prefix.rmdir()  # micromamba creates the folder itself
    options = ["--yes", "--quiet", "--prefix", str(prefix), "--override-channels", "--channel", "conda-forge"]
    result = subprocess.run([micromamba, "create", *options, package], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Missing(f"micromamba failed: {(result.stdout + result.stderr)[-2000:].strip()}")


if __name__ == "__main__":
    install(sys.argv[1:] or PACKAGES)
