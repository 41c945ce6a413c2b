"""Generates the Helm chart. Its templates are the output of `bluegreen install`, with placeholders for the values.

Write it with `python -m tests.controller.install.helm_chart deploy/chart`.
"""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Iterator, Mapping
from importlib.metadata import version
from pathlib import Path
from typing import Final

import yaml

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rbac_manifest import to_yaml
from bluegreen.controller.install import (
    ARGO_SERVICE,
    LOOPBACK,
    SELF_SERVICE,
    approval_objects,
    bluegreen_crds,
    calendar_readers,
    controller,
    service_monitor,
)
from bluegreen.controller.install.rbac import (
    APPROVALS,
    CALENDAR_READERS,
    CONTROLLER,
    FEATURES,
    NAME,
    USUAL,
    feature_rules,
    user_roles,
)

_VALUES: Final = """\
# The image that is built from deploy/Containerfile.
image: bluegreen:{release}
# The Secrets for pulling a private image, such as [{{name: registry}}].
imagePullSecrets: []
# The container's environment variables, each with `name`, and `value` or `valueFrom`.
env: []
# The container's requests and limits. Empty means the requests that `bluegreen install` prints, and no limits.
resources: {{}}
# The nodes that the pods may run on, as in a pod spec.
nodeSelector: {{}}
tolerations: []
affinity: {{}}
serviceAccount:
  # Annotations of the controller's ServiceAccount, for example to give it a cloud role.
  annotations: {{}}
# The instance ID, if there are several controllers. The controller only manages rollouts with this ID in the label
# argo-rollouts.argoproj.io/controller-instance-id
instanceId: ""
# The name of the leader election Lease. Empty means bluegreen-controller. While a change is rolled out, the old and the
# new pods both lead, so scale the controller to 0 first.
leaseName: ""
# The duration of that Lease, in seconds. Empty means the controller's default.
leaseDuration: ""
# The IP address for metrics and health checks. Empty means all addresses. A loopback address disables the pods' probes.
metricsAddress: ""
# The namespace of Argo's notification ConfigMap and Secret. Empty means the release's, or else argo-rollouts.
notificationNamespace: ""
# Also use the notification ConfigMap and Secret in each Rollout's namespace.
selfServiceNotifications: false
# Create the ClusterRoles rollout-viewer, rollout-promoter and rollout-editor. Disable if another release owns them.
roles: true
# Create a ServiceMonitor. This requires the Prometheus Operator.
serviceMonitor: false
# Optional features. Each one grants additional RBAC permissions. `approvals` also installs a CRD, two
# admission policies and the ClusterRole rollout-approver, unless they exist already.
features:
{features}
"""
_SINCE_1_29: Final = '.Capabilities.APIVersions.Has "flowcontrol.apiserver.k8s.io/v1"'
_KEPT: Final = {"helm.sh/resource-policy": "keep"}
"""The annotation for objects that `helm uninstall` keeps. Users and pipelines are bound to these roles."""

_IS_ON: Final = 'dig "{}" {} (.Values.features | default dict)'
"""Tests whether a feature is enabled, also after `helm upgrade --reuse-values` from a chart without features."""
_ARGUMENTS: Final = r"( +)args: (\[[^]]*\])\n"
_PROBES: Final = r"(?s) +startupProbe:.*?\n(?= +resources:)"
_RESOURCES: Final = r"( +)resources:\n(?:\1 .*\n)+"
_POD_FIELDS: Final = ("imagePullSecrets", "nodeSelector", "tolerations", "affinity")
_IS_REACHABLE: Final = f'not (regexMatch "{LOOPBACK}" (.Values.metricsAddress | default ""))'
_UNLESS_FOREIGN: Final = """\
{{- $found := lookup OBJECT }}
{{- if or (not $found) (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) }}
"""
"""Skips an object that belongs to Argo Rollouts or to another installation, because Helm would fail."""


