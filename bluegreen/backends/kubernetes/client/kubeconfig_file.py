"""Parses one kubeconfig file, and checks the types of its fields as kubectl does.

A wrong type must be an error: the string `"false"` for `insecure-skip-tls-verify` would otherwise count as true.
Kubeconfig files contain secrets, so errors name the field and never show its value.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import yaml

from bluegreen.errors import PermanentBackendError

_TAG: Final = "tag:yaml.org,2002:"
_TYPE_NAMES: Final[Mapping[type, str]] = {
    str: "a string",
    bytes: "base64 text",
    bool: "true or false, without quotes",
    list: "a list",
    dict: "a mapping",
}
_EXTENSIONS: Final = {"extensions": [{"name": str}]}
_CLUSTER: Final = {
    **dict.fromkeys(("server", "tls-server-name", "certificate-authority", "proxy-url"), str),
    **dict.fromkeys(("insecure-skip-tls-verify", "disable-compression"), bool),
    "certificate-authority-data": bytes,
    **_EXTENSIONS,
}
_EXEC: Final = {
    **dict.fromkeys(("command", "apiVersion", "installHint", "interactiveMode"), str),
    "args": [str],
    "env": [{"name": str, "value": str}],
    "provideClusterInfo": bool,
}
_USER: Final = {
    **dict.fromkeys(("client-certificate", "client-key", "token", "tokenFile", "username", "password"), str),
    **dict.fromkeys(("client-certificate-data", "client-key-data"), bytes),
    "as": str,
    "as-uid": str,
    "as-groups": [str],
    "as-user-extra": {"*": [str]},
    "auth-provider": {"name": str, "config": {"*": str}},
    "exec": _EXEC,
    **_EXTENSIONS,
}
_FILE: Final = {
    **dict.fromkeys(("apiVersion", "kind", "current-context"), str),
    "clusters": [{"name": str, "cluster": _CLUSTER}],
    "users": [{"name": str, "user": _USER}],
    "contexts": [{"name": str, "context": {"cluster": str, "user": str, "namespace": str, **_EXTENSIONS}}],
    "preferences": {"colors": bool, **_EXTENSIONS},
    **_EXTENSIONS,
}
"""The shape of a file: a type, a list of one shape, or a shape for each key. The key `*` stands for all keys."""
SECTIONS: Final = ("clusters", "users", "contexts")


class _KubectlLoader(yaml.SafeLoader):
    """Gives unquoted values the types that they have in kubectl's YAML parser."""

    bool_values = {**yaml.SafeLoader.bool_values, "y": True, "n": False}  # noqa: RUF012  PyYAML's own attribute

    def resolve(self, kind: type, value: Any, implicit: Any) -> str:
        tag: str = super().resolve(kind, value, implicit)
        if kind is not yaml.ScalarNode or not implicit[0]:
            return tag
        if value in ("y", "Y", "n", "N"):
            return f"{_TAG}bool"
        if tag in (f"{_TAG}timestamp", f"{_TAG}value") or ":" in value:  # PyYAML reads 12:30 as a number
            return f"{_TAG}str"
        return tag


def parse_document(content: bytes) -> Any:
    """Return JSON, or the first YAML document, in UTF-8 or UTF-16. Raises `ValueError`, without any of the content."""
    with suppress(ValueError, RecursionError):
        return json.loads(content)  # PyYAML rejects JSON that is indented with tabs
    try:
        return next(yaml.load_all(content, _KubectlLoader), None)
    except (yaml.YAMLError, ValueError, LookupError, RecursionError) as error:
        mark = getattr(error, "problem_mark", None)
        raise ValueError("the YAML is malformed" + (f" in line {mark.line + 1}" if mark else "")) from None


def read_kubeconfig(file: Path) -> Mapping[str, Any]:
    """Return the content of a kubeconfig file, without null fields. Raises `PermanentBackendError` if it is invalid."""
    try:
        tree: Mapping[str, Any] = checked(parse_document(file.read_bytes()), _FILE)
        if tree.get("apiVersion", "") not in ("", "v1") or tree.get("kind", "") not in ("", "Config"):
            raise ValueError("apiVersion must be v1, and kind must be Config")
        for section in SECTIONS:
            names = [entry.get("name", "") for entry in tree.get(section, ())]
            if repeated := [name for name in set(names) if names.count(name) > 1]:
                raise ValueError(f"two {section} are named {min(repeated)!r}")
    except OSError as error:
        remedy = "check the file's path and permissions"
        raise PermanentBackendError(f"kubeconfig {file} cannot be read: {error.strerror}", remedy=remedy) from None
    except ValueError as error:
        raise PermanentBackendError(f"{file} is not a valid kubeconfig: {error}", remedy="correct the file") from None
    return tree


def checked(value: Any, shape: Any, place: str = "") -> Any:
    """Return `value` without its null fields. Raises `ValueError` if it does not have this shape.

    Unknown fields are kept. A null that is not a field becomes the empty value of its type.
    """
    wanted = shape if isinstance(shape, type) else type(shape)
    if value is None:
        return wanted()
    if not (_is_base64(value) if wanted is bytes else isinstance(value, wanted)):
        raise ValueError(f"{place or 'the content'} must be {_TYPE_NAMES[wanted]}")
    if wanted is list:
        return [checked(item, shape[0], f"{place}[{index}]") for index, item in enumerate(value)]
    if wanted is not dict:
        return value
    fields = {str(key): item for key, item in value.items() if item is not None}
    for key, item in fields.items():
        if inner := shape.get(key) or shape.get("*"):
            fields[key] = checked(item, inner, f"{place}.{key}".lstrip("."))
    return fields


def _is_base64(value: object) -> bool:
    with suppress(ValueError):
        return isinstance(value, str) and b64decode(re.sub(r"[\r\n]", "", value), validate=True) is not None
    return False
