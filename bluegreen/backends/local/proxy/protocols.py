"""Reads the protocol that a Service declares, and warns of one that the proxy does not speak."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import Rollout, ServicePort
from bluegreen.errors import Problem

_H2C: Final = ("kubernetes.io/h2c", "h2c", "http2", "grpc")
_UNSUPPORTED: Final = {
    **dict.fromkeys(("kubernetes.io/wss", "https", "tls"), "TLS"),
    "mongo": "the MongoDB protocol",
    "mysql": "the MySQL protocol",
    "redis": "the Redis protocol",
}


def h2c_slots(rollout: Rollout) -> frozenset[Slot]:
    """Return the slots whose Service declares HTTP/2 without TLS."""
    return frozenset(slot for slot, _, port in _ports(rollout) if _declared_protocol(port)[2] in _H2C)


def protocol_warnings(rollout: Rollout) -> Iterator[Problem]:
    """Yield a warning for each unsupported protocol. It is not an error, because the program may also accept HTTP."""
    for _, service, port in _ports(rollout):
        field, value, protocol = _declared_protocol(port)
        if protocol in _UNSUPPORTED:
            yield Problem(
                ("Service", service, "spec", "ports", 0, field),
                f"{field} {value!r} declares {_UNSUPPORTED[protocol]}, but the local proxy uses only HTTP without "
                "TLS, to clients and to replicas; if the program does not accept that, every request will fail",
                "make the program accept plain HTTP on PORT, or pass --backend kubernetes",
            )


def _ports(rollout: Rollout) -> Iterator[tuple[Slot, str, ServicePort]]:
    """Yield the slot, the name and the first port of the active Service and of the preview Service."""
    slots = {rollout.strategy.preview_service: Slot.PREVIEW, rollout.strategy.active_service: Slot.ACTIVE}
    for service in rollout.services:
        if service.name in slots and service.ports:
            yield slots[service.name], service.name, service.ports[0]


def _declared_protocol(port: ServicePort) -> tuple[str, str, str]:
    """Return the field that declares the port's protocol, its value, and the protocol.

    As in Istio, `appProtocol` takes precedence over a port name of the form `PROTOCOL[-SUFFIX]`.
    """
    if port.app_protocol:
        return "appProtocol", port.app_protocol, port.app_protocol.lower()
    is_grpc_web = port.name.lower().startswith("grpc-web")  # gRPC-Web works over HTTP/1.1
    return "name", port.name, "" if is_grpc_web else port.name.lower().partition("-")[0]
