"""In Istio's ambient mode, a VirtualService for the mesh needs a waypoint."""

import pytest
import yaml

from bluegreen.core.spec import RolloutPolicy, RouterSpec
from bluegreen.lint import KINDS, ObjectIndex
from tests.lint.found import found, rollout

ROUTER = RouterSpec("istio", "mesh", {"virtualService": {"name": "routes"}, "rootService": "shop-all"})
AMBIENT = {"istio.io/dataplane-mode": "ambient"}
WAYPOINT = {"istio.io/use-waypoint": "waypoint"}
WARNING = [("no-waypoint", "VirtualService spec.hosts.0")]


def warnings(namespace=AMBIENT, pod=None, service=None, routers=(ROUTER,), **spec):
    template = {**rollout().template, "metadata": {"labels": {"app": "shop", **(pod or {})}}}
    shop = rollout(policy=RolloutPolicy(routers), template=template)
    objects = [
        {"kind": "Namespace", "metadata": {"name": "shop", "labels": AMBIENT | WAYPOINT}},
        {"kind": "Namespace", "metadata": {"name": "default", "labels": namespace}},
        {"kind": "Service", "metadata": {"name": "front", "labels": service}},
        {"kind": "VirtualService", "metadata": {"name": "routes"}, "spec": {"hosts": ["front"], **spec}},
    ]
    return found(shop, yaml.safe_dump_all(ObjectIndex(objects, KINDS).around(shop)))


@pytest.mark.parametrize(
    "given",
    [
        {},
        {"namespace": {}, "pod": AMBIENT},
        {"gateways": ["edge/public", "mesh"]},
        {"hosts": ["front.default.svc.cluster.local"]},
        {"namespace": AMBIENT | WAYPOINT, "service": {"istio.io/use-waypoint": "none"}},
        {"pod": WAYPOINT},  # a pod's waypoint gets only the requests for the pod's own address
    ],
)
def test_a_service_without_a_waypoint_is_warned_of(given):
    assert warnings(**given) == WARNING


@pytest.mark.parametrize(
    "given",
    [
        {"namespace": {}},
        {"pod": {"istio.io/dataplane-mode": "none"}},
        {"namespace": AMBIENT | WAYPOINT},
        {"service": WAYPOINT},
        {"gateways": ["edge/public"]},
        {"routers": RolloutPolicy().routers},
    ],
)
def test_a_virtual_service_that_applies_is_not(given):
    assert warnings(**given) == []
