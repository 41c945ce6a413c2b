"""A Service that declares a protocol other than HTTP/1.1 gets a warning before anything starts."""

import pytest

from bluegreen.backends.local import check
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
        ("appProtocol: kubernetes.io/h2c", "appProtocol", "HTTP/2 without TLS"),
        ("appProtocol: GRPC, name: http", "appProtocol", "gRPC"),
        ("appProtocol: kubernetes.io/wss", "appProtocol", "TLS"),
        ("name: http2-shop", "name", "HTTP/2 without TLS"),
        ("name: https", "name", "TLS"),
    ],
)
def test_a_protocol_that_the_proxy_does_not_speak_is_a_warning(fields: str, field: str, protocol: str) -> None:
    errors, (warning,) = check(load(MANIFEST.replace("FIELDS", fields)))
    assert errors == []
    assert warning.path == ("Service", "shop", "spec", "ports", 0, field)
    assert f"declares {protocol}, but the local proxy uses only HTTP/1.1" in warning.message


@pytest.mark.parametrize(
    "fields",
    ["name: http", "name: grpc-web", "name: grpcish", "name: grpc, appProtocol: http", "appProtocol: kubernetes.io/ws"],
)
def test_a_protocol_that_works_over_http_1_gets_no_warning(fields: str) -> None:
    assert check(load(MANIFEST.replace("FIELDS", fields))) == ([], [])
