"""Runs the release of `scenario.py` and records the state that it stores. `record.py` calls this module."""

import asyncio
import gzip
import io
import json
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import yaml

from bluegreen.backends.kubernetes.client import kinds
from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.local.proxy import executable
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.cluster.control_plane import control_plane
from tests.cluster.fixtures import new_namespace
from tests.cluster.network import new_network
from tests.compat import scenario
from tests.controller.shop import template
from tests.controller.world import AT_ONCE, World, beside
from tests.support.waiting import until

SERVER = """\
import http.server, os
class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(os.environ["BLUEGREEN_IMAGE"].encode())
    def log_message(self, *_): pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
"""
STRATEGY = {
    "activeService": "shop",
    "previewService": "shop-preview",
    "autoPromotionEnabled": False,
    "scaleDownDelaySeconds": 1,
    "prePromotionAnalysis": {
        "templates": [{"templateName": "smoke"}],
        "args": [{"name": "revision", "valueFrom": {"podTemplateHashValue": "Latest"}}],
    },
}
INSTANCE = "recorded"
NEUTRAL_ENV = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": "/", "LANG": "C.UTF-8"}
"""A revision stores these variables, so they must be valid on every machine that runs the tests."""


def machine():
    """Return the state directory as a compressed tar archive."""
    pod = template("v1")
    pod["spec"]["containers"][0] |= {
        "command": ["python3", "-c", SERVER],
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 1},
    }
    port = scenario.METRIC_PORTS["machine"]
    with tempfile.TemporaryDirectory() as folder:
        state_dir = Path(folder) / "state"
        options = ["--state-dir", str(state_dir)]
        caddy = Path(folder) / "caddy"  # The state has this path, which must not show where the checkout is.
        caddy.symlink_to(executable.choose())
        env = {**NEUTRAL_ENV, "BLUEGREEN_CADDY": str(caddy)}
        try:
            _release_until_analysis(_write_manifest(folder, pod, port), port, options, env)
            scenario.replace_folder(state_dir, folder, scenario.FOLDER)
            return archive(state_dir)
        finally:
            scenario.bluegreen("delete", "shop", "--yes", *options)


def cluster():
    """Return the objects that the controller stores, and those that the command stores without a controller."""
    with new_network() as network, control_plane(network, argo=True) as running, network.entered():
        running.define(bluegreen_crds())
        with new_namespace(running, "recorded-command") as namespace:
            command = asyncio.run(_command_objects(str(running.kubeconfig), namespace))
        with new_namespace(running, "recorded-controller") as namespace:
            controller = asyncio.run(_controller_objects(str(running.kubeconfig), namespace))
    return {"command": command, "controller": controller}


async def _command_objects(kubeconfig, namespace):
    port = scenario.METRIC_PORTS["command"]
    options = ["--backend", "kubernetes", "--namespace", namespace]
    env = {**os.environ, "KUBECONFIG": kubeconfig}
    with tempfile.TemporaryDirectory() as folder:
        _release_until_analysis(_write_manifest(folder, template("v1"), port), port, options, env)
    async with connect(kubeconfig=kubeconfig) as api:
        return await _objects(api, namespace, [kinds.CONFIG_MAP, kinds.REPLICA_SET, kinds.SERVICE])


async def _controller_objects(kubeconfig, namespace):
    port = scenario.METRIC_PORTS["controller"]
    options = ManagerOptions(kubeconfig, instance=INSTANCE, metrics_port=0, leader_elect=False)
    with scenario.metric_server(port, scenario.RECORDED_MEASUREMENTS) as server, beside(run_manager(options)):
        async with connect(kubeconfig=kubeconfig) as api:
            await api.create(kinds.ANALYSIS_TEMPLATE, namespace, scenario.analysis_template(port))
            shop = await World(api, namespace, INSTANCE).deploy(replicas=2, strategy=STRATEGY)
            await shop.release("v2")
            assert await asyncio.to_thread(server.blocked.wait, 120), "the analysis did not start"
            await until(lambda: _shows_measurements(api, namespace), "the AnalysisRun object has the measurements")
            owned = [kinds.REPLICA_SET, kinds.ANALYSIS_RUN]
            others = [kinds.SERVICE, kinds.ROLLOUT_POLICY, kinds.ANALYSIS_TEMPLATE]
            return await _objects(api, namespace, [kinds.ROLLOUT, *owned, *others])


async def _shows_measurements(api, namespace):
    """Return True once the controller has updated the AnalysisRun object, which it does after the record."""
    runs, _ = await api.list(kinds.ANALYSIS_RUN, namespace)
    results = [result for run in runs for result in run.get("status", {}).get("metricResults", ())]
    return [result.get("successful") for result in results] == [scenario.RECORDED_MEASUREMENTS]


async def _objects(api, namespace, wanted_kinds):
    """Return the objects of these kinds, without the fields that are specific to this cluster."""
    objects = []
    for kind in wanted_kinds:
        items, _ = await api.list(kind, namespace)
        for item in items:
            if item["metadata"]["name"] == "kube-root-ca.crt":
                continue
            for field in ("creationTimestamp", "generation", "managedFields", "resourceVersion", "uid"):
                item["metadata"].pop(field, None)
            for field in ("clusterIP", "clusterIPs"):
                item.get("spec", {}).pop(field, None)
            if kind in (kinds.REPLICA_SET, kinds.SERVICE):
                item.pop("status", None)
            objects.append({**item, "kind": kind.name})
    return json.loads(json.dumps(objects).replace(namespace, "NAMESPACE"))


def _write_manifest(folder, pod, metric_port):
    def document(version, kind, name, spec):
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}

    def service(name, port):
        spec = {"selector": {"app": "shop"}, "ports": [{"port": port, "targetPort": 8080}]}
        return document("v1", "Service", name, spec)

    rollout = {"replicas": 2, "selector": {"matchLabels": {"app": "shop"}}, "template": pod}
    documents = [
        document("argoproj.io/v1alpha1", "Rollout", "shop", {**rollout, "strategy": {"blueGreen": STRATEGY}}),
        document("bluegreen.dev/v1alpha1", "RolloutPolicy", "shop", {"rolloutRef": {"name": "shop"}, **AT_ONCE}),
        service("shop", 17801),
        service("shop-preview", 17802),
        scenario.analysis_template(metric_port),
    ]
    path = Path(folder) / "shop.yaml"
    path.write_text("---\n".join(map(yaml.safe_dump, documents)))
    return path


def _release_until_analysis(manifest, port, options, env=None):
    """Release v1, start the release of v2, and stop the command while it waits for the third measurement."""
    with scenario.metric_server(port, scenario.RECORDED_MEASUREMENTS) as server:
        scenario.bluegreen("run", "-f", str(manifest), *options, env=env)
        command = [sys.executable, "-m", "bluegreen", "set", "image", "shop", "shop:v2", *options]
        with subprocess.Popen(command, env=env) as process:
            try:
                assert server.blocked.wait(120), "the analysis did not start"
            finally:
                process.terminate()


def archive(folder):
    """Return the folder as a compressed tar archive."""

    def without_owner(member):
        return member.replace(uid=0, gid=0, uname="", gname="", deep=False)  # A deep copy includes the archive.

    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as tar:
        tar.add(folder, ".", filter=without_owner)
    return gzip.compress(content.getvalue(), mtime=0)
