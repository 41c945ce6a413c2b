"""A path matcher of a URL map as a slot: where it leads by default, and which backend service has which revision.

A URL map's `fingerprint` is a hash of what is in it, and a write with an old one is refused. So that none comes again,
each write puts a new word into the description of the active path matcher, beside what is remembered there:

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
_REMEMBERED: Final = re.compile(r" ?\[bluegreen [0-9a-f]+((?: [a-z0-9-]+=[A-Za-z0-9_.-]+)*)\]")
_ABORTED: Final = {"abort": {"httpStatus": 503, "percentage": 100.0}}
"""What makes the load balancer answer by itself."""


@frozen
class UrlMap:
    """The URL map at one look."""

    fingerprint: str
    matchers: Sequence[Matcher]
    name: str

    @staticmethod
    def read(found: Mapping[str, Any]) -> UrlMap:
        """An answer of Google's."""
        return UrlMap(found["fingerprint"], found.get("pathMatchers", ()), found["name"])

    def matcher(self, name: str) -> Matcher:
        """The path matcher of this name."""
        if found := next((one for one in self.matchers if one["name"] == name), None):
            return found
        remedy = f"make one, with a host rule that leads to it, or name one of {[one['name'] for one in self.matchers]}"
        raise PermanentBackendError(f"the URL map {self.name} has no path matcher {name}", remedy=remedy)

    def changed(self, *matchers: Matcher) -> dict[str, Any]:
        """What to send so that these path matchers are as given, and nothing else changes: a list is replaced whole."""
        new = {one["name"]: one for one in matchers}
        return {"fingerprint": self.fingerprint, "pathMatchers": [new.get(one["name"], one) for one in self.matchers]}


def remembered(matcher: Matcher) -> dict[str, RevisionId]:
    """Which revision each backend service has."""
    found = _REMEMBERED.search(matcher.get("description", ""))
    pairs = (one.split("=") for one in found[1].split()) if found else ()
    return {name: RevisionId(revision) for name, revision in pairs}


def remembering(matcher: Matcher, services: Mapping[str, RevisionId]) -> Matcher:
    """The same with this in its description, and with a word that was never there."""
    pairs = "".join(f" {name}={revision}" for name, revision in sorted(services.items()))
    own = _REMEMBERED.sub("", matcher.get("description", ""))
    return {**matcher, "description": f"{own} [bluegreen {secrets.token_hex(4)}{pairs}]".strip()}


def shown(matcher: Matcher, services: Mapping[str, RevisionId]) -> Shown:
    """The revision to which all requests are led that no rule of the path matcher takes."""
    action = matcher.get("defaultRouteAction", {})
    if action.get("faultInjectionPolicy", {}).get("abort", {}).get("percentage") == 100:
        return NOTHING
    live = [_name(url) for url, weight in _weights(matcher).items() if weight]
    if len(live) != 1:
        return Foreign(f"{len(live)} backend services of the path matcher {matcher['name']}")
    return services.get(live[0], Foreign(f"backend service {live[0]}"))


def warmed(matcher: Matcher, urls: Sequence[str]) -> Matcher:
    """Leads where it did, and names all these services: Google checks the health only of those that are named."""
    weights = _weights(matcher)
    known = {_name(url) for url in weights}
    missing = {url: 0 for url in urls if _name(url) not in known}
    return _routed(matcher, {**weights, **missing}) if weights else matcher


def pointed(matcher: Matcher, urls: Sequence[str], to: str | Nothing) -> Matcher:
    """Leads to one of these services alone, or to nobody."""
    if isinstance(to, Nothing):
        new = _routed(matcher, _weights(matcher) or dict.fromkeys(urls, 1))
        new["defaultRouteAction"]["faultInjectionPolicy"] = _ABORTED
        return new
    new = _routed(matcher, {url: random.randrange(1, 1001) if _name(url) == to else 0 for url in urls})
    if new["defaultRouteAction"].get("faultInjectionPolicy") == _ABORTED:
        del new["defaultRouteAction"]["faultInjectionPolicy"]
    return new


def _weights(matcher: Matcher) -> dict[str, int]:
    """The services that a path matcher names, with their weights; whatever it does else is not ours."""
    if "defaultService" in matcher:
        return {matcher["defaultService"]: 1}
    listed = matcher.get("defaultRouteAction", {}).get("weightedBackendServices", ())
    return {one["backendService"]: one.get("weight", 0) for one in listed}


def _routed(matcher: Matcher, weights: Mapping[str, int]) -> dict[str, Any]:
    """Google takes one of a default service, a redirect and weights."""
    kept = {key: one for key, one in matcher.items() if key not in ("defaultService", "defaultUrlRedirect")}
    listed = [{"backendService": url, "weight": weight} for url, weight in weights.items()]
    return {**kept, "defaultRouteAction": {**matcher.get("defaultRouteAction", {}), "weightedBackendServices": listed}}


def _name(url: str) -> str:
    return url.rpartition("/")[2]
