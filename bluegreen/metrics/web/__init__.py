"""JSON over HTTP: any service that can say how it is."""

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

__all__ = ["Web", "compiled"]

TIMEOUT_S: Final = 10.0
"""Argo's default."""
METHODS: Final = ("GET", "POST", "PUT")
_AT_ONCE_MAX: Final = 16 * 1024
"""In a body of more bytes than this a path is followed in a thread: in the largest it can take seconds."""


class Web(HttpProvider):
    """`provider.web`, with Argo's fields: what `jsonPath` finds first, the whole JSON without one, or plain text."""

    TIMEOUT_FIELD: ClassVar = "timeoutSeconds"

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """One request. Where the path leads to nothing, or to null: `NoData`, since the service answered as it should.

        Raises `BackendError` and `PermanentBackendError`, also for a status other than 2xx.
        """
        request, access, path = parse_query("web", query, self.read_query)
        reply = await self.answer(request, access)
        if path and len(reply.body) > _AT_ONCE_MAX:
            return await asyncio.to_thread(_parse_answer, reply, path)
        return _parse_answer(reply, path)

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access, str]:
        """The request, what goes with it, and the JSONPath of the value."""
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
    """What is sent. An empty text is as good as none."""
    text = fields.any_text("body")
    structure = fields.json("jsonBody")
    given = [key for key, one in (("body", text), ("jsonBody", structure)) if one is not None and one != ""]
    if structure is not None and not isinstance(structure, Mapping | list):
        fields.wrong("a mapping or a list is needed", "", "jsonBody")
    if len(given) == 2:
        fields.wrong("there is a body as well", "leave one of them", "jsonBody")
    if given and method == "GET" and not fields.has_placeholder("method"):
        fields.wrong("a GET has no body", "write method: POST", given[0])
    return text.encode() if structure is None else json.dumps(structure).encode()


def _path(fields: Fields) -> str:
    path = fields.json("jsonPath") or ""
    remedy = "write {$.data.ok}, for instance"
    if not isinstance(path, str):
        fields.wrong("a text is needed", remedy, "jsonPath")
        return ""
    if not fields.has_placeholder("jsonPath"):
        try:
            compiled(path)
        except ValueError as error:
            fields.wrong(f"that is no JSONPath: {error}", remedy, "jsonPath")
    return path


def _parse_answer(reply: Reply, path: str) -> JSON | NoData | Reading:
    try:
        body = reply.json()
    except BackendError:
        if path and reply.body.strip():
            raise  # a page in HTML, say: nothing to take for an answer
        return reply.body.decode(errors="replace")
    if path:
        try:
            body = _first(path, body)
        except (JSONPathError, RecursionError) as error:
            message = f"the jsonPath cannot be followed in what {reply.place} answered"
            raise PermanentBackendError(message, remedy="write a simpler one") from error
    return NoData() if body is None else Reading(body)


def _first(path: str, body: JSON) -> JSON:
    """The first value to which a path leads, or null."""
    if isinstance(body, str):  # the library would read the text once more
        return body if any(not one.segments for one in compiled(path)) else None
    return next((match.value for query in compiled(path) for match in query.finditer(body)), None)
