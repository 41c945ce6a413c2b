"""Kubernetes' own autoscaler, and a rollout that it takes for any other workload."""

from __future__ import annotations

import ssl
import subprocess
from collections.abc import AsyncGenerator, Generator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import pytest
from aiohttp import web
from attrs import define

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, HASH_LABEL, POD, ROLLOUT, SERVICE, Kind
from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.cluster.programs import find, on_path
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
HPA: Final = Kind("autoscaling/v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers")
API_SERVICE: Final = Kind("apiregistration.k8s.io/v1", "APIService", "apiservices")
METRICS: Final = "metrics.k8s.io/v1beta1"
ADDRESS: Final = "10.244.255.77"
"""Where the metrics are: an address that no pod gets."""
PORT: Final = 8443


@define
class Load:
    """What the cluster's metrics say: requests keep the pods busy that have the live traffic, and no others."""

    api: Api
    millicores: int
    """Of all these pods together."""

    async def used(self, request: web.Request) -> web.Response:
        """What the pods of a selector use."""
        namespace = request.match_info["namespace"]
        live = (await self.api.get(SERVICE, namespace, "shop"))["spec"]["selector"][HASH_LABEL]
        asked, _ = await self.api.list(POD, namespace, labels=request.query["labelSelector"])
        serving, _ = await self.api.list(POD, namespace, labels=f"{HASH_LABEL}={live}")
        now, items = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"), []
        for one in asked:
            busy = one["metadata"]["labels"][HASH_LABEL] == live
            cpu = f"{self.millicores // len(serving) if busy else 0}m"
            usage = [{"name": "shop", "usage": {"cpu": cpu, "memory": "1Mi"}}]
            items.append({"metadata": one["metadata"], "timestamp": now, "window": "10s", "containers": usage})
        return web.json_response({"kind": "PodMetricsList", "apiVersion": METRICS, "metadata": {}, "items": items})


async def known(_: web.Request) -> web.Response:
    """What there is to ask for."""
    pods = {"name": "pods", "singularName": "", "namespaced": True, "kind": "PodMetrics", "verbs": ["get", "list"]}
    return web.json_response({"kind": "APIResourceList", "groupVersion": METRICS, "resources": [pods]})


@contextmanager
def autoscaler(cluster: Cluster, folder: Path) -> Generator[None]:
    """The cluster's autoscaler, which looks every second and believes at once what it sees."""
    flag = "--horizontal-pod-autoscaler"
    options = (
        f"--kubeconfig={cluster.kubeconfig_of('controllers')}",
        "--controllers=horizontal-pod-autoscaler-controller",
        "--leader-elect=false",
        "--secure-port=0",
        f"{flag}-sync-period=1s",
        f"{flag}-cpu-initialization-period=0s",
        f"{flag}-initial-readiness-delay=0s",
        f"{flag}-downscale-stabilization=1s",
    )
    with Processes(cluster.network, folder) as processes:
        processes.start("autoscaler", [find("kube-controller-manager"), *options])
        yield


def certificate(folder: Path) -> ssl.SSLContext:
    """One that the API server is told not to check."""
    new = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=metrics")
    key, its = folder / "key.pem", folder / "certificate.pem"
    made = ("req", "-x509", *new, "-keyout", str(key), "-out", str(its))
    subprocess.run([on_path("openssl", "openssl"), *made], check=True, capture_output=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(its, key)
    return context


@pytest.fixture
async def load(api: Api, cluster: Cluster, namespace: str, tmp_path: Path) -> AsyncGenerator[Load]:
    """Metrics of pods, served as the API server serves those of metrics-server; and the autoscaler that reads them."""
    load, app = Load(api, 0), web.Application()
    app.router.add_get(f"/apis/{METRICS}", known)
    app.router.add_get(f"/apis/{METRICS}/namespaces/{{namespace}}/pods", load.used)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=0)
    await runner.setup()
    await web.TCPSite(runner, ADDRESS, PORT, ssl_context=certificate(tmp_path)).start()
    ports = [{"port": 443, "targetPort": PORT}]
    await api.create(SERVICE, namespace, {"metadata": {"name": "metrics"}, "spec": {"ports": ports}})
    metadata = {"name": "metrics", "labels": {"kubernetes.io/service-name": "metrics"}}
    there = {"addressType": "IPv4", "endpoints": [{"addresses": [ADDRESS]}], "ports": [{"name": "", "port": PORT}]}
    await api.create(ENDPOINT_SLICE, namespace, {"metadata": metadata, **there})
    group, version = METRICS.split("/")
    priority = {"groupPriorityMinimum": 100, "versionPriority": 100, "insecureSkipTLSVerify": True}
    service = {"name": "metrics", "namespace": namespace}
    spec = {"group": group, "version": version, "service": service, **priority}
    await api.create(API_SERVICE, "", {"metadata": {"name": f"{version}.{group}"}, "spec": spec})
    try:
        with autoscaler(cluster, tmp_path):
            yield load
    finally:
        await api.delete(API_SERVICE, "", f"{version}.{group}")
        await runner.cleanup()


@pytest.mark.recent
async def test_the_pods_with_the_live_traffic_decide_how_many_there_are(world: World, load: Load) -> None:
    shop = await world.deploy(replicas=2, strategy={"autoPromotionEnabled": False})
    await shop.release("v2")
    await shop.becomes("Paused")
    load.millicores = 400
    cpu = {"name": "cpu", "target": {"type": "AverageValue", "averageValue": "100m"}}
    about = {"apiVersion": ROLLOUT.version, "kind": "Rollout", "name": "shop"}
    limits = {"minReplicas": 1, "maxReplicas": 9}
    metrics = [{"type": "Resource", "resource": cpu}]
    await world.make(HPA, "shop", spec={"scaleTargetRef": about, "metrics": metrics, **limits})
    await shop.runs(v1=4, v2=4)
    await shop.promote()
    await shop.becomes("Healthy")
    load.millicores = 300
    await shop.runs(v1=3, v2=3)
    assert await shop.traffic() == ["v1", "v2"]
