"""Describes one request to the API server: its HTTP form, and how error messages name it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.client.kinds import MANAGER, Kind

MERGE: Final = "application/merge-patch+json"
JSON_PATCH: Final = "application/json-patch+json"
APPLY: Final = "application/apply-patch+yaml"
_METHODS: Final = {"create": "POST", "patch": "PATCH", "apply": "PATCH", "update": "PUT", "delete": "DELETE"}


@frozen
class WireRequest:
    """An HTTP request. `body` is a JSON value, or None for no body."""

    method: str
    path: str
    query: Mapping[str, str] = field(factory=dict[str, str])
    headers: Mapping[str, str] = field(factory=dict[str, str])
    body: Any = field(default=None, repr=False)


@frozen
class ApiRequest:
    """A Kubernetes verb (get, list, watch, create, update, patch, delete) on a collection, object or subresource."""

    verb: str
    kind: Kind
    namespace: str
    name: str = ""
    part: str = ""
    query: Mapping[str, str] = field(factory=dict[str, str])
    body: Any = field(default=None, repr=False)

    @property
    def what(self) -> str:
        """The request's target, for messages: `Service default/shop`, or `pods of namespace default`."""
        part = f" ({self.part})" if self.part else ""
        if self.name:
            return f"{self.kind.name} {self.namespace}/{self.name}{part}"
        return f"{self.kind.plural} of {f'namespace {self.namespace}' if self.namespace else 'all namespaces'}"

    @property
    def permission(self) -> str:
        """The RBAC rule that allows this request, as JSON."""
        resource = f"{self.kind.plural}/{self.part}" if self.part else self.kind.plural
        verb = "patch" if self.verb == "apply" else self.verb
        rule = {"apiGroups": [self.kind.group], "resources": [resource], "verbs": [verb]}
        return json.dumps(rule)

    def as_http(self) -> WireRequest:
        """Return the HTTP request for this API request."""
        query = {key: value for key, value in self.query.items() if value}
        if self.verb in ("create", "patch", "apply", "update"):
            query["fieldManager"] = MANAGER
        if self.verb == "apply":
            query["force"] = "true"
        patch = JSON_PATCH if isinstance(self.body, list) else MERGE
        content = {"patch": patch, "apply": APPLY}.get(self.verb, "application/json")
        method = _METHODS.get(self.verb, "GET")
        path = self.kind.path(self.namespace, self.name, self.part)
        return WireRequest(method, path, query, {"Accept": "application/json", "Content-Type": content}, self.body)


class RequestInterceptor:
    """Observes each request of a connection, and may reject it. This base class allows everything."""

    def sends(self, ask: ApiRequest) -> None:
        """Called just before each request is sent. Raise a `BackendError` to reject the request."""

    def answered(self, ask: ApiRequest, status: int) -> None:
        """Called with the HTTP status of each response."""
