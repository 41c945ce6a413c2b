"""Finds the fields that name a Service in an Ingress, or in an object of Traefik, F5 NGINX or Emissary."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Kind, Object

_SERVICE: Final = re.compile(r"(?P<scheme>[a-z]+://)?(?P<name>[a-z0-9-]+)(?P<rest>(\.(?P<namespace>[a-z0-9-]+))?.*)")
"""Matches a Service reference. In Emissary, it may include a scheme, a namespace and a port."""
_PATHS: Final = {
    "TraefikService": re.compile(r"/spec/(\w+/(services|mirrors)/\d+|mirroring|failover/(service|fallback))/name"),
    "IngressRoute": re.compile(r"/spec/routes/\d+/services/\d+/name"),
    "VirtualServer": re.compile(r"/spec/upstreams/\d+/service"),
    "Mapping": re.compile(r"/spec/service"),
    "Ingress": re.compile(r"/spec/(defaultBackend|rules/\d+/http/paths/\d+/backend)/service/name"),
}
"""For each kind, matches the JSON pointers of the fields that can name a Service."""


@frozen
class ServiceField:
    """A field of a Kubernetes object that holds the name of a Service."""

    kind: Kind
    name: str
    path: str

    @property
    def where(self) -> tuple[str, str]:
        """The kind and name of the object."""
        return self.kind.name, self.name

    @property
    def keys(self) -> tuple[str | int, ...]:
        """The field's path, as the keys and indexes that lead to it."""
        return tuple(int(key) if key.isdecimal() else key for key in self.path.strip("/").split("/"))

    def text(self, resource: Object) -> str:
        """Return the field's value, or an empty string if the field does not hold a Service reference."""
        value = _at(resource, self.keys)
        return value if isinstance(value, str) and _SERVICE.fullmatch(value) else ""

    def service(self, resource: Object, namespace: str) -> str:
        """Return the name of the Service in the field, or an empty string if it names no Service in `namespace`."""
        if not (match := _SERVICE.fullmatch(self.text(resource))):
            return ""
        parent = _at(resource, self.keys[:-1])
        siblings = parent if isinstance(parent, Mapping) else {}
        is_local = (match["namespace"] or siblings.get("namespace") or namespace) == namespace
        return match["name"] if is_local and siblings.get("kind", "Service") == "Service" else ""


def service_fields(kind: Kind, resource: Object, namespace: str) -> dict[ServiceField, str]:
    """Return each field of the object that names a Service in `namespace`, with that Service's name."""
    paths = filter(_PATHS[kind.name].fullmatch, _pointers(resource.get("spec"), "/spec"))
    fields = (ServiceField(kind, resource["metadata"]["name"], path) for path in paths)
    return {field: name for field in fields if (name := field.service(resource, namespace))}


def renamed(reference: str, service: str) -> str:
    """Return a Service reference with another Service's name, but the same scheme, namespace and port."""
    return _SERVICE.sub(rf"\g<scheme>{service}\g<rest>", reference, count=1)


def _at(value: Any, keys: tuple[str | int, ...]) -> Any:
    try:
        for key in keys:
            value = value[key]
    except LookupError, TypeError:
        return None
    return value


def _pointers(value: Any, path: str) -> Iterator[str]:
    """Yield the JSON pointer of every scalar in `value`, which is at `path`."""
    if isinstance(value, Mapping | list | tuple):
        for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _pointers(item, f"{path}/{key}")
    else:
        yield path
