"""The `web` provider, which reads a value from any HTTP endpoint that returns JSON or plain text."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from typing import ClassVar, Final

from jsonpath import JSONPathError

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply
from bluegreen.metrics.web.jsonpath_query import compiled
from bluegreen.ports import NoData, Reading

TIMEOUT_S: Final = 10.0
"""Default request timeout, in seconds. It is the same as Argo's."""
METHODS: Final = ("GET", "POST", "PUT")
_INLINE_BODY_MAX: Final = 16 * 1024
"""For a body of more bytes than this, the JSONPath is evaluated in a thread. The largest bodies can take seconds."""


class Web(HttpProvider):
    """The `web` metric provider, with Argo's fields. The result is the first `jsonPath` match, or the whole body."""

    TIMEOUT_FIELD: ClassVar = "timeoutSeconds"

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Send one request, and return the value that the query's `jsonPath` selects from the response.

        If `jsonPath` matches nothing or null, return `NoData`. That is not an error, because the service did respond.

        Raises `BackendError` or `PermanentBackendError` if the request fails or its status is not 2xx.
        """
        request, access, path = parse_query("web", query, self.read_query)
        reply = await self.answer(request, access)
        if path and len(reply.body) > _INLINE_BODY_MAX:
            return await asyncio.to_thread(_parse_reply, reply, path)
        return _parse_reply(reply, path)

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access, str]:
        """Parse a query into an HTTP request, its authentication and TLS settings, and the JSONPath of the result."""
        url = fields.address("url")
        method = fields.choice("method", "GET", METHODS)
        body = _body(fields, method)
        timeout_s = fields.limit_s("timeoutSeconds", TIMEOUT_S)
        path = _path(fields)
        access = Access.of(fields)
        if "jsonBody" in fields and "Content-Type" not in access.headers:
            access = access.also("Content-Type", "application/json")
        fields.refuse_unknown()
        request = HttpRequest(url, method, body=body or None, timeout_s=timeout_s, repeatable=method == "GET")
        return request, access, path


def _body(fields: Fields, method: str) -> bytes:
    """Return the request body from the `body` or `jsonBody` field. An empty string counts as absent."""
    text = fields.any_text("body")
    structure = fields.json("jsonBody")
    set_keys = [key for key, value in (("body", text), ("jsonBody", structure)) if value is not None and value != ""]
    if structure is not None and not isinstance(structure, Mapping | list):
        fields.wrong("expected a mapping or a list", "", "jsonBody")
    if len(set_keys) == 2:
        fields.wrong("body and jsonBody are both set", "remove one of the two fields", "jsonBody")
    if set_keys and method == "GET" and not fields.has_placeholder("method"):
        fields.wrong("a GET request cannot have a body", "set method: POST", set_keys[0])
    return text.encode() if structure is None else json.dumps(structure).encode()


def _path(fields: Fields) -> str:
    path = fields.json("jsonPath") or ""
    remedy = "for example, {$.data.ok}"
    if not isinstance(path, str):
        fields.wrong("expected a string", remedy, "jsonPath")
        return ""
    if not fields.has_placeholder("jsonPath"):
        try:
            compiled(path)
        except ValueError as error:
            fields.wrong(f"invalid JSONPath: {error}", remedy, "jsonPath")
    return path


def _parse_reply(reply: Reply, path: str) -> JSON | NoData | Reading:
    try:
        body = reply.json()
    except BackendError:
        if path and reply.body.strip():
            raise  # for example an HTML page, which must not be taken for a result
        return reply.body.decode(errors="replace")
    if path:
        try:
            body = _first(path, body)
        except (JSONPathError, RecursionError) as error:
            message = f"cannot evaluate the jsonPath on the response from {reply.place}"
            raise PermanentBackendError(message, remedy="simplify the jsonPath expression") from error
    return NoData() if body is None else Reading(body)


def _first(path: str, body: JSON) -> JSON:
    """Return the first value that a JSONPath matches, or None."""
    if isinstance(body, str):  # the library would parse the string as JSON again
        return body if any(not query.segments for query in compiled(path)) else None
    return next((match.value for query in compiled(path) for match in query.finditer(body)), None)
