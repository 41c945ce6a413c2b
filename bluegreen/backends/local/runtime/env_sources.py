"""Parses a container's `env` and `envFrom`, and combines them with the values of Secrets and ConfigMaps."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from attrs import field, frozen

from bluegreen.backends.local.runtime.pod_support import USE_A_CLUSTER, FieldPath, FieldSupport, PodFindings
from bluegreen.core.spec import JSON

SECRET: Final = "Secret"
CONFIG_MAP: Final = "ConfigMap"
_KEY_REFERENCES: Final = {"secretKeyRef": SECRET, "configMapKeyRef": CONFIG_MAP}
_OBJECT_REFERENCES: Final = {"secretRef": SECRET, "configMapRef": CONFIG_MAP}
_METADATA_FIELD: Final = re.compile(r"metadata\.(labels|annotations)\['(.+)'\]")
_POD_FIELDS: Final = ("metadata.name", "metadata.namespace")

type Inputs = Mapping[str, Mapping[str, str]]
"""The keys and values that each reference was resolved to, by `ObjectReference.id`."""


@frozen
class ObjectReference:
    """A reference to one key of a Secret or ConfigMap, or to all of its keys if `key` is empty."""

    kind: str
    name: str
    key: str = ""
    optional: bool = False

    @property
    def id(self) -> str:
        """The name in messages and the key in stored copies, such as `Secret shop` or `Secret shop/password`."""
        return f"{self.kind} {self.name}" + (f"/{self.key}" if self.key else "")


@frozen
class Variable:
    """One entry of `env` or `envFrom`. For `envFrom`, `name` is the prefix.

    The value comes from `reference` or `pod_field` if one is set. Otherwise it is `text`, with `$(NAME)` unexpanded.
    """

    name: str
    text: str = field(default="", repr=False)
    reference: ObjectReference | None = None
    pod_field: str = ""


def references(variables: Sequence[Variable]) -> list[ObjectReference]:
    """Return the references to Secrets and ConfigMaps."""
    return [variable.reference for variable in variables if variable.reference]


def resolve(variables: Sequence[Variable], inputs: Inputs, pod_fields: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield each variable's name and value. Later ones take precedence. Only literal values can have `$(NAME)`."""
    for variable in variables:
        if reference := variable.reference:
            for key, value in inputs.get(reference.id, {}).items():
                yield variable.name + ("" if reference.key else key), _escaped(value)
        elif variable.pod_field:
            yield variable.name, _escaped(pod_fields.get(variable.pod_field, ""))
        else:
            yield variable.name, variable.text


def _escaped(value: str) -> str:
    return value.replace("$", "$$")


@frozen
class SourceReader:
    """Parses `valueFrom` and `envFrom`, and adds anything invalid to `findings`. `metadata` is the pod template's."""

    findings: PodFindings
    metadata: JSON

    def env_from(self, entry: Mapping[str, JSON], path: FieldPath) -> Variable:
        """Parse one entry of `envFrom`."""
        self.findings.check_fields(entry, path, FieldSupport({"prefix", *_OBJECT_REFERENCES}))
        prefix = entry.get("prefix") or ""
        if not isinstance(prefix, str) or "=" in prefix or "\0" in prefix:
            self.findings.refuse((*path, "prefix"), f"{prefix!r} cannot start the name of an environment variable")
        source = self._only_source(entry, path, tuple(_OBJECT_REFERENCES))
        if not source:
            return Variable("")
        return Variable(prefix, reference=self._reference(_OBJECT_REFERENCES[source], entry[source], (*path, source)))

    def value_from(self, name: str, value: JSON, path: FieldPath) -> Variable:
        """Parse the `valueFrom` of the variable `name`."""
        if not isinstance(value, Mapping):
            self.findings.refuse(path, "expected an object")
            return Variable(name)
        refused = dict.fromkeys(("resourceFieldRef", "fileKeyRef"), "use a literal value")
        self.findings.check_fields(value, path, FieldSupport({"fieldRef", *_KEY_REFERENCES}, refused))
        source = "" if refused.keys() & value.keys() else self._only_source(value, path, ("fieldRef", *_KEY_REFERENCES))
        if source == "fieldRef":
            return self._field(name, value[source].get("fieldPath"), (*path, source, "fieldPath"))
        if not source:
            return Variable(name)
        return Variable(name, reference=self._reference(_KEY_REFERENCES[source], value[source], (*path, source), "key"))

    def _only_source(self, value: Mapping[str, JSON], path: FieldPath, sources: Sequence[str]) -> str:
        present = [source for source in sources if value.get(source) is not None]
        if len(present) == 1 and isinstance(value[present[0]], Mapping):
            return present[0]
        self.findings.refuse(path, f"expected exactly one of {', '.join(sources)}, as an object")
        return ""

    def _reference(self, kind: str, value: Mapping[str, JSON], path: FieldPath, *more: str) -> ObjectReference:
        required = ("name", *more)
        self.findings.check_fields(value, path, FieldSupport({*required, "optional"}))
        for name in required:
            if not isinstance(value.get(name), str) or not value[name]:
                self.findings.refuse((*path, name), f"expected the {name} of the {kind}")
        key = str(value.get("key")) if more else ""
        return ObjectReference(kind, str(value.get("name")), key, value.get("optional") is True)

    def _field(self, name: str, field_path: JSON, path: FieldPath) -> Variable:
        if field_path in _POD_FIELDS:
            return Variable(name, pod_field=field_path)
        if match := _METADATA_FIELD.fullmatch(str(field_path)):
            entries = self.metadata.get(match[1]) if isinstance(self.metadata, Mapping) else None
            return Variable(name, _escaped(str(entries.get(match[2], ""))) if isinstance(entries, Mapping) else "")
        supported = "metadata.name, metadata.namespace, labels and annotations"
        self.findings.refuse(path, f"the local backend supports only {supported} in a fieldRef", USE_A_CLUSTER)
        return Variable(name)
