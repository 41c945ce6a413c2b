"""Services as clusters have them."""

from pathlib import Path

from bluegreen.backends import kubernetes, local
from bluegreen.core.spec import ServicePort
from bluegreen.manifests import load, read_text
from tests.manifests.problems import assert_among, refused

MINIMAL = (Path(__file__).parents[2] / "examples" / "minimal.yaml").read_text()
BOTH = "  - {name: quic, port: 8080, protocol: UDP}\n  - {name: web, port: 8080, protocol: TCP}"


def test_one_number_may_be_a_port_by_udp_and_by_tcp() -> None:
    rollout = load(MINIMAL.replace("  - port: 8080", BOTH))
    assert rollout.services[0].ports == (ServicePort(8080, 8080, "quic", "UDP"), ServicePort(8080, 8080, "web"))
    assert kubernetes.check(rollout)[0] == []
    assert_among(local.check(rollout)[0], "ports | shop | 2")
    with refused("spec.ports | UDP | 8080"):
        load(MINIMAL.replace("  - port: 8080", BOTH.replace("TCP", "UDP")))


def test_one_machine_has_no_service_by_udp() -> None:
    found = local.check(load(MINIMAL.replace("  - port: 8080", BOTH.splitlines()[0])))[0]
    assert_among(found, "ports[0].protocol | TCP | --backend")


ROLE = "  strategy:\n    blueGreen:\n      activeMetadata: {labels: {role: active}}\n"


def test_a_label_of_the_role_counts_as_in_argos_validation() -> None:
    text = MINIMAL.replace("  strategy:\n    blueGreen:\n", ROLE)
    selecting = text.replace("  selector: {app: shop}", "  selector: {app: shop, role: active}", 1)
    (warning,) = read_text(selecting).warnings
    assert warning.path == ("spec", "selector", "role")
    assert warning.remedy
    preview = "metadata:\n  name: shop-preview\nspec:\n  selector: {app: shop"
    with refused("spec.selector.role | role: active"):
        load(text.replace(preview, f"{preview}, role: active"))


WORKLOAD = """apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-old}
spec: {template: {metadata: {labels: {app: shop}}, spec: {containers: [{name: shop, image: "shop:v1"}]}}}
"""


def test_the_pods_of_a_workload_in_these_files_are_checked_too() -> None:
    head, rest = MINIMAL.split("  selector:\n", 1)
    reference = "  workloadRef: {apiVersion: apps/v1, kind: Deployment, name: shop-old}\n"
    text = f"{head}{reference}  strategy:{rest.split('  strategy:', 1)[1]}"
    load(f"{text}---\n{WORKLOAD}")
    with refused(*["spec.selector.app | app: shop | app: store"] * 2):
        load(f"{text}---\n{WORKLOAD.replace('app: shop', 'app: store')}")
