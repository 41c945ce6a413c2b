"""One request to the API server, as data: what it is sent as, and how an error names it."""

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
    """A request as it is sent. `body` is JSON, None where there is none."""

    method: str
    path: str
    query: Mapping[str, str] = field(factory=dict[str, str])
    headers: Mapping[str, str] = field(factory=dict[str, str])
    body: Any = field(default=None, repr=False)


@frozen
class ApiRequest:
    """A verb of Kubernetes (get, list, watch, create, update, patch, delete) on a kind, an object, or a part of one."""

    verb: str
    kind: Kind
    namespace: str
    name: str = ""
    part: str = ""
    query: Mapping[str, str] = field(factory=dict[str, str])
    body: Any = field(default=None, repr=False)

    @property
    def what(self) -> str:
        """What is asked for, for a person: `Service default/shop`, or `pods of namespace default`."""
        part = f" ({self.part})" if self.part else ""
        if self.name:
            return f"{self.kind.name} {self.namespace}/{self.name}{part}"
        return f"{self.kind.plural} of {f'namespace {self.namespace}' if self.namespace else 'all namespaces'}"

    @property
    def permission(self) -> str:
        """The rule that a Role needs for it."""
        resource = f"{self.kind.plural}/{self.part}" if self.part else self.kind.plural
        verb = "patch" if self.verb == "apply" else self.verb
        rule = {"apiGroups": [self.kind.group], "resources": [resource], "verbs": [verb]}
        return json.dumps(rule)

    def as_http(self) -> WireRequest:
        """What it is sent as."""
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
    """Hears of each request of a connection, and may refuse it. By itself it lets everything pass."""

    def sends(self, ask: ApiRequest) -> None:
        """Called just before each request is sent. Raises a `BackendError` to refuse it."""

    def answered(self, ask: ApiRequest, status: int) -> None:
        """Called with the status of each answer."""
