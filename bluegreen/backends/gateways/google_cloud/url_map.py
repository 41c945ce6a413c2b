"""Reads and edits a URL map. A switch changes the routes of one path matcher that lead to the application.

A URL map's `fingerprint` is a hash of its content, and Google rejects a write with an outdated one. To keep a
fingerprint from ever repeating, each write puts a random nonce into the active path matcher's description. The
description also stores the revision of each backend service, in the order in which the revisions were added:

    Shop, for everybody [bluegreen 1f0c9a52 shop-1=9d8f7c shop-2=64b7d9]

The `headerAction` of the weighted entry that had the traffic replaces that of the router's other entries. A switch
between existing revisions is never refused. It keeps the share of another backend service in a split route, and
updates the `service` of tests that would make Google reject the write.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.gateways.google_cloud.options import GoogleCloudOptions
from bluegreen.backends.gateways.google_cloud.routes import Fields, UrlMapRoute, backend_id, is_bucket, resource_path
from bluegreen.core.snapshot import NOTHING, Foreign, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError

_STORED: Final = re.compile(r" ?\[bluegreen [0-9a-f]+((?: [a-z0-9-]+=[A-Za-z0-9_.-]+)*)\]")
_RULE_LISTS: Final = ("pathRules", "routeRules")


def closing_abort(route: UrlMapRoute) -> Fields:
    """Return the fault injection setting with which the router closes a preview route that has no revision.

    Users block single paths with HTTP 503 too. A rule therefore gets an unusual status, so that reopening the preview
    cannot remove such a block.
    """
    return {"httpStatus": 503 if route.is_default else 599, "percentage": 100.0}


@frozen
class UrlMap:
    """A snapshot of a Google Cloud URL map, the resource that holds a load balancer's routing rules.

    `resource` is the API's response. A `matcher` argument is the name of a path matcher.
    """

    resource: Fields
    options: GoogleCloudOptions

    @property
    def fingerprint(self) -> str:
        """The concurrency token of the URL map."""
        return str(self.resource["fingerprint"])

    @property
    def slots(self) -> list[str]:
        """The names of the router's path matchers that exist, the active one first."""
        return [name for name in (self.options.active, self.options.preview) if name in self._matchers]

    @property
    def revisions(self) -> dict[str, RevisionId]:
        """The revision of each backend service, oldest first."""
        match = _STORED.search(self._matcher(self.options.active).get("description", ""))
        pairs = (pair.split("=") for pair in match[1].split()) if match else ()
        return {name: RevisionId(revision) for name, revision in pairs}

    def default_route(self, matcher: str) -> UrlMapRoute:
        """Return a path matcher's default route. Raises `PermanentBackendError` if there is no such path matcher."""
        return UrlMapRoute(self._matcher(matcher), matcher, is_default=True, scopes=self._scopes)

    def routes(self, matcher: str) -> list[UrlMapRoute]:
        """Return a path matcher's default route, followed by its rules."""
        rules = [rule for key in _RULE_LISTS for rule in self._matcher(matcher).get(key, ())]
        return [self.default_route(matcher), *(self._rule(rule, matcher) for rule in rules)]

    def reachable_routes(self) -> list[UrlMapRoute]:
        """Return the routes of all path matchers that have a host rule, and the URL map's default if it can apply."""
        hosts = self._hosts
        routes = [route for matcher in self._matchers if matcher in hosts.values() for route in self.routes(matcher)]
        return (
            routes if "*" in hosts else [*routes, UrlMapRoute(self.resource, "", is_default=True, scopes=self._scopes)]
        )

    def previous_backends(self, matcher: str) -> frozenset[str]:
        """Return the backends that the first switch of a path matcher replaces. After that switch there are none."""
        backends = self.default_route(matcher).backends
        return frozenset() if self.is_taken_over(matcher) else backends

    def application(self, matcher: str) -> frozenset[str]:
        """Return the backends whose traffic a switch of the path matcher moves."""
        return self.previous_backends(matcher) | frozenset(self.options.services)

    def is_taken_over(self, matcher: str) -> bool:
        """Return True if a path matcher's default route sends requests to one of the router's backend services."""
        return not self.default_route(matcher).backends.isdisjoint(self.options.services)

    def is_closed(self, matcher: str) -> bool:
        """Return True if this is the preview's path matcher, and the router has made it reject all requests."""
        route = self.default_route(matcher)
        return matcher == self.options.preview and route.abort == closing_abort(route)

    def shown(self, matcher: str) -> Shown:
        """Return the revision that a path matcher's default route leads to, or a description of its destination."""
        if self.is_closed(matcher):
            return NOTHING
        backends = self.default_route(matcher).backends & self.application(matcher)
        if len(backends) != 1:
            return Foreign(f"{len(backends)} backend services of the path matcher {matcher}")
        (backend,) = backends
        return self.revisions.get(backend, Foreign(f"backend service {backend}"))

    def routed_revisions(self) -> set[RevisionId]:
        """Return the revisions that get requests from the default route of the active or preview path matcher."""
        routes = [self.default_route(matcher) for matcher in self.slots if not self.is_closed(matcher)]
        revisions = self.revisions
        return {revisions[name] for route in routes for name in route.backends if name in revisions}

    def tests_of(self, matcher: str) -> list[Fields]:
        """Return the URL map's tests that a switch of the path matcher would make fail."""
        return [
            test
            for test in self.resource.get("tests", ())
            if backend_id(test.get("service", ""), self._scopes) in self.application(matcher)
            and self._matcher_for(test.get("host", "")) == matcher
        ]

    def with_all_services(self) -> UrlMap:
        """Return the URL map with the router's backend services added to the active default route, at weight 0.

        Google health-checks only the services that a route names. A redirect or a bucket cannot have weights.
        """
        route = self.default_route(self.options.active)
        if not route.backends or any(map(is_bucket, route.backends)):
            return self
        return self._with_matcher(route.with_services(self._urls))

    def pointed(self, matcher: str, service: str) -> UrlMap:
        """Return the URL map with all of the application's routes in a path matcher switched to a backend service.

        Tests that expect the old service follow. Google would otherwise reject the write, even for a rollback.
        """
        sources = self.application(matcher)
        new = self._with_routes(matcher, lambda route: route.switched(sources, service, self._urls))
        if matcher == self.options.preview:
            new = new._with_routes(matcher, _reopened)
        if not (failing := self.tests_of(matcher)):
            return new
        url = self._urls[service]
        tests = [{**test, "service": url} if test in failing else test for test in self.resource["tests"]]
        return evolve(new, resource={**new.resource, "tests": tests})

    def closed(self, matcher: str) -> UrlMap:
        """Return the URL map in which the load balancer itself answers the application's routes in a path matcher."""
        sources = self.application(matcher)

        def close(route: UrlMapRoute) -> Fields:
            is_open = route.backends & sources and not route.abort
            return route.with_abort(closing_abort(route)) if is_open else route.fields

        return self._with_routes(matcher, close)

    def patch(self, before: UrlMap, revisions: Mapping[str, RevisionId]) -> Fields:
        """Return the PATCH body that changes `before` into this URL map, and stores the revision of each service.

        The body includes the unchanged path matchers too, because a PATCH replaces the whole list.
        """
        active = self._matcher(self.options.active)
        pairs = "".join(f" {name}={revision}" for name, revision in revisions.items())
        user_text = _STORED.sub("", active.get("description", ""))
        description = f"{user_text} [bluegreen {secrets.token_hex(4)}{pairs}]".strip()
        new = self._with_matcher({**active, "description": description}).resource
        changed = {key: value for key, value in new.items() if value != before.resource[key]}
        return {"fingerprint": before.fingerprint, **changed}

    @property
    def _scopes(self) -> Sequence[str]:
        # The options may name the project by its number, whereas Google's URLs contain its ID.
        own_path = resource_path(self.resource.get("selfLink", self.options.url_map))
        return self.options.scope, own_path.partition("/urlMaps/")[0]

    @property
    def _urls(self) -> dict[str, str]:
        return {name: f"{self.options.scope}/backendServices/{name}" for name in self.options.services}

    @property
    def _matchers(self) -> dict[str, Fields]:
        return {matcher["name"]: matcher for matcher in self.resource.get("pathMatchers", ())}

    @property
    def _hosts(self) -> dict[str, str]:
        rules = self.resource.get("hostRules", ())
        return {host.lower(): rule["pathMatcher"] for rule in rules for host in rule.get("hosts", ())}

    def _matcher_for(self, host: str) -> str:
        """Return the path matcher of a host. An exact host rule comes first, and then the longest wildcard."""
        hosts = self._hosts
        names = (host.lower(), host.lower().partition(":")[0])
        exact = [name for name in names if name in hosts]
        wildcards = [
            pattern for pattern in hosts if pattern[:1] == "*" and any(name.endswith(pattern[1:]) for name in names)
        ]
        return next((hosts[pattern] for pattern in (*exact, *sorted(wildcards, key=len, reverse=True))), "")

    def _matcher(self, name: str) -> Fields:
        if matcher := self._matchers.get(name):
            return matcher
        names = list(self._matchers)
        remedy = f"add that path matcher and a host rule for it to the URL map, or use an existing one: {names}"
        raise PermanentBackendError(f"the URL map {self.resource['name']} has no path matcher {name}", remedy=remedy)

    def _rule(self, fields: Fields, matcher: str) -> UrlMapRoute:
        return UrlMapRoute(fields, matcher, is_default=False, scopes=self._scopes)

    def _with_matcher(self, matcher: Fields) -> UrlMap:
        matchers = {**self._matchers, matcher["name"]: matcher}
        return evolve(self, resource={**self.resource, "pathMatchers": list(matchers.values())})

    def _with_routes(self, matcher: str, edit: Callable[[UrlMapRoute], Fields]) -> UrlMap:
        fields = dict(edit(self.default_route(matcher)))
        for key in fields.keys() & _RULE_LISTS:
            fields[key] = [edit(self._rule(rule, matcher)) for rule in fields[key]]
        return self._with_matcher(fields)


def _reopened(route: UrlMapRoute) -> Fields:
    return route.with_abort({}) if route.abort == closing_abort(route) else route.fields
