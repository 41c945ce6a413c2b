"""Parses the query of a `load` metric into a load test plan, and enforces limits such as the number of requests."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Final

from attrs import field, frozen

from bluegreen.core.spec import JSON
from bluegreen.metrics.fields import Fields

RATE_MAX: Final = 10_000
"""Maximum rate, in requests per second."""
DURATION_MAX_S: Final = 600
CONNECTIONS_MAX: Final = 1000
REQUESTS_MAX: Final = 1_000_000
TIMEOUT_MAX_S: Final = 60
PATHS_MAX: Final = 100
BODY_MAX: Final = 64 * 1024
"""Maximum size of a request's body, in bytes. The same limit applies to its headers."""
_METHODS: Final = ("DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT")
_RESERVED_HEADERS: Final = ("connection", "content-length", "transfer-encoding", "upgrade")
"""Headers that control how a request is transmitted. A query must not set them."""
_TOKEN: Final = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
_SERVICE: Final = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")


@frozen
class RequestKind:
    """One kind of request that a load test sends, such as a GET of one path.

    `expect` holds the HTTP statuses that count as success. None means 200 to 399.
    """

    path: str
    method: str = "GET"
    headers: Mapping[str, str] = field(factory=dict[str, str], repr=False)
    body: bytes | None = None
    expect: frozenset[int] | None = None
    weight: float = 1


@frozen
class LoadPlan:
    """The parsed settings of a load test.

    Requests go to the replicas of `revision` if that is set, otherwise to `service`, and by default to the preview
    Service.
    """

    rate: float
    duration_s: float
    connections: int
    timeout_s: float
    kinds: tuple[RequestKind, ...]
    service: str = ""
    revision: str = ""
    seed: int | None = None

    @property
    def requests(self) -> int:
        """The total number of requests to send."""
        return max(int(self.rate * self.duration_s), 1)


def plan_of(fields: Fields) -> LoadPlan:
    """Parse the query of a `load` metric into the settings for a load test.

    Validation errors are added to `fields.problems`. Do not use the result if there are any.
    """
    rate = fields.number("rate", 10, least=0.1, most=RATE_MAX)
    duration_s = fields.seconds("duration", 10, least=0.1, most=DURATION_MAX_S)
    if rate * duration_s > REQUESTS_MAX:
        message = f"the load test would send more than the maximum of {REQUESTS_MAX} requests"
        fields.wrong(message, "lower `rate` or `duration`", "rate")
    service = fields.text("service")
    revision = fields.text("revision")
    if service and not _SERVICE.fullmatch(service):
        fields.wrong("expected the name of a Service", "use one of the rollout's Services", "service")
    if "service" in fields and "revision" in fields:
        fields.wrong("service and revision are both set", "remove either `service` or `revision`", "revision")
    seed = fields.integer("seed", 0, least=0, most=2**53)
    connections = fields.integer("connections", 50, least=1, most=CONNECTIONS_MAX)
    timeout_s = fields.seconds("timeout", 5, most=TIMEOUT_MAX_S)
    kinds = _request_kinds(fields)
    fields.refuse_unknown()
    return LoadPlan(
        rate, duration_s, connections, timeout_s, kinds, service, revision, seed if "seed" in fields else None
    )


def _request_kinds(fields: Fields) -> tuple[RequestKind, ...]:
    """Return the kinds of request that the load test sends: one for each entry of the query's `paths` list.

    The query's top-level fields, such as `method`, are the defaults for each entry. Without `paths`, they describe the
    only kind of request.
    """
    if "paths" not in fields:
        fields.json("paths")
        return (_request_kind(fields, None),)
    defaults = _request_kind(fields, None)
    if "path" in fields:
        fields.wrong("path and paths are both set", "remove either `path` or `paths`", "path")
    kinds: list[RequestKind] = []
    for entry in fields.mappings("paths", most=PATHS_MAX):
        kinds.append(_request_kind(entry, defaults))
        entry.refuse_unknown()
    return tuple(kinds)


def _request_kind(fields: Fields, defaults: RequestKind | None) -> RequestKind:
    path = fields.text("path", "/")
    if not path.startswith("/") or path.startswith("//") or "\\" in path or "#" in path:
        fields.wrong("a path must start with a single / and contain no \\ or #", "for example, /cart?item=1", "path")
    headers = {**(defaults.headers if defaults else {}), **_headers(fields)}
    body = _body(fields, headers)
    return RequestKind(
        path=path,
        method=fields.choice("method", defaults.method if defaults else "GET", _METHODS),
        headers=headers,
        body=body if body is not None or defaults is None else defaults.body,
        expect=_statuses(fields) or (defaults.expect if defaults else None),
        weight=fields.number("weight", 1, least=0.001, most=1_000_000) if defaults else 1,
    )


def _headers(fields: Fields) -> dict[str, str]:
    headers = fields.pairs("headers")
    for name, value in headers.items():
        if not _TOKEN.fullmatch(name) or not value.strip().isprintable():
            fields.wrong("a header needs a name without spaces and a single-line value", "", "headers", name)
        elif name.lower() in _RESERVED_HEADERS:
            fields.wrong("this header is reserved for the load generator", "remove the header", "headers", name)
    if sum(len(name) + len(value) for name, value in headers.items()) > BODY_MAX:
        fields.wrong(f"headers must not exceed {BODY_MAX} characters in total", "", "headers")
    return {name: value.strip() for name, value in headers.items()}


def _body(fields: Fields, headers: dict[str, str]) -> bytes | None:
    """Return the encoded request body. A string is sent unchanged, and any other value is sent as JSON."""
    value: JSON = fields.json("body")
    if value is None:
        return None
    try:
        body = value.encode() if isinstance(value, str) else json.dumps(value, allow_nan=False).encode()
    except TypeError, ValueError:
        fields.wrong("expected a string or a JSON value", "", "body")
        return None
    if len(body) > BODY_MAX:
        fields.wrong(f"the body must not exceed {BODY_MAX} bytes", "", "body")
    if not isinstance(value, str) and not any(name.lower() == "content-type" for name in headers):
        headers["Content-Type"] = "application/json"
    return body


def _statuses(fields: Fields) -> frozenset[int] | None:
    value = fields.json("expect")
    if value is None:
        return None
    listed = value if isinstance(value, list | tuple) else ()
    if not listed or not all(type(status) is int and 100 <= status <= 599 for status in listed):
        fields.wrong("expected a list of HTTP statuses", "for example, [200, 404]", "expect")
        return None
    return frozenset(listed)
