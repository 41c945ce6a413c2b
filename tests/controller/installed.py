"""A test cluster with the controller installed as the manual describes, and a kubectl wrapper to inspect it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import yaml
from attrs import frozen
from click.testing import CliRunner

from bluegreen.cli.program import program
from bluegreen.controller.install import argo_crds, bluegreen_crds
from tests.cluster.control_plane import ControlPlane, control_plane
from tests.cluster.network import new_network
from tests.cluster.programs import find
from tests.cluster.skipping import skipping
from tests.manual.markdown import blocks, commands

CONTROLLER: Final = "bluegreen-controller"
ROLLOUTS: Final = Path(__file__).with_name("rollouts.yaml").read_text()
"""Three rollouts that use whatever there is. Their pods have the image app:v1."""
GROUPS: Final = ("argoproj.io", "bluegreen.dev")
ROOT: Final = Path(__file__).parents[2]
INSTALL_PAGE: Final = ROOT / "docs" / "how-to" / "install-controller.md"
RBAC_PAGE: Final = ROOT / "docs" / "reference" / "rbac.md"


def commands_in(heading: str, page: Path = INSTALL_PAGE) -> list[str]:
    """Return the commands of the `sh` code blocks in one section of a page."""
    section = page.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    texts = [command.text for block in blocks(section) if block.language == "sh" for command in commands(block)]
    assert texts, f"{page.name} has no commands under {heading!r}"
    return texts


@frozen
class Kubectl:
    """kubectl as somebody who may do everything, or in the name of somebody who may not."""

    cluster: ControlPlane

    def __call__(self, *arguments: str, given: str = "", as_: str = "") -> str:
        """What it prints. Fails the test with what it complains of."""
        done = self.tried(*arguments, given=given, as_=as_)
        assert done.returncode == 0, f"kubectl {' '.join(arguments)}: {done.stderr}"
        return done.stdout

    def tried(self, *arguments: str, given: str = "", as_: str = "") -> subprocess.CompletedProcess[str]:
        """The same, where it may fail."""
        asked = [str(find("kubectl")), *arguments, *([f"--as={as_}"] if as_ else [])]
        return self._run(asked, given)

    def install_options(self) -> list[str]:
        """What the page says to add to `bluegreen install` for a cluster of this age."""
        return [] if self.cluster.has("/apis/flowcontrol.apiserver.k8s.io/v1") else ["--no-flow-schema"]

    def shell(self, command: str, *programs: str) -> str:
        """What a line of shell prints, for a person who has bluegreen, kubectl and these programs. It must not fail."""
        folders = (Path(sys.executable).parent, *(find(one).parent for one in ("kubectl", *programs)))
        path = ":".join(map(str, folders))
        command = command.replace("bluegreen install", " ".join(["bluegreen install", *self.install_options()]))
        done = self._run(["bash", "-o", "pipefail", "-c", f"PATH={path}:$PATH; {command}"])
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout

    def _run(self, asked: Sequence[str], given: str = "") -> subprocess.CompletedProcess[str]:
        # Without a folder for its cache, kubectl asks for the kinds each time: it would take those of another cluster
        # for this one's, since they all have the same address.
        cache = {"KUBECACHEDIR": "/dev/null"}
        env = {**os.environ, **cache, "KUBECONFIG": str(self.cluster.kubeconfig)}
        return subprocess.run(
            asked, input=given, env=env, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False
        )

    def refuses(self, *arguments: str, as_: str, given: str = "") -> bool:
        """Whether this is forbidden to them."""
        return "(Forbidden)" in self.tried(*arguments, given=given, as_=as_).stderr

    def json(self, *arguments: str) -> Any:
        """What `get` knows of an object, or of several."""
        return json.loads(self("get", *arguments, "-ojson"))

    def make(self, kind: str, name: str, spec: object, *, namespace: str = "default") -> None:
        """Makes an object of Argo's."""
        metadata = {"name": name, "namespace": namespace}
        one = {"apiVersion": "argoproj.io/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}
        self("create", "-f-", given=json.dumps(one))

    def there(self, version: str, plural: str, labels: str = "") -> list[Any]:
        """All objects of a kind in the namespace default. That costs less than a kubectl each time."""
        root = f"/apis/{version}" if "/" in version else f"/api/{version}"
        found: list[Any] = self.cluster.ask("GET", f"{root}/namespaces/default/{plural}?labelSelector={labels}")[
            "items"
        ]
        return found

    def released(self, image: str) -> bool:
        """Whether all of those rollouts have released this image, and nothing else of theirs runs any more."""
        pods = self.there("v1", "pods", "rollouts-pod-template-hash")
        rollouts = [one for group in GROUPS for one in self.there(f"{group}/v1alpha1", "rollouts")]
        phases = [(one.get("status") or {}).get("phase") for one in rollouts]
        images = {one["spec"]["containers"][0]["image"] for one in pods}
        return images == {image} and phases == ["Healthy"] * 3

    def login(self, folder: Path, account: str = CONTROLLER, namespace: str = "bluegreen") -> Path:
        """A kubeconfig with which somebody is this account, and has its rights and no others."""
        access = yaml.safe_load(self.cluster.kubeconfig.read_text())
        access["users"][0]["user"] = {"token": self("-n", namespace, "create", "token", account).strip()}
        access["contexts"][0]["context"]["namespace"] = namespace
        path = folder / f"{namespace}-{account}.kubeconfig"
        path.write_text(yaml.safe_dump(access))
        return path


def printed(*arguments: str) -> str:
    """What `bluegreen install` prints."""
    ran = CliRunner().invoke(program, ["install", *arguments])
    assert ran.exit_code == 0, ran.output
    return ran.output


@contextmanager
def new_cluster(*, argo: bool = False) -> Generator[Kubectl]:
    """One in whose network this thread is. Without `argo` it knows none of Argo's kinds."""
    with skipping(), new_network() as apart, control_plane(apart, argo=argo) as cluster, apart.entered():
        yield Kubectl(cluster)


@contextmanager
def installed() -> Generator[Kubectl]:
    """Start a cluster, and install the controller with kubectl in a namespace that enforces restricted pod security."""
    with new_cluster() as kubectl:
        kubectl("create", "namespace", "bluegreen")
        kubectl("label", "namespace", "bluegreen", "pod-security.kubernetes.io/enforce=restricted")
        for command in (*commands_in("Create the Argo Rollouts CRDs"), *commands_in("Install with kubectl")):
            kubectl.shell(command)
        kinds = [one["metadata"]["name"] for one in (*argo_crds(), *bluegreen_crds())]
        kubectl("wait", "crd", *kinds, "--for=condition=Established", "--timeout=100s")
        yield kubectl
