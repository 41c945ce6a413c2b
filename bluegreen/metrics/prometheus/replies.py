"""Checks the responses of Prometheus and compatible servers, for measurements and for a metric's history."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from typing import Any, Final

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.http import Reply, status_error

log = logging.getLogger(__package__)
_QUERY_WARNING: Final = re.compile(r"PromQL (?:warning|info)\b|[0-9]+ more (?:warning|info) annotations")
"""Matches warnings about the query itself. Any other warning means that a data source did not respond."""
NO_PARTIAL_RESPONSE: Final = {"partial_response": "false", "deny_partial_response": "1"}
"""Parameters that disable partial responses. Thanos and VictoriaMetrics otherwise omit data from unavailable stores."""
_QUERY_ECHO_END: Final = re.compile(r"step=[^()]{1,20}\): ")


def refuses_parameters(reply: Reply) -> bool:
    """Return True if the server rejected the request because it has URL parameters that the server does not know.

    Google's Managed Prometheus does this, and uses its own error format.
    """
    return reply.status == 400 and (
        '"errorType"' not in reply.text or any(name in reply.text for name in NO_PARTIAL_RESPONSE)
    )


def error_text(reply: Reply) -> str:
    """Return the body of a failed response, without the query and the times that VictoriaMetrics puts before the cause.

    They would fill the part of the body that an error message shows.
    """
    text = reply.text
    start = text.find("error when executing query=")
    end = _QUERY_ECHO_END.search(text, start) if start >= 0 else None
    return text[:start] + text[end.end() :] if end else text


def data_of(reply: Reply) -> Any:
    """Return the `data` of a response. Raises `BackendError` if the response is a failure or is partial."""
    document = reply.json() if reply.ok else None
    if not isinstance(document, dict) or document.get("status") != "success":
        raise status_error(reply.status, reply.place, error_text(reply), reply.headers)
    _check_complete(document, reply)
    return document.get("data")


def _check_complete(document: Mapping[str, Any], reply: Reply) -> None:
    """Raise `BackendError` if a Prometheus response is partial, for example because a Thanos store was down.

    Partial data is not evaluated, because the missing part could be what shows that the revision is unhealthy.
    """
    if document.get("isPartial"):
        raise BackendError(f"{reply.place} returned a partial response, because some of its data stores are down")
    warnings = document.get("warnings") or []
    warnings = [str(warning) for warning in (warnings if isinstance(warnings, list) else [warnings])]
    for warning in warnings:
        if not _QUERY_WARNING.match(warning):
            raise BackendError(f"{reply.place} returned a partial response: {reply.excerpt(warning)}")
    if warnings:  # their text is not logged, because it may quote a secret from the query
        log.warning(
            "%s returned query warnings (%d): to read them, run the query on that server", reply.place, len(warnings)
        )


def check_not_histogram(series: Mapping[str, Any]) -> None:
    """Raise `PermanentBackendError` if a series of a vector or a matrix has native histograms."""
    if "histogram" in series or "histograms" in series:
        raise PermanentBackendError(
            "the query returns native histograms, which conditions cannot evaluate",
            remedy="make the query return a number, for example with histogram_quantile(0.99, ...)",
        )
