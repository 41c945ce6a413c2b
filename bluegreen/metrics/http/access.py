"""Headers, authentication and TLS settings for a metric query, and the masking of their secrets."""

from __future__ import annotations

import base64
import ssl
from collections.abc import Iterator, Mapping
from typing import Final
from urllib.parse import quote, quote_plus

from attrs import evolve, field, frozen
from multidict import CIMultiDict
from yarl import URL

from bluegreen.core.caches import memoized
from bluegreen.io.tls import client_context
from bluegreen.metrics.fields import Fields

HIDDEN: Final = "***"
_MASKED_LENGTH_MIN: Final = 4
"""Secrets shorter than this are not masked. Masking them would garble messages without hiding anything."""


@frozen
class OAuth2:
    """Settings for the OAuth2 client credentials grant (RFC 6749, section 4.4)."""

    token_url: URL
    client_id: str
    client_secret: str = field(repr=False)
    scopes: tuple[str, ...] = ()


@frozen
class Access:
    """The headers, OAuth2 credentials and TLS settings for a query's requests.

    Header names are case-insensitive. `tls` is passed to aiohttp as `ssl`.
    """

    headers: Mapping[str, str] = field(factory=CIMultiDict[str], repr=False, converter=CIMultiDict[str])
    oauth2: OAuth2 | None = None
    tls: ssl.SSLContext | bool = True

    @staticmethod
    def of(fields: Fields) -> Access:
        """Build an `Access` from a query's `headers`, `authentication`, `insecure`, `ca` and `caCert` fields."""
        headers = CIMultiDict({"User-Agent": "bluegreen"})
        for name, value in _headers(fields):
            # Secret files end with a newline, which is not allowed in a header.
            headers[name] = value.strip()
        basic, oauth2 = _authentication(fields)
        if basic:
            headers["Authorization"] = basic
        for name, value in headers.items():
            if any(ord(char) < 32 and char != "\t" for char in name + value):
                message = f"the value of the header {name!r} has a line break"
                fields.wrong(message, "write the value on one line", "headers")
        return Access(headers, oauth2, _tls(fields))

    def also(self, name: str, value: str) -> Access:
        """Return a copy with this header added or replaced."""
        headers = CIMultiDict(self.headers)
        headers[name] = value
        return evolve(self, headers=headers)

    def secrets(self) -> Iterator[str]:
        """Yield the values to mask: each header's value, the credentials inside it, and the OAuth2 client secret."""
        for name, value in self.headers.items():
            if name != "User-Agent":
                yield from (value, value.partition(" ")[2])
            if value.startswith("Basic "):
                yield from _basic_password(value.removeprefix("Basic "))
        if self.oauth2:
            yield self.oauth2.client_secret


def _basic_password(encoded: str) -> Iterator[str]:
    try:
        yield base64.b64decode(encoded).decode(errors="replace").partition(":")[2]
    except ValueError:
        return


def basic_of(username: str, password: str) -> str:
    """Return the `Authorization` header value for HTTP Basic authentication."""
    return "Basic " + base64.b64encode(f"{username}:{password}".encode()).decode()


def masked(text: str, secrets: Iterator[str]) -> str:
    """Replace each secret in the text, in plain or URL-encoded form, with `***`."""
    forms = {form for secret in secrets for form in (secret, quote(secret), quote_plus(secret))}
    for form in sorted(forms, key=len, reverse=True):
        if len(form) >= _MASKED_LENGTH_MIN:
            text = text.replace(form, HIDDEN)
    return text


def _headers(fields: Fields) -> Iterator[tuple[str, str]]:
    value = fields.json("headers")
    if value is None:
        return
    if not isinstance(value, list):
        remedy = "for example, - {key: Authorization, value: Bearer TOKEN}"
        fields.wrong("expected a list", remedy, "headers")
        return
    for index, header in enumerate(value):
        has_both_keys = isinstance(header, Mapping) and sorted(header) == ["key", "value"]
        if has_both_keys and all(isinstance(part, str) for part in header.values()) and header["key"].strip():
            yield header["key"], header["value"]
        else:
            fields.wrong("a header needs a key and a value, both strings", "", "headers", index)


def _authentication(fields: Fields) -> tuple[str, OAuth2 | None]:
    """Read a query's `authentication` field, and return two values, each only if it is configured.

    The first is the `Authorization` header for HTTP Basic authentication. The second is the OAuth2 settings.
    """
    methods = fields.mapping("authentication")
    if methods is None:
        return "", None
    remedy = "send the query through a signing proxy, such as aws-sigv4-proxy"
    methods.unsupported("sigv4", "AWS request signing (sigv4) is not supported", remedy)
    if methods.json("google") is not None:  # even an empty mapping selects this method
        remedy = "send the query through Google's frontend proxy for Managed Prometheus"
        methods.wrong("Google credentials are not supported yet", remedy, "google")
    basic, argo_basic, oauth2 = (methods.mapping(key) for key in ("basic", "basicAuth", "oauth2"))
    methods.refuse_unknown()
    if sum(method is not None for method in (basic, argo_basic, oauth2)) > 1:
        remedy = "keep only one of basic, basicAuth and oauth2"
        fields.wrong("only one authentication method is allowed", remedy, "authentication")
    basic = basic or argo_basic
    return _basic(basic) if basic is not None else "", _oauth2(oauth2) if oauth2 is not None else None


def _basic(fields: Fields) -> str:
    username, password = (fields.any_text(key, wanted=True).strip() for key in ("username", "password"))
    fields.refuse_unknown()
    return basic_of(username, password)


def _oauth2(fields: Fields) -> OAuth2:
    client_id, client_secret = (fields.any_text(key, wanted=True).strip() for key in ("clientId", "clientSecret"))
    oauth2 = OAuth2(fields.address("tokenUrl"), client_id, client_secret, fields.texts("scopes"))
    fields.refuse_unknown()
    return oauth2


def _tls(fields: Fields) -> ssl.SSLContext | bool:
    """Read a query's TLS settings. `ca` replaces the system's trusted certificates, and `caCert` adds to them."""
    insecure = fields.flag("insecure")
    certificates = {key: fields.any_text(key).strip() for key in ("ca", "caCert")}
    if all(certificates.values()):
        fields.wrong("ca and caCert are both set", "remove one of the two fields", "caCert")
    for key, pem in certificates.items():
        if not pem or fields.has_placeholder(key):
            continue
        if "-----BEGIN CERTIFICATE-----" not in pem:
            remedy = "paste the certificate's text, or use {{args.NAME}} to read the text from a Secret"
            fields.wrong("expected a certificate in PEM format", remedy, key)
        elif not insecure:
            try:
                return _tls_context(pem, with_system_cas=key == "caCert")
            except ssl.SSLError, ValueError:
                fields.wrong(f"{key} is not a valid PEM certificate", "include the complete certificate", key)
    return not insecure


@memoized(64, per_rollout=1)
def _tls_context(pem: str, *, with_system_cas: bool) -> ssl.SSLContext:
    """Return a TLS context that trusts these certificates. It is cached, so that queries can share connections."""
    context = client_context(cadata=pem)
    if with_system_cas:
        context.load_default_certs()
    return context
