"""The protocol that a Service declares selects h2c, or gets a warning before anything starts."""

import pytest

from bluegreen.backends.local import check
from bluegreen.backends.local.proxy.protocols import h2c_slots
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.snapshot import Slot
from bluegreen.manifests import load

MANIFEST = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: v1, command: ["true"]}]}
  strategy: {blueGreen: {activeService: shop}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 8080, FIELDS}]
"""


@pytest.mark.parametrize(
    ("fields", "field", "protocol"),
    [
        ("appProtocol: kubernetes.io/wss", "appProtocol", "TLS"),
        ("name: redis-shop", "name", "the Redis protocol"),
        ("name: https", "name", "TLS"),
    ],
)
def test_a_protocol_that_the_proxy_does_not_speak_is_a_warning(fields: str, field: str, protocol: str) -> None:
    errors, (warning,) = check(load(MANIFEST.replace("FIELDS", fields)))
    assert errors == []
    assert warning.path == ("Service", "shop", "spec", "ports", 0, field)
    assert f"declares {protocol}, but the local proxy uses only HTTP without TLS" in warning.message


@pytest.mark.parametrize(
    "fields", ["appProtocol: kubernetes.io/h2c", "appProtocol: GRPC, name: http", "name: http2-shop", "name: h2c"]
)
def test_a_service_that_declares_h2c_gets_it_also_from_the_stored_rollout(fields: str) -> None:
    rollout = load(MANIFEST.replace("FIELDS", fields))
    assert check(rollout) == ([], [])
    assert h2c_slots(load_rollout(dump_rollout(rollout))) == {Slot.ACTIVE}


@pytest.mark.parametrize(
    "fields",
    ["name: http", "name: grpc-web", "name: grpcish", "name: grpc, appProtocol: http", "appProtocol: kubernetes.io/ws"],
)
def test_a_protocol_that_works_over_http_1_gets_no_warning_and_no_h2c(fields: str) -> None:
    rollout = load(MANIFEST.replace("FIELDS", fields))
    assert check(rollout) == ([], [])
    assert not h2c_slots(load_rollout(dump_rollout(rollout)))
