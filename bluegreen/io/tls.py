"""TLS contexts for clients. They accept the certificates that curl and kubectl accept."""

from __future__ import annotations

import ssl
from functools import cache


def client_context(*, cafile: str | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Return a new context that trusts the given CAs, or else the system's."""
    context = ssl.create_default_context(cafile=cafile, cadata=cadata)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # many private CAs lack extensions that strict mode requires
    return context


@cache
def system_context() -> ssl.SSLContext:
    """Return the shared context for HTTP requests that trust the system's CAs, which are slow to load."""
    context = client_context()
    context.set_alpn_protocols(["http/1.1"])
    return context
