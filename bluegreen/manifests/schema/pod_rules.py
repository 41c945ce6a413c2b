"""What an API server refuses in a pod template although its types are right, as far as people get it wrong.

Each rule is one of Kubernetes' own validation, and a test asks a real API server whether it is. `RULES` has them by the
type of the object that they look at. What has the wrong type was reported before: here it counts as absent.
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

_FILLED_IN_LATER: Final = re.compile(r"\{\{\s*args\.")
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
"""A pod has so long to end unless it says otherwise."""
_COMPARED_MAX: Final = 50
"""A name that is not there is compared with so many that are."""
_MODE_MAX: Final = 0o777


def rows(at: Field, key: str) -> list[Field]:
    """The objects in a list of this object."""
    return [one for one in at.child(key).children() if one.is_mapping]


def _until_full(found: Iterable[Field]) -> Iterator[Field]:
    """The fields, as long as errors are still kept: to place one takes time."""
    return takewhile(lambda one: not one.problems.full, found)


def _text(at: Field, key: str) -> str:
    """A text of this object; empty when it has none, or one that is not known yet."""
    value = at.child(key).value
    return value if isinstance(value, str) and not _FILLED_IN_LATER.search(value) else ""


def _number(at: Field, key: str, otherwise: int = 0) -> int:
    value = at.child(key).value
    return value if type(value) is int else otherwise


def _pod_spec(at: Field) -> None:
    containers = [*rows(at, "containers"), *rows(at, "initContainers")]
    volumes = rows(at, "volumes")
    _different(containers, "name", "two containers are named")
    _different(volumes, "name", "two volumes are named")
    declared = {_text(one, "name"): None for one in volumes}
    some = dict(islice(declared.items(), _COMPARED_MAX))
    for container in containers:
        for mount in _until_full((*rows(container, "volumeMounts"), *rows(container, "volumeDevices"))):
            name = _text(mount, "name")
            if name and name not in declared:
                remedy = did_you_mean(name, some, "declare it in the pod's volumes")
                mount.child("name").error(f'no volume is named "{name}"', remedy)
        _check_sleep(container, _number(at, "terminationGracePeriodSeconds", _GRACE_S))
    for container in rows(at, "initContainers"):
        if container.child("restartPolicy").value != "Always":
            for key in ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe"):
                if container.child(key).value is not None:
                    message = "an init container that ends has none"
                    container.child(key).error(message, "remove it, or write restartPolicy: Always beside it", key=True)
    if at.child("ephemeralContainers").value:
        at.child("ephemeralContainers").error("a template has none: kubectl debug adds them to a pod", key=True)
    _check_labels(at.child("nodeSelector"))


def _check_sleep(container: Field, grace_s: int) -> None:
    here = container.descend(("lifecycle", "preStop", "sleep", "seconds"))
    if isinstance(here.value, int) and here.value > grace_s:
        message = f"the pod is killed after {grace_s} s: it cannot sleep longer"
        here.error(message, "make the pod's terminationGracePeriodSeconds longer than this")


def _different(found: list[Field], key: str, message: str) -> None:
    """Reports what is there twice."""
    seen: set[str] = set()
    for one in _until_full(found):
        value = _text(one, key)
        if value and value in seen:
            one.child(key).error(f'{message} "{value}"', "name each of them differently")
        seen.add(value)


def _container(at: Field) -> None:
    _named(at)
    _different(rows(at, "ports"), "name", "two ports are named")
    _different(rows(at, "volumeMounts"), "mountPath", "two volumes are mounted at")
    for key in ("livenessProbe", "startupProbe"):
        if _number(at.child(key), "successThreshold", 1) not in (0, 1):
            at.child(key).child("successThreshold").error("only 1 is possible here", "remove it")


def _named(at: Field) -> None:
    """Reports the name of a container or a volume that is none."""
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
        at.child("name").error("the name of a variable has no =", "write name: NAME and value: TEXT")
    if at.child("valueFrom").value is not None and at.child("value").value:
        at.child("valueFrom").error(
            "a variable has a value or a source, and this has both", "keep one of them", key=True
        )


def _field_ref(at: Field) -> None:
    """Only what is nearly a known field: a later version has others."""
    path = _text(at, "fieldPath")
    one = re.fullmatch(r"(metadata\.(?:labels|annotations))\.(.+)", path)
    remedy = f"write {one[1]}['{one[2]}']" if one else did_you_mean(path, _POD_FIELDS)
    if remedy and path not in _POD_FIELDS and "[" not in path:
        at.child("fieldPath").error("no field of a pod that a container can have", remedy)


def _volume_mount(at: Field) -> None:
    for key in ("subPath", "subPathExpr"):
        path = _text(at, key)
        if path.startswith("/") or ".." in path.split("/"):
            at.child(key).error("a path within the volume is needed, without .. or a / in front")


def _file_modes(at: Field) -> None:
    for key in ("mode", "defaultMode"):
        if not 0 <= (mode := _number(at, key)) <= _MODE_MAX:
            remedy = f"write 0{mode}" if re.fullmatch("[0-7]{3}", str(mode)) else "write it like 0644"
            at.child(key).error(f"{mode} is no file mode: the largest is 0777, which is {_MODE_MAX}", remedy)


def _toleration(at: Field) -> None:
    operator = at.child("operator")
    if operator.value == "Exists" and _text(at, "value"):
        at.child("value").error("Exists looks at no value", "remove it, or write operator: Equal")
    if operator.value != "Exists" and not at.child("key").value:
        at.error("a toleration without a key is for all taints", "write operator: Exists", key=True)


def _security_context(at: Field) -> None:
    if at.child("privileged").value is True and at.child("allowPrivilegeEscalation").value is False:
        message = "a privileged container can always gain privileges"
        at.child("allowPrivilegeEscalation").error(message, "remove it, or privileged")


def _resource_requirements(at: Field) -> None:
    limits = _amounts(at.child("limits"))
    for name, (here, asked) in {**limits, **_amounts(at.child("requests"))}.items():
        if at.problems.full:
            return
        extended = "/" in name
        if not extended and name not in _RESOURCES and not name.startswith("hugepages-"):
            here.error(
                "no resource of a container", did_you_mean(name, _RESOURCES, "there are cpu and memory"), key=True
            )
        elif asked < 0:
            here.error("less than nothing")
        elif name in limits and asked > limits[name][1]:
            here.error(f"more than the limit, {limits[name][0].value}", "request at most as much as the limit")
        elif extended and (name not in limits or asked != limits[name][1]):
            here.error("Kubernetes wants a limit of the same amount", f"write it in limits: {{{name}: ...}}", key=True)


def _amounts(at: Field) -> dict[str, tuple[Field, Decimal]]:
    found: dict[str, tuple[Field, Decimal]] = {}
    for here in at.children():
        with suppress(UnitError):
            found[str(here.path[-1])] = here, quantity(here.value)
    return found


def _object_meta(at: Field) -> None:
    _check_labels(at.child("labels"))
    for here in _until_full(at.child("annotations").children()):
        _check_key(here, str(here.path[-1]).lower())


def _check_labels(at: Field) -> None:
    for here in _until_full(at.children()):
        _check_key(here, str(here.path[-1]))
        value = here.value if isinstance(here.value, str) else ""
        if not _LABEL.fullmatch(value) and not _FILLED_IN_LATER.search(value):
            remedy = "use up to 63 letters, digits, - _ and ., with a letter or digit at both ends"
            here.error("no value that a label can have", remedy)


def _check_key(at: Field, key: str) -> None:
    prefix, slash, name = key.rpartition("/")
    if not name or not _LABEL.fullmatch(name) or (slash and not _PREFIX.fullmatch(prefix)):
        at.error("no name that a label or an annotation can have", "write it like team or example.com/team", key=True)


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
    "Volume": _named,
    "VolumeMount": _volume_mount,
}
ONE_OF: Final = frozenset(("EnvFromSource", "EnvVarSource", "LifecycleHandler", "Probe"))
"""Objects with exactly one of those fields that hold objects themselves. A volume has one at most."""
REQUIRED: Final[Mapping[str, str]] = {
    **dict.fromkeys(("ConfigMapEnvSource", "ConfigMapKeySelector", "ConfigMapVolumeSource"), "name"),
    **dict.fromkeys(("SecretEnvSource", "SecretKeySelector"), "name"),
    "ExecAction": "command",
    "SecretVolumeSource": "secretName",
}
"""What the published types call optional, and an API server refuses to do without."""
