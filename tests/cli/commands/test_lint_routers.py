"""What `lint` and `run` say about routers that are experimental, or that need a running supervisor."""

import json
import re
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.backends.router_plugins import EXPERIMENTAL
from bluegreen.cli.program import program
from tests.support.manual import ROUTER_PAGES, router_blocks

PORTS = {"shop": "8080", "shop-preview": "8081"}
ROLLOUT = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
      - {name: shop, image: "shop:1", command: [/bin/sleep, "9"], ports: [{containerPort: 8000}]}
  strategy:
    blueGreen: {activeService: shop, previewService: shop-preview}
"""
SERVICE = """
apiVersion: v1
kind: Service
metadata: {name: NAME}
spec: {selector: {app: shop}, ports: [{port: PORT, targetPort: 8000}]}
"""


def manifest(folder: Path, *kinds: str) -> str:
    """Write a rollout with the first example of each router's section, and return the path of the file."""
    routers = []
    for kind in kinds:
        documents = [doc for text in router_blocks(kind, "yaml") for doc in yaml.safe_load_all(text)]
        policy = next(doc for doc in documents if doc.get("kind") == "RolloutPolicy")
        routers += [router for router in policy["spec"]["routers"] if kind in router]
    policy["spec"]["routers"] = routers
    services = [SERVICE.replace("NAME", name).replace("PORT", port) for name, port in PORTS.items()]
    (folder / "shop.yaml").write_text("---".join([ROLLOUT, *services, f"\n{yaml.safe_dump(policy)}"]))
    return str(folder / "shop.yaml")


def lint(path: str, backend: str = "kubernetes") -> dict:
    return json.loads(CliRunner().invoke(program, ["lint", path, "--backend", backend, "-o", "json"]).stdout)


def rules(result: dict) -> list[str]:
    assert result["problems"] == []
    return [warning["rule"] for warning in result["warnings"]]


@pytest.mark.parametrize("kind", ["haproxy", "nginx", "envoy", "traefik", "kong", "alb", "googleCloud", "webhook"])
def test_a_router_with_pod_addresses_needs_a_supervisor_on_kubernetes(tmp_path: Path, kind: str) -> None:
    result = lint(manifest(tmp_path, kind))
    assert rules(result).count("needs-supervisor") == 1
    assert ["experimental" in note["message"] for note in result["notes"]] == [True] * (kind in EXPERIMENTAL)


def test_a_router_that_edits_kubernetes_objects_needs_no_supervisor(tmp_path: Path) -> None:
    assert "needs-supervisor" not in rules(lint(manifest(tmp_path, "gatewayApi")))


def test_run_prints_the_warning_before_it_contacts_the_cluster(tmp_path: Path) -> None:
    words = ["run", "-f", manifest(tmp_path, "nginx"), "--backend", "kubernetes"]
    result = CliRunner().invoke(program, words, env={"KUBECONFIG": str(tmp_path / "missing")})
    assert "needs the controller or `bluegreen serve`" in result.output


@pytest.mark.parametrize("kind", ["haproxy", "nginx", "envoy", "traefik", "webhook"])
def test_the_local_backend_accepts_a_gateway_on_the_same_machine(tmp_path: Path, kind: str) -> None:
    assert "needs-supervisor" not in rules(lint(manifest(tmp_path, kind), "local"))


@pytest.mark.parametrize("kind", ["alb", "googleCloud", "kong", "gatewayApi"])
def test_the_local_backend_rejects_a_gateway_that_cannot_reach_its_replicas(tmp_path: Path, kind: str) -> None:
    (problem,) = lint(manifest(tmp_path, kind), "local")["problems"]
    assert problem["message"].startswith(f"the local backend does not support the {kind} router, because")
    assert problem["remedy"].endswith("envoy, haproxy, nginx, service, traefik, webhook")


def test_several_experimental_routers_share_one_note(tmp_path: Path) -> None:
    (note,) = lint(manifest(tmp_path, "kong", "alb"))["notes"]
    assert note["message"].startswith("the routers alb, kong are experimental")


def test_the_first_table_of_the_manual_marks_the_same_routers() -> None:
    table = re.search(r"^\| Your setup.*?\n\n", (ROUTER_PAGES / "README.md").read_text(), re.S | re.M)[0]
    assert set(re.findall(r"\[`(\w+)`\]\S*, \*\*experimental", table)) == EXPERIMENTAL
