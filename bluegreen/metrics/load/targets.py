"""Encodes a load test's HTTP requests in advance for each server address, so that sending one costs little CPU time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from yarl import URL

from bluegreen.metrics.load.generator import LoadSchedule
from bluegreen.metrics.load.http1 import TargetedRequest
from bluegreen.metrics.load.plan import LoadPlan, RequestKind

_WITH_BODY: Final = ("PATCH", "POST", "PUT")


def schedule(plan: LoadPlan, bases: Sequence[str]) -> LoadSchedule:
    """Convert a load test's settings (`plan`) into the schedule that the load generator runs.

    The requests are encoded in advance for each base URL in `bases`, and go to those URLs in round-robin order.
    """
    return LoadSchedule(
        rate=plan.rate,
        requests=plan.requests,
        duration_s=plan.duration_s,
        connections=plan.connections,
        timeout_s=plan.timeout_s,
        seed=plan.seed,
        weights=[kind.weight for kind in plan.kinds],
        targets=[[_targeted(kind, base) for base in bases] for kind in plan.kinds],
    )


def _targeted(kind: RequestKind, base: str) -> TargetedRequest:
    url = URL(f"{base.rstrip('/')}{kind.path}")
    headers = {"host": url.authority.rpartition("@")[2], "user-agent": "bluegreen-load", "accept": "*/*"}
    headers |= {name.lower(): value for name, value in kind.headers.items()}
    if kind.body is not None or kind.method in _WITH_BODY:
        headers["content-length"] = str(len(kind.body or b""))
    lines = [f"{kind.method} {url.raw_path_qs} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
    request = "".join(f"{line}\r\n" for line in (*lines, "")).encode() + (kind.body or b"")
    secure = url.scheme == "https"
    port = url.port or (443 if secure else 80)
    return TargetedRequest(url.host or "", port, secure, request, kind.method == "HEAD", kind.expect)
