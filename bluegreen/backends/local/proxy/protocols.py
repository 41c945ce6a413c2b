"""Warns of a Service that declares a protocol that the proxy does not speak."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.spec import Rollout, Service
from bluegreen.errors import Problem

_PROTOCOLS: Final = {
    **dict.fromkeys(("kubernetes.io/h2c", "h2c", "http2"), "HTTP/2 without TLS"),
    **dict.fromkeys(("kubernetes.io/wss", "https", "tls"), "TLS"),
    "grpc": "gRPC",
    "mongo": "the MongoDB protocol",
    "mysql": "the MySQL protocol",
    "redis": "the Redis protocol",
}


def protocol_warnings(rollout: Rollout) -> Iterator[Problem]:
    """Yield a warning for each such Service. It is not an error, because the program may also accept HTTP/1.1."""
    for service in rollout.services:
        if service.name not in (rollout.strategy.active_service, rollout.strategy.preview_service) or not service.ports:
            continue
        field, value, protocol = _declared_protocol(service)
        if protocol in _PROTOCOLS:
            yield Problem(
                ("Service", service.name, "spec", "ports", 0, field),
                f"{field} {value!r} declares {_PROTOCOLS[protocol]}, but the local proxy uses only HTTP/1.1 without "
                "TLS, to clients and to replicas; if the program does not accept that, every request will fail",
                "make the program accept HTTP/1.1 on PORT, or pass --backend kubernetes",
            )


def _declared_protocol(service: Service) -> tuple[str, str, str]:
    """Return the field that declares the first port's protocol, its value, and the protocol.

    As in Istio, `appProtocol` takes precedence over a port name of the form `PROTOCOL[-SUFFIX]`.
    """
    ports = ((service.manifest or {}).get("spec") or {}).get("ports") or [{}]
    if declared := str(ports[0].get("appProtocol") or ""):
        return "appProtocol", declared, declared.lower()
    name = service.ports[0].name
    is_grpc_web = name.lower().startswith("grpc-web")  # gRPC-Web works over HTTP/1.1
    return "name", name, "" if is_grpc_web else name.lower().partition("-")[0]
