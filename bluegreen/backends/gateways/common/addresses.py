"""Converts between a replica's `host:port` address and the separate host and port that load balancer APIs use."""

from __future__ import annotations

from contextlib import suppress

from bluegreen.errors import BackendError


def split_address(address: str, system: str) -> tuple[str, int]:
    """Return an address's host, without IPv6 brackets, and its port. Raises `BackendError` if it has no port."""
    host, _, port = address.rpartition(":")
    with suppress(ValueError):
        return host.strip("[]"), int(port)
    raise BackendError(f"{system} needs a replica address like 10.0.0.7:8080, but got {address}")


def join_address(host: str, port: int) -> str:
    """Return `host:port`, with brackets around an IPv6 host."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
