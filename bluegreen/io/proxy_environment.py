"""Selects the HTTP proxy for a request from HTTP_PROXY, HTTPS_PROXY and NO_PROXY, in upper or lower case.

Use it as `session.get(url, proxy=proxy_for(url))`. aiohttp's `trust_env` would also find the proxy, but it would send
credentials from ~/.netrc as well, which the user has not asked for.
"""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_network
from typing import Final
from urllib.request import getproxies_environment

from yarl import URL

from bluegreen.errors import PermanentBackendError

PROXY_LOGIN: Final = (
    "add the user name and password to the proxy's URL in http_proxy or https_proxy (or HTTP_PROXY or HTTPS_PROXY): "
    "http://USER:PASSWORD@HOST:PORT"
)
"""The remedy for HTTP 407 from a proxy."""
_SEPARATOR: Final = re.compile(r"[\s,]+")


def proxy_for(url: URL) -> URL | None:
    """Return the proxy for a URL, including its credentials, or None to connect directly. Loopback is always direct.

    NO_PROXY lists domains (which include their subdomains), addresses and networks, each with an optional port. `*`
    matches everything. Raises `PermanentBackendError` for an invalid proxy, without its password in the message.
    """
    proxies = getproxies_environment()
    setting = proxies.get(url.scheme, "").strip()
    if not setting or _is_direct(url, proxies.get("no", "")):
        return None
    try:
        proxy = URL(setting if "://" in setting else f"http://{setting}")
    except ValueError:
        proxy = URL()
    if proxy.scheme not in ("http", "https") or not proxy.host:
        variable = f"{url.scheme.upper()}_PROXY"
        raise PermanentBackendError(
            f"the environment variable {variable} is not a valid HTTP proxy",
            remedy=f"set {variable} to http://HOST:PORT, or add the target host to NO_PROXY",
        )
    return proxy


def route_to(url: URL) -> str:
    """Describe a URL's server for error messages: `HOST:PORT`, or `HOST:PORT (via the proxy HOST:PORT)`."""
    proxy = proxy_for(url)
    return f"{url.host}:{url.port}" + (f" (via the proxy {proxy.host}:{proxy.port})" if proxy else "")


def _is_direct(url: URL, no_proxy: str) -> bool:
    host = (url.host or "").lower().rstrip(".")
    if host == "localhost" or _is_within(host, "127.0.0.0/8") or _is_within(host, "::1"):
        return True
    return any(_entry_matches(entry, host, url.port) for entry in _SEPARATOR.split(no_proxy.lower()) if entry)


def _entry_matches(entry: str, host: str, port: int | None) -> bool:
    """Return True if one entry of NO_PROXY matches this host and port."""
    for name in (entry, entry.removesuffix(f":{port}")):
        domain = name.removeprefix("*").strip(".")
        if name == "*" or _is_within(host, name.strip("[]")) or (domain and f".{host}".endswith(f".{domain}")):
            return True
    return False


def _is_within(host: str, network: str) -> bool:
    try:
        return ip_address(host) in ip_network(network, strict=False)
    except ValueError:
        return False
