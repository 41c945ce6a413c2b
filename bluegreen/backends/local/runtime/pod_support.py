"""Lists the pod template fields that the local backend supports, rejects, or ignores with a warning."""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches

from attrs import field, frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem

type FieldPath = tuple[str | int, ...]

USE_A_CLUSTER = "deploy to a cluster with --backend kubernetes"
"""The remedy for a valid manifest field that the local backend does not support."""
CLUSTER_ONLY = "this field applies only in a cluster, and the local backend ignores it"
"""The warning for a field that has no effect on the local backend."""
_ONE_PROCESS = "a local replica is a plain process, not a container, so this setting cannot be applied to it"

_POD_SUPPORTED = {"containers", "terminationGracePeriodSeconds", "restartPolicy", "securityContext"}
_POD_REFUSED = {
    "volumes": _ONE_PROCESS,
    "initContainers": "a local replica runs only one container; move the init containers' work to a beforePreview hook",
    "ephemeralContainers": "a local replica runs only one container",
    "hostAliases": _ONE_PROCESS,
    "hostname": _ONE_PROCESS,
    "subdomain": _ONE_PROCESS,
}
_POD_IGNORED = {
    *("activeDeadlineSeconds", "affinity", "automountServiceAccountToken", "dnsConfig", "dnsPolicy"),
    *("enableServiceLinks", "hostIPC", "hostNetwork", "hostPID", "hostUsers", "imagePullSecrets", "nodeName"),
    *("nodeSelector", "os", "overhead", "preemptionPolicy", "priority", "priorityClassName", "readinessGates"),
    *("resourceClaims", "resources", "runtimeClassName", "schedulerName", "schedulingGates"),
    *("serviceAccount", "serviceAccountName", "setHostnameAsFQDN", "shareProcessNamespace", "tolerations"),
    "topologySpreadConstraints",
}
_CONTAINER_SUPPORTED = {
    *("args", "command", "env", "image", "imagePullPolicy", "lifecycle", "name", "ports", "readinessProbe"),
    *("livenessProbe", "startupProbe", "terminationMessagePath", "terminationMessagePolicy", "workingDir"),
    *("envFrom", "securityContext"),
}
_CONTAINER_REFUSED = {
    "volumeMounts": _ONE_PROCESS,
    "volumeDevices": _ONE_PROCESS,
}
_CONTAINER_IGNORED = {
    *("resizePolicy", "resources", "restartPolicy"),
    *("stdin", "stdinOnce", "tty"),
}


@frozen
class FieldSupport:
    """Says how the local backend treats each field of a pod spec or container.

    `supported` fields work. `refused` fields are errors, and map to the reason. `ignored` fields only matter in a
    cluster, and give a warning.
    """

    supported: set[str]
    refused: Mapping[str, str] = field(factory=dict[str, str])
    ignored: set[str] = field(factory=set[str])


POD_FIELDS = FieldSupport(_POD_SUPPORTED, _POD_REFUSED, _POD_IGNORED)
CONTAINER_FIELDS = FieldSupport(_CONTAINER_SUPPORTED, _CONTAINER_REFUSED, _CONTAINER_IGNORED)


@frozen
class PodFindings:
    """The result of validating a template for the local backend: errors (`problems`) and `warnings`."""

    problems: list[Problem] = field(factory=list[Problem])
    warnings: list[Problem] = field(factory=list[Problem])

    def refuse(self, path: FieldPath, message: str, remedy: str = "") -> None:
        """Add an error for the field at `path`."""
        self.problems.append(Problem(path, message, remedy))

    def check_fields(self, value: Mapping[str, JSON], path: FieldPath, known: FieldSupport) -> None:
        """Add an error or a warning for each field in `value` that the local backend does not support.

        `known` lists the supported, rejected and ignored fields. A rejected or ignored field is not reported if it is
        empty.
        """
        for name in value:
            if name in known.supported or (value[name] in (None, [], {}) and name in {*known.refused, *known.ignored}):
                continue
            if name in known.refused:
                self.refuse((*path, name), f"not supported by the local backend: {known.refused[name]}", USE_A_CLUSTER)
            elif name in known.ignored:
                self.warnings.append(Problem((*path, name), CLUSTER_ONLY))
            else:
                similar = get_close_matches(name, {*known.supported, *known.refused, *known.ignored}, 1)
                self.refuse((*path, name), "unknown field", f"did you mean {similar[0]}?" if similar else USE_A_CLUSTER)
