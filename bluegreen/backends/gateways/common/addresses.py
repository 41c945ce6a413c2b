"""Addresses of replicas, `host:port`, as the APIs of load balancers take and give them: in two fields."""

from __future__ import annotations

from contextlib import suppress

from bluegreen.errors import BackendError


def split_address(address: str, system: str) -> tuple[str, int]:
    """The host, without the brackets of IPv6, and the port. Raises `BackendError` when it has none."""
    host, _, port = address.rpartition(":")
    with suppress(ValueError):
        return host.strip("[]"), int(port)
    raise BackendError(f"{system} needs an address like 10.0.0.7:8080 for each replica, and got {address}")


def join_address(host: str, port: int) -> str:
    """The address of both."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
