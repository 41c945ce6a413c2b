"""Which port a Service reaches in a revision, and which Services count for each router."""

import pytest

from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT
from bluegreen.backends.kubernetes.workloads.kept_port import keep_target, kept_targets
from bluegreen.backends.kubernetes.workloads.live_services import LiveServices
from bluegreen.backends.kubernetes.workloads.pod_ports import PodPorts, address_port
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import RolloutPolicy, RouterSpec
from tests.backends.kubernetes.replicasets import rollout_of
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server

HTTP = {"name": "http", "containerPort": 8080}


def pod(*ports, init=(), **container):
    ports = [port if isinstance(port, dict) else {"containerPort": port} for port in ports]
    return {"spec": {"containers": [{"ports": ports, **container}], "initContainers": init}}


@pytest.mark.parametrize(
    ("template", "target", "found", "lacks"),
    [
        (pod(HTTP), "http", 8080, False),
        (pod(HTTP), "web", None, True),
        (pod(), "http", None, True),
        (pod(HTTP | {"protocol": "UDP"}), "http", None, True),
        (pod(HTTP | {"protocol": "UDP"}), 8080, 8080, True),
        (pod(init=[{"ports": [HTTP]}]), "http", None, True),
        (pod(init=[{"ports": [HTTP], "restartPolicy": "Always"}]), "http", 8080, False),
        (pod(HTTP, init=[{"ports": [HTTP | {"containerPort": 1}], "restartPolicy": "Always"}]), "http", 8080, False),
        (pod(), 8080, 8080, False),
        (pod(readinessProbe={"exec": {"command": ["true"]}}), 8080, 8080, False),
        (pod(9090), 8080, 8080, True),
        (pod(9090, livenessProbe={"tcpSocket": {"port": 8080}}), 8080, 8080, False),
        (pod(startupProbe={"grpc": {"port": 9090}}), 8080, 8080, True),
    ],
)
def test_a_target_port_is_resolved_as_in_kubernetes(template, target, found, lacks):
    ports = PodPorts.of(template)
    assert (ports.find((target, "TCP")), ports.lacks((target, "TCP"))) == (found, lacks)


def test_an_unknown_name_gives_no_address_instead_of_another_port():
    assert address_port(rollout_of("default"), pod(3000), [(53, "UDP"), ("login", "TCP")]) is None


class Cluster:
    """Has Services with these target ports, and a DestinationRule for the Service `all`."""

    def __init__(self, services):
        self.services = services

    async def get(self, kind, namespace, name):
        if name not in self.services:
            raise NotFound(name)
        return {"spec": {"ports": [{"port": 80, "targetPort": target} for target in self.services[name]]}}

    async def list(self, kind, namespace, fields):
        return [{"spec": {"host": "all.default.svc.cluster.local"}}], "1"


async def lacking(services, old, new, kind="service", options=None):
    rollout = rollout_of("default", policy=RolloutPolicy(routers=(RouterSpec(kind, "edge", options or {}),)))
    revisions = {"old": PodPorts.of(old), "new": PodPorts.of(new)}
    return [port.revision for port in await LiveServices(Cluster(services), rollout).missing_ports(revisions)]


@pytest.mark.parametrize(
    ("targets", "old", "new", "revisions"),
    [
        pytest.param([8080, 9100], [8080], [8080, 9100], [], id="a port is added"),
        pytest.param([8080, 9100], [8080, 9100], [8080], ["new"], id="a port is removed"),
        pytest.param([9090, 9100], [8080, 9100], [9090, 9100], ["old"], id="one of two ports moves"),
        pytest.param([9090], [8080], [8080, 9090], ["old"], id="the Service moves to an added port"),
        pytest.param([8080], [1], [2], [], id="no revision declares the port"),
        pytest.param([8080], [8080], [], [], id="the new revision declares nothing"),
    ],
)
async def test_a_revision_lacks_a_port_that_another_has(targets, old, new, revisions):
    assert await lacking({"shop": targets}, pod(*old), pod(*new)) == revisions


@pytest.mark.parametrize(
    ("kind", "options", "services", "revisions"),
    [
        ("service", {"active": "all"}, {"shop": [9090], "all": [8080]}, ["new"]),
        ("service", {}, {"shop-preview": [8080]}, []),
        ("istio", {"destinationRule": {"name": "rule"}}, {"shop": [9090], "all": [8080]}, ["new"]),
        ("gatewayApi", {"pools": ["a", "b"]}, {"a": [1], "b": [8080]}, ["new"]),
        ("ingressWeights", {"rootService": "all"}, {"all": [8080], "all-old": [8080]}, ["new"]),
        ("ingressWeights", {"rootService": "all"}, {"all": [9090], "all-old": [8080]}, []),
        ("haproxy", {}, {"shop": [8080, 9090]}, ["new"]),
    ],
)
async def test_each_router_has_its_own_services(kind, options, services, revisions):
    assert await lacking(services, pod(8080), pod(9090), kind, options) == revisions


async def test_a_deployment_that_is_the_only_revision_keeps_the_port() -> None:
    api = SimulatedApi(Server())
    rollout = rollout_of("default")
    await api.create(DEPLOYMENT, "default", {"metadata": {"name": "shop"}, "spec": {}})

    async def revisions():
        return [ReplicaSetRevision("abc", 0, "{}", await api.get(DEPLOYMENT, "default", "shop"), DEPLOYMENT)]

    await keep_target(api, rollout, await revisions(), [(8080, "TCP")])
    assert kept_targets(rollout, await revisions()) == [(8080, "TCP")]