def chart() -> Mapping[str, str]:
    """Return the chart's files, by their path in the chart.

    The chart only has bluegreen's CRDs. Argo's may already exist, and Helm 4 would claim their fields or fail.
    `bluegreen install --argo-kinds` creates the missing ones. Each CRD has its own file, because Helm 3 skips the rest
    of a file if its first CRD exists.
    """
    release = version("bluegreen")
    metadata = {
        "apiVersion": "v2",
        "name": "bluegreen",
        "description": "Blue-green releases of the Rollout objects in a cluster",
        "version": release,
        "appVersion": release,
    }
    namespace = "{{ .Release.Namespace }}"
    program = controller(
        "{{ .Values.image }}",
        namespace,
        instance="{{ .Values.instanceId }}",
        features=(),
        lease_name="{{ .Values.leaseName }}",
        lease_duration="{{ .Values.leaseDuration }}",
        metrics_address="{{ .Values.metricsAddress }}",
        notification_namespace="{{ .Values.notificationNamespace }}",
        self_service_notifications=True,
    )
    roles = [{**body, "metadata": {**body["metadata"], "annotations": _KEPT}} for body in user_roles()]
    return {
        "Chart.yaml": to_yaml([metadata]),
        "values.yaml": _VALUES.format(release=release, features="\n".join(_features())),
        **{f"crds/{body['metadata']['name']}.yaml": to_yaml([body]) for body in bluegreen_crds()},
        "templates/controller.yaml": "---\n".join(map(_template, [*program, service_monitor(namespace)])),
        "templates/approvals.yaml": _if(_IS_ON.format(APPROVALS, "false"), "".join(map(_shared, approval_objects()))),
        "templates/calendar-readers.yaml": _if(
            _IS_ON.format(CALENDAR_READERS, "true"), to_yaml(calendar_readers(namespace))
        ),
        "templates/roles.yaml": _if(".Values.roles", to_yaml(roles)),
    }


def _features() -> Iterator[str]:
    for name, description in FEATURES.items():
        yield f"  # {description[0].upper()}{description[1:]}"
        yield f"  {name}: {str(name in USUAL).lower()}"


def _template(body: Object) -> str:
    """Return the object as a Helm template, wrapped in the conditions that apply to it."""
    text = to_yaml([body])
    if body["kind"] == "ClusterRole":
        features = (name for name in FEATURES if name in CONTROLLER)
        return text + "".join(_if(_IS_ON.format(name, str(name in USUAL).lower()), _rules(name)) for name in features)
    if body["kind"] == "Role":
        return text.replace(".Values.leaseName", f'.Values.leaseName | default "{NAME}"')
    if body["kind"] == "Deployment":
        text = re.sub(_ARGUMENTS, _arguments, text)
        text = re.sub(_PROBES, lambda lines: _if(_IS_REACHABLE, lines[0]), text)
        text = re.sub(_RESOURCES, lambda lines: _field("env", 8) + _field("resources", 8, default=lines[0]), text)
        return text + "".join(_field(name, 6) for name in _POD_FIELDS)
    if body["kind"] == "ServiceAccount":
        return text + _field("annotations", 2, values="(.Values.serviceAccount | default dict)")
    if body["metadata"]["name"] == ARGO_SERVICE:
        return _unless_foreign(body, ".Release.Namespace", text)
    if body["kind"] == "FlowSchema":
        return _if(_SINCE_1_29, text)
    return _if(".Values.serviceMonitor", text) if body["kind"] == "ServiceMonitor" else text


def _field(name: str, indent: int, *, values: str = ".Values", default: str = "") -> str:
    """Return a field that copies the value of the same name. The lines in `default` apply if the value is empty.

    The defaults are not in values.yaml, because `helm upgrade --reuse-values` takes that file from the older chart.
    """
    field = f"{' ' * indent}{name}: {{{{- toYaml {values}.{name} | nindent {indent + 2} }}}}\n"
    return _if(f"{values}.{name}", f"{field}{{{{- else }}}}\n{default}" if default else field)


def _shared(body: Object) -> str:
    """Return the template of a cluster-scoped object that several installations use. Only the first one owns it."""
    kept = {**body, "metadata": {**body["metadata"], "annotations": _KEPT}}
    same_namespace = '(eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))'
    template = _unless_foreign(body, '""', f"---\n{to_yaml([kept])}")
    return re.sub(r"\(eq \.Release\.Name .*\)", lambda same_name: f"(and {same_name[0]} {same_namespace})", template)


def _unless_foreign(body: Object, namespace: str, text: str) -> str:
    arguments = f'"{body["apiVersion"]}" "{body["kind"]}" {namespace} "{body["metadata"]["name"]}"'
    return f"{_UNLESS_FOREIGN.replace('OBJECT', arguments)}{text}{{{{- end }}}}\n"


def _arguments(found: re.Match[str]) -> str:
    """Return the controller's arguments, one on each line. Options that are not set are left out."""
    indent = found[1]
    lines = [f"{indent}args:\n"]
    for argument in yaml.safe_load(found[2]):
        line = f"{indent}- '{argument}'\n"
        value = re.search(r"\.Values\.(lease|metrics|notification)\w+", argument)
        condition = ".Values.selfServiceNotifications" if argument == SELF_SERVICE else value and value[0]
        lines.append(_if(condition, line) if condition else line)
    return "".join(lines)


def _rules(feature: str) -> str:
    return "".join(to_yaml([[rule]]) for rule in feature_rules(feature, namespaced=False))


def _if(condition: str, text: str) -> str:
    return f"{{{{- if {condition} }}}}\n{text}{{{{- end }}}}\n"


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    shutil.rmtree(folder, ignore_errors=True)
    for name, text in chart().items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
