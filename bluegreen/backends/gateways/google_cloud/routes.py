"""The routes of a URL map: its default route, and each path matcher's default route, path rules and route rules."""

from __future__ import annotations

import random
import re
from collections.abc import Collection, Mapping
from typing import Any, Final

import re2  # type: ignore[import-untyped]
from attrs import frozen

type Fields = Mapping[str, Any]
_WEIGHT_MAX: Final = 1000
_ANY_PATHS: Final = ("/nosuchpath", "/q7/no-such.path_9")
"""Paths that no rule is written for. A regular expression that matches them all is assumed to match every path."""
_CONDITIONS: Final = ("fullPathMatch", "headerMatches", "queryParameterMatches", "metadataFilters")


@frozen
class UrlMapRoute:
    """One place in a URL map that selects a backend.

    `fields` is the object that contains the route: a rule or, for a default route, the path matcher or the URL map.
    `matcher` is the name of the path matcher, and is empty for the URL map's default route. `scopes` has the spellings
    of the path that contains the URL map, such as `projects/acme/global`.

    A backend service in the same scope is identified by its name. Any other backend is identified by its path.
    """

    fields: Fields
    matcher: str
    is_default: bool
    scopes: Collection[str]

    @property
    def place(self) -> str:
        """The route's name in messages. It contains no header or query values, which may be secrets."""
        owner = f"the path matcher {self.matcher}" if self.matcher else "the URL map"
        if self.is_default:
            return f"the default route of {owner}"
        if "paths" in self.fields:
            return f"the path rule {', '.join(self.fields['paths'])} of {owner}"
        return f"the route rule with priority {self.fields.get('priority', 0)} of {owner}"

    @property
    def backends(self) -> frozenset[str]:
        """The backends that answer this route's requests. A redirect has none."""
        return frozenset(self._backend(entry) for entry in self._entries if entry.get("weight"))

    @property
    def mirrors(self) -> frozenset[str]:
        """The backend service that gets a copy of this route's requests, if there is one."""
        policy = self._action.get("requestMirrorPolicy", {})
        return frozenset([self._backend(policy)] if "backendService" in policy else [])

    @property
    def abort(self) -> Fields:
        """The fault injection setting that makes the load balancer itself answer requests. It may be empty."""
        return dict(self._action.get("faultInjectionPolicy", {}).get("abort", {}))

    @property
    def matches_everything(self) -> bool:
        """True if this is a rule that leaves no request for the default route."""
        if self.is_default:
            return False
        if "paths" in self.fields:
            return "/*" in self.fields["paths"]
        return any(map(_is_unconditional, self.fields.get("matchRules") or [{}]))

    def with_services(self, urls: Mapping[str, str]) -> Fields:
        """Return the route's fields with the missing services of `urls`, a map from name to URL, added at weight 0."""
        listed = {self._backend(entry) for entry in self._entries}
        missing = [{"backendService": url, "weight": 0} for name, url in urls.items() if name not in listed]
        return self._with_entries([*self._entries, *missing]) if missing else self.fields

    def switched(self, sources: Collection[str], to: str, urls: Mapping[str, str]) -> Fields:
        """Return the route's fields with the traffic of the backends `sources` moved to the backend service `to`.

        `urls` maps the name of each of the router's services to its URL. Their entries get the settings, such as
        `headerAction`, of the entry that had the traffic. Other backends keep their share.
        """
        live = [entry for entry in self._entries if entry.get("weight")]
        moved = [entry for entry in live if self._backend(entry) in sources]
        others = [entry for entry in live if entry not in moved]
        if not moved:
            return self.fields
        if not self.is_default and "service" in self.fields:
            return {**self.fields, "service": urls[to]}
        settings = max(moved, key=lambda entry: entry["weight"])
        share = min(sum(entry["weight"] for entry in moved), _WEIGHT_MAX)
        weight = share if others else random.randint(1, _WEIGHT_MAX)
        idle = [{**settings, "backendService": url, "weight": 0} for name, url in urls.items() if name != to]
        return self._with_entries([{**settings, "backendService": urls[to], "weight": weight}, *idle, *others])

    def with_abort(self, abort: Fields) -> Fields:
        """Return the route's fields with this `abort` setting, or without one if it is empty."""
        policy = _replaced(self._action.get("faultInjectionPolicy", {}), "abort", abort)
        return _replaced(self.fields, self._action_key, _replaced(self._action, "faultInjectionPolicy", policy))

    @property
    def _service_key(self) -> str:
        return "defaultService" if self.is_default else "service"

    @property
    def _action_key(self) -> str:
        return "defaultRouteAction" if self.is_default else "routeAction"

    @property
    def _action(self) -> Fields:
        return dict(self.fields.get(self._action_key, {}))

    @property
    def _entries(self) -> list[Fields]:
        if self._service_key in self.fields:
            return [{"backendService": self.fields[self._service_key], "weight": 1}]
        return list(self._action.get("weightedBackendServices", ()))

    def _with_entries(self, entries: list[Fields]) -> Fields:
        kept = _replaced(self.fields, self._service_key, None)  # Google does not allow a service together with weights
        return {**kept, self._action_key: {**self._action, "weightedBackendServices": entries}}

    def _backend(self, entry: Fields) -> str:
        return backend_id(entry["backendService"], self.scopes)


def resource_path(url: str) -> str:
    """Return the `projects/...` path of a resource URL. Google returns full URLs, with any of its host names."""
    return url[max(url.find("projects/"), 0) :]


def backend_id(url: str, scopes: Collection[str]) -> str:
    """Return the name of a backend service that is in one of `scopes`, and the path of any other backend."""
    scope, _, name = resource_path(url).rpartition("/backendServices/")
    return name if scope in scopes else resource_path(url)


def is_bucket(backend: str) -> bool:
    """Return True if a result of `backend_id` identifies a backend bucket."""
    return "/backendBuckets/" in backend


def _replaced(fields: Fields, key: str, value: object) -> Fields:
    """Return a copy of `fields` with a new value for `key`, or without the key if the value is empty."""
    return {**fields, key: value} if value else {name: kept for name, kept in fields.items() if name != key}


def _is_unconditional(match: Fields) -> bool:
    if any(match.get(condition) for condition in _CONDITIONS):
        return False
    if "regexMatch" in match:
        options = re2.Options()
        options.log_errors = False
        try:
            return all(re2.fullmatch(match["regexMatch"], path, options) for path in _ANY_PATHS)
        except re2.error:
            return True
    if "pathTemplateMatch" in match:
        return re.fullmatch(r"/(\*\*|\{\w+=\*\*\})", match["pathTemplateMatch"]) is not None
    return match.get("prefixMatch", "") in ("", "/")
