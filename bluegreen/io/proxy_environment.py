"""Which HTTP proxy the environment names for a request: HTTP_PROXY, HTTPS_PROXY and NO_PROXY, in capitals or not.

For clients that ask servers elsewhere: `session.get(url, proxy=proxy_for(url))`. aiohttp's `trust_env` would find the
proxy too, and also send what stands in ~/.netrc, which nobody asked for.
"""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_network
from typing import Final
from urllib.request import getproxies_environment

from yarl import URL

from bluegreen.errors import PermanentBackendError

PROXY_LOGIN: Final = "write its user and password into the proxy's variable: http://USER:PASSWORD@HOST:PORT"
"""What to do when a proxy answers 407."""
_BETWEEN: Final = re.compile(r"[\s,]+")


def proxy_for(url: URL) -> URL | None:
    """The proxy that leads to a URL, its user and password included; None: ask directly, as always on this machine.

    NO_PROXY lists names (which stand for all below them), addresses and networks, each with a port or without; `*` is
    everything. Raises `PermanentBackendError` for a proxy that cannot be used; its text holds no password.
    """
    named = getproxies_environment()
    said = named.get(url.scheme, "").strip()
    if not said or _is_direct(url, named.get("no", "")):
        return None
    try:
        proxy = URL(said if "://" in said else f"http://{said}")
    except ValueError:
        proxy = URL()
    if proxy.scheme not in ("http", "https") or not proxy.host:
        variable = f"{url.scheme.upper()}_PROXY"
        raise PermanentBackendError(
            f"the environment's {variable} is no HTTP proxy",
            remedy="write http://HOST:PORT, or except the host in NO_PROXY",
        )
    return proxy


def route_to(url: URL) -> str:
    """Whom an error is about: `HOST:PORT` of the server, and of the proxy if one is between."""
    proxy = proxy_for(url)
    return f"{url.host}:{url.port}" + (f" (by the proxy {proxy.host}:{proxy.port})" if proxy else "")


def _is_direct(url: URL, excepted: str) -> bool:
    host = (url.host or "").lower().rstrip(".")
    if host == "localhost" or _is_within(host, "127.0.0.0/8") or _is_within(host, "::1"):
        return True
    return any(_means(one, host, url.port) for one in _BETWEEN.split(excepted.lower()) if one)


def _means(said: str, host: str, port: int | None) -> bool:
    """Whether one entry of NO_PROXY is about this host and port."""
    for name in (said, said.removesuffix(f":{port}")):
        domain = name.removeprefix("*").strip(".")
        if name == "*" or _is_within(host, name.strip("[]")) or (domain and f".{host}".endswith(f".{domain}")):
            return True
    return False


def _is_within(host: str, network: str) -> bool:
    try:
        return ip_address(host) in ip_network(network, strict=False)
    except ValueError:
        return False
