"""Check a pod template for common mistakes that the API server rejects even though the types are correct.

Each rule mirrors Kubernetes' own validation, and a test verifies this against a real API server. `RULES` maps each
object type to its check. Values of the wrong type were already reported, and are treated as absent here.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from itertools import islice, takewhile
from typing import Final

from bluegreen.core.units import UnitError, quantity
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.readers import dns_label, port_name, port_number

_PLACEHOLDER: Final = re.compile(r"\{\{\s*args\.")
_LABEL: Final = re.compile(r"(?:[A-Za-z0-9](?:[A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?)?")
_PREFIX: Final = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")
_RESOURCES: Final = dict.fromkeys(("cpu", "memory", "ephemeral-storage"))
_POD_FIELDS: Final = dict.fromkeys(
    f"{part}.{name}"
    for part, names in {
        "metadata": "name namespace uid labels annotations",
        "spec": "nodeName serviceAccountName",
        "status": "hostIP hostIPs podIP podIPs",
    }.items()
    for name in names.split()
)
_GRACE_S: Final = 30
"""The default terminationGracePeriodSeconds of a pod."""
_COMPARED_MAX: Final = 50
"""Maximum number of volume names to search for a "did you mean" suggestion."""
_MODE_MAX: Final = 0o777


def rows(at: Field, key: str) -> list[Field]:
    """Return the items of the list field `key` that are mappings."""
    return [item for item in at.child(key).children() if item.is_mapping]


def _until_full(items: Iterable[Field]) -> Iterator[Field]:
    """Yield `items`, but stop once the maximum number of errors has been reported, since no more would be shown."""
    return takewhile(lambda item: not item.problems.full, items)


def _text(at: Field, key: str) -> str:
    """Return the string field `key` of `at`, or "" if it is absent or contains a placeholder like `{{args.NAME}}`."""
    value = at.child(key).value
    return value if isinstance(value, str) and not _PLACEHOLDER.search(value) else ""


def _number(at: Field, key: str, otherwise: int = 0) -> int:
    value = at.child(key).value
    return value if type(value) is int else otherwise


def _pod_spec(at: Field) -> None:
    containers = [*rows(at, "containers"), *rows(at, "initContainers")]
    volumes = rows(at, "volumes")
    _check_unique(containers, "name", "two containers are named")
    _check_unique(volumes, "name", "two volumes are named")
    declared = {_text(volume, "name"): None for volume in volumes}
    candidates = dict(islice(declared.items(), _COMPARED_MAX))
    for container in containers:
        for mount in _until_full((*rows(container, "volumeMounts"), *rows(container, "volumeDevices"))):
            name = _text(mount, "name")
            if name and name not in declared:
                remedy = did_you_mean(name, candidates, "add a volume with this name to the pod's volumes")
                mount.child("name").error(f'volume "{name}" not found', remedy)
        _check_sleep(container, _number(at, "terminationGracePeriodSeconds", _GRACE_S))
    for container in rows(at, "initContainers"):
        if container.child("restartPolicy").value != "Always":
            for key in ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe"):
                if container.child(key).value is not None:
                    message = "may not be set for init containers without restartPolicy: Always"
                    container.child(key).error(
                        message, "remove this field, or add restartPolicy: Always to the container", key=True
                    )
    if at.child("ephemeralContainers").value:
        at.child("ephemeralContainers").error(
            "not allowed in a pod template: use kubectl debug to add an ephemeral container to a running pod", key=True
        )
    _check_labels(at.child("nodeSelector"))


def _check_sleep(container: Field, grace_s: int) -> None:
    child = container.descend(("lifecycle", "preStop", "sleep", "seconds"))
    if isinstance(child.value, int) and child.value > grace_s:
        message = f"must not exceed the termination grace period of {grace_s} s"
        child.error(message, "set the pod's terminationGracePeriodSeconds higher than the sleep")


def _check_unique(items: list[Field], key: str, message: str) -> None:
    """Report each item whose field `key` duplicates that of an earlier item."""
    seen: set[str] = set()
    for item in _until_full(items):
        value = _text(item, key)
        if value and value in seen:
            item.child(key).error(f'{message} "{value}"', f"change the {key} of one of them")
        seen.add(value)


def _container(at: Field) -> None:
    _check_dns_name(at)
    _check_unique(rows(at, "ports"), "name", "two ports are named")
    _check_unique(rows(at, "volumeMounts"), "mountPath", "two volumes are mounted at")
    for key in ("livenessProbe", "startupProbe"):
        if _number(at.child(key), "successThreshold", 1) not in (0, 1):
            at.child(key).child("successThreshold").error(
                "must be 1 for liveness and startup probes", "remove this field"
            )


def _check_dns_name(at: Field) -> None:
    """Report a container or volume name that is not a valid DNS label."""
    if _text(at, "name"):
        with suppress(Unreadable):
            dns_label(at.child("name"))


def _container_port(at: Field) -> None:
    for key in ("containerPort", "hostPort"):
        if type(at.child(key).value) is int and (_number(at, key) or key == "containerPort"):
            with suppress(Unreadable):
                port_number(at.child(key))
    if _text(at, "name"):
        with suppress(Unreadable):
            port_name(at.child("name"))


def _env_var(at: Field) -> None:
    if "=" in _text(at, "name"):
        at.child("name").error("a variable name must not contain =", "write name: NAME and value: TEXT")
    if at.child("valueFrom").value is not None and at.child("value").value:
        at.child("valueFrom").error(
            "may not be specified when value is not empty", "remove value or valueFrom", key=True
        )


def _field_ref(at: Field) -> None:
    """Report a downward API `fieldPath` that looks like a misspelling of a supported one.

    Other unknown paths are accepted, because newer Kubernetes versions may support them.
    """
    path = _text(at, "fieldPath")
    match = re.fullmatch(r"(metadata\.(?:labels|annotations))\.(.+)", path)
    remedy = f"write {match[1]}['{match[2]}']" if match else did_you_mean(path, _POD_FIELDS)
    if remedy and path not in _POD_FIELDS and "[" not in path:
        at.child("fieldPath").error("unsupported field path for the downward API", remedy)


def _volume_mount(at: Field) -> None:
    for key in ("subPath", "subPathExpr"):
        path = _text(at, key)
        if path.startswith("/") or ".." in path.split("/"):
            at.child(key).error("must be a relative path and must not contain ..")


def _file_modes(at: Field) -> None:
    for key in ("mode", "defaultMode"):
        if not 0 <= (mode := _number(at, key)) <= _MODE_MAX:
            remedy = f"write 0{mode}" if re.fullmatch("[0-7]{3}", str(mode)) else "use an octal mode such as 0644"
            at.child(key).error(f"invalid file mode {mode}: must be between 0 and 0777 (decimal {_MODE_MAX})", remedy)


def _toleration(at: Field) -> None:
    operator = at.child("operator")
    if operator.value == "Exists" and _text(at, "value"):
        at.child("value").error("must be empty when operator is Exists", "remove value, or write operator: Equal")
    if operator.value != "Exists" and not at.child("key").value:
        at.error(
            "operator must be Exists when key is empty",
            "set key, or write operator: Exists to tolerate all taints",
            key=True,
        )


def _security_context(at: Field) -> None:
    if at.child("privileged").value is True and at.child("allowPrivilegeEscalation").value is False:
        message = "cannot be false when privileged is true"
        at.child("allowPrivilegeEscalation").error(message, "remove allowPrivilegeEscalation or privileged")


def _resource_requirements(at: Field) -> None:
    limits = _amounts(at.child("limits"))
    for name, (child, amount) in {**limits, **_amounts(at.child("requests"))}.items():
        if at.problems.full:
            return
        extended = "/" in name
        if not extended and name not in _RESOURCES and not name.startswith("hugepages-"):
            child.error(
                "unknown container resource",
                did_you_mean(name, _RESOURCES, "common resources are cpu and memory"),
                key=True,
            )
        elif amount < 0:
            child.error("must be greater than or equal to 0")
        elif name in limits and amount > limits[name][1]:
            child.error(
                f"must be less than or equal to the limit of {limits[name][0].value}",
                "lower the request, or raise the limit",
            )
        elif extended and (name not in limits or amount != limits[name][1]):
            child.error(
                "an extended resource needs a limit equal to its request", f"write limits: {{{name}: ...}}", key=True
            )


def _amounts(at: Field) -> dict[str, tuple[Field, Decimal]]:
    amounts: dict[str, tuple[Field, Decimal]] = {}
    for child in at.children():
        with suppress(UnitError):
            amounts[str(child.path[-1])] = child, quantity(child.value)
    return amounts


def _object_meta(at: Field) -> None:
    _check_labels(at.child("labels"))
    for child in _until_full(at.child("annotations").children()):
        _check_key(child, str(child.path[-1]).lower())


def _check_labels(at: Field) -> None:
    for child in _until_full(at.children()):
        _check_key(child, str(child.path[-1]))
        value = child.value if isinstance(child.value, str) else ""
        if not _LABEL.fullmatch(value) and not _PLACEHOLDER.search(value):
            remedy = "use up to 63 letters, digits, -, _ and ., and start and end with a letter or digit"
            child.error("invalid label value", remedy)


def _check_key(at: Field, key: str) -> None:
    prefix, slash, name = key.rpartition("/")
    if not name or not _LABEL.fullmatch(name) or (slash and not _PREFIX.fullmatch(prefix)):
        at.error("invalid label or annotation key", "use a key such as team or example.com/team", key=True)


RULES: Final[Mapping[str, Callable[[Field], None]]] = {
    "ConfigMapVolumeSource": _file_modes,
    "Container": _container,
    "ContainerPort": _container_port,
    "DownwardAPIVolumeFile": _file_modes,
    "DownwardAPIVolumeSource": _file_modes,
    "EnvVar": _env_var,
    "KeyToPath": _file_modes,
    "ObjectFieldSelector": _field_ref,
    "ObjectMeta": _object_meta,
    "PodSpec": _pod_spec,
    "ProjectedVolumeSource": _file_modes,
    "ResourceRequirements": _resource_requirements,
    "SecretVolumeSource": _file_modes,
    "SecurityContext": _security_context,
    "Toleration": _toleration,
    "Volume": _check_dns_name,
    "VolumeMount": _volume_mount,
}
ONE_OF: Final = frozenset(("EnvFromSource", "EnvVarSource", "LifecycleHandler", "Probe"))
"""The types in which exactly one object-valued field must be set. A Volume may have at most one."""
REQUIRED: Final[Mapping[str, str]] = {
    **dict.fromkeys(("ConfigMapEnvSource", "ConfigMapKeySelector", "ConfigMapVolumeSource"), "name"),
    **dict.fromkeys(("SecretEnvSource", "SecretKeySelector"), "name"),
    "ExecAction": "command",
    "SecretVolumeSource": "secretName",
}
"""For each type, a field that is optional in the published schema but that the API server requires."""
