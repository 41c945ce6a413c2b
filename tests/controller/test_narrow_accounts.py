"""Real accounts with only the printed permissions, on a real API server."""

from __future__ import annotations

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.manifests import load_path
from tests.backends.kubernetes.test_rbac import allowed
from tests.cluster.cluster import Cluster
from tests.controller.program import installed
from tests.controller.test_calendars import MANIFEST, bluegreen, install_calendars, let_all_read_calendars
from tests.controller.world import RBAC, World, beside, template

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.nightly]


def person(cluster: Cluster, manifest: Path, folder: Path) -> Path:
    """Return the kubeconfig of a user who is not a ServiceAccount, and has the Role from `bluegreen rbac`."""
    allowed(cluster, "default", [load_path(manifest)], folder)
    role = {"kind": "Role", "name": "bluegreen"}
    binding = {"metadata": {"name": "ada"}, "roleRef": role, "subjects": [{"kind": "User", "name": "ada"}]}
    cluster.ask("POST", f"/apis/{RBAC}/v1/namespaces/default/rolebindings", json.dumps(binding))
    access = yaml.safe_load(cluster.kubeconfig.read_text())
    access["users"][0]["user"]["as"] = "ada"
    (folder / "ada").write_text(yaml.safe_dump(access))
    return folder / "ada"


def test_a_person_with_the_role_obeys_a_freeze(own_cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "till.yaml"
    file.write_text(MANIFEST % "v1")
    ada = person(own_cluster, file, tmp_path)
    install_calendars(own_cluster)
    bluegreen(own_cluster.kubeconfig, "freeze", "--why", "outage")
    assert "releasecalendars" in bluegreen(ada, "run", "-f", str(file), code=4)
    let_all_read_calendars(own_cluster)
    assert "bluegreen-freeze (outage)" in bluegreen(ada, "run", "-f", str(file), code=4)
    bluegreen(own_cluster.kubeconfig, "unfreeze")
    bluegreen(ada, "run", "-f", str(file))


async def test_a_namespaced_controller_promotes_once_it_may_list_calendars(
    own_cluster: Cluster, tmp_path: Path
) -> None:
    install_calendars(own_cluster)
    access = installed(own_cluster, "default", tmp_path, namespaced=True)
    options = ManagerOptions(str(access), namespace="default", instance="test", metrics_port=0, leader_elect=False)
    async with connect(kubeconfig=str(own_cluster.kubeconfig)) as api:
        with beside(run_manager(options)):
            shop = await World(api, "default", "test").declare(template("v1"))
            await shop.becomes("Progressing", "may not list releasecalendars")
            let_all_read_calendars(own_cluster)
            await shop.scale(2)  # any step reads the calendars again, sooner than the periodic retry
            await shop.becomes("Healthy")


def test_a_response_that_quotes_a_secret_of_the_pods_is_not_shown(own_cluster: Cluster, tmp_path: Path) -> None:
    url = "postgres://till:tangerine-42@db/till"

    class Health(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(400)
            self.end_headers()
            self.wfile.write(f"cannot connect to {url}".encode())

    def write(version: str) -> None:
        rollout, service = yaml.safe_load_all(MANIFEST % version)
        rollout["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "db"}}]
        rollout["spec"]["strategy"]["blueGreen"]["prePromotionAnalysis"] = {"templates": [{"templateName": "health"}]}
        web = {"url": f"http://127.0.0.1:{server.server_port}/"}
        metric = {"name": "health", "consecutiveErrorLimit": 0, "provider": {"web": web}}
        head = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisTemplate", "metadata": {"name": "health"}}
        file.write_text(yaml.safe_dump_all([rollout, service, {**head, "spec": {"metrics": [metric]}}]))

    file = tmp_path / "till.yaml"
    secret = {"metadata": {"name": "db"}, "stringData": {"URL": url}}
    own_cluster.ask("POST", "/api/v1/namespaces/default/secrets", json.dumps(secret))
    with HTTPServer(("127.0.0.1", 0), Health) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            write("v1")
            ada = person(own_cluster, file, tmp_path)
            bluegreen(ada, "run", "-f", str(file))
            write("v2")
            output = bluegreen(ada, "run", "-f", str(file), code=3)
        finally:
            server.shutdown()
    assert "HTTP 400" in output
    assert "tangerine" not in output + str(own_cluster.ask("GET", "/api/v1/namespaces/default/configmaps"))
