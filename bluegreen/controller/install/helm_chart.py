"""The Helm chart, whose templates are what `bluegreen install` prints, with values to fill in.

`python -m bluegreen.controller.install.helm_chart deploy/chart` writes it.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator, Mapping
from importlib.metadata import version
from pathlib import Path
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rbac_manifest import to_yaml
from bluegreen.controller.install import ARGO_SERVICE, bluegreen_crds, controller, service_monitor, user_roles
from bluegreen.controller.install.rbac import FEATURES, USUAL, feature_rules

_VALUES: Final = """\
# The image that deploy/Containerfile makes.
image: bluegreen:{release}
# The id of one of several controllers. It handles only the rollouts with this label:
# argo-rollouts.argoproj.io/controller-instance-id
instanceId: ""
# The ClusterRoles rollout-viewer, rollout-promoter and rollout-editor. Set false where another release has made them.
roles: true
# A ServiceMonitor of the Prometheus Operator, which has to be installed.
serviceMonitor: false
# What the controller has the rights for, beside what every rollout needs.
features:
{features}
"""
_SINCE_1_29: Final = '.Capabilities.APIVersions.Has "flowcontrol.apiserver.k8s.io/v1"'
_KEPT: Final = {"helm.sh/resource-policy": "keep"}
"""The annotation of what `helm uninstall` leaves: people's accounts and pipelines are bound to their roles."""

_IS_ON: Final = 'dig "{}" {} (.Values.features | default dict)'
"""Also for `helm upgrade --reuse-values`, after a version whose values had no features."""
_UNLESS_ARGOS: Final = """\
{{- $found := lookup "v1" "Service" .Release.Namespace "argo-rollouts-metrics" }}
{{- if or (not $found) (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) }}
"""
"""Helm would fail where the Service belongs to Argo Rollouts."""


def chart() -> Mapping[str, str]:
    """The chart's files, by their paths in it.

    It has only our own kinds. Argo's may exist already, and Helm 4 would claim their fields, or fail: `bluegreen
    install --argo-kinds` creates what is missing of them. Each kind has a file of its own, since Helm 3 skips the rest
    of a file whose first kind exists.
    """
    release = version("bluegreen")
    about = {
        "apiVersion": "v2",
        "name": "bluegreen",
        "description": "Blue-green releases of the Rollout objects in a cluster",
        "version": release,
        "appVersion": release,
    }
    namespace = "{{ .Release.Namespace }}"
    program = controller("{{ .Values.image }}", namespace, instance="{{ .Values.instanceId }}", features=())
    roles = [{**one, "metadata": {**one["metadata"], "annotations": _KEPT}} for one in user_roles()]
    return {
        "Chart.yaml": to_yaml([about]),
        "values.yaml": _VALUES.format(release=release, features="\n".join(_features())),
        **{f"crds/{one['metadata']['name']}.yaml": to_yaml([one]) for one in bluegreen_crds()},
        "templates/controller.yaml": "---\n".join(map(_template, [*program, service_monitor(namespace)])),
        "templates/roles.yaml": _if(".Values.roles", to_yaml(roles)),
    }


def _features() -> Iterator[str]:
    for name, about in FEATURES.items():
        yield f"  # {about[0].upper()}{about[1:]}"
        yield f"  {name}: {str(name in USUAL).lower()}"


def _template(one: Object) -> str:
    """An object in YAML, as far as the values ask for it."""
    text = to_yaml([one])
    if one["kind"] == "ClusterRole":
        return text + "".join(_if(_IS_ON.format(name, str(name in USUAL).lower()), _rules(name)) for name in FEATURES)
    if one["metadata"]["name"] == ARGO_SERVICE:
        return f"{_UNLESS_ARGOS}{text}{{{{- end }}}}\n"
    if one["kind"] == "FlowSchema":
        return _if(_SINCE_1_29, text)
    return _if(".Values.serviceMonitor", text) if one["kind"] == "ServiceMonitor" else text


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
