"""Traefik in the test cluster: a gateway for routes of the Gateway API and for its own objects."""

from __future__ import annotations

import json
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from attrs import frozen

from tests.cluster import conda
from tests.cluster.cluster import Cluster, token
from tests.cluster.process import Processes, answers

ADDRESS: Final = "10.244.255.2"
PORT: Final = 15090
READY: Final = "http://127.0.0.1:15091/ping"
GATEWAY: Final = {"name": "edge", "namespace": "default"}
"""The Gateway that routes of every namespace may name as their parent."""
OWN_KINDS: Final = {
    "traefik.io": (
        *("IngressRoute", "IngressRouteTCP", "IngressRouteUDP", "Middleware", "MiddlewareTCP", "ServersTransport"),
        *("ServersTransportTCP", "TLSOption", "TLSStore", "TraefikService"),
    )
}
_GATEWAY_API: Final = "/apis/gateway.networking.k8s.io/v1"
OBJECTS: Final = {
    f"{_GATEWAY_API}/gatewayclasses/traefik": """\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
""",
    "/apis/networking.k8s.io/v1/ingressclasses/nginx": """\
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: nginx}
spec: {controller: k8s.io/ingress-nginx}
""",
    f"{_GATEWAY_API}/namespaces/default/gateways/edge": f"""\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge}}
spec:
  gatewayClassName: traefik
  listeners: [{{name: web, protocol: HTTP, port: {PORT}, allowedRoutes: {{namespaces: {{from: All}}}}}}]
""",
}


@frozen
class Traefik:
    """Traefik, as it runs in a cluster."""

    url: str = f"http://{ADDRESS}:{PORT}"


def definition(group: str, kind: str, version: str = "v1alpha1", **fields: Any) -> dict[str, Any]:
    """The definition of a kind: the schemas of some fields of its spec, beside which it may have any. Status is a
    subresource, as in most."""
    plural = f"{kind.lower()}s"
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    spec = {**anything, "properties": fields, "required": list(fields)}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec, "status": anything}}}
    served = {"name": version, "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "listKind": f"{kind}List", "plural": plural, "singular": kind.lower()},
            "versions": [served],
        },
    }


@contextmanager
def traefik(cluster: Cluster, *, throttle: str = "0s") -> Generator[Traefik]:
    """Traefik in a cluster, for as long as the block lasts. It applies changes at most once in `throttle`."""
    program = conda.find("traefik")
    cluster.define(definition(group, kind) for group, kinds in OWN_KINDS.items() for kind in kinds)
    for path, text in OBJECTS.items():
        cluster.ask("PATCH", f"{path}?fieldManager=tests", text, content="application/apply-patch+yaml")
    with TemporaryDirectory(prefix="bluegreen-traefik-") as name, Processes(cluster.network, Path(name)) as processes:
        (Path(name) / "traefik.json").write_text(json.dumps(_configuration(cluster, throttle)))
        processes.start("traefik", [program, f"--configFile={name}/traefik.json"])
        processes.wait_for("traefik", lambda: answers(READY) == 200)
        yield Traefik()


def _configuration(cluster: Cluster, throttle: str) -> dict[str, Any]:
    api = {"endpoint": cluster.server, "token": token("traefik"), "certAuthFilePath": str(cluster.certificate)}
    own = {**api, "allowEmptyServices": True}  # else a route to a Service without pods is left out, and another answers
    return {
        "global": {"checkNewVersion": False, "sendAnonymousUsage": False},
        "entryPoints": {"web": {"address": f":{PORT}"}, "ready": {"address": "127.0.0.1:15091"}},
        "ping": {"entryPoint": "ready"},
        "providers": {
            "providersThrottleDuration": throttle,
            "kubernetesGateway": api,
            "kubernetesCRD": own,
            "kubernetesIngressNGINX": api,
        },
        "log": {"level": "INFO"},
    }
