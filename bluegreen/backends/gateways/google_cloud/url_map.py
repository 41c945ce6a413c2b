"""Reads and edits a URL map's path matchers. A matcher's default route selects the backend service that gets traffic.

A URL map's `fingerprint` is a hash of its content, and Google rejects a write with an outdated one. To keep a
fingerprint from ever repeating, each write puts a random nonce into the active path matcher's description. The
description also stores the revision of each backend service:

    Shop, for everybody [bluegreen 1f0c9a52 shop-1=9d8f7c shop-2=64b7d9]
"""

from __future__ import annotations

import random
import re
import secrets
from collections.abc import Mapping, Sequence
from typing import Any, Final, TypeAlias

from attrs import frozen

from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError

Matcher: TypeAlias = Mapping[str, Any]
_STORED: Final = re.compile(r" ?\[bluegreen [0-9a-f]+((?: [a-z0-9-]+=[A-Za-z0-9_.-]+)*)\]")
_ABORTED: Final = {"abort": {"httpStatus": 503, "percentage": 100.0}}
"""A fault injection policy that makes the load balancer itself respond with HTTP 503."""


@frozen
class UrlMap:
    """A snapshot of a Google Cloud URL map, the resource that holds a load balancer's routing rules."""

    fingerprint: str
    matchers: Sequence[Matcher]
    name: str

    @staticmethod
    def read(resource: Mapping[str, Any]) -> UrlMap:
        """Build a `UrlMap` from an API response."""
        return UrlMap(resource["fingerprint"], resource.get("pathMatchers", ()), resource["name"])

    def matcher(self, name: str) -> Matcher:
        """Return the path matcher with this name. Raises `PermanentBackendError` if there is none."""
        if match := next((matcher for matcher in self.matchers if matcher["name"] == name), None):
            return match
        names = [matcher["name"] for matcher in self.matchers]
        remedy = f"add that path matcher and a host rule for it to the URL map, or use an existing one: {names}"
        raise PermanentBackendError(f"the URL map {self.name} has no path matcher {name}", remedy=remedy)

    def changed(self, *matchers: Matcher) -> dict[str, Any]:
        """Return a PATCH body that replaces the given path matchers.

        The body includes the unchanged path matchers too, because a PATCH replaces the whole list.
        """
        new = {matcher["name"]: matcher for matcher in matchers}
        return {
            "fingerprint": self.fingerprint,
            "pathMatchers": [new.get(matcher["name"], matcher) for matcher in self.matchers],
        }


def stored_revisions(matcher: Matcher) -> dict[str, RevisionId]:
    """Return the revision of each backend service, as stored in the path matcher's description."""
    match = _STORED.search(matcher.get("description", ""))
    pairs = (pair.split("=") for pair in match[1].split()) if match else ()
    return {name: RevisionId(revision) for name, revision in pairs}


def with_stored_revisions(matcher: Matcher, services: Mapping[str, RevisionId]) -> Matcher:
    """Return a copy of the path matcher whose description records the revision of each backend service.

    The description also gets a new random value. The URL map's fingerprint, a content hash that Google uses for
    optimistic locking, therefore never returns to an earlier value.
    """
    pairs = "".join(f" {name}={revision}" for name, revision in sorted(services.items()))
    user_text = _STORED.sub("", matcher.get("description", ""))
    return {**matcher, "description": f"{user_text} [bluegreen {secrets.token_hex(4)}{pairs}]".strip()}


def shown(matcher: Matcher, services: Mapping[str, RevisionId]) -> Shown:
    """Return the revision to which a URL map's path matcher sends requests by default.

    `services` maps each backend service to its revision. The result is `NOTHING` if the default route rejects all
    requests. If the route does not use exactly one of those services, the result is a `Foreign` object that describes
    where it routes instead.
    """
    action = matcher.get("defaultRouteAction", {})
    if action.get("faultInjectionPolicy", {}).get("abort", {}).get("percentage") == 100:
        return NOTHING
    live = [_name(url) for url, weight in _weights(matcher).items() if weight]
    if len(live) != 1:
        return Foreign(f"{len(live)} backend services of the path matcher {matcher['name']}")
    return services.get(live[0], Foreign(f"backend service {live[0]}"))


def with_all_services(matcher: Matcher, urls: Sequence[str]) -> Matcher:
    """Return the path matcher with the backend services `urls` added to its default route, at weight 0.

    Google health-checks only the services that a route names. Services already in the route keep their weight.
    """
    weights = _weights(matcher)
    known = {_name(url) for url in weights}
    missing = {url: 0 for url in urls if _name(url) not in known}
    return _routed(matcher, {**weights, **missing}) if weights else matcher


def pointed(matcher: Matcher, urls: Sequence[str], to: str | Nothing) -> Matcher:
    """Return a copy of the path matcher whose default route sends all requests to the backend service `to`.

    `urls` lists all of the router's backend services. If `to` is `NOTHING`, the route returns HTTP 503 instead.
    """
    if isinstance(to, Nothing):
        new = _routed(matcher, _weights(matcher) or dict.fromkeys(urls, 1))
        new["defaultRouteAction"]["faultInjectionPolicy"] = _ABORTED
        return new
    new = _routed(matcher, {url: random.randrange(1, 1001) if _name(url) == to else 0 for url in urls})
    if new["defaultRouteAction"].get("faultInjectionPolicy") == _ABORTED:
        del new["defaultRouteAction"]["faultInjectionPolicy"]
    return new


def _weights(matcher: Matcher) -> dict[str, int]:
    """Return the weight of each backend service in the path matcher's default route. Other settings are ignored."""
    if "defaultService" in matcher:
        return {matcher["defaultService"]: 1}
    listed = matcher.get("defaultRouteAction", {}).get("weightedBackendServices", ())
    return {entry["backendService"]: entry.get("weight", 0) for entry in listed}


def _routed(matcher: Matcher, weights: Mapping[str, int]) -> dict[str, Any]:
    """Return a copy of the path matcher whose default route has these backend service weights.

    Any default service or redirect is removed, because Google does not allow those together with weights.
    """
    kept = {key: value for key, value in matcher.items() if key not in ("defaultService", "defaultUrlRedirect")}
    listed = [{"backendService": url, "weight": weight} for url, weight in weights.items()]
    return {**kept, "defaultRouteAction": {**matcher.get("defaultRouteAction", {}), "weightedBackendServices": listed}}


def _name(url: str) -> str:
    return url.rpartition("/")[2]
