"""Runs the controller, sends commands to its Rollout object, and scrapes its metrics.

It needs a cluster with the CRDs in `KUBECONFIG`, and an empty namespace in `NAMESPACE`.
"""

import asyncio
import os
import socket
import subprocess
import sys
from urllib.request import urlopen

import pytest

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import Kind

NAMESPACE = os.environ["NAMESPACE"]
COMMAND = [sys.executable, "-m", "bluegreen"]
SERVICE = Kind("v1", "Service", "services")
ROLLOUT = Kind("bluegreen.dev/v1alpha1", "Rollout", "rollouts")
METRICS = """
argo_rollouts_controller_info bluegreen_decisions_total bluegreen_releases_total bluegreen_switch_seconds_count
bluegreen_writes_total controller_clientset_k8s_request_total go_memstats_heap_alloc_bytes
leader_election_master_status process_cpu_seconds_total rollout_duration_seconds_count rollout_events_total rollout_info
rollout_info_replicas_available rollout_info_replicas_desired rollout_info_replicas_unavailable
rollout_info_replicas_updated rollout_manual_pause_duration_seconds_count rollout_phase
rollout_progression_duration_seconds_count rollout_reconcile_count workqueue_adds_total workqueue_depth
workqueue_longest_running_processor_seconds workqueue_queue_duration_seconds_count workqueue_unfinished_work_seconds
workqueue_work_duration_seconds_count
"""


def template(image):
    return {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "shop", "image": image}]}}


@pytest.fixture
def metrics_url():
    """The address of the metrics of a running controller."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    options = f"--namespace {NAMESPACE} --instance-id {NAMESPACE} --lease-name {NAMESPACE} --lease-duration 60"
    options += f" --metrics-address 127.0.0.1 --metrics-port {port} --notification-namespace {NAMESPACE}"
    with subprocess.Popen([*COMMAND, "controller", *options.split()]) as process:
        try:
            yield f"http://127.0.0.1:{port}/metrics"
        finally:
            process.terminate()


async def wait_for_phase(api, phase):
    async with asyncio.timeout(120):
        while (await api.get(ROLLOUT, NAMESPACE, "shop")).get("status", {}).get("phase") != phase:
            await asyncio.sleep(0.2)


def samples(url):
    with urlopen(url, timeout=30) as response:
        return [line for line in response.read().decode().splitlines() if not line.startswith("#")]


async def test_a_promoted_release_is_in_the_metrics(metrics_url):
    async with connect() as api:
        service = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
        await api.create(SERVICE, NAMESPACE, {"metadata": {"name": "shop"}, "spec": service})
        spec = {
            "selector": {"matchLabels": {"app": "shop"}},
            "template": template("shop:v1"),
            "strategy": {"blueGreen": {"activeService": "shop", "autoPromotionEnabled": False}},
            "policy": {"settleSeconds": 0},
        }
        labels = {"argo-rollouts.argoproj.io/controller-instance-id": NAMESPACE}
        await api.create(ROLLOUT, NAMESPACE, {"metadata": {"name": "shop", "labels": labels}, "spec": spec})
        await wait_for_phase(api, "Healthy")
        await api.patch(ROLLOUT, NAMESPACE, "shop", {"spec": {"template": template("shop:v2")}})
        await wait_for_phase(api, "Paused")
        subprocess.run([*COMMAND, "promote", "shop", "--backend", "kubernetes", "-n", NAMESPACE], check=True)
        await wait_for_phase(api, "Healthy")

    for _ in range(60):  # The controller reuses a page for a moment.
        lines = samples(metrics_url)
        missing = set(METRICS.split()) - {line.split("{")[0].split()[0] for line in lines if line}
        if not missing:
            break
        await asyncio.sleep(0.5)
    assert not missing
    assert any(line.startswith("bluegreen_releases_total{") and 'outcome="completed"' in line for line in lines)
